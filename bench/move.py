#!/usr/bin/env python3
"""Measures `cairn kafka import` into one node, beside `kcat -C | kcat -P`. Needs kcat, GNU time and 6 GB of disk.

The records are 1 kB of JSON. The source is a second node, or the broker that --source names. That broker gets topics
whose names start with `move-bench-`, and loses them at the end.
"""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median

from harness.case import bin_dir
from harness.kafka import wire
from harness.kafka.brokers import ANY_PORT, KafkaPort
from harness.node import Node
from harness.streams import Streams

# With its defaults, librdkafka pauses for up to a second whenever its queue is full.
NO_PAUSES = "-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000 -X fetch.wait.max.ms=10"


class Broker(KafkaPort, Node):
    """Unlike that of the tests, it keeps all defaults."""


@contextlib.contextmanager
def empty_node() -> Iterator[Broker]:
    with tempfile.TemporaryDirectory() as folder, Broker(Path(folder) / "node", args=ANY_PORT, prefill=None) as node:
        yield node.start()


class Topic:
    def __init__(self, source: str, megabytes: int, partitions: int, stack: contextlib.ExitStack) -> None:
        self.source, self.name, self.count = source, f"move-bench-{megabytes}-{partitions}", 0
        with self.connect() as kafka:
            assert kafka.create(self.name, partitions) == wire.Error.NONE
        stack.callback(self.delete)
        self.fill(megabytes)

    def connect(self) -> wire.Connection:
        host, port = self.source.rsplit(":", 1)
        return wire.Connection((host, int(port)))

    def delete(self) -> None:
        with self.connect() as kafka:
            kafka.call(wire.DELETE_TOPICS, names=[self.name])

    def fill(self, megabytes: int) -> None:
        lines = b"".join(b'{"data":"%s"}\n' % os.urandom(494).hex().encode() for _ in range(1000))
        subprocess.run(["kcat", "-b", self.source, "-P", "-t", self.name, "-X", "enable.idempotence=true", "-X",
                        "sticky.partitioning.linger.ms=0"], input=lines * megabytes, check=True)
        self.count += 1000 * megabytes

    def copy(self, to: Node, *command: str) -> tuple[float, float]:
        """The seconds, and the peak memory in MiB."""
        begun = time.monotonic()
        done = subprocess.run(["time", "-f", "%M", *command], capture_output=True, text=True, check=False)
        seconds = time.monotonic() - begun
        assert done.returncode == 0, done.stderr
        assert sum(each["next_offset"] for each in Streams(to).get("/v1/streams?limit=10000")["streams"]) == self.count
        return seconds, int(done.stderr.split()[-1]) / 1024

    def move(self, to: Node, *flags: str) -> tuple[float, float]:
        return self.copy(to, str(bin_dir() / "cairn"), "-s", to.url, "kafka", "import", "--from", self.source,
                         "--topic", self.name, *flags)

    def pipe(self, flags: str) -> float:
        with empty_node() as node:
            script = f'kcat -b "$0" -C -t "$2" -e -q {flags} | kcat -b "$1" -P -t "$2"'
            return self.copy(node, "sh", "-c", script, self.source, node.bootstrap, self.name)[0]

    def measure(self) -> dict[str, float]:
        with empty_node() as node:
            seconds, memory = self.move(node)
            self.fill(1)
            return {"import": seconds, "memory": memory, "finish": self.move(node, "--finish")[0]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--source", metavar="HOST:PORT", help="a Kafka broker for tests")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    megabytes, partitions, rounds = (1, 2, 1) if options.smoke else (100, 100, options.rounds)
    pairs: dict[str, list[tuple[float, float]]] = {}
    with contextlib.ExitStack() as stack:
        source = options.source or stack.enter_context(empty_node()).bootstrap
        topics = [Topic(source, size, count, stack) for size, count in (
            (megabytes, 1), (10 * megabytes, 1), (megabytes, partitions), (megabytes, 10 * partitions))]
        for _ in range(rounds):
            small, large, narrow, wide = (topic.measure() for topic in topics)
            for name, pair in {"seconds of kcat / of the import": (topics[1].pipe(""), large["import"]),
                               "the same, kcat without pauses": (topics[1].pipe(NO_PAUSES), large["import"]),
                               "seconds of --finish, ten times the records": (large["finish"], small["finish"]),
                               "MiB, ten times the records": (large["memory"], small["memory"]),
                               "MiB, ten times the partitions": (wide["memory"], narrow["memory"])}.items():
                pairs.setdefault(name, []).append(pair)
    for name, values in pairs.items():
        shown = ", ".join(f"{a:.2f} / {b:.2f}" for a, b in values)
        print(f"{name}: {median(a / b for a, b in values):.2f} ({shown})")


if __name__ == "__main__":
    main()
