#!/usr/bin/env python3
"""Measures compression with real JSON: the space, the speed of reads, and the cost to appends.

The records are Debian's package index (`apt-cache dumpavail`), with a stream for each source package.
"""

import argparse
import http.client
import json
import random
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from urllib.parse import quote

from compare import clusters, rounds

CONVERTER = Path(__file__).resolve().parents[1] / "tests/data/packages_to_ndjson.py"
NEVER, AT_ONCE = ["--compress-after-ms", "0"], ["--compress-after-ms", "1"]


def package_index(lines_max: int) -> list[bytes]:
    index = subprocess.run(["apt-cache", "dumpavail"], capture_output=True, check=False).stdout
    lines = subprocess.run([sys.executable, CONVERTER], input=index, capture_output=True, check=True).stdout
    if not lines:
        print("skipped: there is no package index; run apt-get update")
        sys.exit(77)
    return lines.splitlines()[:lines_max]


def stream_of(package: dict[str, str]) -> str:
    return "source/" + package.get("Source", package["Package"]).split()[0]


def wait_for(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 600
    while not holds():
        if time.monotonic() > deadline:
            raise clusters.Trouble(f"waited in vain for {what}")
        time.sleep(0.1)


def append_packages(node: clusters.Cairn, packages: list[dict[str, str]]) -> int:
    """Appends 500 in a request, and returns the position after the last."""
    call = partial(clusters.http_json, node.http[0], timeout_s=60)
    end = 0
    for first in range(0, len(packages), 500):
        streams: dict[str, list[dict[str, object]]] = {}
        for package in packages[first:first + 500]:
            streams.setdefault(stream_of(package), []).append({"value": package})
        receipt = call("POST", "/v1/append", {"appends": [{"stream": s, "records": r} for s, r in streams.items()]})
        end = receipt["appends"][0]["position"] + sum(map(len, streams.values()))
    return end


def append_backlog(options: argparse.Namespace, cluster: clusters.Cairn, lines: list[bytes]) -> None:
    file = cluster.work / "packages.ndjson"
    file.write_bytes(b"\n".join(lines) + b"\n")
    for _ in range(options.copies):
        subprocess.run([options.bin / "cairn", "--server", f"{clusters.HOST}:{cluster.http[0]}", "--quiet",
                        "append", "--stream", "old", file], stdout=subprocess.DEVNULL, check=True)


def store(node: clusters.Cairn, packages: list[dict[str, str]]) -> None:
    """Stores the packages, and has all of them moved out of the Raft log."""
    append_packages(node, packages)
    call = partial(clusters.http_json, node.http[0], timeout_s=60)
    call("POST", "/v1/streams/scrap/records", 1)
    call("DELETE", "/v1/streams/scrap")
    end = node.records()
    wait_for("erasure", lambda: bool(node.describe(0)["erased_to"] >= end))


def read_rate(node: clusters.Cairn, targets: list[str], records: int) -> float:
    connection = http.client.HTTPConnection(clusters.HOST, node.http[0])
    began, lines = time.monotonic(), 0
    for target in targets:
        connection.request("GET", target, headers={"Accept": "application/x-ndjson"})
        lines += connection.getresponse().read().count(b"\n")
    seconds = time.monotonic() - began
    connection.close()
    if lines != records:
        raise clusters.Trouble(f"read {lines} records instead of {records}")
    return records / seconds


def space_and_reads(options: argparse.Namespace, lines: list[bytes]) -> None:
    packages, raw_bytes = [json.loads(line) for line in lines], sum(map(len, lines))
    start = partial(clusters.running, options, clusters.Cairn, options.bin / "cairnd", 1)
    erase = ["--erase-within-ms", "3s"]
    with start([*NEVER, *erase]) as plain, start([*AT_ONCE, *erase]) as compressed:
        nodes = {"plain": plain, "compressed": compressed}
        for node in nodes.values():
            store(node, packages)
        wait_for("compression", lambda: all(one["compressed"] for one in compressed.describe(0)["segments"][:-1]))
        rounds.show("records", f"{len(lines):,} in {len(set(map(stream_of, packages))):,} streams, {raw_bytes:,} bytes")
        for name, node in nodes.items():
            rounds.show(f"{name}: bytes for each byte of JSON",
                        f"segments {node.describe(0)['bytes'] / raw_bytes:.3f}, "
                        f"all files {node.disk_bytes()[0] / raw_bytes:.3f}")
        firsts = [f"/v1/streams/{quote(stream_of(one), safe='')}/records?from=0&limit=1"
                  for one in random.Random(1).sample(packages, min(len(packages), 2000))]
        for what, targets, count in (("replay of the log", ["/v1/log/records?limit=all&prefix=source/"], len(lines)),
                                     ("single records of random streams", firsts, len(firsts))):
            rounds.compare({f"{name}: {what}": partial(read_rate, node, targets, count)
                            for name, node in nodes.items()}, options.rounds)


def appends(options: argparse.Namespace, lines: list[bytes], work: str, idle: list[str], busy: list[str]) -> None:
    """One cluster is restarted with each set of flags in turn, while it has a backlog of old records."""
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 3, idle) as cluster:
        append_backlog(options, cluster, lines)
        backlog_end = cluster.records()
        p99: dict[str, list[float]] = {}

        def rate(name: str, flags: list[str]) -> float:
            cluster.stop()
            cluster.flags = flags
            cluster.start()
            leader = cluster.leader()
            load = json.loads(subprocess.run(
                [options.bin / "compare_load", "--peer", "cairn", "--work", "append", "--name", cluster.name,
                 "--address", f"{clusters.HOST}:{cluster.http[leader]}", "--connections", "64", "--bytes", "100",
                 "--warm-up", "0.2", "--seconds", str(options.seconds)], stdout=subprocess.PIPE, check=True).stdout)
            log = cluster.describe(leader)
            done_to[:] = [max((one["next_position"] for one in log["segments"] if one["compressed"]), default=0),
                          log["history"]["next_position"] if log["history"] else 0]
            if max(done_to) >= backlog_end:
                raise clusters.Trouble("the backlog has run out; use more --copies")
            p99.setdefault(name, []).append(load["p99_us"])
            return float(load["records"] / load["seconds"])

        done_to = [0, 0]
        cases = {"appends": idle, f"appends while {work}": busy}
        rounds.compare({name: partial(rate, name, flags) for name, flags in cases.items()}, options.rounds)
        rounds.show(f"p99 while {work}", rounds.ratio(p99[f"appends while {work}"], p99["appends"]))
        speed = max(done_to) * sum(map(len, lines)) / len(lines) / options.rounds / options.seconds
        rounds.show("JSON that a node gets through meanwhile", f"{speed / 1e6:.0f} MB/s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--rounds", type=int, default=3, help="interleaved rounds")
    parser.add_argument("--seconds", type=float, default=8, help="of each run of appends")
    parser.add_argument("--copies", type=int, default=12, help="of the index in the backlog")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.rounds, options.seconds, options.copies = 1, 0.1, 1
    lines = package_index(1000 if options.smoke else sys.maxsize)
    space_and_reads(options, lines)
    appends(options, lines, "compressing", NEVER, AT_ONCE)


if __name__ == "__main__":
    main()
