#!/usr/bin/env python3
"""Measures how the cost of a read depends on the way in which its records were written.

Each part compares hard cases with an easy one, which comes first. The columns are per read: the node's processor time,
its ratio to the easy case, the node's read system calls, and the bytes that they return. The files are in the page
cache. Every answer is checked. docs/internals/performance.md has results.

  batches      one record, a page, and the last ten records of a large append
  compressed   the same in compressed segments
  scattered    a stream whose records lie among those of 10,000 streams
  entities     the same among 100,000 streams: compressed, and from a cold disk (slow_disk.c)
  segments     a page that crosses 100 segments
  leases       a pull of 100 records in 100 leases
  prefix       a read of the log with a prefix that few records match
  tail         the last ten records of a prefix, in a log of 10 million records against one million
  retention    polls and lists of streams with retention_ms
  last         the last records of 100,000 streams, written in name order
  last-random  the same, written in random order
"""

import argparse
import contextlib
import json
import os
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

sys.dont_write_bytecode = True

from compare import clusters
from compare.clusters import Trouble
from compare.rounds import cache_files, ratio, show
from harness.case import preloading, wait_until
from harness.node import Node

PAGE = 100  # the default limit of a read
RANDOM = random.Random(1)
NOISE = RANDOM.randbytes(500_100).hex()  # compresses to a half
SMALL_SEGMENTS = ("--segment-bytes", "16KiB")


def text_at(offset: int) -> str:
    start = offset * 89 % 1_000_000
    return f"{offset:07} {NOISE[start:start + 88]}"


def value_of(stream: str, offset: int) -> str:
    """About 110 bytes that say where they belong."""
    return f"{stream} {text_at(offset)}"


