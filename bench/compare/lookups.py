"""The part `lookups` of run.py: random single records of one stream, and all records of a random entity.

An entity is a stream in Cairn, and a subject of one stream in NATS. The entities get their records in turn, so each is
scattered over the whole log. NATS answers with direct gets, for an entity in one batch, which needs version 2.11.
Both systems serve these reads from one replica, so each has one node. NATS does not sync, which only speeds up filling.
"""

import json
from functools import partial
from typing import Any

from compare import clusters, report
from compare.rounds import cache_files

Row = dict[str, Any]
CONNECTIONS = 16
RECORD_BYTES = 100
ENTITY_RECORDS = 100
BATCH = 1000


def fill_entities(cluster: Any, entities: int) -> None:
    records = [{"value": "x" * (RECORD_BYTES - 2)}]
    appends = [{"stream": f"{cluster.name}{n}", "records": records} for n in range(entities)]
    bodies = [json.dumps({"appends": appends[first:first + BATCH]}).encode() for first in range(0, entities, BATCH)]
    with cluster.members[0].wait_listening().client(120) as client:
        for body in bodies * ENTITY_RECORDS:
            answer = client.request("POST", "/v1/append", {"Content-Type": "application/json"}, body)
            if answer.status != 201:
                raise clusters.Trouble(f"{cluster.label} refused an append: {answer}")


def fill(run: Any, cluster: Any, records: int, entities: int) -> None:
    run.progress(f"{cluster.label}: appending {records:,} records to be looked up")
    load = partial(run.load, cluster, connections=1, bytes=RECORD_BYTES, seconds=3600, **{"warm-up": 0})
    if cluster.kind == "nats":
        load("append", limit=records, streams=entities, **{"in-flight": 4000})
        return
    if entities:
        fill_entities(cluster, entities)
    else:
        load("batch", limit=-(-records // BATCH), **{"records-a-request": BATCH})
    cluster.members[0].wait_listening().wait_idle()


def measure_row(run: Any, what: str, records: int, entities: int) -> None:
    each = ENTITY_RECORDS if entities else 1
    names = [name for name in ("cairn", "baseline", "nats-lazy") if name in run.peers]
    run.stop_all()
    for name in names:
        run.create(name, 1).start()
        fill(run, run.clusters[name], records, entities)

    def one(name: str, reads: int) -> Row:
        found = run.load(run.clusters[name], "lookup", CONNECTIONS, end=records, streams=entities,
                         limit=reads, seconds=3600, **{"warm-up": 0, "records-a-request": each})
        if found["records"] != each * reads:
            raise clusters.Trouble(f"{report.LABELS[name]}: expected {each} records in each answer: {found}")
        return {**found, "per_s": found["per_s"] / each, "cpu_us": found["cpu_us"] * each}

    def warm_up(name: str) -> int:
        """Returns about how many reads fit into a round."""
        cache_files(run.clusters[name].work)
        reads = 2 * CONNECTIONS
        # NATS loads a whole file for one record. Until it has loaded all, its rate says nothing about the later one.
        one(name, reads if entities else max(reads, records // 2000))
        while one(name, reads)["seconds"] < 0.7 * run.options.seconds:
            reads *= 2
        return reads

    # A read can take longer than a round. Stopping by the clock would miss the unfinished ones, and their work would
    # slow down the next system. So each round has a fixed number of reads.
    counts = {name: warm_up(name) for name in names}
    rounds: dict[str, list[Row]] = {name: [] for name in names}
    for name in names * run.options.rounds:
        cache_files(run.clusters[name].work)
        rounds[name].append(one(name, counts[name]))
    run.add_rows("lookups", what, rounds)
    run.stop_all()


def measure(run: Any) -> None:
    records, entities = run.options.lookup_records, run.options.entities
    if records > 0:
        measure_row(run, f"one of {records:,} records", records, 0)
    if entities > 0:
        measure_row(run, f"all {ENTITY_RECORDS} records of one of {entities:,} entities", entities * ENTITY_RECORDS,
                    entities)


def tables(rows: list[Row], peers: list[str]) -> list[str]:
    peers = [name for name in peers if name not in ("etcd", "nats")]
    return [report.results(rows, "lookups", peers, lambda row: f"{row['per_s']:,.0f} ({row['p50_us'] / 1000:.2f})",
                           f"Random reads from one node, {CONNECTIONS} connections: reads/s (median ms)",
                           report.within_rounds("per_s")),
            report.results(rows, "lookups", peers, lambda row: f"{row['cpu_us']:,.0f} ({row['resident_mb']:,.0f})",
                           "Random reads: CPU time of the node, us per read (its memory, MB)",
                           report.within_rounds("cpu_us"))]
