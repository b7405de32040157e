#!/usr/bin/python3
"""Measures the Kafka port of three nodes, beside Cairn's HTTP port and three brokers of Apache Kafka.

Most records have 256 bytes. Takes about five minutes and 15 GB of disk. docs/internals/performance.md has results.
"""

import argparse
import contextlib
import functools
import itertools
import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

sys.dont_write_bytecode = True

from compare import clusters
from compare.clusters import HOST, Trouble
from compare.kafka_clusters import Brokers, CairnBrokers, Kafka
from compare.rounds import measure, ratio, show
from harness.kafka import wire
from harness.kafka.batch import MIB, batch
from harness.kafka.drain import bytes_read_by, drain

try:
    import confluent_kafka  # type: ignore[import]
except ImportError:
    confluent_kafka = None

RECORD_BYTES = 256
DISTINCT_LINES = 10_000  # more than fit into one batch, so that no codec finds a whole line again
BATCH_RECORDS = 100
IN_FLIGHT = 32
NAMES = (f"load{n}" for n in itertools.count())
Case = Callable[[str], float]  # is called with its name, and returns records per second
costs: dict[str, list[tuple[float, float]]] = defaultdict(list)


@functools.cache
def events() -> list[bytes]:
    """JSON like that of a web shop: the same names in each line, and random ids."""
    rng = random.Random(1)
    words = "order payment basket search item customer shipped failed created updated by for from with".split()
    lines = []
    for number in range(DISTINCT_LINES):
        event = {"id": rng.randbytes(8).hex(), "time": 1_700_000_000_000 + 7 * number, "user": rng.randrange(10**6),
                 "type": rng.choice(words[:4]), "amount": rng.randrange(10**5) / 100, "paid": rng.random() < 0.5,
                 "items": [{"sku": rng.randrange(1000), "count": rng.randrange(9)} for _ in range(2)],
                 "note": " ".join(rng.choices(words, k=60))}
        lines.append(json.dumps(event, separators=(",", ":")).encode()[:RECORD_BYTES - 2] + b'"}')
    return lines


def write_lines(path: Path, first_byte: bytes) -> Path:
    with path.open("wb") as file:
        lines = [first_byte + line[1:] + b"\n" for line in events()]
        file.writelines(itertools.islice(itertools.cycle(lines), options.records))
    return path


def run(*command: object) -> None:
    done = subprocess.run(list(map(str, command)), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=600,
                          check=False)
    if done.returncode != 0:
        raise Trouble(f"{command[0]} failed: {done.stderr.decode(errors='replace')[-500:]}")


def timed(name: str, cluster: Brokers, work: Callable[[], None]) -> float:
    """Returns records per second, and notes the processor time of all nodes and the peak memory of the largest."""
    os.sync()  # what one case has left unwritten must not slow down the next
    for pid in cluster.pids():
        Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets VmHWM
    cpu_s, begun = sum(cluster.cpu_seconds()), time.monotonic()
    work()
    seconds = time.monotonic() - begun
    peak_kib = max(int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) for pid in cluster.pids())
    costs[name].append((1e6 * (sum(cluster.cpu_seconds()) - cpu_s) / options.records, peak_kib * 1024 / 1e6))
    return float(options.records / seconds)


def compare(cases: dict[str, Case], pairs: Iterable[tuple[str, str]]) -> None:
    """One more round warms up, which Java needs."""
    named = {name: functools.partial(case, name) for name, case in cases.items()}
    measure(named, 0 if options.smoke else 1)
    costs.clear()
    rates = measure(named, options.rounds)
    for name in cases:
        cpu_us, peak_mb = zip(*costs[name], strict=True)
        show(name, f"{statistics.median(rates[name]):9,.0f}/s  nodes' CPU {statistics.median(cpu_us):5.2f} us a record"
                   f"  memory {max(peak_mb):4.0f} MB")
    for name, base in pairs:
        if base in rates:
            show(f"  {name} / {base}", ratio(rates[name], rates[base]))


def kcat_produce(cluster: Brokers, topic: str, lines: Path, *more: str) -> None:
    run("kcat", "-P", "-b", cluster.bootstrap(), "-t", topic, "-X", "enable.idempotence=true", *more, "-l", lines)


def kcat_consume(cluster: Brokers, topic: str, name: str) -> float:
    # With its defaults, librdkafka pauses for up to a second when its queue is full, and waits at the end.
    return timed(name, cluster, lambda: run(
        "kcat", "-C", "-b", cluster.bootstrap(), "-t", topic, "-o", 0, "-c", options.records, "-q",
        "-X", "queued.min.messages=10000000", "-X", "queued.max.messages.kbytes=2097151", "-X", "fetch.wait.max.ms=10"))


