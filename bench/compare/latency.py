"""The part `latency` of run.py: the highest rate, and the latency at fixed rates below it, with delays between nodes.

The highest rate is that of a closed loop on all connections. All systems then get the same absolute rates: shares of
Cairn's highest rate, and shares of the slowest system's, so that each system has some that it can sustain.
"""

import contextlib
import subprocess
from collections.abc import Iterator
from typing import Any

from compare import clusters, report

Row = dict[str, Any]
PERCENTS = (10, 50, 80)
RECORD_BYTES = 100


@contextlib.contextmanager
def started(run: Any, names: list[str], delay_ms: float) -> Iterator[None]:
    """Starts new clusters. With a delay, the nodes of each reach one another through a relay; clients do not."""
    run.stop_all()
    with contextlib.ExitStack() as stack:
        for name in names:
            if not delay_ms:
                run.start(name)
                continue
            cluster = run.create(name, 3, peer_host=clusters.RELAY_HOST)
            command = [run.options.bin / "delay_relay", str(delay_ms), *map(str, cluster.peer)]
            relay = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(relay.kill)
            if relay.stdout is None or relay.stdout.readline() != b"ready\n":
                raise clusters.Trouble("delay_relay did not start")
            cluster.start()
        yield
        run.stop_all()


def rates_for(highest: dict[str, float]) -> dict[int, str]:
    """The rates to measure, and what each is a share of. Omits a rate that is close to an earlier one."""
    rates: dict[int, str] = {}
    for name in (next(iter(highest)), min(highest, key=highest.__getitem__)):
        for percent in PERCENTS:
            rate = max(1, round(highest[name] * percent / 100))
            if all(abs(rate - other) > 0.2 * other for other in rates):
                rates[rate] = f"{percent} % of {report.LABELS[name]}'s highest"
    return dict(sorted(rates.items()))


def measure_delay(run: Any, names: list[str], delay_ms: float) -> None:
    def one(name: str, **more: int) -> Row:
        return dict(run.load(run.clusters[name], "append", run.options.latency_connections, bytes=RECORD_BYTES, **more))

    rounds = range(run.options.rounds)
    closed = [{name: one(name) for name in names} for _ in rounds]
    rows = run.add_rows("highest", f"{delay_ms:g} ms", {name: [each[name] for each in closed] for name in names},
                        delay_ms=delay_ms, connections=run.options.latency_connections)
    highest = {row["peer"]: row["per_s"] for row in rows}
    rates = rates_for(highest)
    run.progress(f"latency with a delay of {delay_ms:g} ms, at {', '.join(map(str, rates))} appends/s")
    runs: dict[int, dict[str, list[Row]]] = {
        rate: {name: [] for name in names if rate <= max(1, highest[name])} for rate in rates}
    for _ in rounds:
        for rate, systems in runs.items():
            for name, results in systems.items():
                results.append(one(name, rate=rate))
    for rate, systems in runs.items():
        run.add_rows("latency", f"{delay_ms:g} ms, {rate:,}/s: {rates[rate]}", systems, delay_ms=delay_ms, rate=rate)


def measure(run: Any) -> None:
    names = [name for name in report.LABELS if name in run.peers and name != "etcd"]  # Cairn first
    for delay_ms in run.options.delays if names else ():
        with started(run, names, delay_ms):
            measure_delay(run, names, delay_ms)


def tables(rows: list[Row], peers: list[str]) -> list[str]:
    def highest(row: Row) -> str:
        # Each connection needs a round trip between the nodes for each append.
        share = f" ({row['per_s'] * 2 * row['delay_ms'] / 1000 / row['connections']:.0%})" if row["delay_ms"] else ""
        return f"{row['per_s']:,.0f}{share}"

    def percentiles(row: Row) -> str:
        longest = max(one["max_us"] for one in row["rounds"])
        text = " / ".join(f"{row[key] / 1000:.2f}" for key in ("p50_us", "p99_us", "p999_us"))
        return f"{text} ({longest / 1000:.0f})" + (f", {row['refusals']} refused" if row["refusals"] else "")

    peers = [name for name in peers if name != "etcd"]
    return [report.results(rows, "highest", peers, highest,
                           "Highest rate by one-way delay between nodes: appends/s (share of one per connection and "
                           "round trip)", report.within_rounds("per_s")),
            report.results(rows, "latency", peers, percentiles,
                           "Latency at a fixed rate, ms: p50 / p99 / p99.9 (the longest of all rounds); "
                           "-: above the system's highest rate")]
