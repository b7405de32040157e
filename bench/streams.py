#!/usr/bin/env python3
"""Measures three nodes with a million streams, and compares them with one stream and NATS JetStream.

All parts take about twenty minutes and 10 GB of disk. docs/internals/performance.md has results.
"""

import argparse
import contextlib
import http.client
import json
import re
import resource
import select
import shutil
import socket
import statistics
import subprocess
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True

from compare import clusters, failover
from compare.clusters import HOST, Cairn, Nats, Trouble, http_json, nats_request

SEGMENT_BYTES = 16 << 20
RECORD = json.dumps({"value": "x" * 98})
SCATTER = 2_654_435_761  # a prime, so that its multiples visit each stream once
MIXED = ("--name", "mixed", "--streams", 1000, "--bytes", 1000)


def show(what, value):
    print(f"{what:<58}{value}", flush=True)


def running(kind, program, *more):
    return clusters.running(options, kind, program, 3, *more)


def load(cluster, *arguments, connections=256, seconds=None):
    command = [options.bin / "compare_load", "--peer", cluster.kind, "--connections", connections, "--warm-up", 0,
               "--address", f"{HOST}:{cluster.client_port(cluster.leader())}", *arguments,
               "--seconds", seconds or options.seconds, *[word for pid in cluster.pids() for word in ("--pid", pid)]]
    found = json.loads(subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE).stdout)
    if found["refusals"]:
        raise Trouble(found["refusal"])
    return {**found, "rate": found["records"] / found["seconds"],
            "cpu_us": 1e6 * sum(found["server_cpu_s"]) / found["records"]}


def compare(cases):
    """Runs the cases in turn, several times, and shows medians. Ratios are to the first case of the same round."""
    rounds = [{name: case() for name, case in cases.items()} for _ in range(options.rounds)]
    for name in cases:
        rate, p50, p99, cpu = (statistics.median(one[name][key] for one in rounds)
                               for key in ("rate", "p50_us", "p99_us", "cpu_us"))
        ratio = statistics.median(one[name]["rate"] / one[next(iter(cases))]["rate"] for one in rounds)
        show(name, f"{rate:9,.0f}/s  ratio {ratio:.2f}  p50 {p50:.0f} us  p99 {p99:.0f} us  CPU {cpu:.1f} us")


def append_many(port, names, value):
    appends = [{"stream": name, "records": [{"value": value}]} for name in names]
    http_json(port, "POST", "/v1/append", {"appends": appends}, 30)


def fill(cluster):
    """Ten records in each stream, none next to another. Every thousandth record goes to `rare`."""
    port = cluster.client_port(cluster.leader())
    for first in range(0, 10 * options.streams, 999):
        append_many(port, [f"user{n % options.streams}" for n in range(first, first + 999)] + ["rare"], "x" * 98)


def at_rest(cluster):
    time.sleep(3 * options.seconds)
    before = cluster.cpu_seconds()
    time.sleep(3 * options.seconds)
    idle = max(now - was for now, was in zip(cluster.cpu_seconds(), before)) / (3 * options.seconds)
    show("memory and idle CPU of the busiest node", f"{cluster.resident_mb():.0f} MB, {100 * idle:.1f} %")
    end = http_json(cluster.client_port(cluster.leader()), "GET", "/v1/streams/rare")["next_offset"]
    compare({f"read {end:,} scattered records": lambda: load(cluster, "--work", "read", "--name", "rare", "--end", end,
                                                             "--records-a-request", 10000, connections=1)})


def restarts(cluster):
    index = (cluster.leader() + 1) % 3
    for how, stop in (("kill -9", subprocess.Popen.kill), ("a clean stop", subprocess.Popen.terminate)):
        stop(cluster.processes[index])
        cluster.processes[index].wait()
        begun = time.monotonic()
        cluster.start_node(index)
        cluster.wait_ready()
        show(f"start after {how}", f"{time.monotonic() - begun:.1f} s")
    show("failover", ", ".join(f"{failover.measure(cluster):.2f} s" for _ in range(options.rounds)))