def disk(cluster: Brokers, lines: Path) -> float:
    """Leaves the topic `read` behind."""
    cluster.create("read")
    kcat_produce(cluster, "read", lines)
    cluster.create("compressed")
    time.sleep(options.settle_s)  # for the last replica
    before = cluster.disk_bytes()[0]
    kcat_produce(cluster, "compressed", lines, "-z", "zstd")
    time.sleep(options.settle_s)
    size = float((cluster.disk_bytes()[0] - before) / cluster.count / options.records)
    show(f"{cluster.label}: disk for a record that was sent with zstd", f"{size:9.0f} B")
    return size


def one_topic() -> None:
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=clusters.data_parent(options))))
        as_json, as_text = write_lines(folder / "json", b"{"), write_lines(folder / "text", b"x")
        cairn = stack.enter_context(clusters.running(options, CairnBrokers, options.bin / "cairnd", 3))
        kafka = stack.enter_context(clusters.running(options, Kafka, options.kafka, 3)) if options.kafka else None

        def load(cluster: Brokers, work: Callable[[str], None], settings: dict[str, str], name: str) -> float:
            cluster.create(topic := next(NAMES), 1, settings)
            rate = timed(name, cluster, lambda: work(topic))
            if (end := cluster.end_of(topic)) != options.records:
                raise Trouble(f"{name}: {end} records are stored")
            cluster.delete(topic)
            return rate

        def by_kcat(cluster: Brokers, lines: Path, settings: dict[str, str]) -> Case:
            return functools.partial(load, cluster, lambda topic: kcat_produce(cluster, topic, lines), settings)

        def by_http(topic: str) -> None:
            run(options.bin / "cairn", "append", "--server", f"{HOST}:{cairn.client_port(cairn.leader())}",
                "--stream", topic, as_json)

        size = disk(cairn, as_json)
        loads: dict[str, Case] = {"cairn append": functools.partial(load, cairn, by_http, {}),
                                  "kcat -P": by_kcat(cairn, as_json, {}), "kcat -P, text": by_kcat(cairn, as_text, {})}
        reads: dict[str, Case] = {"kcat -C": functools.partial(kcat_consume, cairn, "read")}
        if kafka:
            show("  Cairn / Kafka", f"ratio {size / disk(kafka, as_json):.2f}")
            loads |= {"Kafka, flush.messages=1": by_kcat(kafka, as_json, {"flush.messages": "1"}),
                      "Kafka, defaults": by_kcat(kafka, as_json, {})}
            reads["kcat -C, Kafka"] = functools.partial(kcat_consume, kafka, "read")
        compare(loads, [("kcat -P", base) for base in loads if base != "kcat -P"])
        compare(reads, [("kcat -C", "kcat -C, Kafka")])


def produce_in_turn(cluster: Brokers, places: list[tuple[str, int]]) -> Callable[[], None]:
    """Returns a load that sends one batch to each place in turn. No real client is fast enough with many topics."""
    records = batch(*events()[:BATCH_RECORDS])
    starts = [wire.PRODUCE.frame(wire.PRODUCE.body(topics=wire.one(*place, records=records)))[:-len(records)]
              for place in places]
    turns, count = itertools.cycle(starts), options.records // BATCH_RECORDS

    def work() -> None:
        with cluster.connect(cluster.leader()) as kafka:
            for number in range(count + IN_FLIGHT):
                if number >= IN_FLIGHT and (answer := wire.only(kafka.receive(wire.PRODUCE))).error:
                    raise Trouble(f"a Produce was refused: {answer}")
                if number < count:
                    kafka.write(next(turns) + records)
    return work


def many_topics() -> None:
    with clusters.running(options, CairnBrokers, options.bin / "cairnd", 3) as cluster:
        cluster.create("one")
        topics = [f"topic{number}" for number in range(options.topics)]
        with cluster.connect() as kafka:
            for first in range(0, len(topics), 100):
                kafka.call(wire.CREATE_TOPICS, topics=[{"name": topic} for topic in topics[first:first + 100]])
        random.Random(1).shuffle(topics)
        one, many = (produce_in_turn(cluster, [(topic, 0) for topic in names]) for names in (["one"], topics))
        first_name, second_name = f"batches of {BATCH_RECORDS} to 1 topic", f"to {options.topics:,} topics"
        compare({first_name: lambda name: timed(name, cluster, one),
                 second_name: lambda name: timed(name, cluster, many)}, [(second_name, first_name)])


