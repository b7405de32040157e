#!/usr/bin/env python3
"""Measures how the cost of upkeep grows with the number of segments.

Two nodes run side by side, one with ten times the segments of the other. Segments of 64 KiB stand in for real ones.
The figures are each node's processor time. docs/internals/performance.md has results.

  idle        one second without requests
  watched     one second with a scrape of the metrics, and what a console asks
  segment     one more segment, and its checkpoint
  deletion    the same, and a small stream is deleted
  compaction  a round of compaction for one key
  trim        one more segment, and the oldest record of a long stream is trimmed
  retention   one more segment, after all streams have got a retention of a year
"""

import argparse
import contextlib
import itertools
import json
import random
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from harness.node import Node

SEGMENT = json.dumps(random.Random(1).randbytes(32 * 1024).hex()).encode()
PATIENCE_S = 1800
STREAMS = 2


class Store:
    """One node, and one connection to it."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.turns = itertools.count()
        self.client = node.start(PATIENCE_S).client(PATIENCE_S)

    def call(self, method: str, target: str, body: bytes | None = None) -> bytes:
        answer = self.client.request(method, target, {"Content-Type": "application/json"} if body else {}, body)
        assert answer.status // 100 == 2, answer
        return bytes(answer.body)

    def fill(self, segments: int) -> None:
        """Waits for each checkpoint, because a real segment has a run table of its own."""
        log = next(self.node.directory.rglob("streams"))
        had = len(list(log.parent.glob("*.store")))
        actors = json.loads(self.call("GET", "/v1/actors"))["actors"] if had < segments else []
        upkeep = [f"/v1/actors/{one['id']}" for one in actors if one["kind"] == "streams"]
        for i in range(had, segments):
            before = log.stat().st_mtime_ns
            self.call("POST", f"/v1/streams/data%2F{i % STREAMS}/records", SEGMENT)
            while log.stat().st_mtime_ns == before:
                time.sleep(0.0005)
            self.call("GET", upkeep[0])  # it answers after its turn
        self.node.wait_idle(PATIENCE_S)
        print(f"{len(list(log.parent.glob('*.store')))} segments, {len(list(log.glob('*.runs')))} tables", flush=True)

    def seconds(self) -> float:
        tasks = Path(f"/proc/{self.node.process.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9

    def idle(self) -> None:
        time.sleep(1)

    def watched(self) -> None:
        for target in ("/metrics", "/v1/explain", "/v1/log?segments=false"):
            self.call("GET", target)
        time.sleep(1)

    def segment(self) -> None:
        self.call("POST", "/v1/streams/more/records", SEGMENT)
        time.sleep(0.1)

    def deletion(self) -> None:
        self.call("POST", "/v1/streams/scrap/records", b"1")
        self.segment()
        self.call("DELETE", "/v1/streams/scrap")

    def trim(self) -> None:
        self.segment()
        stream = f"/v1/streams/data%2F{next(self.turns) % STREAMS}"
        now = json.loads(self.call("GET", stream))
        self.call("POST", stream + "/trim", b'{"before_offset":%d}' % min(now["lowest_offset"] + 1, now["next_offset"]))

    def retention(self) -> None:
        for i in range(STREAMS):
            self.call("PATCH", f"/v1/streams/data%2F{i}", b'{"retention_ms":31536000000}')
        self.segment()

    def compaction(self) -> None:
        self.call("PUT", "/v1/streams/keyed", b'{"compact":true,"compact_within_ms":1000}')
        self.call("POST", "/v1/append", b'{"appends":[{"stream":"keyed","records":[{"key":"k","value":1}]}]}')
        while (now := json.loads(self.call("GET", "/v1/streams/keyed")))["compacted_offset"] < now["next_offset"]:
            time.sleep(0.5)


# Each with the times that it is repeated in a round.
SHAPES: dict[str, tuple[Callable[[Store], None], int]] = {
    "idle": (Store.idle, 3), "watched": (Store.watched, 3), "segment": (Store.segment, 20),
    "deletion": (Store.deletion, 20), "compaction": (Store.compaction, 2), "trim": (Store.trim, 10),
    "retention": (Store.retention, 20)}


def cost(shape: str, store: Store) -> float:
    """Includes the upkeep that the work has made due."""
    work, count = SHAPES[shape]
    store.client.close()  # the node ends a connection that was idle for long
    store.client = store.node.client(PATIENCE_S)
    before = store.seconds()
    for _ in range(count):
        work(store)
    while shape != "idle" and store.node.metric('cairn_upkeep_idle{log="default"}') != 1:
        time.sleep(0.5)
    return (store.seconds() - before) / count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("shapes", nargs="*", default=list(SHAPES))
    parser.add_argument("--segments", type=int, default=500, help="of the smaller node")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keep", type=Path, help="keep the data in this folder, and use what it has")
    parser.add_argument("--flags", default="", help="for the nodes, such as --flags='--undo-ms 0'")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    few, rounds = (5, 1) if options.smoke else (options.segments, options.rounds)
    with contextlib.ExitStack() as stack:
        folder = options.keep or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        folder.mkdir(exist_ok=True)
        stores = []
        for segments in (10 * few, few):
            node = Node(folder / str(segments), args=["--segment-bytes", "64KiB", *options.flags.split()],
                        prefill=None)
            stores.append(Store(stack.enter_context(node)))
            stores[-1].fill(segments)
        pool = stack.enter_context(ThreadPoolExecutor())
        for shape in options.shapes:
            costs = [list(pool.map(partial(cost, shape), stores)) for _ in range(rounds)]
            old, young = (median(column) for column in zip(*costs, strict=True))
            print(f"{shape}: {young * 1000:.2f} ms at {few} segments, {old * 1000:.2f} ms at {10 * few}: "
                  f"{old / young:.2f} times", flush=True)


if __name__ == "__main__":
    main()
