#!/usr/bin/env python3
"""Measures subscriptions on three nodes, beside a pull consumer of NATS JetStream with syncs and confirmed acks.

Takes about ten minutes. docs/internals/performance.md has results.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote

sys.dont_write_bytecode = True

from compare import clusters
from compare.clusters import HOST, STREAM, Cairn, Nats, Trouble, http_json, nats_request
from compare.rounds import compare, measure, ratio, show
from harness.node import clean_environment
from harness.receiver import Receiver

Cluster = Cairn | Nats
WORKERS = 64
NAMES = (f"work{n}" for n in itertools.count())


def port_of(cluster: Cluster) -> int:
    return int(cluster.client_port(cluster.leader()))


def load(cluster: Cluster, *arguments: object, connections: int = WORKERS, seconds: float = 0) -> float:
    """Returns records per second."""
    peer = "nats" if isinstance(cluster, Nats) else "cairn"
    command = [options.bin / "compare_load", "--peer", peer, "--connections", connections,
               "--address", f"{HOST}:{port_of(cluster)}", "--seconds", seconds or options.seconds, *arguments]
    found = json.loads(subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE).stdout)
    if found["refusals"]:
        raise Trouble(found["refusal"])
    return float(found["records"] / found["seconds"])


def subscribe(cluster: Cluster, **settings: object) -> str:
    name = next(NAMES)
    http_json(port_of(cluster), "PUT", f"/v1/subscriptions/{name}", settings)
    return name


def wait_counted(cluster: Cluster, name: str) -> None:
    while http_json(port_of(cluster), "GET", f"/v1/subscriptions/{name}")["lag_records"] is None:
        time.sleep(0.02)


def cairn_work(cluster: Cluster, batch: int, *arguments: object, **settings: object) -> float:
    name = subscribe(cluster, **settings)
    wait_counted(cluster, name)
    # The limit ends the run before the records do.
    rate = load(cluster, "--work", "work", "--name", name, "--records-a-request", batch,
                "--limit", 2 * options.records // batch - 2 * WORKERS, *arguments)
    http_json(port_of(cluster), "DELETE", f"/v1/subscriptions/{name}")
    return rate


def nats_work(nats: Cluster, batch: int) -> float:
    name = next(NAMES)
    config = {"durable_name": name, "ack_policy": "explicit", "max_ack_pending": -1}
    nats_request(port_of(nats), f"$JS.API.CONSUMER.DURABLE.CREATE.{STREAM}.{name}",
                 {"stream_name": STREAM, "config": config}, 30)
    rate = load(nats, "--work", "work", "--name", name, "--records-a-request", batch,
                "--limit", options.records // batch - WORKERS)
    nats_request(port_of(nats), f"$JS.API.CONSUMER.DELETE.{STREAM}.{name}", None, 30)
    return rate


def fill_streams(cluster: Cluster, prefix: str, count: int) -> None:
    """One record of 100 bytes in each stream."""
    port = port_of(cluster)
    for first in range(0, count, 1000):
        appends = [{"stream": f"{prefix}{n}", "records": [{"value": "x" * 98}]} for n in range(first, first + 1000)]
        http_json(port, "POST", "/v1/append", {"appends": appends}, 30)


def memory(cluster: Cluster) -> None:
    before = [cluster.memory_mb(index) for index in range(3)]
    name = subscribe(cluster, prefix="user/")
    wait_counted(cluster, name)
    http_json(port_of(cluster), "POST", f"/v1/subscriptions/{name}/pull", {"leases": 1000})
    more = max(cluster.memory_mb(index) - was for index, was in enumerate(before))
    show(f"a subscription that is {options.records:,} streams behind", f"{more:.1f} MB more on a node")
    http_json(port_of(cluster), "DELETE", f"/v1/subscriptions/{name}")


def throughput() -> None:
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(clusters.running(options, Cairn, options.bin / "cairnd", 3))
        load(cluster, "--work", "batch", "--name", "jobs", "--records-a-request", 100,
             "--limit", options.records // 100, connections=4, seconds=600)
        load(cluster, "--work", "batch", "--name", "batch/", "--streams", options.records // 100,
             "--records-a-request", 100, "--limit", options.records // 100, connections=4, seconds=600)
        fill_streams(cluster, "user/", options.records)
        time.sleep(3 * options.seconds)  # for the checkpoints
        memory(cluster)
        nats = stack.enter_context(clusters.running(options, Nats, options.nats, 3)) if options.nats else None
        if nats:
            load(nats, "--name", nats.name, "--in-flight", 1000, "--limit", options.records, connections=4, seconds=600)

        def of_batches(batch: int) -> None:
            def one_stream() -> float:
                return cairn_work(cluster, batch, stream="jobs", order="none")
            if nats:
                compare({f"NATS, {batch} a pull": lambda: nats_work(nats, batch), "Cairn": one_stream}, options.rounds)
            cases = {f"one stream, {batch} a pull": one_stream}
            if batch > 1:
                cases[f"{options.records // 100:,} streams, one lease of {batch}"] = \
                    lambda: cairn_work(cluster, batch, prefix="batch/")
            cases[f"{options.records:,} streams, {batch} leases of one"] = \
                lambda: cairn_work(cluster, batch, "--streams", 2, prefix="user/")
            compare(cases, options.rounds)
        of_batches(1)
        of_batches(100)


def small_leases() -> None:
    """Only the last two cases of throughput()."""
    with clusters.running(options, Cairn, options.bin / "cairnd", 3) as cluster:
        load(cluster, "--work", "batch", "--name", "batch/", "--streams", options.records // 100,
             "--records-a-request", 100, "--limit", options.records // 100, connections=4, seconds=600)
        fill_streams(cluster, "user/", options.records)
        time.sleep(3 * options.seconds)  # for the checkpoints
        compare({"one lease of 100": lambda: cairn_work(cluster, 100, prefix="batch/"),
                 "100 leases of one": lambda: cairn_work(cluster, 100, "--streams", 2, prefix="user/")}, options.rounds)


def fill_compacted(port: int, stream: str, removed: list[int]) -> None:
    """Stores a record behind each of these numbers of removed ones."""
    records = [{"key": str(n), "value": "x" * 98} for n, gap in enumerate(removed) for _ in range(gap + 1)]
    for first in range(0, len(records), 1000):
        http_json(port, "POST", "/v1/append", {"appends": [{"stream": stream, "records": records[first:first + 1000]}]})
    http_json(port, "PATCH", f"/v1/streams/{stream}", {"compact": True, "compact_within_ms": 1000})
    while any(removed) and http_json(port, "GET", f"/v1/streams/{stream}")["compacted_offset"] < len(records):
        time.sleep(0.05)


def work_off(cluster: Cluster, count: int, pull: dict[str, int], **settings: object) -> str:
    """One worker takes `count` records. Says what that has cost."""
    name, port, pulls = subscribe(cluster, **settings), port_of(cluster), 0
    wait_counted(cluster, name)
    target, position = f"/v1/subscriptions/{name}", http_json(port, "GET", "/v1/log")["next_position"]
    begun = time.perf_counter()
    while count > 0:
        leases = http_json(port, "POST", f"{target}/pull", {**pull, "wait_ms": 10_000}, 60)["leases"]
        http_json(port, "POST", f"{target}/ack", {"acks": [{"lease": one["lease"]} for one in leases]})
        count -= sum(len(one["records"]) for one in leases)
        pulls += 1
    ms = 1000 * (time.perf_counter() - begun)
    return f"{pulls} pulls, {http_json(port, 'GET', '/v1/log')['next_position'] - position} commands, {ms:.0f} ms"


def gaps() -> None:
    count = 20 if options.smoke else 500
    shapes = {"no-gaps": [0] * count, "gaps-of-1": [1] * count, "gaps-of-99": [99] * count}
    with clusters.running(options, Cairn, options.bin / "cairnd", 3) as cluster:
        for stream, removed in shapes.items():
            fill_compacted(port_of(cluster), stream, removed)
        for order, leases, records in (("stream", 1, 100), ("none", 1, 100), ("none", 100, 1), ("stream", 1, 1)):
            for stream, spans in [*itertools.product(shapes, [True]), ("gaps-of-99", False)]:
                show(f"order {order}, {leases} x {records}, {stream}{'' if spans else ', not spanned'}",
                     work_off(cluster, count, {"leases": leases, "records": records},
                              stream=stream, order=order, span_gaps=spans))


def post(connection: http.client.HTTPConnection, target: str, body: object) -> None:
    connection.request("POST", target, json.dumps(body).encode())


def answer(connection: http.client.HTTPConnection) -> Any:
    return json.loads(connection.getresponse().read())


def latency() -> None:
    """An append's answer comes right after its commit, so the time from there to the lease is measured."""
    with clusters.running(options, Cairn, options.bin / "cairnd", 3) as cluster:
        target = f"/v1/subscriptions/{subscribe(cluster, prefix='jobs/')}"
        for where, index in (("the leader", cluster.leader()), ("a follower", (cluster.leader() + 1) % 3)):
            producer, worker = (http.client.HTTPConnection(HOST, cluster.client_port(index)) for _ in range(2))
            alone, appends, totals = [], [], []
            for _ in range(int(200 * options.seconds)):
                post(worker, f"{target}/pull", {"wait_ms": 10000})
                time.sleep(0.002)
                begun = time.perf_counter()
                post(producer, "/v1/streams/other/records", 1)
                answer(producer)
                alone.append(time.perf_counter() - begun)
                time.sleep(0.002)
                begun = time.perf_counter()
                post(producer, "/v1/streams/jobs/1/records", 1)
                answer(producer)
                appends.append(time.perf_counter() - begun)
                lease = answer(worker)["leases"][0]["lease"]
                totals.append(time.perf_counter() - begun)
                post(worker, f"{target}/ack", {"acks": [{"lease": lease}]})
                answer(worker)
            append, total = statistics.median(alone), statistics.median(totals)
            show(f"from an append's answer to a waiting worker, on {where}",
                 f"{statistics.median(t - a for t, a in zip(totals, appends, strict=True)) / append:.2f} appends of "
                 f"{1e6 * append:.0f} us; from its request {total / append:.2f}")


