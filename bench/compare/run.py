#!/usr/bin/env python3
"""Compares Cairn with etcd (JSON gateway) and NATS JetStream: the same load on clusters on loopback, in one run.

In each round, one load generator (compare_load) loads the leader of each system in turn. The servers and the load share
the machine, so compare only ratios within a run. All systems sync on a majority before they acknowledge, except
`nats-lazy`, which is NATS with its defaults. etcd and NATS come from `scripts/setup --bench` or from PATH. A missing
program is reported and skipped.
"""

import argparse
import json
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path[0] = str(Path(__file__).resolve().parents[1])  # as for the benchmarks in that folder

from compare import clusters, failover, latency, limits, lookups, report, slow_leader
from compare.report import say
from harness.case import cache_dir

MODULES = {"latency": latency, "slow-leader": slow_leader, "limits": limits, "lookups": lookups}
PARTS = ["single", "switches", "batch", "read", "disk", "failover", "idle", *MODULES]
BATCH_SIZES = [256, 1024, 16384]
READ_BYTES = 256


def find_program(named, name):
    """Looks for the program given by a flag, else for the one from scripts/setup --bench, else in PATH."""
    if named:
        return str(named) if shutil.which(named) else None
    fetched = cache_dir() / "peers" / name
    return str(fetched) if fetched.exists() else shutil.which(name)


def version_of(program):
    said = subprocess.run([program, "--version"], capture_output=True, text=True, check=False).stdout
    found = re.search(r"\d+\.\d+\.\d+", said)
    return found.group(0) if found else "unknown version"


def find_peers(options):
    """Returns {name: (class, program)} for the systems that are installed, and their versions."""
    programs = {"cairn": str(options.bin / "cairnd") if (options.bin / "cairnd").exists() else None,
                "baseline": options.baseline and str(options.baseline / "cairnd"),
                "etcd": find_program(options.etcd, "etcd"),
                "nats": find_program(options.nats, "nats-server")}
    programs["nats-lazy"] = programs["nats"]
    peers, versions = {}, {}
    for name in options.peers:
        program = programs[name]
        label = clusters.CLUSTERS[name].label
        if program is None:
            remedy = "scripts/build" if name == "cairn" else "scripts/setup --bench"
            say(f"skipping {label}: program not found; run {remedy}")
            continue
        version = version_of(program)
        if name == "nats" and tuple(map(int, version.split(".")[:2])) < (2, 10):
            say(f"skipping {label}: nats-server {version} cannot sync each write; use 2.10 or newer")
            continue
        peers[name], versions[label] = (clusters.CLUSTERS[name], program), version
    return peers, versions


