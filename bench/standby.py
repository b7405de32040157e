#!/usr/bin/env python3
"""Measures what a distant standby costs the appends, and how fast it catches up. Needs root, for network namespaces.

The kinds take turns in each round. Packets to the standby are delayed, so TCP's own windows apply.
"""

import argparse
import json
import os
import shutil
import tempfile
import time
import unittest
from collections import defaultdict
from pathlib import Path
from statistics import median

from harness.case import SKIPPED, wait_until
from harness.cluster import Cluster, Member
from harness.faults.network import Network
from harness.node import STEADY_LEADER, cairn
from harness.streams import Streams, path

PATIENCE_S = 300
FAR = 4  # the standby's host
Figures = dict[str, list[float]]


def start_standby(cluster: Cluster) -> Member:
    cluster.made = FAR - 1
    far: Member = cluster.make_standby().spawn().wait_listening()
    return far


def drop(cluster: Cluster, far: Member) -> None:
    cluster.forget(far)
    assert cluster.remove(far.node_id).status < 300
    shutil.rmtree(far.directory)


def latencies(folder: Path, network: Network, options: argparse.Namespace) -> Figures:
    found: Figures = defaultdict(list)
    with Cluster(folder, 3, STEADY_LEADER, network, prefill=None) as cluster:
        leader = cluster.start().wait_leader()

        def measure(kind: str) -> None:
            for node in cluster.live():
                node.wait_idle()
            os.sync()
            # It also exits with 1 if it misses the rate. A smoke test must not depend on the machine's speed.
            report = json.loads(cairn("-s", leader.url, "bench", "append", "--rate", options.rate, "--duration",
                                      options.seconds, "--warm-up", 0.5, "-o", "json", check=not options.smoke).stdout)
            assert report["failed_requests"] == 0, report
            found[kind].append(report["latency_ns"]["p50"] / 1000)
        for _ in range(options.rounds):
            measure("no standby")
            far = start_standby(cluster)
            measure("a distant standby")
            far.stop()
            measure("a stopped standby")
            drop(cluster, far)
    return found


def fill(leader: Member, stream: str, megabytes: int) -> None:
    body = b"".join(b'"%s"\n' % os.urandom(499).hex().encode() for _ in range(100))
    with leader.client() as client:
        for _ in range(10 * megabytes):
            answer = client.request("POST", path(stream, "/records"), {"Content-Type": "application/x-ndjson"}, body)
            assert answer.status == 201


def catch_up(cluster: Cluster, copies: bool) -> float:
    """The seconds from the moment when an empty standby is a member."""
    end = Streams(cluster["n1"].start().wait_idle()).get("/v1/log")["next_position"]
    far = start_standby(cluster)
    wait_until(lambda: far.ask("/v1/log"), PATIENCE_S, cluster.said)
    begun = time.monotonic()
    wait_until(lambda: (far.ask("/v1/log") or {}).get("next_position", 0) >= end, PATIENCE_S, cluster.said)
    seconds = time.monotonic() - begun
    assert ("copying the streams" in far.output()) == copies, far.output()
    drop(cluster, far)
    cluster["n1"].stop()
    return seconds


def speeds(folder: Path, network: Network, options: argparse.Namespace) -> Figures:
    found: Figures = defaultdict(list)
    flags = [*STEADY_LEADER, "--undo-ms", "0"]
    with (Cluster(folder / "log", 1, flags, network, prefill=None) as whole,
          Cluster(folder / "copy", 1, flags, network, prefill=None) as cleaned):
        for cluster in (whole, cleaned):
            cluster.folder.mkdir()
            leader = cluster["n1"].start()
            if cluster is cleaned:  # its log loses the first segment
                fill(leader, "junk", 70)
                Streams(leader).call("DELETE", path("junk"), status=204)
            fill(leader, "data", options.megabytes)
            leader.wait_idle().stop()
        for _ in range(min(options.rounds, 3)):
            for kind, cluster in (("from the log", whole), ("by a copy", cleaned)):
                found[kind].append(options.megabytes / catch_up(cluster, cluster is cleaned))
    return found


def show(title: str, found: Figures) -> None:
    print(title)
    base = next(iter(found.values()))
    for kind, values in found.items():
        ratio = median(one / other for one, other in zip(values, base, strict=True))
        print(f"  {kind}: {median(values):.1f} ({min(values):.1f} to {max(values):.1f}), ratio {ratio:.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--round-trip-ms", type=int, default=100)
    parser.add_argument("--rate", type=int, default=1000, help="appends a second")
    parser.add_argument("--seconds", type=float, default=2, help="of each latency measurement")
    parser.add_argument("--megabytes", type=int, default=200, help="to catch up on")
    parser.add_argument("--rounds", type=int, default=5, help="catching up gets at most three")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.rate, options.seconds, options.megabytes, options.rounds = 100, 0.5, 5, 1
    with tempfile.TemporaryDirectory() as folder, Network(FAR) as network:
        network.delay(FAR, options.round_trip_ms)
        show(f"median latency at {options.rate} appends/s, us", latencies(Path(folder), network, options))
        show(f"catching up on {options.megabytes} MB, MB/s", speeds(Path(folder), network, options))


if __name__ == "__main__":
    try:
        main()
    except unittest.SkipTest as why:
        print(f"skipped: {why}")
        raise SystemExit(SKIPPED) from None
