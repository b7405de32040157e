#!/usr/bin/env python3
"""Measures three nodes on modelled volumes (volume.c) of 125 MB/s and 1 ms, under mixed and excessive load.

Where the volumes are slowed down, so that the processor is no bottleneck, the ratios are those of the real speed.
"""

import argparse
import json
import os
import random
import struct
import subprocess
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median, quantiles

from harness.access import auth_flags
from harness.case import preloading, wait_until
from harness.cluster import Cluster
from harness.http import Http, NotSent, Unknown
from harness.node import Node
from harness.secure import Certs, bearer

MB = 1_000_000
SLOWER = 10
SLOW_TIMERS = ["--heartbeat-ms", str(100 * SLOWER), "--election-ms", str(500 * SLOWER)]
Job = Callable[[threading.Event], object]


def events(size: int) -> bytes:
    """Lines of JSON, such as a shop's clicks."""
    chooser, lines = random.Random(1), bytearray()
    while len(lines) < size:
        lines += json.dumps({"id": chooser.getrandbits(40), "user": f"user-{chooser.randrange(50_000)}",
                             "type": chooser.choice(["page_view", "add_to_cart", "checkout"]),
                             "url": f"https://shop.example/products/{chooser.randrange(3000)}",
                             "agent": "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"}).encode() + b"\n"
    return bytes(lines)


def post(client: Http, stream: str, body: bytes, headers: dict[str, str] | None = None) -> str:
    try:
        return str(client.request("POST", f"/v1/streams/{stream}/records",
                                  {"Content-Type": "application/octet-stream", **(headers or {})}, body).status)
    except (NotSent, Unknown):
        return "none"


def load(node: Node, body: bytes, headers: dict[str, str], stop: threading.Event) -> Counter[str]:
    """Appends one after the other. Counts the answers that arrive in time, by status."""
    answers: Counter[str] = Counter()
    with node.client() as client:
        while (status := post(client, "load", body, headers)) and not stop.is_set():
            answers[status] += 1
            if status != "201":
                time.sleep(0.1)
    return answers


@contextmanager
def running(jobs: list[Job]) -> Iterator[list[object]]:
    """The list has the jobs' results after the block."""
    stop, results = threading.Event(), list[object]()
    with ThreadPoolExecutor(len(jobs)) as pool:
        futures = [pool.submit(job, stop) for job in jobs]
        try:
            yield results
        finally:
            stop.set()
    results += [future.result() for future in futures]


def stored(results: list[object]) -> int:
    return sum(answers["201"] for answers in results if isinstance(answers, Counter))


def repeating(command: list[str]) -> Job:
    def job(stop: threading.Event) -> None:
        while not stop.is_set():
            with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
                while process.poll() is None and not stop.wait(0.05):
                    pass
                assert process.poll() in (None, 0), command
                process.kill()
    return job


