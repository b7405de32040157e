#!/usr/bin/env python3
"""Loads three nodes far beyond the rate of their volumes (volume.c). Counts elections and what is acknowledged.

Each writer sends appends of 1 MB, one after the other.
"""

import argparse
import os
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import Cluster
from harness.http import NotSent, Unknown
from harness.node import Node

APPEND_BYTES = 1_000_000


def write(node: Node, until: float) -> Counter[str]:
    """Counts the answers that arrive in time, by status."""
    answers: Counter[str] = Counter()
    body = os.urandom(APPEND_BYTES)
    with node.client() as client:
        while time.monotonic() < until:
            try:
                status = str(client.request("POST", "/v1/streams/load/records",
                                            {"Content-Type": "application/octet-stream"}, body).status)
            except (NotSent, Unknown):
                status = "none"
            if time.monotonic() < until:
                answers[status] += 1
            if status != "201":
                time.sleep(0.1)
    return answers


def term_of(cluster: Cluster) -> int:
    with cluster.wait_leader().client() as client:
        return int(client.get("/v1/log").json()["term"])


def measure(options: argparse.Namespace, programs: Path) -> str:
    volume = {"LD_PRELOAD": str(options.bin.resolve() / "volume.so"),
              "CAIRN_VOLUME_BYTES_PER_S": str(int(options.volume_mb * 1e6))}
    with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), environment=lambda _: volume,
                                                          cairnd=programs / "cairnd", prefill=None) as cluster:
        cluster.start()
        node = cluster.wait_leader()
        if options.through_follower:
            node = cluster.followers()[0]
        time.sleep(options.settle)
        term, until = term_of(cluster), time.monotonic() + options.seconds
        with ThreadPoolExecutor(options.writers) as pool:
            answers = sum(pool.map(lambda _: write(node, until), range(options.writers)), Counter[str]())
        share = answers["201"] * APPEND_BYTES / options.seconds / (options.volume_mb * 1e6)
        return f"{term_of(cluster) - term} elections, {share:.2f} of the volume's rate; answers: {dict(answers)}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, default=Path(__file__).resolve().parents[1] / "build/release/bin",
                        help="directory of cairnd and volume.so")
    parser.add_argument("--against", type=Path, help="directory of another cairnd, which is measured too")
    parser.add_argument("--volume-mb", type=float, default=12.5, help="rate of each volume, per second")
    parser.add_argument("--writers", type=int, default=56)
    parser.add_argument("--through-follower", action="store_true")
    parser.add_argument("--seconds", type=float, default=24)
    parser.add_argument("--settle", type=float, default=8, help="seconds for the zeros of a new node")
    options = parser.parse_args()
    for programs in [options.bin] + ([options.against] if options.against else []):
        print(f"{programs}: {measure(options, programs)}", flush=True)


if __name__ == "__main__":
    main()
