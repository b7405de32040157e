#!/usr/bin/env python3
"""Measures `cairnd recover --replace` against `cairnd recover`, on copies of one node with many streams.

A recovery is the preview, the confirmed command, and the start until the first append has its answer.
"""

import argparse
import os
import shutil
import tempfile
import time
from pathlib import Path
from statistics import median

from harness.node import Node, recover
from harness.streams import Streams


def fill(directory: Path, streams: int) -> None:
    with Node(directory, prefill=None) as node:
        api = Streams(node.start())
        for first in range(0, streams, 1000):
            api.append_many({f"user{n}": [n] for n in range(first, first + 1000)})
        node.wait_idle(600).stop()


def recovery_seconds(original: Path, *flags: str) -> float:
    with tempfile.TemporaryDirectory() as folder, Node(Path(folder) / "node", prefill=None) as node:
        shutil.copytree(original, node.directory)
        os.sync()  # or the recovery's syncs would pay for the copy
        begun = time.monotonic()
        recover(node, *flags)
        Streams(node.start()).append("user0", 1)
        return time.monotonic() - begun


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--streams", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    streams, rounds = (1000, 1) if options.smoke else (options.streams, options.rounds)
    ratios = []
    with tempfile.TemporaryDirectory() as folder:
        original = Path(folder) / "node"
        fill(original, streams)
        for _ in range(rounds):
            plain, replacing = recovery_seconds(original), recovery_seconds(original, "--replace")
            print(f"{plain:.2f} s, with --replace {replacing:.2f} s", flush=True)
            ratios.append(replacing / plain)
    print(f"with --replace: {median(ratios):.2f} times ({min(ratios):.2f} to {max(ratios):.2f})")


if __name__ == "__main__":
    main()
