#!/usr/bin/env python3
"""Times that no other clock corrects: a single node whose clock jumps ahead, and nodes that all boot in 1970."""

import time
from datetime import datetime, timedelta, timezone

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.faults.clocks import Clocks
from harness.node import Node
from harness.streams import Streams, path

PATIENCE_S = 40
HOUR_MS = 3_600_000
IN_1970 = f"-{int(time.time()) - 100}s"


def readiness(node):
    with node.client() as client:
        return client.get("/readyz").body.decode()


class OneNode(Case):
    def begin(self, clock="+0s"):
        self.clocks = Clocks(self.dir)
        self.clocks.write("n1", clock)
        self.node = self.enterContext(Node(self.dir / "n1", env=self.clocks.environment("n1")))
        self.node.spawn().wait_listening()

    def call(self, *request, **headers):
        return Streams(self.node).call(*request, **headers)

    def make_three(self, name, ms):
        """One stream for each way to expire."""
        self.call("PUT", path(f"{name}-idle"), {"expire_ms": ms}, 201)
        self.call("PUT", f"/v1/stream/{name}-ttl", None, 201, Stream_TTL=str(ms // 1000))
        self.call("PUT", path(f"{name}-aging"), {"retention_ms": ms}, 201)
        self.call("POST", path(f"{name}-aging", "/records"), 1, 201)

    def kept(self, name):
        return [self.call("GET", target).status == 200
                for target in (path(f"{name}-idle"), path(f"{name}-ttl"), path(f"{name}-aging", "/records/0"))]

    def assert_expiry_works(self):
        self.make_three("short", 1000)
        wait_until(lambda: not any(self.kept("short")), PATIENCE_S, lambda: f"expiry: {self.kept('short')}")
        self.call("DELETE", path("short-aging"), status=204)

    def jump(self, words):
        self.clocks.set(self.node, words)
        self.call("POST", path("default", "/records"), words, 201)

    def test_readings_that_are_years_ahead_neither_stop_nor_hasten_expiry(self):
        self.begin()
        self.node.wait_ready()
        self.make_three("before", HOUR_MS)
        self.jump("+365d")
        self.jump("+0s")
        self.make_three("between", HOUR_MS)
        self.assert_expiry_works()
        self.jump("+730d")
        self.jump("+0s")
        self.node.kill()
        self.node.start()
        self.assert_expiry_works()
        self.assertEqual(self.kept("before") + self.kept("between"), [True] * 6)

    def test_a_reading_that_is_a_year_ahead_does_not_age_the_keys(self):
        self.begin()
        self.node.wait_ready()
        receipt = Streams(self.node).append("s", 1, Idempotency_Key="k")
        self.jump("+365d")
        self.jump("+0s")
        self.assertEqual(self.node.stop(), 0)
        self.node.start()
        self.assertEqual(Streams(self.node).append("s", 1, Idempotency_Key="k")["offset"], receipt["offset"])

    def test_a_restart_does_not_make_a_wrong_clock_right(self):
        self.begin()
        self.node.wait_ready()
        self.make_three("before", HOUR_MS)
        self.jump("+365d")
        self.assert_expiry_works()
        self.node.kill()
        self.node.start()
        self.assert_expiry_works()
        self.assertEqual(self.kept("before"), [True] * 3)

    def test_a_node_that_boots_in_1970_waits_for_its_clock(self):
        self.begin(IN_1970)
        wait_until(lambda: "clock is not set" in readiness(self.node), PATIENCE_S, lambda: readiness(self.node))
        refused = self.call("POST", path("s", "/records"), 1, 503)
        self.assertEqual(refused["outcome"], "rejected")
        self.assertIn("clock is not set", refused["detail"])
        self.clocks.set(self.node, "+0s")
        self.node.wait_ready()
        soon = (datetime.now(timezone.utc) + timedelta(seconds=1)).strftime("%Y-%m-%dT%H:%M:%SZ")
        self.call("PUT", "/v1/stream/soon", None, 201, Stream_Expires_At=soon)
        wait_until(lambda: self.call("GET", path("soon")).status == 404, PATIENCE_S, "Stream-Expires-At")


class ThreeNodes(Case):
    def setUp(self):
        super().setUp()
        self.clocks = Clocks(self.dir)
        self.cluster = self.enterContext(Cluster(self.dir, 3, environment=self.clocks.environment))
        self.cluster.start()
        Streams(self.cluster["n1"]).append("s", "old")

    def boot_in_1970(self, nodes):
        for node in nodes:
            node.kill()
        for node in nodes:
            self.clocks.set(node, IN_1970)
            node.spawn().wait_listening()

    def assert_a_record_gets_the_true_time(self, node):
        def stored():
            response = Streams(node).call("POST", path("s", "/records"), "new")
            return response.status == 201 and response.json()
        stamp = datetime.fromisoformat(wait_until(stored, PATIENCE_S, self.cluster.said)["timestamp"])
        self.assertLess(abs((datetime.now(timezone.utc) - stamp).total_seconds()), 600)

    def test_all_boot_in_1970(self):
        self.boot_in_1970(list(self.cluster))
        self.cluster.wait_leader()
        for node in self.cluster:
            self.assertIn("clock is not set", readiness(node))
            self.assertIn("clock is not set", Streams(node).append("s", "early", 503)["detail"])
            self.assertEqual(Streams(node).values("s"), ["old"])
        for node in self.cluster:
            self.clocks.set(node, "+0s")
        for node in self.cluster:
            node.wait_ready()
        self.assert_a_record_gets_the_true_time(self.cluster["n2"])

    def test_one_boots_in_1970_and_another_is_down(self):
        self.boot_in_1970([self.cluster["n2"]])
        self.cluster["n1"].kill()
        self.cluster["n3"].kill()
        self.cluster["n3"].spawn()
        self.cluster["n2"].wait_ready()
        self.assert_a_record_gets_the_true_time(self.cluster["n2"])


if __name__ == "__main__":
    main()
