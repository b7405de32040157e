"""The part `slow-leader` of run.py: what clients pay when the leader's syncs become ten times slower.

Each round starts a new cluster, measures it, and slows down the syncs of the node that leads. A series of short loads
follows, each sent to the leader of the moment. A last load goes to the slow node, like a client that never moves.
Only Cairn is measured: the library that slows the syncs is preloaded, which has no effect on a Go program.
"""

import re
import statistics
import time
import urllib.request
from typing import Any

from compare import clusters, report
from harness.case import preloading

Row = dict[str, Any]
SLOWER = 10
ADDED_MS_MAX = 200  # on a very busy machine, more would test timeouts instead
CONNECTIONS = 16


def syncs(cluster: Any, index: int) -> tuple[float, float]:
    """The seconds that the node has spent in syncs of its log, and their number."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{clusters.HOST}:{cluster.http[index]}/metrics", timeout=30) as answer:
        text = answer.read().decode()
    seconds, count = (sum(map(float, re.findall(rf"^cairn_log_sync_seconds_{key}\S* (\S+)", text, re.MULTILINE)))
                      for key in ("sum", "count"))
    return seconds, count


def mean_sync_ms(before: tuple[float, float], after: tuple[float, float]) -> float:
    return (after[0] - before[0]) / max(1, after[1] - before[1]) * 1000


def leader_of(cluster: Any) -> int:
    """Waits, because there is no leader for a moment during a transfer."""
    deadline = time.monotonic() + clusters.START_DEADLINE_S
    while (leader := cluster.leader()) is None:
        if time.monotonic() > deadline:
            raise clusters.Trouble(f"{cluster.label} has no leader")
        time.sleep(0.01)
    return int(leader)


def one_round(run: Any, name: str) -> dict[str, Row]:
    """Returns the results of each phase."""
    shim = (run.options.bin / "../tests/sync_shim.so").resolve()
    if not shim.exists():
        raise clusters.Trouble(f"{shim} not found; build the target sync_shim")
    run.stop_all()
    cluster = run.create(name, run.options.cairn_nodes)
    controls = [cluster.work / f"n{index + 1}.shim" for index in range(cluster.count)]
    for member, control in zip(cluster.members, controls, strict=True):
        member.env = {**preloading(shim), "CAIRN_SHIM_CONTROL": str(control)}
    cluster.start()
    slow = leader_of(cluster)

    def phase(node: int) -> Row:
        before = syncs(cluster, slow)
        results = run.load(cluster, "append", CONNECTIONS, node=node, bytes=100, **{"warm-up": 0})
        return {**results, "sync_ms": mean_sync_ms(before, syncs(cluster, slow)), "leads": leader_of(cluster) == slow}

    phase(slow)  # to warm up
    phases = {"healthy": phase(slow)}
    added_ms = round((SLOWER - 1) * phases["healthy"]["sync_ms"])
    controls[slow].write_text(f"slow .store {min(max(1, added_ms), ADDED_MS_MAX)}")
    step_s = run.options.seconds
    for step in range(max(1, round(run.options.slow_seconds / step_s))):
        phases[f"slow, {step * step_s:g} to {(step + 1) * step_s:g} s"] = phase(leader_of(cluster))
    phases["then, sent to the slow node"] = phase(slow)
    run.progress(f"{cluster.label}: n{slow + 1} was slowed down, n{leader_of(cluster) + 1} leads at the end")
    run.stop_all()
    return phases


def measure(run: Any) -> None:
    names = [name for name, (kind, _) in run.peers.items() if kind.kind == "cairn"]
    rounds = [{name: one_round(run, name) for name in names} for _ in range(run.options.rounds)]
    for name in names:
        for what in rounds[0][name]:
            run.add_rows("slow-leader", what, {name: [one[name][what] for one in rounds]})


def tables(rows: list[Row], peers: list[str]) -> list[str]:
    def line(row: Row, healthy: Row) -> list[str]:
        pairs = list(zip(row["rounds"], healthy["rounds"], strict=True))
        rate, p50, p99 = (report.spread([now[key] / was[key] for now, was in pairs])
                          for key in ("per_s", "p50_us", "p99_us"))
        slower = statistics.median(now["sync_ms"] / was["sync_ms"] if was["sync_ms"] else 0 for now, was in pairs)
        return [row["what"], f"{row['per_s']:,.0f}", rate, f"{row['p50_us'] / 1000:.2f}", p50, p99,
                f"{max(now['max_us'] for now, _ in pairs) / 1000:.0f}", str(row["refusals"]),
                f"{row['sync_ms']:.2f} ({slower:.1f})", f"{sum(now['leads'] for now, _ in pairs)} of {len(pairs)}"]

    head = ["", "appends/s", "/ healthy", "p50 ms", "p50 / healthy", "p99 / healthy", "longest ms", "refused",
            "its sync, ms (/ healthy)", "rounds in which it leads afterwards"]
    found = ([row for row in rows if row["part"] == "slow-leader" and row["peer"] == name] for name in peers)
    return [report.table(f"{report.LABELS[phases[0]['peer']]} with a slow disk on the first leader: 100 B, "
                         f"{CONNECTIONS} connections", head, [line(row, phases[0]) for row in phases])
            for phases in found if phases]
