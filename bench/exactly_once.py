#!/usr/bin/python3
"""Measures transactions and compaction, and what they cost streams that use neither.

Needs about 10 GB of disk; --size 0.1 takes a tenth of the keys. docs/internals/performance.md has results.
"""

import argparse
import contextlib
import itertools
import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True

from compare import clusters, rounds
from compare.clusters import HOST, Cairn, Trouble
from compare.kafka_clusters import Brokers, CairnBrokers, Kafka
from compression import NEVER, read_rate, wait_for

try:
    import confluent_kafka  # type: ignore[import]
except ImportError:
    confluent_kafka = None

NAMES = (f"load{n}" for n in itertools.count())
VALUE = "x" * 100
PATIENCE_S = 120


def produce_rate(cluster: Brokers, settings: dict[str, str], commit_s: float | None) -> float:
    """Records a second. With 0, each has a transaction of its own; with None, there are no transactions."""
    cluster.create(topic := next(NAMES), 1, settings)
    config = {"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True, "log_level": 2,
              "linger.ms": 0 if commit_s == 0 else 5, "queue.buffering.max.messages": 10_000_000}
    producer = confluent_kafka.Producer(config | ({} if commit_s is None else {"transactional.id": topic}))
    if commit_s is not None:
        producer.init_transactions(PATIENCE_S)

    def send(seconds: float) -> int:
        count, end, step = 0, time.monotonic() + seconds, 1000 if seconds else 1
        if commit_s is not None:
            producer.begin_transaction()
        while not count or time.monotonic() < end:
            for _ in range(step):
                producer.produce(topic, VALUE)
            producer.poll(0)
            count += step
        if commit_s is not None:
            producer.commit_transaction(PATIENCE_S)
        elif producer.flush(PATIENCE_S):
            raise Trouble("records were not acknowledged")
        return count

    send(0)  # connects
    records, begun = 0, time.monotonic()
    while (took_s := time.monotonic() - begun) < options.seconds:
        records += send(options.seconds if commit_s is None else commit_s)
    cluster.delete(topic)
    return records / took_s


def transactions() -> None:
    with contextlib.ExitStack() as stack:
        cairn = stack.enter_context(clusters.running(options, CairnBrokers, options.bin / "cairnd", 3))
        rounds.compare({"records without transactions": partial(produce_rate, cairn, {}, None),
                        "records in transactions of 100 ms": partial(produce_rate, cairn, {}, 0.1)}, options.rounds)
        cases = {"commits of one record": partial(produce_rate, cairn, {}, 0)}
        if options.kafka:
            kafka = stack.enter_context(clusters.running(options, Kafka, options.kafka, 3))
            cases |= {"  Kafka, flush.messages=1": partial(produce_rate, kafka, {"flush.messages": "1"}, 0),
                      "  Kafka, defaults": partial(produce_rate, kafka, {}, 0)}
            rounds.measure(cases, 2)  # Java must warm up
        rounds.compare(cases, options.rounds)


@contextlib.contextmanager
def brokers(nodes: int) -> Iterator[CairnBrokers]:
    """Without compression, which would hide what compaction frees."""
    def make(program: Path, count: int, work: Path) -> CairnBrokers:
        cluster = CairnBrokers(program, count, work)
        cluster.flags += NEVER
        return cluster
    with clusters.running(options, make, options.bin / "cairnd", nodes) as running:
        yield running


def scaled(keys: int) -> int:
    return max(10, int(keys * options.size))


def fill(cluster: CairnBrokers, keys: int, versions: int, value: str = VALUE) -> str:
    """Returns a new topic that is not compacted yet."""
    cluster.create(topic := next(NAMES))
    with (lines := cluster.work / "lines").open("w") as file:
        file.writelines(f"{key:010}:{value}\n" for key in range(keys))
    for _ in range(versions):
        subprocess.run(["kcat", "-P", "-b", cluster.bootstrap(), "-t", topic, "-K:", "-l", lines], check=True)
    return topic


def compact(cluster: CairnBrokers, topic: str) -> Callable[[], bool]:
    """Returns a function that tells whether all nodes are done."""
    call = partial(clusters.http_json, cluster.http[0], path=f"/v1/streams/{topic}", timeout_s=PATIENCE_S)
    end = call("PATCH", body={"compact": True, "compact_within_ms": 1000})["next_offset"]
    return lambda: bool(call("GET")["compacted_offset"] == end)