class Rig:
    """One shape with one build. Each public method is a shape, and returns its figures."""

    def __init__(self, options: argparse.Namespace, programs: Path, folder: Path) -> None:
        self.options, self.programs, self.dir = options, programs, folder
        self.seconds: float = options.seconds

    def _set_volume(self, node_id: str, bytes_per_s: float, latency_ms: float = 1, stall_ms: int = 0) -> None:
        (self.dir / node_id).with_suffix(".volume").touch()
        with (self.dir / node_id).with_suffix(".volume").open("r+b") as file:
            file.write(struct.pack("4q", int(bytes_per_s), int(latency_ms * MB), stall_ms * MB, 0))

    def _used_share(self, node: Node, work: Callable[[], float]) -> tuple[float, float]:
        """The result of `work`, and the share of the volume's rate that was used meanwhile."""
        def read() -> tuple[int, ...]:
            return struct.unpack("4q", (self.dir / node.node_id).with_suffix(".volume").read_bytes())
        before, begun = read()[3], time.monotonic()
        return work(), (read()[3] - before) / (time.monotonic() - begun) / read()[0]

    def _environment(self, node_id: str) -> dict[str, str]:
        self._set_volume(node_id, 0)
        return {**preloading(self.options.bin / "volume.so"),
                "CAIRN_VOLUME": str((self.dir / node_id).with_suffix(".volume"))}

    def _cluster(self, *args: str) -> Cluster:
        return Cluster(self.dir, args=args, environment=self._environment, cairnd=self.programs / "cairnd",
                       prefill=None)

    def _begin(self, cluster: Cluster, bytes_per_s: float, latency_ms: float = 1) -> Node:
        """Returns the node for the clients."""
        for node in cluster:
            self._set_volume(node.node_id, bytes_per_s, latency_ms)
        chosen: Node = cluster.followers()[0] if self.options.through_follower else cluster.wait_leader()
        return chosen

    def _small_writer(self, node: Node, percent: int = 95, seconds: float = 0) -> float:
        """That percentile of the times of small appends, which start at random moments."""
        times, until = list[float](), time.monotonic() + (seconds or self.seconds)
        with node.client() as client:
            while len(times) < 2 or time.monotonic() < until:
                time.sleep(random.uniform(0, 0.05))
                begun = time.monotonic()
                post(client, "small", bytes(100))
                times.append(time.monotonic() - begun)
        return quantiles(times, n=100, method="inclusive")[percent - 1]

    def backlog(self) -> str:
        with self._cluster() as cluster:
            node = self._begin(cluster.start(), 12.5 * MB)
            term = cluster.describe()["term"]
            with running([partial(load, node, os.urandom(MB), {})] * self.options.writers) as results:
                time.sleep(self.seconds)
            cluster.wait_leader()
            return (f"{cluster.describe()['term'] - term} elections, "
                    f"{stored(results) / self.seconds / 12.5:.2f} of the volume's rate")

    def retries(self) -> str:
        """Twice the capacity, from clients that leave after 2 s."""
        body, per_s = os.urandom(MB // 4), 16

        def attempt(node: Node) -> bool:
            with node.client(2) as client:
                return post(client, "load", body) == "201"
        with self._cluster() as cluster, ThreadPoolExecutor(6 * per_s) as pool:
            node = self._begin(cluster.start(), 4 * MB)
            attempts = []
            for _ in range(int(self.seconds * 2 * per_s)):
                attempts.append(pool.submit(attempt, node))
                time.sleep(random.expovariate(2 * per_s))
            ended = time.monotonic()
            while not attempt(node):
                time.sleep(0.1)
            return (f"{sum(one.result() for one in attempts) / self.seconds / per_s:.2f} of the capacity in time, "
                    f"recovery after {time.monotonic() - ended:.1f} s")

    def _beside(self, jobs: Callable[[Node], list[Job]], *args: str) -> str:
        with self._cluster(*SLOW_TIMERS, *args) as cluster:
            node = self._begin(cluster.start(), 125 * MB / SLOWER, SLOWER)
            alone = self._small_writer(node, seconds=self.seconds / 6)
            with running(jobs(node)):
                self._small_writer(node, seconds=self.seconds / 6)
                beside, share = self._used_share(node, partial(self._small_writer, node))
            return f"p95 {beside / alone:.1f} times as long; the load gets {share:.2f} of the volume's rate"

    def beside_loaders(self) -> str:
        return self._beside(lambda node: [partial(load, node, os.urandom(MB), {})] * 16)

    def _file(self) -> str:
        (self.dir / "events.ndjson").write_bytes(events(MB) * int(8 * self.seconds))
        return str(self.dir / "events.ndjson")

    def beside_append(self) -> str:
        return self._beside(lambda node: [repeating([str(self.programs / "cairn"), "--server", node.url, "append",
                                                     "--stream", "load", self._file()])])

    def beside_kafka(self) -> str:
        def produce(node: Node) -> list[Job]:
            assert node.ports is not None
            return [repeating(["kcat", "-b", node.ports["kafka"], "-P", "-t", "load", "-l", self._file()])]
        return self._beside(produce, "--kafka", "127.0.0.1:0")

    def subjects(self) -> str:
        certs = Certs(self.dir / "certs")
        certs.add_to_policy("p, few, load, append", "p, many, load, append", "p, *, *, observe")
        tokens = [bearer(certs.token("few"))] * 8 + [bearer(certs.token("many"))] * 64
        with Node(self.dir / "n1", args=[*SLOW_TIMERS, *auth_flags(certs)], env=self._environment("n1"),
                  cairnd=self.programs / "cairnd", prefill=None) as node:
            node.start()
            self._set_volume("n1", 125 * MB / SLOWER, SLOWER)
            with running([partial(load, node, os.urandom(MB // 4), token) for token in tokens]) as results:
                time.sleep(self.seconds)
            return f"8 connections beside 64 get {stored(results[:8]) / max(stored(results), 1):.2f}"

    def _upkeep(self, begin: Callable[[Node], list[Job]], *args: str, segment: str = "64MiB") -> str:
        """A small writer on one node, before and after `begin`. The node has two streams of the same size."""
        with Node(self.dir / "n1", args=[*SLOW_TIMERS, "--undo-ms", "0", "--segment-bytes", segment],
                  env=self._environment("n1"), cairnd=self.programs / "cairnd", prefill=None) as node:
            body = events(MB // 4)
            with node.start().client() as client:
                for number in range(int(32 * self.seconds)):
                    post(client, ("kept", "junk")[number % 2], body)
            self._set_volume("n1", 125 * MB / SLOWER, SLOWER)
            time.sleep(self.seconds / 10)
            alone = self._small_writer(node, seconds=self.seconds / 6)
            if args:
                self._set_volume("n1", 0)
                node.stop()
                node.args += args
                node.start()
                self._set_volume("n1", 125 * MB / SLOWER, SLOWER)
            with running([lambda _: None, *begin(node)]):
                beside, share = self._used_share(node, partial(self._small_writer, node))
            return f"p95 {beside / alone:.1f} times as long; the work gets {share:.2f} of the volume's rate"

    def beside_scrub(self) -> str:
        return self._upkeep(lambda _: [], "--scrub-interval", "30s")

    def beside_compression(self) -> str:
        return self._upkeep(lambda _: [], "--compress-after-ms", "1s")

    def after_silence(self) -> str:
        """Compression begins when the log has been silent for most of --seconds. The writer returns just then."""
        args = [*SLOW_TIMERS, "--compress-after-ms", str(int(self.seconds * 1000))]
        with Node(self.dir / "n1", args=[*args, "--segment-bytes", f"{min(int(3 * self.seconds) + 1, 64)}MiB"],
                  env=self._environment("n1"), cairnd=self.programs / "cairnd", prefill=None) as node:
            node.start()
            body = events(MB // 4)
            with node.client() as client:
                for _ in range(int(32 * self.seconds)):
                    post(client, "kept", body)
            self._set_volume("n1", 125 * MB / SLOWER, SLOWER)
            alone = self._small_writer(node, seconds=self.seconds / 6)
            ended = time.monotonic()
            wait_until(lambda: any(node.directory.glob("**/*.cleaned")), 60 + self.seconds, "compression")
            silent_s = time.monotonic() - ended
            beside, share = self._used_share(node, partial(self._small_writer, node, seconds=self.seconds / 6))
            return (f"after {silent_s:.0f} s of silence, p95 {beside / alone:.1f} times as long; "
                    f"the work gets {share:.2f} of the volume's rate")

    def beside_cleaning(self) -> str:
        def delete(node: Node) -> list[Job]:
            with node.client() as client:
                client.request("DELETE", "/v1/streams/junk")
            return []
        return self._upkeep(delete, segment="8MiB")  # it waits until four segments are dead

    def beside_backup(self) -> str:
        return self._upkeep(lambda node: [repeating([str(self.programs / "cairn"), "--server", node.url, "backup",
                                                     str(self.dir / "backup")])])

    def stutter(self) -> str:
        """The leader's disk stalls for 400 ms of each second. The writer uses a follower."""
        with self._cluster() as cluster:
            self._begin(cluster.start(), 125 * MB)
            node = cluster.followers()[0]
            alone = self._small_writer(node, 90, self.seconds / 6)
            self._set_volume(cluster.wait_leader().node_id, 125 * MB, 1, 400)
            self._small_writer(node, seconds=self.seconds / 2)
            return f"p90 {self._small_writer(node, 90, self.seconds / 2) / alone:.1f} times as long"

    def zones(self) -> str:
        with self._cluster() as cluster:
            for node in cluster:
                node.args += ["--zone", node.node_id]
            leader, body = cluster.start().wait_leader(), events(MB // 4)
            with leader.client() as client:
                for _ in range(100):
                    client.request("POST", "/v1/streams/load/records", {"Content-Type": "application/x-ndjson"}, body)
                    time.sleep(self.seconds / 1000)
            sent = leader.metric('cairn_peer_sent_bytes_total{lane="bulk"}')
            saved = leader.metric("cairn_peer_saved_bytes_total") or 0
            return f"each follower gets {(sent - saved) / 2 / (100 * len(body)):.2f} of the bytes of the JSON"

    def new_segment(self) -> str:
        """Appends of 16 KiB on one connection, timed by tenths of a segment."""
        with Node(self.dir / "n1", env=self._environment("n1"), cairnd=self.programs / "cairnd", prefill=None) as node:
            rates, body = list[float](), os.urandom(16384)
            with node.start().client() as client:
                self._set_volume("n1", 125 * MB)
                for _ in range(max(int(self.seconds / 8), 2) * 10):
                    begun = time.monotonic()
                    for _ in range(407):  # with their frames
                        post(client, "load", body)
                    rates.append(1 / (time.monotonic() - begun))
            return f"the slowest tenth of a segment has {min(rates[5:]) / median(rates):.2f} of the median rate"


def main() -> None:
    shapes = [name for name in vars(Rig) if not name.startswith("_")]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", metavar="SHAPE", help=f"of {', '.join(shapes)}; default: all")
    parser.add_argument("--bin", type=Path, default=Path(__file__).resolve().parents[1] / "build/release/bin",
                        help="directory of cairnd, cairn and volume.so")
    parser.add_argument("--against", type=Path, help="directory of another cairnd, which is measured too")
    parser.add_argument("--writers", type=int, default=56, help="of the shape backlog")
    parser.add_argument("--through-follower", action="store_true")
    parser.add_argument("--seconds", type=float, default=24, help="for each shape")
    options = parser.parse_args()
    if unknown := set(options.shapes) - set(shapes):
        parser.error(f"unknown shapes: {', '.join(unknown)}")
    for shape in options.shapes or shapes:
        for programs in [options.bin] + ([options.against] if options.against else []):
            with tempfile.TemporaryDirectory() as folder:
                print(f"{shape}, {programs}: {getattr(Rig(options, programs, Path(folder)), shape)()}", flush=True)


if __name__ == "__main__":
    main()
