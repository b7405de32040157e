#!/usr/bin/env python3
"""Measures filters on one node, with 1,000,000 orders in its page cache. Every search checks its answer.

  find      one order by a field: `cairn read --where`, against `cairn read` into jq, and against simdjson alone
  signs     one order by `[]` and by `*=`, against `cairn read` into jq
  release   the node's processor time for scans with `=`, against the programs in --before
  appends   the p99 of appends at a fixed rate beside four scans, against beside four replays

It needs curl, jq, and the program find_field.
"""

import argparse
import json
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True

from compare import clusters
from compare.clusters import Trouble
from compare.rounds import measure, ratio, show
from harness.node import Node

READERS = 4


def order_id(number: int) -> str:
    return f"ord-{number:07}"


def write_orders(file: Path, count: int) -> None:
    pick = random.Random(1)
    with file.open("w") as out:
        for number in range(count):
            out.write(f'{{"id":"{order_id(number)}","status":"{pick.choice(("new", "paid", "sent"))}",'
                      f'"customer":{{"name":"user{pick.randrange(50_000)}","country":"DE"}},'
                      f'"items":[{{"sku":"A-{number:07}","count":2}}],'
                      f'"total":{pick.randrange(99_999) / 100}}}\n')


def output_of(*command: object, stdin: Any = None, codes: tuple[int, ...] = (0,)) -> bytes:
    done = subprocess.run([str(word) for word in command], stdin=stdin, capture_output=True, check=False)
    if done.returncode not in codes:
        raise Trouble(f"{command} ended with {done.returncode}: {done.stderr.decode()}{done.stdout.decode():.500}")
    return done.stdout


class Orders:
    def __init__(self, node: Any, file: Path, count: int) -> None:
        self.node, self.file, self.wanted = node, file, count * 3 // 4 + 123
        self.cairn = [options.bin / "cairn", "--server", node.ports["http"], "-q"]
        self.read = [*self.cairn, "read", "--stream", "orders"]
        self.condition = f"value.id={order_id(self.wanted)}"
        if not file.exists():
            write_orders(file, count)
        output_of(*self.cairn, "append", "--stream", "orders", file)
        node.wait_idle()

    def seconds_to_find(self, wanted: list[int], *command: object, stdin: Any = None) -> float:
        begun = time.monotonic()
        lines = output_of(*command, stdin=stdin).splitlines()
        if [json.loads(line)["offset"] for line in lines] != wanted:
            raise Trouble(f"{command} found {lines!s:.300}")
        return time.monotonic() - begun

    def with_jq(self, test: str = "") -> float:
        program = f"select({test})" if test else f'select(.value.id == "{order_id(self.wanted)}")'
        with subprocess.Popen(self.read, stdout=subprocess.PIPE) as reader:
            return self.seconds_to_find([self.wanted], "jq", "-c", program, stdin=reader.stdout)

    def with_filter(self, condition: str) -> float:
        wanted = [self.wanted] if condition.endswith(f"{self.wanted:07}") else []
        return self.seconds_to_find(wanted, *self.read, "--where", condition)

    def node_seconds(self, condition: str) -> float:
        before = clusters.cpu_seconds_of(self.node.process.pid)
        self.with_filter(condition)
        return float(clusters.cpu_seconds_of(self.node.process.pid) - before)

    def with_simdjson(self) -> float:
        matches, seconds = output_of(options.bin / "find_field", self.file, "id", order_id(self.wanted)).split()
        if int(matches) != 1:
            raise Trouble(f"simdjson found {int(matches)} orders")
        return float(seconds)

    def p99_beside(self, query: str) -> float:
        url = f"http://{self.node.ports['http']}/v1/streams/orders/records?limit=all{query}"
        with ThreadPoolExecutor(1 + READERS) as pool:
            load = pool.submit(output_of, *self.cairn, "bench", "append", "--json", "--rate", options.rate,
                               "--duration", options.seconds, "--warm-up", options.seconds / 8, codes=(0, 1))

            def read_meanwhile() -> None:
                while not load.done():
                    output_of("curl", "--fail", "-sS", "--noproxy", "*", "-o", "/dev/null", url)

            for reader in [pool.submit(read_meanwhile) for _ in range(READERS)]:
                reader.result()
        figures = json.loads(load.result())
        # Falling behind is a result, because latency counts from the time at which an append was due.
        if figures["failed_requests"] or figures["rate"]["unanswered_requests"]:
            raise Trouble(f"appends have failed: {figures}")
        return float(figures["latency_ns"]["p99"] / 1e9)


