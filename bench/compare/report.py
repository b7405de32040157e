"""Prints the results of a benchmark as tables, and plots them with plot.py."""

import json
import os
import platform
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
LABELS = {"cairn": "Cairn", "baseline": "baseline", "etcd": "etcd", "nats": "NATS sync", "nats-lazy": "NATS lazy"}


def say(text):
    print(text, file=sys.stderr, flush=True)


def size_text(size):
    return f"{size // 1024} KiB" if size >= 1024 else f"{size} B"


def spread(values: list[float]) -> str:
    """The median and the range."""
    return f"{statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


def conditions(options, versions):
    model = next((line.split(":", 1)[1].strip() for line in Path("/proc/cpuinfo").read_text().splitlines()
                  if line.startswith("model name")), platform.machine())
    return {"when": time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()), "processor": model, "cores": os.cpu_count(),
            "load_average_at_the_end": round(os.getloadavg()[0], 1), "versions": versions, "rounds": options.rounds,
            "seconds": options.seconds, "cairn_nodes": options.cairn_nodes, "quick": options.quick}


def table(title, head, lines):
    """A Markdown table with aligned columns."""
    cells = [head, *lines]
    widths = [max(len(row[i]) for row in cells) for i in range(len(head))]
    out = [f"## {title}", ""]
    for number, row in enumerate(cells):
        out.append("| " + " | ".join(cell.ljust(width) for cell, width in zip(row, widths)) + " |")
        if number == 0:
            out.append("|" + "|".join("-" * (width + 2) for width in widths) + "|")
    return "\n".join(out) + "\n"


def by_what(rows, part):
    """{what: {peer: row}} in the order in which they were measured."""
    found = {}
    for row in rows:
        if row["part"] == part:
            found.setdefault(row["what"], {})[row["peer"]] = row
    return found


def results(rows, part, peers, show, title, ratio=None):
    """A table with one row per measurement and one column per system, followed by Cairn's ratio to each."""
    found = by_what(rows, part)
    if not found:
        return ""
    others = [peer for peer in peers if peer != "cairn"] if ratio and "cairn" in peers else []
    lines = []
    for what, of in found.items():
        line = [what] + [show(of[peer]) if peer in of else "-" for peer in peers]
        for peer in others:
            line.append(ratio(of, peer) if peer in of and "cairn" in of else "-")
        lines.append(line)
    head = [""] + [LABELS[peer] for peer in peers] + [f"Cairn / {LABELS[peer]}" for peer in others]
    return table(title, head, lines)


def divided(key):
    return lambda of, peer: f"{of['cairn'][key] / of[peer][key]:.2f}" if of[peer][key] else "-"


def within_rounds(key: str) -> Callable[[dict[str, Any], str], str]:
    """Divides Cairn's figure by the peer's in each round, and shows the median and the range."""
    def ratio(of: dict[str, Any], peer: str) -> str:
        pairs = zip(of["cairn"]["rounds"], of[peer]["rounds"], strict=True)
        ratios = [ours[key] / theirs[key] for ours, theirs in pairs if theirs[key]]
        return spread(ratios) if ratios else "-"
    return ratio


def tables(rows, facts, peers):
    def speed(row):
        return f"{row['per_s']:,.0f} ({row['p50_us'] / 1000:.2f})"

    def volume(row):
        return f"{row['per_s']:,.0f} ({row['per_s'] * row['bytes'] / 1e6:.0f})"

    def cpu(row):
        return f"{row['cpu_us']:.1f}"

    def seconds(row):
        return f"{row['median_s']:.2f} ({row['least_s']:.2f}-{row['most_s']:.2f})"

    def switches(row):
        return ", ".join(f"{row[f'{node} voluntary']:.1f} + {row[f'{node} nonvoluntary']:.1f}"
                         for node in ("leader", "follower") if f"{node} voluntary" in row)

    rate, cpu_ratio = within_rounds("per_s"), within_rounds("cpu_us")
    parts = [
        f"Measured {facts['when']} on {facts['cores']} cores ({facts['processor']}), "
        f"{facts['rounds']} interleaved rounds of {facts['seconds']} s, Cairn with {facts['cairn_nodes']} nodes; "
        f"{', '.join(f'{name} {version}' for name, version in facts['versions'].items())}; "
        f"load average {facts['load_average_at_the_end']} at the end. "
        "A ratio with a range is the median of the rounds' own ratios.\n",
        results(rows, "single", peers, speed, "Single appends: records/s (median ms)", rate),
        results(rows, "single", peers, cpu, "Single appends: CPU time of all servers, us per record", cpu_ratio),
        results(rows, "switches", peers, switches,
                "Context switches per append, voluntary + forced: the leader, a follower", within_rounds("switches")),
        results(rows, "batch", peers, volume, "Batches: records/s (MB/s)", rate),
        results(rows, "batch", peers, cpu, "Batches: CPU time of all servers, us per record", cpu_ratio),
        results(rows, "read", peers, volume, "Sequential reads: records/s (MB/s)", rate),
        results(rows, "disk", peers, lambda row: f"{row['bytes_a_record']:.0f} ({row['ahead_mb']:.0f})",
                "On disk: bytes per record and node (preallocated MB per node)",
                divided("bytes_a_record")),
        results(rows, "failover", peers, seconds,
                "SIGKILL of the leader to the next acknowledged write: median s (min-max)", divided("median_s")),
        results(rows, "idle", peers, lambda row: f"{row['most_percent']:.3f} % ({row['resident_mb']:.0f} MB)",
                "Idle: the busiest node's share of a core (the largest node's memory)", within_rounds("most_percent")),
    ]
    return "\n".join(part for part in parts if part)


def draw(everything, target, kind="rates"):
    """Runs plot.py with this Python, or with Debian's if only that has matplotlib."""
    for python in dict.fromkeys((sys.executable, "/usr/bin/python3")):
        has = subprocess.run([python, "-c", "import matplotlib"], capture_output=True, check=False)
        if has.returncode == 0:
            subprocess.run([python, HERE / "plot.py", target, kind], input=json.dumps(everything), text=True,
                           check=True)
            say(f"plot: {target}")
            return
    say("no plot: python3-matplotlib is not installed (scripts/setup --bench)")
