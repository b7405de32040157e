#!/usr/bin/env python3
"""Measures an idle cluster: CPU use, wake-ups and memory of each node."""

import argparse
import sys
import time

from compare import clusters, report

LIMIT_PERCENT = 1.0


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    clusters.add_directory_options(parser)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--settle", type=float, default=5, help="seconds to wait before measuring")
    options = parser.parse_args()
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", options.nodes) as cluster:
        clusters.http_json(cluster.http[0], "POST", "/v1/streams/default/records", {"hello": "idle"})
        report.say(f"measuring {options.nodes} idle nodes for {options.seconds:g} s")
        time.sleep(options.settle)
        cpu, woken = cluster.cpu_seconds(), [clusters.context_switches(pid) for pid in cluster.pids()]
        time.sleep(options.seconds)
        lines, leader = [], cluster.leader()
        for index, pid in enumerate(cluster.pids()):
            share = (cluster.cpu_seconds()[index] - cpu[index]) / options.seconds * 100
            per_s = (clusters.context_switches(pid) - woken[index]) / options.seconds
            lines.append([f"n{index + 1}" + (" (leader)" if index == leader else ""), f"{share:.2f} %",
                          f"{per_s:.0f}", f"{cluster.memory_mb(index):.0f}",
                          "met" if share < LIMIT_PERCENT else "MISSED"])
    head = ["node", "CPU", "wake-ups/s", "anonymous MB", f"under {LIMIT_PERCENT:g} %"]
    print(report.table("Idle", head, lines))
    return 0


if __name__ == "__main__":
    sys.exit(main())