def many_partitions() -> None:
    with clusters.running(options, CairnBrokers, options.bin / "cairnd", 1) as cluster:
        cluster.create("narrow")
        cluster.create("wide", options.partitions)
        produce_in_turn(cluster, [("narrow", 0)])()
        produce_in_turn(cluster, [("wide", index) for index in range(options.partitions)])()
        first_name, second_name = "kcat -C, 1 partition", f"{options.partitions:,} partitions"
        compare({first_name: functools.partial(kcat_consume, cluster, "narrow"),
                 second_name: functools.partial(kcat_consume, cluster, "wide")}, [(second_name, first_name)])
        wide, narrow = ([cpu_us for cpu_us, _ in costs[name]] for name in (second_name, first_name))
        show("  the same in the node's processor time", ratio(wide, narrow))
        bytes_read(cluster)


def bytes_read(cluster: Brokers) -> None:
    """Shows what one node reads for each byte that it delivers, if the partitions have more than a response holds."""
    partitions, (pid,) = options.partitions // 5, cluster.pids()
    for size, count in ((900_000, 1), (100_000, 9), (RECORD_BYTES, 3000)):
        cluster.create(topic := next(NAMES), partitions)
        records = batch(*[random.Random(1).randbytes(size // 100 if options.smoke else size)] * count)
        with cluster.connect() as kafka:
            for index in range(partitions):
                if error := kafka.produce(topic, records, index)[0]:
                    raise Trouble(f"a Produce was refused with error {error}")
            time.sleep(options.settle_s)
            for limit, each, total in (("default limits", MIB, 50 * MIB), ("1 MiB a response", MIB, MIB),
                                       ("64 KiB a partition", MIB // 16, 50 * MIB)):
                before = bytes_read_by(pid)
                delivered = sum(itertools.islice(drain(kafka, topic, partitions, each, total), 40))
                show(f"{partitions} partitions, {size:,} B, {limit}",
                     f"{(bytes_read_by(pid) - before) / delivered:9.2f} bytes read for each delivered")


def outages(cluster: CairnBrokers) -> Iterator[float]:
    """Seconds from each kill until a running idempotent producer, with its defaults, has a new record acknowledged."""
    def produce(producer: "confluent_kafka.Producer") -> None:
        errors = []
        producer.produce("failover", b"x", on_delivery=lambda error, _: errors.append(error))
        producer.flush(clusters.START_DEADLINE_S)
        if errors != [None]:
            raise Trouble(f"a record was not acknowledged: {errors}")

    while True:
        # An older producer would wait up to 10 s before it dials a node that was killed in an earlier round.
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True,
                                             "log_level": 2})
        produce(producer)
        time.sleep(options.settle_s * random.uniform(1, 2))  # at any phase of librdkafka's timer of 1 s
        leader, killed = cluster.leader(), time.monotonic()
        cluster.kill(leader)
        produce(producer)
        yield time.monotonic() - killed
        cluster.start_node(leader)
        cluster.wait_ready()
        time.sleep(options.settle_s)


def failover() -> None:
    with clusters.running(options, CairnBrokers, options.bin / "cairnd", 3) as cluster:
        cluster.create("failover")
        seconds = list(itertools.islice(outages(cluster), 2 * options.rounds - 1))
        show("from kill -9 of the leader to the next acknowledgement",
             f"{statistics.median(seconds):9.2f} s  ({min(seconds):.2f} to {max(seconds):.2f})")


if __name__ == "__main__":
    parts = {"one": one_topic, "many": many_topics, "fetch": many_partitions, "failover": failover}
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_directory_options(parser)
    parser.add_argument("--kafka", type=Path, help="directory of Apache Kafka 3.3 or newer, with its jars in libs")
    parser.add_argument("--records", type=int, default=1_000_000, help=f"of each run; a multiple of {BATCH_RECORDS}")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    parser.set_defaults(topics=10_000, partitions=1000, settle_s=1)
    options = parser.parse_args()
    if options.smoke:
        options.records, options.rounds, options.topics, options.partitions, options.settle_s = 2000, 1, 20, 10, 0.1
    if not (confluent_kafka and shutil.which("kcat")):
        print("skipped: kcat or python3-confluent-kafka is missing; scripts/test installs them")
        sys.exit(77)
    for part in options.only:
        parts[part]()
