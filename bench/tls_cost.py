#!/usr/bin/env python3
"""Measures appends over HTTP and gRPC with and without TLS, and the memory of idle TLS connections.

Takes about 90 s. One node, h2load (Debian: nghttp2-client), 64 connections, records of 100 B. The variants take turns;
rates are medians. The client shares the machine and pays for TLS too, so the CPU time of both is shown.
"""

import argparse
import os
import re
import resource
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from harness.node import Node
from harness.rpc import prefixed, produced
from harness.secure import Certs, Https

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--smoke", action="store_true", help="only check that it runs")
SMOKE = parser.parse_args().smoke
ROUNDS, LENGTH, IDLE = (1, ["-n640"], 50) if SMOKE else (5, ["-D1500ms", "--warm-up-time=400ms"], 10_000)
STREAM = "/v1/streams/default"
LOADS = {"http": (STREAM + "/records", ["--h1", "-H", "content-type: application/octet-stream"], bytes(100)),
         "grpc": ("/log.v1.Log/Produce", ["-H", "content-type: application/grpc"],
                  prefixed(produced(bytes(100)).SerializeToString()))}


class Variant(Node):
    """The variants differ only in their security flags."""

    def __init__(self, folder, name, flags=(), tls=None, headers=()):
        super().__init__(folder / name, args=["--max-connections", "11000", *map(str, flags)], prefill=None)
        self.name, self.tls, self.headers = name, tls, headers

    def client(self, timeout_s=30):
        return Https(self.http_address, self.tls, timeout_s) if self.tls else super().client(timeout_s)

    def totals(self):
        """Records stored, and CPU seconds of the node and of h2load."""
        ticks = Path(f"/proc/{self.process.pid}/stat").read_text().split()[13:15]
        with self.client() as client:
            return (client.get(STREAM).json()["next_offset"],
                    sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                    sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))

    def load(self, protocol):
        """Appends per second, and microseconds of CPU per append in the node and in the client."""
        path, flags, body = LOADS[protocol]
        file = self.directory.with_name("body")
        file.write_bytes(body)
        url = f"{'https' if self.tls else 'http'}://{self.ports[protocol]}{path}"
        before = self.totals()
        said = subprocess.run(["h2load", "-c64", *LENGTH, "-d", file, *flags, *self.headers, url], check=True,
                              capture_output=True, text=True, timeout=120).stdout
        stored, node_s, client_s = (now - then for now, then in zip(self.totals(), before))
        assert stored >= int(re.search(r"(\d+) done", said)[1]) > 0, f"only {stored} appends were stored:\n{said}"
        return float(re.search(r"([\d.]+) req/s", said)[1]), node_s / stored * 1e6, client_s / stored * 1e6


def compare(nodes, protocol):
    rounds = [[node.load(protocol) for node in nodes] for _ in range(ROUNDS)]
    for node, runs in zip(nodes, zip(*rounds)):
        rate, node_us, client_us = map(median, zip(*runs))
        shares = [run[0] / one[0][0] for run, one in zip(runs, rounds)]
        print(f"{protocol}, {node.name:<13} {rate:7,.0f}/s ({min(runs)[0]:,.0f} to {max(runs)[0]:,.0f}), "
              f"{median(shares):.2f} of plain ({min(shares):.2f} to {max(shares):.2f}); "
              f"CPU per append: node {node_us:.1f} us, client {client_us:.1f} us",
              flush=True)


def idle(node, context):
    context.set_ecdh_curve("prime256v1")  # with P-384, the first connections time out before the last are made
    before = node.rss_bytes()
    with ExitStack() as connections:
        for _ in range(IDLE):
            assert connections.enter_context(Https(node.http_address, context)).get("/livez").status == 200
        after = node.rss_bytes()
        assert len(list(Path(f"/proc/{node.process.pid}/fd").iterdir())) > IDLE, "the first ones have timed out"
    print(f"{IDLE:,} idle HTTPS connections: {after / 1e6:.0f} MB in all, {(after - before) / IDLE / 1e3:.1f} kB each")


def main(stack):
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    certs = Certs(folder / "certs")
    certs.run("certs", "node", "n1", "127.0.0.1")
    only_tls = ["--tls-ca", certs.dir / "ca.crt", "--tls-cert", certs.dir / "n1.crt", "--tls-key", certs.dir / "n1.key"]
    secure = ["--certs-dir", certs.dir], certs.context("admin"), ["-H", "authorization: Bearer " + certs.token("admin")]
    nodes = [stack.enter_context(Variant(folder, *one)).start()
             for one in (("plain",), ("TLS", only_tls, certs.context()), ("TLS and token", *secure))]
    for protocol in LOADS:
        compare(nodes, protocol)
    idle(stack.enter_context(Variant(folder, "idle", *secure)).start(), certs.context())


with ExitStack() as resources:
    main(resources)
