#!/usr/bin/env python3
"""Measures `cairn undo` of 100 records in a small log and in one of ten times the size. Needs 12 GB of disk.

One stream is spread evenly over the log, and one lies at its start. The times include the start of `cairn`.
"""

import argparse
import os
import tempfile
import time
from pathlib import Path
from statistics import median

from harness.node import Node, cairn
from harness.streams import Streams, path

RECORDS = 100
STREAMS = ("spread", "together")


def measure(megabytes: int, rounds: int) -> dict[str, list[float]]:
    """The seconds of each undo, by stream."""
    body = b"".join(b'"%s"\n' % os.urandom(499).hex().encode() for _ in range(100))
    with tempfile.TemporaryDirectory() as folder, Node(Path(folder) / "node", prefill=None) as node:
        api = Streams(node.start())
        for i in range(RECORDS):
            api.append("together", i)
        for i in range(RECORDS):
            api.append("spread", i)
            for other in range(megabytes // 10):
                answer = api.http.request("POST", path(f"data/{other % 100}", "/records"),
                                          {"Content-Type": "application/x-ndjson"}, body)
                assert answer.status == 201
        for name in STREAMS:
            api.call("DELETE", path(name), status=204)
        node.wait_idle(1800)

        def undo(name: str, copy: str) -> float:
            begun = time.monotonic()
            cairn("-s", node.url, "undo", name, "--as", copy, check=True)
            seconds = time.monotonic() - begun
            assert Streams(node).values(copy) == list(range(RECORDS))
            return seconds
        return {name: [undo(name, f"copy/{name}/{i}") for i in range(rounds)] for name in STREAMS}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=1000, help="of the small log")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    megabytes, rounds = (1, 1) if options.smoke else (options.megabytes, options.rounds)
    small, large = measure(megabytes, rounds), measure(10 * megabytes, rounds)
    for name in STREAMS:
        for what, count in (("first", 1), ("median", rounds)):
            low, high = median(small[name][:count]), median(large[name][:count])
            print(f"{name}, {what}: {low * 1000:.0f} ms in {megabytes} MB, {high * 1000:.0f} ms in {10 * megabytes} "
                  f"MB: {high / low:.2f} times")


if __name__ == "__main__":
    main()
