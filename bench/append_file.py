#!/usr/bin/env python3
"""Compares `cairn append FILE` with the batches of bench/compare/run.py, on one cluster of three nodes.

Both store the same records. The batch benchmark sends one prepared request again and again, on four connections and in
no order. The command also reads and checks the file, and stores its lines in order and once. Both times include the
start of the program.
"""

import argparse
import json
import resource
import subprocess
import time
from functools import partial
from pathlib import Path
from statistics import median

from compare import clusters, rounds

RECORDS_A_REQUEST = 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--cairn", type=Path, action="append",
                        help="the command to measure, if not the one in --bin; repeat it to compare builds")
    parser.add_argument("--lines", type=int, default=1_000_000, help="lines of the file")
    parser.add_argument("--bytes", type=int, default=256, help="size of each line")
    parser.add_argument("--rounds", type=int, default=5, help="interleaved rounds, after one to warm up")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs, with one node")
    options = parser.parse_args()
    if options.smoke:
        options.lines, options.rounds = 10_000, 1
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 1 if options.smoke else 3) as cluster:
        file = cluster.work / "lines.ndjson"
        file.write_bytes((b'"' + b"x" * (options.bytes - 2) + b'"\n') * options.lines)
        address = f"{clusters.HOST}:{cluster.client_port(cluster.leader())}"
        costs: dict[str, list[tuple[float, float]]] = {}

        def cpu_s() -> tuple[float, float]:
            return sum(cluster.cpu_seconds()), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

        def rate(name: str, command: list[object]) -> float:
            stored, before, began = cluster.records(), cpu_s(), time.monotonic()
            said = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, check=True).stdout
            seconds, after = time.monotonic() - began, cpu_s()
            stored = cluster.records() - stored
            if stored < options.lines:
                raise clusters.Trouble(f"{name} stored only {stored:,} records: {json.loads(said)}")
            costs.setdefault(name, []).append(((after[0] - before[0]) / stored, (after[1] - before[1]) / stored))
            return float(stored / seconds)

        commands: dict[str, list[object]] = {"batches": [
            options.bin / "compare_load", "--peer", "cairn", "--work", "batch", "--name", cluster.name,
            "--address", address, "--connections", 4, "--bytes", options.bytes, "--warm-up", 0, "--seconds", 600,
            "--records-a-request", RECORDS_A_REQUEST, "--limit", -(-options.lines // RECORDS_A_REQUEST)]}
        for program in options.cairn or [options.bin / "cairn"]:
            commands[f"{program if options.cairn else 'cairn'} append"] = [
                program, "--server", address, "--quiet", "append", "--json", "--stream", cluster.name, file]
        cases = {name: partial(rate, name, command) for name, command in commands.items()}
        rounds.measure(cases, 1)
        costs.clear()
        rounds.compare(cases, options.rounds)
        for name, runs in costs.items():
            nodes, client = (median(part) * 1e6 for part in zip(*runs, strict=True))
            rounds.show(f"{name}: CPU per record", f"nodes {nodes:.2f} us, client {client:.2f} us")


if __name__ == "__main__":
    main()