class Run:
    def __init__(self, options, peers, work):
        self.options = options
        self.peers = peers
        self.work = work
        self.clusters = {}
        self.rows = []
        self.begun = time.monotonic()
        self.started = 0

    def progress(self, text):
        say(f"{time.monotonic() - self.begun:6.0f} s  {text}")

    def create(self, name, nodes, **more):
        cluster_class, program = self.peers[name]
        self.started += 1
        self.clusters[name] = cluster_class(program, nodes, self.work / f"{self.started}-{name}", **more)
        return self.clusters[name]

    def start(self, name):
        cluster = self.create(name, self.options.cairn_nodes if self.peers[name][0].kind == "cairn" else 3)
        cluster.start()
        return cluster

    def start_all(self):
        for name in self.peers:
            if name not in self.clusters:
                self.progress(f"starting {clusters.CLUSTERS[name].label}")
                self.start(name)

    def stop_all(self):
        for cluster in self.clusters.values():
            cluster.stop()
            shutil.rmtree(cluster.work)
        self.clusters = {}

    def load(self, cluster, work, connections, node=None, **more):
        """One run of compare_load against `node`, or the leader. Returns its results, with rates added."""
        leader = cluster.leader() if node is None else node
        if leader is None:
            raise clusters.Trouble(f"{cluster.label} has no leader")
        arguments = {"peer": cluster.kind, "work": work, "connections": connections, "name": cluster.name,
                     "address": f"{clusters.HOST}:{cluster.client_port(leader)}", "first-key": cluster.next_key,
                     "seconds": self.options.seconds, "warm-up": self.options.warm_up, **more}
        command = [self.options.bin / "compare_load"]
        for key, value in arguments.items():
            command += [f"--{key}", str(value)]
        for pid in cluster.pids():
            command += ["--pid", str(pid)]
        ran = subprocess.run(command, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            raise clusters.Trouble(f"{cluster.label}: {ran.stderr.strip()}\n{cluster.said(leader)}")
        results = json.loads(ran.stdout)
        cluster.next_key = results["next_key"]
        if results["records"] == 0:
            raise clusters.Trouble(f"{cluster.label} stored or read nothing: {results}")
        if results["refusals"]:
            say(f"          {cluster.label} refused {results['refusals']} requests: {results['refusal'][:200]}")
        results["per_s"] = results["records"] / results["seconds"]
        results["cpu_us"] = sum(results["server_cpu_s"]) / results["records"] * 1e6
        results["load_cpu_us"] = results["own_cpu_s"] / results["records"] * 1e6
        results["resident_mb"] = cluster.resident_mb()
        return results

    def alternate(self, part, what, bytes_, connections, one_run):
        """Runs the systems in turn, `rounds` times, and adds a row with the medians for each."""
        runs = {name: [] for name in self.peers}
        for _ in range(self.options.rounds):
            for name in self.peers:
                runs[name].append(one_run(self.clusters[name]))
        rows = self.add_rows(part, what, runs, bytes=bytes_, connections=connections)
        self.progress(f"{what}: " + ", ".join(f"{report.LABELS[row['peer']]} {row['per_s']:,.0f}/s" for row in rows))

    def add_rows(self, part, what, runs, **facts):
        """Adds and returns a row for each system, with its rounds and the median of each of their figures."""
        rows = []
        for name, rounds in runs.items():
            medians = {key: statistics.median(run[key] for run in rounds)
                       for key, value in rounds[0].items() if isinstance(value, int | float)}
            rows.append({**medians, "refusals": sum(run.get("refusals", 0) for run in rounds),
                         "part": part, "what": what, "peer": name, "rounds": rounds, **facts})
        self.rows += rows
        return rows

    def single(self):
        self.start_all()
        for size, connections in self.options.cases:
            self.alternate("single", f"{report.size_text(size)}, {connections} connections", size, connections,
                           lambda cluster: self.load(cluster, "append", connections, bytes=size))

    def switches(self):
        """Counts the context switches of each node for an append that has no other beside it."""
        self.start_all()

        def one_run(cluster):
            self.load(cluster, "append", 1, bytes=100, seconds=self.options.warm_up, **{"warm-up": 0})
            leader = cluster.leader()
            before = {(index, kind): clusters.context_switches(pid, kind)
                      for index, pid in enumerate(cluster.pids()) for kind in ("voluntary", "nonvoluntary")}
            results = {**self.load(cluster, "append", 1, bytes=100, **{"warm-up": 0}), "switches": 0}
            for (index, kind), was in before.items():
                count = (clusters.context_switches(cluster.pids()[index], kind) - was) / results["records"]
                key, nodes = (f"leader {kind}", 1) if index == leader else (f"follower {kind}", cluster.count - 1)
                results[key] = results.get(key, 0) + count / nodes
                results["switches"] += count
            return results

        self.alternate("switches", "100 B, 1 connection", 100, 1, one_run)

    def batch_arguments(self, cluster, size):
        """Returns (connections, arguments) that suit the system, as in its own benchmarks."""
        if cluster.kind == "nats":
            return 4, {"work": "append", "in-flight": 1000 if size < 16384 else 250}
        if cluster.kind == "etcd":  # a transaction has at most 128 operations and 1.5 MB
            return 16, {"work": "batch", "records-a-request": 64}
        return 4, {"work": "batch", "records-a-request": min(1000, (1 << 20) // size)}

    def batch(self):
        self.start_all()

        def one_run(cluster, size):
            connections, more = self.batch_arguments(cluster, size)
            return self.load(cluster, more.pop("work"), connections, bytes=size, **more)

        for size in BATCH_SIZES:
            self.alternate("batch", f"{report.size_text(size)}, batches", size, 0,
                           lambda cluster: one_run(cluster, size))

    def read(self):
        """Fills new clusters, then reads them."""
        self.stop_all()
        self.start_all()
        for name, cluster in self.clusters.items():
            connections, more = self.batch_arguments(cluster, READ_BYTES)
            records_a_request = more.get("records-a-request", 1)
            self.progress(f"{cluster.label}: appending {self.options.read_records:,} records to be read")
            self.load(cluster, more.pop("work"), connections, bytes=READ_BYTES, seconds=300, **{"warm-up": 0},
                      limit=-(-self.options.read_records // records_a_request), **more)
        for connections in (1, 4):
            what = f"{report.size_text(READ_BYTES)}, {connections} connections"
            self.alternate("read", what, READ_BYTES, connections,
                           lambda cluster: self.load(cluster, "read", connections, end=self.options.read_records,
                                                     seconds=120, **{"warm-up": 0, "records-a-request": 10000}))

    def disk(self):
        """Appends single records to new clusters, and measures the files after a clean shutdown."""
        for size in (100, 256):
            for name in self.peers:
                self.stop_all()
                cluster = self.start(name)
                self.load(cluster, "append", 64, bytes=size, seconds=600, limit=self.options.disk_records,
                          **{"warm-up": 0})
                records = cluster.records()
                cluster.stop()
                used, ahead = cluster.disk_bytes()
                row = {"part": "disk", "what": f"{report.size_text(size)}, {records:,} records",
                       "bytes": size, "peer": name, "bytes_a_record": used / cluster.count / records,
                       "ahead_mb": ahead / cluster.count / 1e6}
                self.rows.append(row)
                self.progress(f"on disk, {size} B: {cluster.label} {row['bytes_a_record']:.0f} B per record and node, "
                              f"{row['ahead_mb']:.0f} MB preallocated")
        self.stop_all()

    def failover(self):
        for name in self.peers:
            self.stop_all()
            cluster = self.start(name)
            if cluster.count < 3:
                say(f"{cluster.label}: no failover with {cluster.count} node")
                continue
            self.load(cluster, "append", 16, bytes=100)
            took = []
            for _ in range(self.options.kills):
                took.append(failover.measure(cluster))
                self.progress(f"failover: {cluster.label} {took[-1]:.2f} s")
            self.rows.append({"part": "failover", "what": f"leader killed {len(took)} times", "peer": name,
                              "median_s": statistics.median(took), "least_s": min(took), "most_s": max(took)})
        self.stop_all()

    def idle(self):
        """Watches new clusters of all systems during the same seconds."""
        self.stop_all()
        self.start_all()
        time.sleep(min(3, self.options.idle_seconds))
        runs = {name: [] for name in self.peers}
        for _ in range(self.options.rounds):
            before = {name: cluster.cpu_seconds() for name, cluster in self.clusters.items()}
            time.sleep(self.options.idle_seconds)
            for name, cluster in self.clusters.items():
                most_s = max(now - was for now, was in zip(cluster.cpu_seconds(), before[name]))
                runs[name].append({"most_percent": most_s / self.options.idle_seconds * 100,
                                   "resident_mb": cluster.resident_mb()})
        self.add_rows("idle", "no clients", runs)
        self.stop_all()


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--peers", default="cairn,etcd,nats,nats-lazy", help="systems to measure")
    parser.add_argument("--only", default=",".join(PARTS), help="parts to run (default: %(default)s)")
    parser.add_argument("--connections", default="1,16,64,256")
    parser.add_argument("--sizes", default="100,1024,16384", help="sizes of single records, in bytes")
    parser.add_argument("--cases", metavar="BYTES:CONNECTIONS,...",
                        help="the single appends to measure, instead of all --sizes with all --connections")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="also measure the cairnd in this directory")
    parser.add_argument("--warm-up", type=float, default=1, help="seconds of load before each measurement")
    parser.add_argument("--idle-seconds", type=float, default=5, help="duration of each round without clients")
    parser.add_argument("--seconds", type=float, default=4, help="duration of each measurement")
    parser.add_argument("--rounds", type=int, default=3, help="interleaved rounds; medians are reported")
    parser.add_argument("--delays", default="0,1,10", help="latency: one-way delays between the nodes, in ms")
    parser.add_argument("--latency-connections", type=int, default=256, help="latency: connections for all rates")
    parser.add_argument("--slow-seconds", type=float, default=12, help="slow-leader: seconds of load on the slow disk")
    parser.add_argument("--lookup-records", type=int, default=10_000_000,
                        help="lookups: records in the stream for single-record reads; 0 skips this case")
    parser.add_argument("--entities", type=int, default=100_000,
                        help="lookups: number of entities (streams or NATS subjects) of 100 records; 0 skips this case")
    parser.add_argument("--kills", type=int, default=5, help="how often to kill the leader")
    parser.add_argument("--cairn-nodes", type=int, default=3, help="size of Cairn's cluster; 1 omits replication")
    parser.add_argument("--etcd", help="path of etcd")
    parser.add_argument("--nats", help="path of nats-server")
    parser.add_argument("--json", type=Path, help="write all results to this file")
    parser.add_argument("--plot", type=Path, help="plot the results in this SVG file")
    parser.add_argument("--latency-plot", type=Path, help="plot the part `latency` in this SVG file")
    parser.add_argument("--quick", action="store_true", help="take a few minutes; the results are rough")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs, with Cairn alone")
    options = parser.parse_args()
    options.read_records, options.disk_records = 1_000_000, 100_000
    if options.quick:
        options.seconds, options.rounds, options.kills, options.warm_up = 1, 1, 1, 0.3
        options.read_records, options.disk_records, options.idle_seconds = 100_000, 20_000, 2
        options.connections, options.sizes = "1,64", "100,16384"
        options.lookup_records, options.entities = 100_000, 1000
    if options.smoke:
        options.peers, options.only, options.cairn_nodes = "cairn", ",".join(set(PARTS) - {"failover"}), 1
        options.connections, options.idle_seconds = "1,8", 0.05
        options.delays, options.latency_connections, options.slow_seconds = "1", 8, 0
        options.seconds, options.rounds, options.warm_up = 0.05, 1, 0.02
        options.read_records, options.disk_records = 5000, 1000
        options.lookup_records, options.entities = 5000, 50
    for key in ("connections", "sizes"):
        setattr(options, key, [int(x) for x in getattr(options, key).split(",")])
    if options.cases and not re.fullmatch(r"\d+:\d+(,\d+:\d+)*", options.cases):
        parser.error(f"--cases: invalid value '{options.cases}'; expected a list such as 100:1,16384:16")
    options.cases = ([tuple(map(int, case.split(":"))) for case in options.cases.split(",")] if options.cases else
                     [(size, connections) for size in options.sizes for connections in options.connections])
    if not re.fullmatch(r"\d+(\.\d+)?(,\d+(\.\d+)?)*", options.delays):
        parser.error(f"--delays: invalid value '{options.delays}'; expected a list such as 0,0.5,10")
    options.delays = list(dict.fromkeys(map(float, options.delays.split(","))))
    options.only, options.peers = options.only.split(","), options.peers.split(",")
    if options.latency_plot and "latency" not in options.only:
        parser.error("--latency-plot needs the part 'latency' in --only")
    if options.baseline and "baseline" not in options.peers:
        options.peers.insert(1, "baseline")
    if "baseline" in options.peers and not (options.baseline and (options.baseline / "cairnd").exists()):
        parser.error("--baseline: expected a directory that contains cairnd")
    for wrong in set(options.only) - set(PARTS):
        parser.error(f"--only: unknown part '{wrong}'; expected {', '.join(PARTS)}")
    for wrong in set(options.peers) - set(clusters.CLUSTERS):
        parser.error(f"--peers: unknown system '{wrong}'; expected {', '.join(clusters.CLUSTERS)}")
    return options


def main():
    options = parse()
    if not (options.bin / "compare_load").exists():
        sys.exit(f"error: {options.bin}/compare_load not found; run scripts/build")
    peers, versions = find_peers(options)
    if not peers:
        sys.exit("error: none of the systems is installed")
    with tempfile.TemporaryDirectory(dir=clusters.data_parent(options)) as name:
        run = Run(options, peers, Path(name))
        try:
            for part in PARTS:
                if part in options.only and part in MODULES:
                    MODULES[part].measure(run)
                elif part in options.only:
                    getattr(run, part)()
        except clusters.Trouble as trouble:
            sys.exit(f"error: {trouble}")
        finally:
            run.stop_all()
    facts = report.conditions(options, versions)
    print(report.tables(run.rows, facts, list(peers)))
    for module in MODULES.values():
        for table in filter(None, module.tables(run.rows, list(peers))):
            print(table)
    everything = {"conditions": facts, "rows": run.rows}
    if options.json:
        options.json.write_text(json.dumps(everything, indent=1) + "\n")
    if options.plot:
        report.draw(everything, options.plot)
    if options.latency_plot:
        report.draw(everything, options.latency_plot, "latency")
    return 0


if __name__ == "__main__":
    sys.exit(main())