def report(title: str, seconds: dict[str, list[float]], as_speed: bool = True) -> None:
    print(f"{title}; ratios of {'speeds' if as_speed else 'times'}")
    base = next(iter(seconds.values()))
    for name, times in seconds.items():
        against_first = ratio(base, times) if as_speed else ratio(times, base)
        show(f"  {name}", f"{1e3 * statistics.median(times):9,.1f} ms  {against_first}")


def find(orders: Orders) -> None:
    orders.with_filter(orders.condition)  # warms up
    report("one order by its id", measure({
        "cairn read into jq": orders.with_jq,
        "cairn read --where": partial(orders.with_filter, orders.condition)}, min(options.rounds, 3)))
    report("processor time of that scan", measure({
        "simdjson alone, in memory": orders.with_simdjson,
        "the node": partial(orders.node_seconds, orders.condition),
        "the node, for a text that every value has elsewhere": partial(orders.node_seconds, "value.id=DE")},
        options.rounds))


def signs(orders: Orders) -> None:
    number = f"{orders.wanted:07}"
    orders.with_filter(orders.condition)  # warms up
    for condition, test in ((f"value.items[].sku=A-{number}", f'.value.items[].sku == "A-{number}"'),
                            (f"value.id*={number}", f'.value.id | contains("{number}")')):
        report(f"one order by {condition}", measure({
            "cairn read into jq": partial(orders.with_jq, test),
            "cairn read --where": partial(orders.with_filter, condition)}, min(options.rounds, 3)))


def release(orders: Orders) -> None:
    """Without --before it compares the build with itself, which shows the noise."""
    with Node(orders.file.with_name("before"), cairnd=(options.before or options.bin) / "cairnd", prefill=None) as node:
        before = Orders(node.start(), orders.file, options.orders)
        for title, condition in (("one order by its id", orders.condition),
                                 ("a text that every value has elsewhere", "value.id=DE"),
                                 ("a field that no value has", "value.coupon=WELCOME")):
            cases: dict[str, Callable[[], float]] = {"before": partial(before.node_seconds, condition),
                                                     "now": partial(orders.node_seconds, condition)}
            measure(cases, 1)  # warms up
            report(f"processor time for {title}", measure(cases, options.rounds))


def appends(orders: Orders) -> None:
    report(f"p99 of {options.rate:,} appends a second", measure({
        "beside four replays": partial(orders.p99_beside, ""),
        "beside four scans": partial(orders.p99_beside, "&where=" + orders.condition)}, options.rounds), as_speed=False)


if __name__ == "__main__":
    parts = {"find": find, "signs": signs, "release": release, "appends": appends}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--orders", type=int, default=1_000_000, help="number of records")
    parser.add_argument("--before", type=Path, help="directory of an earlier release's cairnd")
    parser.add_argument("--rate", type=int, default=2000, help="appends a second")
    parser.add_argument("--seconds", type=float, default=3, help="duration of the appends in each round")
    parser.add_argument("--rounds", type=int, default=5, help="medians are reported")
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.orders, options.rate, options.seconds, options.rounds = 20_000, 100, 1, 1
    if options.rounds < 1 or options.orders < 1000:
        parser.error("expected at least 1 round and 1,000 orders")
    try:
        with (tempfile.TemporaryDirectory(dir=clusters.data_parent(options)) as work,
              Node(Path(work) / "n1", cairnd=options.bin / "cairnd", prefill=None) as running):
            stored = Orders(running.start(), Path(work) / "orders.ndjson", options.orders)
            for part in options.only:
                parts[part](stored)
    except Trouble as trouble:
        sys.exit(f"error: {trouble}")