def idle() -> None:
    """Half have a waiting pull and no records. The others select every record, and have no worker."""
    with clusters.running(options, Cairn, options.bin / "cairnd", 3) as cluster:
        def with_idle() -> float:
            port, count = port_of(cluster), min(500, options.records // 1000)
            waiting = [subscribe(cluster, prefix=f"quiet/{n}/") for n in range(count)]
            stopped = [subscribe(cluster, prefix="", **{"from": "latest"}) for _ in range(count)]
            with contextlib.ExitStack() as pulls:
                for name in waiting:
                    pulls.enter_context(socket.create_connection((HOST, port))).sendall(
                        f"POST /v1/subscriptions/{name}/pull HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: 17\r\n\r\n"
                        '{"wait_ms":60000}'.encode())
                rate = load(cluster, "--name", "user/", "--streams", 1000)
            for name in waiting + stopped:
                http_json(port, "DELETE", f"/v1/subscriptions/{name}")
            return rate
        compare({"appends without subscriptions": lambda: load(cluster, "--name", "user/", "--streams", 1000),
                 "beside idle subscriptions": with_idle}, options.rounds)


def last() -> None:
    with clusters.running(options, Cairn, options.bin / "cairnd", 1) as cluster:
        for tenth in range(10):
            fill_streams(cluster, f"user/{tenth}/", options.records // 10)
        time.sleep(3 * options.seconds)  # for the checkpoints
        port, sizes = port_of(cluster), [cluster.memory_mb(0)]

        def read_all(prefix: str, streams: int) -> float:
            begun, after = time.perf_counter(), ""
            while True:
                page = http_json(port, "GET", f"/v1/log/last?prefix={prefix}&limit=1000{after}", None, 60)
                sizes.append(cluster.memory_mb(0))
                streams -= len(page["records"])
                if not page.get("next"):
                    break
                after = "&after=" + quote(page["next"], safe="")
            if streams != 0:
                raise Trouble(f"{streams} last records are missing")
            return time.perf_counter() - begun
        times = measure({"tenth": lambda: read_all("user/5/", options.records // 10),
                         "all": lambda: read_all("user/", options.records)}, options.rounds)
        show(f"the last records of {options.records:,} streams, against a tenth",
             f"{statistics.median(times['all']):.2f} s, {ratio(times['all'], times['tenth'])}, "
             f"{max(sizes) - sizes[0]:.1f} MB more")


def schedule(port: int, times_s: list[float]) -> None:
    records = [{"value": due, "headers": {"due": datetime.fromtimestamp(due, UTC).isoformat()}} for due in times_s]
    http_json(port, "POST", "/v1/append", {"appends": [{"stream": "jobs/later", "records": records}]}, 30)


def delayed() -> None:
    """Two clusters have the same subscription. In one of them, it also has jobs that are due tomorrow."""
    jobs, target = options.records * 9 // 100, "/v1/subscriptions/jobs"
    with contextlib.ExitStack() as stack:
        plain, full = (stack.enter_context(clusters.running(options, Cairn, options.bin / "cairnd", 3)) for _ in "ab")
        for cluster in (plain, full):
            http_json(port_of(cluster), "PUT", target, {"prefix": "jobs/", "order": "none", "due_header": "due"})
        port, begun = port_of(full), time.perf_counter()
        for _ in range(jobs // 900):
            schedule(port, [time.time() + 86_400] * 900)
        while http_json(port, "GET", target)["delayed"] < jobs:
            http_json(port, "POST", f"{target}/pull", {"leases": 1000}, 60)
        show(f"storing and delaying {jobs:,} jobs", f"{time.perf_counter() - begun:.1f} s")
        time.sleep(3 * options.seconds)  # for the checkpoints
        before = sum(plain.cpu_seconds()), sum(full.cpu_seconds()), http_json(port, "GET", target)["position"]
        http_json(port, "POST", f"{target}/pull", {"wait_ms": int(5000 * options.seconds)}, 90)
        show("while a pull waits, and none is due",
             f"{http_json(port, 'GET', target)['position'] - before[2]} commands, "
             f"{sum(full.cpu_seconds()) - before[1]:.2f} s of CPU; "
             f"an idle cluster {sum(plain.cpu_seconds()) - before[0]:.2f}")
        lateness(port, target)
        compare({"appends without delayed jobs": lambda: load(plain, "--name", "other"),
                 f"beside {jobs:,}": lambda: load(full, "--name", "other")}, options.rounds)

        def pulls(cluster: Cluster) -> float:
            load(cluster, "--work", "batch", "--name", "jobs/now", "--records-a-request", 100,
                 "--limit", jobs // 100, connections=4, seconds=600)
            return load(cluster, "--work", "work", "--name", "jobs", "--records-a-request", 1, "--limit", jobs)
        compare({"pulls without delayed jobs": lambda: pulls(plain), f"beside {jobs:,}": lambda: pulls(full)},
                options.rounds)


def lateness(port: int, target: str) -> None:
    count, first_s, late_ms = int(250 * options.seconds), time.time() + 3 * options.seconds, []
    schedule(port, [first_s + 0.023 * n for n in range(count)])
    while count > 0:
        if leases := http_json(port, "POST", f"{target}/pull", {"leases": 100, "wait_ms": 10_000}, 60)["leases"]:
            late_ms += [1000 * (time.time() - one["records"][0]["value"]) for one in leases]
            http_json(port, "POST", f"{target}/ack", {"acks": [{"lease": one["lease"]} for one in leases]})
            count -= len(leases)
    p99 = statistics.quantiles(late_ms, n=100, method="inclusive")[-1]
    show("from a job's due time to a waiting worker", f"median {statistics.median(late_ms):.0f} ms, p99 {p99:.0f} ms")


def handlers() -> None:
    """`cairn work` and a webhook, each with 8 jobs at a time that do nothing."""
    count = options.records // 500
    with tempfile.NamedTemporaryFile(buffering=0) as key, Receiver().start() as receiver:
        key.write(b"the key that signs the webhooks of a benchmark")
        flags = ["--webhook-allow", receiver.host, "--webhook-key-file", key.name]
        with clusters.running(options, Cairn, options.bin / "cairnd", 3, flags) as cluster:
            port, records = port_of(cluster), [{"value": "x" * 98}] * count
            http_json(port, "POST", "/v1/append", {"appends": [{"stream": "jobs", "records": records}]})

            def processes() -> None:
                subprocess.run(["xargs", "-P8", "-n1", "true"], input=b"x\n" * count, check=True)

            def work() -> None:
                subprocess.run([options.bin / "cairn", "work", subscribe(cluster, stream="jobs", order="none"),
                                "--server", f"{HOST}:{port}", "--quiet", "--jobs", "8", "--count", str(count),
                                "--", "true"], env=clean_environment(), check=True)

            def webhook() -> None:
                subscribe(cluster, stream="jobs", order="none", webhook={"url": receiver.url, "concurrency": 8})
                receiver.wait(count)

            def totals() -> tuple[float, float, float, float]:
                return (time.monotonic(), cluster.records(), sum(cluster.cpu_seconds()),
                        sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))
            for name, case in {"xargs, without Cairn": processes, "cairn work": work, "a webhook": webhook}.items():
                before = totals()
                case()
                seconds, commands, nodes_s, own_s = ((now - was) / count
                                                     for now, was in zip(totals(), before, strict=True))
                show(name, f"{1 / seconds:9,.0f}/s  for each job: {commands:.2f} commands in the log, CPU of the nodes "
                           f"{1e6 * nodes_s:.0f} us, of the processes {1e6 * own_s:.0f} us")


if __name__ == "__main__":
    parts = {"throughput": throughput, "latency": latency, "idle": idle, "last": last, "delayed": delayed,
             "gaps": gaps, "leases": small_leases, "handlers": handlers}
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_directory_options(parser)
    parser.add_argument("--nats", default=shutil.which("nats-server"), help="nats-server 2.10 or newer")
    parser.add_argument("--records", type=int, default=1_000_000, help="of each backlog; a multiple of 10,000")
    parser.add_argument("--seconds", type=float, default=2, help="duration of each measurement")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.records, options.seconds, options.rounds, options.nats = 10_000, 0.1, 1, None
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for part in options.only:
        parts[part]()
