#!/usr/bin/env python3
"""Measures what rules, issued tokens and quotas cost an append.

Takes about 80 s. One node for each variant, h2load (Debian: nghttp2-client), 64 connections, records of 100 B to 1,000
streams. There is no TLS, which would hide a part of the cost. The variants take turns, and each round starts with
another one. A ratio is the median of the rounds' ratios.
"""

import argparse
import json
import os
import re
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any

from harness.case import wait_until
from harness.node import Node
from harness.secure import Certs, bearer

TEAMS = [f"teams/{number}/" for number in range(0, 10_000, 10)]
FEW_RULES = [*(f"p, ci, other/{number}/**, append" for number in range(9)), "p, ci, teams/**, append"]


class Variant:
    """A node, and a token of `ci` that may append to the streams of all TEAMS."""

    def __init__(self, stack: ExitStack, name: str, file_rules: list[str]) -> None:
        self.name = name
        self.dir = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        certs = Certs(self.dir / "certs")
        certs.add_to_policy(*file_rules)
        self.admin, self.token = certs.token("admin"), certs.token("ci")
        flags = ["--auth-policy", str(certs.dir / "policy.csv"), "--auth-jwks", str(certs.dir / "jwks.json")]
        self.node = stack.enter_context(Node(self.dir / "n1", args=flags, prefill=None)).start()
        (self.dir / "body").write_bytes(bytes(100))
        (self.dir / "urls").write_text("".join(f"{self.node.url}/v1/streams/{team}events/records\n" for team in TEAMS))
        self.rates: list[float] = []
        self.cpu_us: list[float] = []

    def call(self, method: str, target: str, body: object = None) -> Any:
        with self.node.client() as client:
            got = client.request(method, target, bearer(self.admin),
                                 None if body is None else json.dumps(body).encode())
        assert got.status < 300, got
        return got.json()

    def with_rules(self, holder: str) -> "Variant":
        """All are about the action and the subject of the load. A tenth of them are denies."""
        rules = [f"p, {holder}, teams/{number}/**, append{', deny' * (number % 10 == 9)}" for number in range(10_000)]
        assert self.call("PATCH", "/v1/policy", {"add": rules})["added"] == len(rules)
        self.token = self.call("POST", "/v1/tokens", {"subject": "ci"})["token"]
        return self

    def with_quotas(self) -> "Variant":
        for team in TEAMS:
            self.call("PATCH", "/v1/quotas", {"prefix": team, "bytes_max": 10**12})
        wait_until(lambda: all(one["bytes"] is not None for one in self.call("GET", "/v1/quotas")["quotas"]), 120,
                   "the first measurement")
        return self

    def totals(self) -> tuple[int, float]:
        """Records stored, and the node's CPU seconds."""
        ticks = Path(f"/proc/{self.node.process.pid}/stat").read_text().split()[13:15]
        return self.call("GET", "/v1/log")["next_position"], sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def load(self, length: list[str]) -> None:
        before = self.totals()
        said = subprocess.check_output(
            ["h2load", "--h1", "-c64", *length, "-d", self.dir / "body", "-i", self.dir / "urls",
             "-H", "content-type: application/octet-stream", "-H", f"authorization: Bearer {self.token}"],
            text=True, timeout=120)
        stored, cpu_s = (now - then for now, then in zip(self.totals(), before, strict=True))
        found = re.search(r"([\d.]+) req/s.* (\d+) done.* 0 4xx, 0 5xx", said, re.S)
        assert found and stored >= int(found[2]) > 0, f"{stored} appends were stored:\n{said}"
        self.rates.append(float(found[1]))
        self.cpu_us.append(cpu_s / stored * 1e6)


def main(stack: ExitStack) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    rounds, length = (1, ["-n640"]) if parser.parse_args().smoke else (12, ["-D1200ms", "--warm-up-time=300ms"])
    variants = [Variant(stack, "JWT, 10 rules, no quota", FEW_RULES),
                Variant(stack, "issued token, 10,000 own rules", []).with_rules("ci"),
                Variant(stack, "issued token, 10,000 rules of *", []).with_rules("*"),
                Variant(stack, "JWT, 10 rules, 1,000 quotas", FEW_RULES).with_quotas()]
    for number in range(rounds):
        first = number % len(variants)
        for one in variants[first:] + variants[:first]:
            one.load(length)
    for one in variants:
        ratios = [rate / base for rate, base in zip(one.rates, variants[0].rates, strict=True)]
        print(f"{one.name:<32} {median(one.rates):7,.0f}/s, ratio {median(ratios):.2f} ({min(ratios):.2f} to "
              f"{max(ratios):.2f}); node's CPU per append {median(one.cpu_us):.1f} us")


if __name__ == "__main__":
    with ExitStack() as resources:
        main(resources)