def readers(cluster, count):
    """Each reader gets one record per second, spread over 100 appends. Latency includes the append."""
    leader = cluster.leader()
    port, before_mb, poll, sockets = cluster.client_port(leader), cluster.memory_mb(leader), select.epoll(), {}
    for n in range(count):
        one = socket.create_connection((HOST, port))
        one.sendall(f"GET /v1/streams/user{n}/records?from=latest HTTP/1.1\r\nHost: {HOST}\r\n"
                    "Accept: text/event-stream\r\n\r\n".encode())
        one.recv(4096)
        sockets[one.fileno()] = one
        poll.register(one, select.EPOLLIN)
    delays, begun, ticks = [], time.monotonic(), int(200 * options.seconds)
    for tick in range(1, ticks + 1):
        append_many(port, [f"user{n}" for n in range(tick % 100, count, 100)], time.monotonic())
        while len(delays) < tick * count // 100:
            for descriptor, _ in poll.poll():
                sent = re.findall(rb'"value":([\d.]+)', sockets[descriptor].recv(65536))
                delays += [time.monotonic() - float(at) for at in sent]
        time.sleep(max(0, begun + tick / 100 - time.monotonic()))
    show(f"{count:,} event streams, {len(delays) / (time.monotonic() - begun):,.0f} records/s",
         f"{cluster.memory_mb(leader) - before_mb:.0f} MB more, "
         f"p99 {1e3 * sorted(delays)[len(delays) * 99 // 100]:.1f} ms")
    for one in sockets.values():
        one.close()


def beside_others():
    with running(Cairn, options.bin / "cairnd") as cluster, contextlib.ExitStack() as others:
        cases = {"one stream": lambda: load(cluster)}
        if options.baseline:
            old = others.enter_context(running(Cairn, options.baseline))
            cases["one stream, baseline"] = lambda: load(old)
        if options.nats:
            nats = others.enter_context(running(Nats, options.nats))
            cases["one stream, NATS with syncs"] = lambda: load(nats, "--name", nats.name)
        compare(cases)
        for count in (1, 16) if options.baseline else ():
            compare({f"connections: {count}": lambda count=count: load(cluster, connections=count),
                     f"connections: {count}, baseline": lambda count=count: load(old, connections=count)})
        if options.nats:
            begun = time.monotonic()
            for n in range(100):
                nats_request(nats.client_port(0), f"$JS.API.STREAM.CREATE.s{n}", {"name": f"s{n}", "num_replicas": 3})
            show("new NATS streams, one after the other", f"{100 / (time.monotonic() - begun):9,.0f}/s")


@contextlib.contextmanager
def with_retention(records):
    """A third of the MIXED streams keep everything. The others keep `records` records; 0 keeps all."""
    with running(Cairn, options.bin / "cairnd", ["--segment-bytes", str(SEGMENT_BYTES)]) as cluster:
        for digit in "456789":
            http_json(cluster.client_port(cluster.leader()), "PUT", "/v1/defaults",
                      {"prefix": f"mixed{digit}", "settings": {"retention_records": records}})
        yield cluster


def disk_use(what, *arguments, connections):
    """Runs full load for half of the time, which gives half the maximum rate."""
    with with_retention(10) as cluster:
        shares, records = [], 0
        for _ in range(int(10 * options.seconds)):
            records += load(cluster, *MIXED, *arguments, connections=connections, seconds=0.5)["records"]
            streams = http_json(cluster.client_port(0), "GET", "/v1/streams?prefix=mixed&limit=1000", None, 30)
            used = subprocess.run(["du", "-sB1", cluster.work / "n1"], capture_output=True, check=False).stdout
            live = sum(stream["bytes"] for stream in streams["streams"])
            shares.append(int(used.split()[0]) / (1.5 * live + 4 * SEGMENT_BYTES))
            time.sleep(0.5)
        show(f"disk / (1.5 x live + 4 segments), {what}",
             f"at most {max(shares):.2f}, finally {shares[-1]:.2f}, at {records / len(shares) / 1000:.0f} MB/s")


def cleaning():
    def appends(records):  # on a new cluster, so that the cleaner cannot catch up between rounds
        with with_retention(records) as cluster:
            return load(cluster, *MIXED, seconds=3 * options.seconds)
    compare({"1 kB appends, nothing to clean": lambda: appends(0), "two thirds expire": lambda: appends(10)})
    disk_use("single appends", connections=256)
    disk_use("batches", "--work", "batch", "--records-a-request", 100, connections=4)


def keys():
    with running(Cairn, options.bin / "cairnd") as cluster:
        compare({"without keys": lambda: load(cluster),
                 "with idempotency keys": lambda: load(cluster, "--keyed", "--first-key", time.time_ns())})