def disk() -> None:
    sizes = []
    for versions in (1, options.versions):
        with brokers(1) as node:
            wait_for("compaction", compact(node, fill(node, scaled(100_000), versions)))
            node.members[0].wait_ready()  # learns its ports
            node.members[0].wait_idle()
            sizes.append(node.disk_bytes()[0])
            rounds.show(f"disk after {versions} versions of {scaled(100_000):,} keys",
                        f"{sizes[-1] / 1e6:9.1f} MB  ratio {sizes[-1] / sizes[0]:.2f}")


def many_keys() -> None:
    times_s = []
    for keys in (scaled(1_000_000), scaled(10_000_000)):
        with brokers(1) as node:
            topic = fill(node, keys, 2, "x")
            node.stop()  # the round must not reuse the memory of the appends
            node.start()
            memory_mb, begun = [node.memory_mb(0)], time.monotonic()
            is_done = compact(node, topic)
            while not is_done():
                memory_mb.append(node.memory_mb(0))
                time.sleep(0.02)
            times_s.append(time.monotonic() - begun)
            rounds.show(f"compacting 2 versions of {keys:,} keys",
                        f"{times_s[-1]:9.1f} s  ratio {times_s[-1] / times_s[0]:.1f}, "
                        f"{max(memory_mb) - memory_mb[0]:.0f} MB more memory")


def append_rate(cluster: Cairn, p99_us: list[float]) -> float:
    load = json.loads(subprocess.run(
        [options.bin / "compare_load", "--peer", "cairn", "--work", "append", "--name", cluster.name,
         "--address", f"{HOST}:{cluster.http[cluster.leader()]}", "--connections", "64", "--bytes", "100",
         "--warm-up", str(options.seconds / 3), "--seconds", str(options.seconds)],
        stdout=subprocess.PIPE, check=True).stdout)
    p99_us.append(load["p99_us"])
    return float(load["records"] / load["seconds"])


def appends() -> None:
    idle_us: list[float] = []
    busy_us: list[float] = []
    with brokers(3) as cluster:
        def while_compacting() -> float:
            is_done = compact(cluster, fill(cluster, scaled(2_000_000), 2))
            rate = append_rate(cluster, busy_us)
            if is_done() and not options.smoke:
                raise Trouble("the round has ended before the appends; use a larger --size or fewer --seconds")
            wait_for("compaction", is_done)
            return rate
        rounds.compare({"appends": partial(append_rate, cluster, idle_us),
                        "appends while compacting": while_compacting}, options.rounds)
    rounds.show("p99 while compacting", rounds.ratio(busy_us, idle_us))


def plain() -> None:
    start = partial(clusters.running, options, Cairn)
    with start((options.before or options.bin) / "cairnd", 3) as old, start(options.bin / "cairnd", 3) as new:
        both = {"before" if options.before else "this build again": old, "this build": new}
        rounds.compare({f"appends, {name}": partial(append_rate, one, []) for name, one in both.items()},
                       options.rounds)
        count = min(old.records(), new.records(), 10_000) // 2  # fits a page
        pages = [f"/v1/streams/default/records?from=0&limit={count}"] * scaled(500)
        rounds.compare({f"reads, {name}": partial(read_rate, one, pages, count * len(pages))
                        for name, one in both.items()}, options.rounds)


if __name__ == "__main__":
    parts = {"transactions": transactions, "disk": disk, "keys": many_keys, "appends": appends, "plain": plain}
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_directory_options(parser)
    parser.add_argument("--kafka", type=Path, help="directory of Apache Kafka 3.3 or newer, with its jars in libs")
    parser.add_argument("--before", type=Path, help="directory of an earlier build's programs, for the part 'plain'")
    parser.add_argument("--size", type=float, default=1, help="factor for the numbers of keys")
    parser.add_argument("--seconds", type=float, default=3, help="of each run of appends or transactions")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    parser.set_defaults(versions=100)
    options = parser.parse_args()
    if options.smoke:
        options.size, options.seconds, options.rounds, options.versions = 0.001, 0.2, 1, 3
    if not (confluent_kafka and shutil.which("kcat")):
        print("skipped: kcat or python3-confluent-kafka is missing; scripts/test installs them")
        sys.exit(77)
    for part in options.only:
        parts[part]()
