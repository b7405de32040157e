#!/usr/bin/env python3
"""Pauses a follower under full load. Measures the leader's memory during the pause, and the catch-up speed.

The follower gets SIGSTOP, so its connection stays open but it reads nothing. Only anonymous memory counts. 300 s of
batches need about 70 GB of disk on each of two nodes; single records need a tenth of that.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time

from compare import clusters, report
from compare.report import say

GROWTH_LIMIT_MB, SPEED_LIMIT_MB = 64, 200
CATCH_UP_DEADLINE_S = 600


class Watch(threading.Thread):
    """Samples the anonymous memory of a node, and keeps the maximum."""

    def __init__(self, cluster, index):
        super().__init__(daemon=True)
        self.cluster, self.index, self.most_mb = cluster, index, 0.0
        self.ending = threading.Event()

    def run(self):
        while not self.ending.wait(0.2):
            self.most_mb = max(self.most_mb, self.cluster.memory_mb(self.index))

    def end(self):
        self.ending.set()
        self.join()
        return self.most_mb


def start_load(options, cluster, leader, seconds):
    command = [options.bin / "compare_load", "--peer", "cairn", "--work", options.work, "--connections",
               options.connections, "--bytes", options.bytes, "--seconds", seconds, "--address",
               f"{clusters.HOST}:{cluster.client_port(leader)}"]
    if options.work == "batch":
        command += ["--records-a-request", max(1, min(1000, (1 << 20) // options.bytes))]
    return subprocess.Popen([str(x) for x in command], stdout=subprocess.PIPE, text=True)


def finished_load(process):
    said = process.communicate()[0]
    if process.returncode != 0:
        raise clusters.Trouble("the load generator failed")
    results = json.loads(said)
    if results["refusals"]:
        say(f"  refused: {results['refusals']}, the first: {results['refusal'][:200]}")
    return results["records"] / results["seconds"]


def measure(options, cluster):
    leader = cluster.leader()
    follower = (leader + 1) % cluster.count
    finished_load(start_load(options, cluster, leader, min(10, options.seconds)))  # warms up queues and caches
    baseline = cluster.memory_mb(leader)
    load = start_load(options, cluster, leader, min(10, options.seconds))
    watch = Watch(cluster, leader)
    watch.start()
    whole_rate = finished_load(load)
    with_all = watch.end()
    say(f"n{leader + 1} leads with {baseline:.0f} MB, {with_all:.0f} under load; n{follower + 1} is stopped for "
        f"{options.seconds:g} s of {options.work} {options.bytes} B")
    begin_bytes = cluster.describe(leader)["bytes"]
    os.kill(cluster.pids()[follower], signal.SIGSTOP)
    watch = Watch(cluster, leader)
    watch.start()
    try:
        rate = finished_load(start_load(options, cluster, leader, options.seconds))
    finally:
        os.kill(cluster.pids()[follower], signal.SIGCONT)
    most = watch.end()
    if cluster.leader() != leader:
        say("the leader has changed, so the memory results are unreliable")
    end = cluster.describe(leader)
    behind = (end["bytes"] - begin_bytes) / 1e6
    load = start_load(options, cluster, leader, CATCH_UP_DEADLINE_S) if options.keep_loading else None
    begun = time.monotonic()
    watch = Watch(cluster, leader)
    watch.start()
    try:
        while cluster.describe(follower)["next_position"] < end["next_position"]:
            if time.monotonic() - begun > CATCH_UP_DEADLINE_S:
                raise clusters.Trouble(f"n{follower + 1} has not caught up after {CATCH_UP_DEADLINE_S} s")
            time.sleep(0.02)
    finally:
        if load:
            load.kill()
            load.wait()
    took = time.monotonic() - begun
    catching = watch.end()
    speed = behind / took
    return [
        ["records/s with all nodes", f"{whole_rate:,.0f}", ""],
        ["records/s with the follower stopped", f"{rate:,.0f}", ""],
        ["leader's memory under load, all nodes, MB", f"{with_all:.0f}", ""],
        ["growth of the leader's memory during the pause, MB", f"{most - with_all:.0f}",
         f"under {GROWTH_LIMIT_MB}: {'met' if most - with_all < GROWTH_LIMIT_MB else 'MISSED'}"],
        ["growth of the leader's memory during the catch-up, MB", f"{catching - with_all:.0f}",
         f"under {GROWTH_LIMIT_MB}: {'met' if catching - with_all < GROWTH_LIMIT_MB else 'MISSED'}"],
        ["lag of the follower, MB", f"{behind:,.0f}", ""],
        ["catch-up time, s", f"{took:.2f}", ""],
        ["catch-up speed, MB/s", f"{speed:,.0f}",
         f"at least {SPEED_LIMIT_MB}: {'met' if speed >= SPEED_LIMIT_MB else 'MISSED'}"],
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--seconds", type=float, default=300, help="how long to pause the follower")
    parser.add_argument("--work", default="append", choices=("append", "batch"))
    parser.add_argument("--bytes", type=int, default=1024, help="size of a record")
    parser.add_argument("--connections", type=int, default=64)
    parser.add_argument("--keep-loading", action="store_true", help="keep appending while the follower catches up")
    options = parser.parse_args()
    say(f"free disk space: {shutil.disk_usage(clusters.data_parent(options)).free / 1e9:.0f} GB")
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 3) as cluster:
        lines = measure(options, cluster)
    title = f"A follower stopped for {options.seconds:g} s under {options.work} of {options.bytes} B"
    print(report.table(title, ["", "measured", "target"], lines))
    return 0


if __name__ == "__main__":
    sys.exit(main())