def million():
    with running(Cairn, options.bin / "cairnd", [] if options.smoke else ["--max-connections", "11000"]) as cluster:
        fill(cluster)
        at_rest(cluster)
        restarts(cluster)
        readers(cluster, options.streams // 10 if options.smoke else 10_000)


def allow_streams(cluster: Cairn, count: int) -> None:
    http_json(cluster.client_port(cluster.leader()), "PUT", "/v1/limits", {"streams_max": count})


def send_batches(cluster: Cairn, batches: Iterable[list[str]], keyed: bool = False) -> None:
    """Appends a record for each name, in one request for each batch. With `keyed`, each stream stores a key."""
    port = cluster.client_port(cluster.leader())
    with contextlib.closing(http.client.HTTPConnection(HOST, port, 60)) as link:
        for number, names in enumerate(batches):
            appends = (f'{{"stream":"{name}","records":[{",".join([RECORD] * count)}]}}'
                       for name, count in Counter(names).items())
            link.request("POST", "/v1/append", f'{{"appends":[{",".join(appends)}]}}'.encode(),
                         {"Content-Type": "application/json", **({"Idempotency-Key": str(number)} if keyed else {})})
            answer = link.getresponse()
            text = answer.read()
            if answer.status // 100 != 2:
                raise Trouble(f"POST /v1/append: {answer.status} {text[:200]!r}")


def create(cluster: Cairn, prefix: str, numbers: range, total: int, keyed: bool = False) -> None:
    """Appends to some of the streams PREFIX0 to PREFIX(total - 1), in a scattered order, 1,000 at a time."""
    send_batches(cluster, ([f"{prefix}{n * SCATTER % total}" for n in numbers[first:first + 1000]]
                           for first in range(0, len(numbers), 1000)), keyed)


def first_appends() -> None:
    with running(Cairn, options.bin / "cairnd") as cluster:
        allow_streams(cluster, 1 << 30)
        compare({"one stream": lambda: load(cluster), "first appends to new streams":
                 lambda: load(cluster, "--name", f"{time.time():.2f}-", "--streams", 1 << 30)})


def spread() -> None:
    with running(Cairn, options.bin / "cairnd") as cluster:
        allow_streams(cluster, options.streams + 1)
        create(cluster, "user", range(options.streams), options.streams)
        starts = iter(range(0, 1 << 60, 381_966))  # so that the rounds do not all visit the same streams
        compare({f"appends over {count:,} streams":
                 lambda count=count: load(cluster, "--name", "user", "--streams", count, "--first-key", next(starts))
                 for count in (1, 100, min(10_000, options.streams), options.streams)})


def delete_steadily(port: int, count: int) -> float:
    """Deletes 1,000 streams a second, in bursts of 50. Returns the rate that it has reached."""
    begun = time.monotonic()
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(socket.create_connection((HOST, port))) for _ in range(50)]
        for first in range(0, count, len(links)):
            for n, link in zip(range(first, count), links):
                link.sendall(f"DELETE /v1/streams/gone{n} HTTP/1.1\r\nHost: {HOST}\r\n\r\n".encode())
            for link in links[:count - first]:
                if not (answer := link.recv(4096)).startswith(b"HTTP/1.1 204"):
                    raise Trouble(f"cannot delete a stream: {answer!r}")
            time.sleep(max(0, begun + (first + len(links)) / 1000 - time.monotonic()))
    return count / (time.monotonic() - begun)


def deletions() -> None:
    count, rates = int(1000 * options.seconds), []

    def appends(undo: str) -> object:
        with running(Cairn, options.bin / "cairnd", ["--undo-ms", undo]) as cluster, ThreadPoolExecutor(1) as pool:
            create(cluster, "gone", range(count), count)
            deleting = pool.submit(delete_steadily, cluster.client_port(cluster.leader()), count)
            found = load(cluster)
            rates.append(deleting.result())
            return found
    compare({"appends beside deletions, undo_ms 0": lambda: appends("0"), "undo_ms 1h": lambda: appends("1h")})
    show("deletions a second", f"{min(rates):.0f} to {max(rates):.0f}")


def quiet_waits(cluster: Cairn, work: Callable[[], object]) -> tuple[float, float]:
    """The median and the longest wait, in ms, of a client that appends one record at a time during `work`."""
    done, runs = threading.Event(), []

    def client() -> None:
        while not runs or not done.is_set():
            runs.append(load(cluster, "--name", "quiet", "--limit", 100, connections=1, seconds=600))

    with ThreadPoolExecutor(1) as pool:
        appending = pool.submit(client)
        try:
            work()
        finally:
            done.set()
        appending.result()
    return statistics.median(run["p50_us"] for run in runs) / 1e3, max(run["max_us"] for run in runs) / 1e3


def set_cursors(port: int, count: int) -> None:
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(socket.create_connection((HOST, port))) for _ in range(min(count, 128))]
        for first in range(0, count, len(links)):
            for n, link in zip(range(first, count), links):
                link.sendall(f"PUT /v1/streams/user{n}/cursors/c HTTP/1.1\r\nHost: {HOST}\r\n"
                             'Content-Type: application/json\r\nContent-Length: 12\r\n\r\n{"offset":1}'.encode())
            for link in links[:count - first]:
                answer = link.recv(4096)  # short enough to arrive in one piece
                if not answer.startswith(b"HTTP/1.1 20"):
                    raise Trouble(f"cannot set a cursor: {answer!r}")