def names(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{n:06}" for n in range(count)]


def scaled(count: int) -> int:
    return count // 50 if options.smoke else count


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Trouble(f"{what}: got {found!s:.300}, expected {wanted!s:.300}")


def expect_records(records: list[Any], stream: str, first: int, count: int) -> None:
    expect(f"records of {stream}", [(one["offset"], one["value"]) for one in records],
           [(offset, value_of(stream, offset)) for offset in range(first, first + count)])


class Cost(NamedTuple):
    seconds: float
    read_calls: float
    read_bytes: float


class Store:
    """One node, and one connection to it."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.client = node.client(120)

    def call(self, method: str, target: str, body: str | None = None) -> Any:
        answer = self.client.request(method, target, {"Content-Type": "application/json"} if body else {},
                                     body.encode() if body else None)
        if answer.status // 100 != 2:
            raise Trouble(f"{method} {target}: {answer}")
        return answer.json() if answer.body else None

    def append(self, stream: str, first: int, count: int) -> None:
        records = [{"value": value_of(stream, offset)} for offset in range(first, first + count)]
        self.call("POST", "/v1/append", json.dumps({"appends": [{"stream": stream, "records": records}]}))

    def append_to_each(self, streams: list[str], offset: int) -> None:
        text = text_at(offset)
        for first in range(0, len(streams), 1000):
            appends = ",".join(f'{{"stream":"{name}","records":[{{"value":"{name} {text}"}}]}}'
                               for name in streams[first:first + 1000])
            self.call("POST", "/v1/append", f'{{"appends":[{appends}]}}')

    def fill_small_segment(self) -> None:
        self.call("POST", "/v1/streams/filler/records", json.dumps(NOISE[:16 * 1024]))

    def start_again(self, *flags: str) -> None:
        self.client.close()
        expect("exit code", self.node.wait_idle().stop(120), 0)
        self.node.args += flags
        self.client = self.node.start().client(120)

    def restart(self, *flags: str) -> None:
        """Afterwards no case gains from what the appends left in memory, or pays for their upkeep."""
        self.start_again(*flags)
        self.node.wait_idle()

    def compress(self) -> None:
        """Erasure makes the node rewrite its log at once. Without it, the node would rest between the segments."""
        end = self.call("GET", "/v1/log")["next_position"]
        self.append("scrap", 0, 1)
        self.call("DELETE", "/v1/streams/scrap")
        self.start_again("--compress-after-ms", "1")
        self.call("PATCH", "/v1/settings", '{"erase_within_ms":3000}')
        wait_until(lambda: all(one["compressed"] for one in self.call("GET", "/v1/log")["segments"]
                               if one["base_position"] < end), 240, "compression")
        self.call("PATCH", "/v1/settings", '{"erase_within_ms":0}')
        self.node.wait_idle()

    def wait_for_tables(self, count: int) -> None:
        folder = next(self.node.directory.rglob("streams"))
        wait_until(lambda: sum(name.endswith(".runs") for name in os.listdir(folder)) >= count, 120, "a run table")

    def used(self) -> Cost:
        pid = self.node.process.pid
        io = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
        return Cost(clusters.cpu_seconds_of(pid), int(io["syscr"]), int(io["rchar"]))


@contextlib.contextmanager
def started(*flags: str) -> Iterator[Store]:
    with (tempfile.TemporaryDirectory(dir=clusters.data_parent(options)) as work,
          Node(Path(work) / "n1", args=flags, cairnd=options.bin / "cairnd", prefill=None) as node):
        yield Store(node.start())


@dataclass
class Case:
    store: Store
    read: Callable[[], object]
    prepare: Callable[[], object] = lambda: None  # before each round; not measured
    reads_max: int = sys.maxsize  # in a round

    def cost(self) -> Cost:
        self.prepare()
        cache_files(self.store.node.directory)
        before, end, count = self.store.used(), time.monotonic() + options.seconds, 0
        while count == 0 or (count < self.reads_max and time.monotonic() < end):
            self.read()
            count += 1
        return Cost(*((now - was) / count for now, was in zip(self.store.used(), before, strict=True)))


def compare(title: str, cases: dict[str, Case]) -> None:
    """Runs the cases in turn. The first round only warms up."""
    rounds = [[case.cost() for case in cases.values()] for _ in range(1 + options.rounds)][1:]
    print(title)
    for name, costs in zip(cases, zip(*rounds, strict=True), strict=True):
        median = Cost._make(statistics.median(column) for column in zip(*costs, strict=True))
        against_easy = ratio([cost.seconds for cost in costs], [one[0].seconds for one in rounds])
        show(f"  {name}", f"{1e6 * median.seconds:9,.0f} us  {against_easy:<34}"
                          f"{median.read_calls:7,.0f} calls {median.read_bytes / 1e3:9,.1f} kB")


def random_record(store: Store, stream: str, end: int) -> Case:
    def read() -> None:
        offset = RANDOM.randrange(end)
        expect_records([store.call("GET", f"/v1/streams/{stream}/records/{offset}")], stream, offset, 1)
    return Case(store, read)


def random_page(store: Store, streams: list[str], end: int = PAGE) -> Case:
    def read() -> None:
        stream, first = RANDOM.choice(streams), RANDOM.randrange(0, end, PAGE)
        expect_records(store.call("GET", f"/v1/streams/{stream}/records?from={first}")["records"], stream, first, PAGE)
    return Case(store, read)


def page_at(store: Store, stream: str, start: int, first: int, count: int) -> Case:
    target = f"/v1/streams/{stream}/records?from={start}"
    return Case(store, lambda: expect_records(store.call("GET", target)["records"], stream, first, count))


def batches(compressed: bool) -> None:
    small, medium, large = scaled(500), scaled(10_000), scaled(100_000)
    with started() as store:
        for offset in range(small):
            store.append("batch/one", offset, 1)
        for first in range(0, medium, PAGE):
            store.append("batch/100", first, PAGE)
        store.append("batch/ten", 0, 10)
        store.append("batch/1MB", 0, medium)
        store.append("batch/max", 0, large)
        if compressed:
            store.compress()
        else:
            store.restart()
        kind = ", all compressed" if compressed else ""
        compare(f"one record{kind}", {"appended alone": random_record(store, "batch/one", small),
                                      "of a batch of 1 MB": random_record(store, "batch/1MB", medium),
                                      "of a batch of 11 MB": random_record(store, "batch/max", large)})
        compare(f"a default page{kind}", {"appended as one batch": random_page(store, ["batch/100"], medium),
                                          "of a batch of 11 MB": random_page(store, ["batch/max"], large)})
        compare(f"the last ten records{kind}",
                {"appended as one batch": page_at(store, "batch/ten", -10, 0, 10),
                 "of a batch of 11 MB": page_at(store, "batch/max", -10, large - 10, 10)})


def scattered() -> None:
    together, apart = names("one/", scaled(100)), names("far/", scaled(10_000))
    with started() as store:
        for stream in together:
            store.append(stream, 0, PAGE)
        for offset in range(PAGE):
            store.append_to_each(apart, offset)
        store.restart()
        compare("a stream of 100 records",
                {"appended as one batch": random_page(store, together),
                 f"among {len(apart):,} streams, always the same": random_page(store, [RANDOM.choice(apart)]),
                 f"among {len(apart):,} streams, a random one": random_page(store, apart)})


def cold_delays(store: Store, streams: list[str]) -> str:
    """The duration of a read on a disk that takes 1 ms, with the client's time."""
    control, times_ms = store.node.directory.parent / "cold", []
    store.node.env.update(preloading(options.bin / "slow_disk.so"), CAIRN_SLOW_DISK=str(control))
    store.restart()
    cache_files(store.node.directory)  # so that only slow_disk.so adds delays
    for size in range(1 + 4 * options.rounds):
        control.write_bytes(bytes(size))
        begun = time.monotonic()
        random_page(store, streams).read()
        times_ms.append(1000 * (time.monotonic() - begun))
    control.unlink()
    return f"{statistics.median(times_ms[1:]):9.1f} ms; the first after a start {times_ms[0]:.1f}"


def entities() -> None:
    streams = names("entity/", scaled(100_000))
    with started() as plain, started() as small:
        for store in (plain, small):
            for offset in range(PAGE):
                store.append_to_each(streams, offset)
        plain.restart()
        small.compress()
        stores = {"in the log": plain, "compressed": small}
        compare(f"all {PAGE} records of one of {len(streams):,} streams",
                {name: random_page(store, streams) for name, store in stores.items()})
        for name, store in stores.items():
            show(f"  {name}, from a cold disk", cold_delays(store, streams))


def segments() -> None:
    with started(*SMALL_SEGMENTS, "--open-segments-max", "1000") as roomy, started(*SMALL_SEGMENTS) as usual:
        for store in (roomy, usual):
            for offset in range(PAGE):
                store.append("wide", offset, 1)
                store.fill_small_segment()
            store.restart()
            expect("100 segments or more", len(store.call("GET", "/v1/log")["segments"]) >= PAGE, True)
        compare("a page that crosses 100 segments", {"all may stay open": random_page(roomy, ["wide"]),
                                                     "with the default limit": random_page(usual, ["wide"])})


def worker(store: Store, pulls: int, count: int) -> Case:
    """Each read takes 100 records in `count` leases. Each round has a new subscription."""
    target = "/v1/subscriptions/work"
    store.call("PUT", target, '{"prefix":"job/"}')

    def work() -> None:
        left = count
        while left > 0:  # a pull may grant fewer leases than it could
            asked = json.dumps({"leases": left, "records": PAGE, "wait_ms": 60_000})
            granted = store.call("POST", f"{target}/pull", asked)["leases"]
            expect("any lease", bool(granted), True)
            for one in granted:
                expect_records(one["records"], one["stream"], 0, PAGE // count)
            acks = json.dumps({"acks": [{"lease": one["lease"]} for one in granted]})
            expect("lost leases", store.call("POST", f"{target}/ack", acks)["lost"], [])
            left -= len(granted)

    def subscribe() -> None:
        store.call("DELETE", target)
        store.call("PUT", target, '{"prefix":"job/"}')
        wait_until(lambda: store.call("GET", target)["lag_records"] is not None, 120, "the count of the backlog")
        work()

    return Case(store, work, subscribe, pulls - 1)


def leases() -> None:
    pulls = scaled(500)
    with started() as few, started() as many:  # on one node, each subscription would search the other's records
        for stream in names("job/", pulls):
            few.append(stream, 0, PAGE)
        many.append_to_each(names("job/", pulls * PAGE), 0)
        few.restart()
        many.restart()
        compare("a pull of 100 records, and its ack",
                {"one lease": worker(few, pulls, 1), "100 leases": worker(many, pulls, PAGE)})


def rare_prefix() -> None:
    others = names("big/", scaled(1000))
    with started() as store:
        for offset in range(500):
            if offset % 50 == 0:
                store.append("rare/one", offset // 50, 1)
            store.append_to_each(others, offset)
        store.restart()

        def read_log() -> None:
            records: list[Any] = []
            position, end = 0, 1
            while position < end:
                page = store.call("GET", f"/v1/log/records?prefix=rare/&from={position}")
                records += page["records"]
                position, end = page["next_position"], page["end_position"]
            expect_records(records, "rare/one", 0, 10)

        compare(f"ten records among {500 * len(others):,} appends",
                {"by their stream": page_at(store, "rare/one", 0, 0, 10),
                 "by a prefix in the log": Case(store, read_log)})


def fill_for_tail(store: Store, records: int) -> dict[str, list[str]]:
    """Returns the last ten values of each prefix. Each busy stream gets five records at a time."""
    quiet, many, busy = names("quiet/", 4), names("many/", scaled(20_000)), names("busy/", 1000)
    for offset in range(5):
        store.append_to_each(quiet, offset)
    store.append_to_each(many, 0)
    five = ",".join(f'{{"value":"{n}"}}' for n in range(5))
    body = '{"appends":[' + ",".join(f'{{"stream":"{name}","records":[{five}]}}' for name in busy) + "]}"
    for _ in range(records // 5000):
        store.call("POST", "/v1/append", body)
    store.restart()
    return {"busy/": list("0123401234"), "many/": [value_of(name, 0) for name in many[-10:]],
            "quiet/": [value_of(name, offset) for offset in range(5) for name in quiet][-10:]}


def tail() -> None:
    def last_ten(store: Store, prefix: str) -> None:
        page = store.call("GET", f"/v1/log/records?prefix={prefix}&last=10")
        expect(prefix, ([one["value"] for one in page["records"]], page["next_position"]),
               (wanted[prefix], page["end_position"]))

    sizes = scaled(1_000_000), scaled(10_000_000)
    with started() as short, started() as long:
        wanted = fill_for_tail(short, sizes[0])
        fill_for_tail(long, sizes[1])
        for prefix, kind in (("busy/", "a busy prefix"), ("quiet/", "a long quiet prefix of four streams"),
                             ("many/", f"a long quiet prefix of {scaled(20_000):,} streams")):
            compare(f"the last ten records of {kind}", {
                f"among {size:,}": Case(store, partial(last_ten, store, prefix))
                for size, store in zip(sizes, (short, long), strict=True)})


def all_pages(store: Store, target: str, field: str) -> Iterable[Any]:
    after = ""
    while True:
        page = store.call("GET", f"{target}&limit=1000{after}")
        yield from page[field]
        if not page.get("next"):
            return
        after = "&after=" + quote(page["next"], safe="")


def listing(store: Store, prefix: str, streams: list[str], end: int) -> Case:
    wanted = [(name, 0, end) for name in sorted(streams)]
    return Case(store, lambda: expect(f"streams of {prefix}", [
        (one["stream"], one["lowest_offset"], one["next_offset"])
        for one in all_pages(store, f"/v1/streams?prefix={prefix}", "streams")], wanted))


def retention() -> None:
    plain, aging, end = names("for/", 30), names("age/", 30), scaled(500)
    with started(*SMALL_SEGMENTS) as store:
        store.call("PUT", "/v1/defaults", json.dumps({"prefix": "age/", "settings": {"retention_ms": 86_400_000}}))
        for offset in range(end):
            store.append_to_each(plain + aging, offset)
            store.fill_small_segment()
            store.wait_for_tables(offset + 1)
        store.restart()
        compare(f"a poll at the end of a stream in {end} tables",
                {"without retention": page_at(store, plain[0], end, end, 0),
                 "with retention_ms": page_at(store, aging[0], end, end, 0)})
        compare("a list of 30 such streams", {"without retention": listing(store, "for/", plain, end),
                                              "with retention_ms": listing(store, "age/", aging, end)})


def last_records(shuffled: bool) -> None:
    streams = names("dev/", scaled(100_000))
    wanted = [(name, value_of(name, 0)) for name in streams]
    with started() as store:
        store.append_to_each(RANDOM.sample(streams, len(streams)) if shuffled else streams, 0)
        store.restart()

        def read() -> None:
            records = all_pages(store, "/v1/log/last?prefix=dev/", "records")
            expect("last records", [(one["stream"], one["value"]) for one in records], wanted)

        compare(f"{len(streams):,} streams, written in {'random' if shuffled else 'name'} order",
                {"their list": listing(store, "dev/", streams, 1), "their last records": Case(store, read)})


if __name__ == "__main__":
    shapes: dict[str, Callable[[], None]] = {
        "batches": partial(batches, compressed=False), "compressed": partial(batches, compressed=True),
        "scattered": scattered, "entities": entities, "segments": segments, "leases": leases,
        "prefix": rare_prefix, "tail": tail, "retention": retention,
        "last": partial(last_records, shuffled=False), "last-random": partial(last_records, shuffled=True)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--seconds", type=float, default=0.04, help="duration of each case in a round")
    parser.add_argument("--rounds", type=int, default=5, help="rounds after the warm-up; medians are reported")
    parser.add_argument("--only", nargs="+", choices=shapes, default=shapes, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs, with a fiftieth of the data")
    options = parser.parse_args()
    if options.smoke:
        options.seconds, options.rounds = 0, 1
    if options.rounds < 1:
        parser.error("--rounds: expected at least 1")
    try:
        for shape in options.only:
            shapes[shape]()
    except Trouble as trouble:
        sys.exit(f"error: {trouble}")