def list_all(port: int) -> None:
    after = ""
    while page := http_json(port, "GET", f"/v1/streams?limit=1000&after={after}", None, 30)["streams"]:
        after = page[-1]["stream"]


def await_expiry(port: int) -> None:
    while http_json(port, "GET", "/v1/streams?prefix=brief&limit=1", None, 30)["streams"]:
        time.sleep(0.05)


def stalls() -> None:
    count = options.streams * 9 // 10
    fewer = count // 4
    with running(Cairn, options.bin / "cairnd") as cluster:
        port = cluster.client_port(cluster.leader())
        allow_streams(cluster, 2 * options.streams)
        usual, longest = quiet_waits(cluster, lambda: send_batches(cluster, [["one"] * 1000] * (count // 1000 + 1)))
        show("quiet client beside batches to one stream", f"median {usual:.2f} ms, longest {longest:.0f} ms")

        def beside(what: str, work: Callable[[], object]) -> None:
            _, longest = quiet_waits(cluster, work)
            show(f"  while {what}", f"longest {longest:4.0f} ms, {longest / usual:.0f} times that median")

        beside(f"{count:,} streams are created", lambda: create(cluster, "user", range(count), count))
        beside(f"{count:,} keys are stored", lambda: create(cluster, "user", range(count), count, keyed=True))
        beside(f"{fewer:,} cursors are created", lambda: set_cursors(port, fewer))
        beside("all streams are listed", lambda: list_all(port))
        backup = [options.bin / "cairn", "backup", cluster.work / "backup", "--server", f"{HOST}:{port}"]
        beside("a backup runs", lambda: subprocess.run(backup, check=True, capture_output=True))
        expiry = {"expire_ms": int(1000 * options.seconds)}
        http_json(port, "PUT", "/v1/defaults", {"prefix": "brief", "settings": expiry})
        create(cluster, "brief", range(fewer), fewer)
        beside(f"{fewer:,} streams expire", lambda: await_expiry(port))


def start_time(cluster: Cairn) -> tuple[float, float]:
    """The seconds until a single node is ready after a clean stop, and its processor time until then."""
    cluster.stop()
    begun = time.monotonic()
    cluster.start()
    return time.monotonic() - begun, cluster.cpu_seconds()[0]


def growth(random_names: bool = False) -> None:
    """One node with ten times the streams. The cost of each further stream should stay the same."""
    total, step = 10 * options.streams, options.streams
    with clusters.running(options, Cairn, options.bin / "cairnd", 1) as cluster:
        allow_streams(cluster, total + 1)
        empty_mb = cluster.memory_mb(0)
        for end in range(step, total + 1, step):
            begun, cpu_before = time.monotonic(), cluster.cpu_seconds()[0]
            if random_names:
                send_batches(cluster, ([str(uuid.uuid4()) for _ in range(min(1000, step - first))]
                                       for first in range(0, step, 1000)))
            else:
                create(cluster, "user", range(end - step, end), total)
            memory_mb = cluster.memory_mb(0)
            show(f"up to {end:,} streams{' with random names' if random_names else ''} on one node",
                 f"{time.monotonic() - begun:.1f} s, CPU {1e6 * (cluster.cpu_seconds()[0] - cpu_before) / step:.1f} us "
                 f"each; {memory_mb:.0f} MB, {1e6 * (memory_mb - empty_mb) / end:.0f} B each")
            if end not in (step, total):
                continue
            seconds, cpu = map(statistics.median, zip(*(start_time(cluster) for _ in range(options.rounds))))
            show("  start after a clean stop", f"{seconds:.2f} s, CPU {cpu:.2f} s")


if __name__ == "__main__":
    parts = {"one": beside_others, "keys": keys, "cleaning": cleaning, "million": million,
             "first": first_appends, "spread": spread, "stalls": stalls, "growth": growth,
             "deletions": deletions, "random": lambda: growth(random_names=True)}
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_directory_options(parser)
    parser.add_argument("--nats", default=shutil.which("nats-server"), help="nats-server 2.10 or newer")
    parser.add_argument("--baseline", help="another cairnd to compare with")
    parser.add_argument("--streams", type=int, default=1_000_000,
                        help="at least 10,000; 'stalls' creates 90 %% as many, 'growth' and 'random' ten times as many")
    parser.add_argument("--seconds", type=float, default=3, help="duration of each measurement")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="run only these parts")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.streams, options.seconds, options.rounds, options.nats = 1000, 0.2, 1, None
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for part in options.only:
        parts[part]()
