#!/usr/bin/env python3
"""No change ignores a condition, and an outage does not take a stream from an owner who renews it."""

import functools
import re
import time

from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster
from harness.mounts import tmpfs
from harness.node import Node, cairn
from harness.secure import Certs, bearer
from harness.streams import Streams, path

PATIENCE_S = 60
OFFSET, STREAM_ID = "Cairn-Expected-Offset", "Cairn-Expected-Stream-Id"
FALSE = [(OFFSET, "99"), (STREAM_ID, "99"), ("X-Expected-Stream-Id", "99"), ("Cairn-Expected-Position", "99"),
         ("If-Match", '"99:0:1"'), ("If-None-Match", "*"), ("If-Unmodified-Since", "Sat, 01 Jan 2000 00:00:00 GMT")]
TRUE = [("If-Match", "*"), ("If-None-Match", '"x"'), ("If-Unmodified-Since", "Fri, 01 Jan 2100 00:00:00 GMT")]
# What a PUT creates, and its body.
THINGS = {"/v1/streams/s": {}, "/v1/stream/d": None, "/v1/streams/s/cursors/c": {"offset": 0},
          "/v1/log/cursors/c": {"position": 0}, "/v1/subscriptions/c": {"stream": "s"}}


class Conditions(Case):
    def start(self, *args):
        self.node = self.enterContext(Node(self.dir / "n1", args=args)).start()
        return Streams(self.node)

    def test_every_route_that_changes_something_checks_or_refuses_each_condition(self):
        certs = Certs(self.dir / "certs")  # a node without a policy refuses every change of rules and tokens
        api = self.start("--auth-policy", certs.dir / "policy.csv", "--auth-jwks", certs.dir / "jwks.json")
        api.call = functools.partial(api.call, **bearer(certs.token("admin")))
        for target, body in THINGS.items():
            api.call("PUT", target, body, 201 if "cursors" not in target else 200)
        api.append("s", 1)
        # Another test holds openapi.json against the table of routes.
        routes = [(method.upper(), pattern) for pattern, methods in api.get("/openapi.json")["paths"].items()
                  for method in methods if method in ("put", "post", "patch", "delete")]
        self.assertGreater(len(routes), 30)
        names = {"stream": "s", "path": "d", "component": "raft"}
        bodies = THINGS | {"/v1/streams/s/trim": {"before_offset": 1}}
        for method, pattern in [*routes, ("POST", "/v1/logs/s/records"), ("POST", "/v1/logs/default/leader")]:
            target = re.sub(r"{(\w+)}", lambda found: names.get(found[1], "c"), pattern)
            for name, value in FALSE:
                with self.subTest(method=method, target=target, header=name):
                    got = api.call(method, target, None if method == "DELETE" else bodies.get(target, {}),
                                   **{name: value})
                    self.assertIn(got.status, (400, 412), got)
                    self.assertEqual(got.json()["outcome"], "rejected")
                    if got.status == 400:
                        self.assertIn(name.removeprefix("X-"), got.json()["detail"])
        self.assertEqual(api.values("s"), [1])
        for target in THINGS:
            api.get(target)

    def test_a_condition_that_holds_lets_the_change_through(self):
        api = self.start()
        for name, value in TRUE:
            holds = {name: value}
            for target, body in THINGS.items():
                api.call("PUT", target, body, 412, If_Match="*")
                self.assertIn(api.call("PUT", target, body, If_None_Match="*").status, (200, 201))
                api.call("PUT", target, body, 200, **holds)
            api.call("PATCH", path("s"), {"retention_records": 5}, 200, **holds)
            api.call("PATCH", "/v1/settings", {"backup_keep": 5}, 200, **holds)
            api.call("PUT", "/v1/limits", {"streams_max": 50}, 200, **holds)
            for target in reversed(THINGS):
                api.call("DELETE", target, None, 204, **holds)

    def test_a_durable_stream_is_deleted_only_with_its_latest_tag(self):
        api = self.start()
        api.call("PUT", "/v1/stream/d", None, 201)
        tags = []
        for value in (1, 2):
            api.call("POST", "/v1/stream/d", value, 204)
            tags.append(api.call("GET", "/v1/stream/d?offset=-1").headers["etag"])
        for tag, status in zip(tags, (412, 204), strict=True):
            api.call("DELETE", "/v1/stream/d", None, status, If_Match=tag)

    def test_an_old_owner_cannot_touch_the_stream_of_a_new_one(self):
        cluster = self.enterContext(Cluster(self.dir, 2)).start()
        api = Streams(cluster.followers()[0])
        old = api.append("lock", "ada", **{OFFSET: 0})["stream_id"]
        both = api.append_many({"work": [1], "lock": ["ada"]}, Idempotency_Key="k")
        self.assertEqual([one["stream_id"] for one in both["appends"]], [old + 1, old])
        api.call("DELETE", path("lock"), None, 204, **{OFFSET: 2, STREAM_ID: old})
        api.append("lock", "ada", 412, **{STREAM_ID: old})
        new = api.append("lock", "bob", **{STREAM_ID: 0})["stream_id"]
        self.assertEqual(api.append_many({"work": [1], "lock": ["ada"]}, Idempotency_Key="k"), both)

        for method, rest, body in (("POST", "/records", 1), ("POST", "/trim", {"before_offset": 1}),
                                   ("PATCH", "", {"expire_ms": 1}), ("DELETE", "", None)):
            told = api.call(method, path("lock", rest), body, 412, **{OFFSET: 1, STREAM_ID: old})
            self.assertEqual((told["stream_id"], told["next_offset"]), (new, 1))
        trim = {"before_offset": 1, "expected_stream_id": old}
        api.call("POST", path("lock", "/trim"), trim, 412)
        api.call("POST", path("lock", "/trim"), trim, 400, **{STREAM_ID: new})
        for command in (("delete", "lock"), ("trim", "lock", "--before", "1")):
            self.assertIn(b"412", cluster.command("streams", *command, "--expected-stream-id", str(old)).stderr)

        api.call("PUT", "/v1/subscriptions/c", {"stream": "work", "lease_ms": 600_000}, 201)
        lease, = api.call("POST", "/v1/subscriptions/c/pull", {"wait_ms": 20_000}, 200)["leases"]
        for stream_id, status in ((old, 412), (new, 201)):
            appends = [{"stream": "out", "records": [{"value": stream_id}]},
                       {"stream": "lock", "expected_stream_id": stream_id}]
            api.call("POST", "/v1/subscriptions/c/ack", {"acks": [{"lease": lease["lease"]}], "appends": appends},
                     status)
        self.assertEqual((api.values("lock"), api.values("out")), (["bob"], [new]))
        self.assertEqual(cluster.command("streams", "delete", "lock", "--expected-offset", "1").returncode, 0)

    def test_an_older_cluster_version_refuses_what_its_members_would_ignore(self):
        api = self.start("--max-cluster-version", "11")
        own = api.append("s", 1, **{OFFSET: 0})["stream_id"]
        self.assertIn("cluster version 12", api.append("s", 2, 501, **{STREAM_ID: own})["detail"])
        api.call("POST", path("s", "/trim"), {"before_offset": 1}, 501, **{OFFSET: 0})
        refused = cairn("--server", self.node.url, "streams", "delete", "s", "--expected-offset", "0")
        self.assertIn(b"cluster version 12", refused.stderr)
        api.call("DELETE", path("s"), None, 204, If_Match="*")


class Outages(Case):
    EXPIRE_S = 4

    def take(self, node):
        """Only the owner of `held` will renew it."""
        api = Streams(node)
        for name in ("held", "left"):
            api.call("PUT", path(name), {"expire_ms": self.EXPIRE_S * 1000}, 201)
        self.ends = time.monotonic() + self.EXPIRE_S

    def outlast(self):
        wait_until(lambda: time.monotonic() > self.ends + 0.5, PATIENCE_S, "the end of expire_ms")

    def renew_until_the_other_expires(self, node, value=1):
        api = Streams(node)

        def renew():
            self.assertIn(api.append("held", value, None).status, (201, 503, 504))
            return api.call("GET", path("left")).status == 404
        wait_until(renew, PATIENCE_S, "expiry")
        self.assertEqual([one for one in api.log("held") if "event" in one], [])

    def check_grace(self, node):
        api = Streams(node)
        wait_until(lambda: api.append("default", 1, None).status == 201, PATIENCE_S, "the end of the outage")
        time.sleep(0.3)  # the owner returns only after the leader has looked for expired streams
        self.renew_until_the_other_expires(node)

    def test_a_single_node_was_down(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        self.take(node)
        node.kill()
        self.outlast()
        self.check_grace(node.start())

    @long
    def test_all_nodes_were_down(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        self.take(cluster.wait_leader())
        for node in cluster:
            node.kill()
        self.outlast()
        for node in cluster:
            node.spawn()
        cluster["n1"].wait_ready()
        self.check_grace(cluster["n1"])

    @long
    def test_there_was_no_majority(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        leader, followers = cluster.wait_leader(), cluster.followers()
        self.take(leader)
        for node in followers:
            node.pause()
        self.outlast()
        for node in followers:
            node.resume()
        self.check_grace(leader)

    @long
    def test_frequent_elections_do_not_stop_expiry(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        self.take(cluster.wait_leader())
        api = Streams(cluster["n1"])

        def move():
            api.call("POST", "/v1/log/leader", {"node": cluster.followers()[0].node_id})
            time.sleep(0.5)  # the length of a term
            return api.call("GET", path("left")).status == 404
        wait_until(move, PATIENCE_S, "expiry")

    def test_the_disk_is_full(self):
        disk = self.dir / "disk"
        self.enterContext(tmpfs(disk, 6))
        node = Node(disk / "n1", args=["--segment-bytes", "131072"], log=self.dir / "n1.log")
        api = Streams(self.enterContext(node).start())
        begun = time.monotonic()
        receipt = api.append("held", 1, Idempotency_Key="k")
        api.append("left", 1)
        for value in ("x" * 20_000, "x" * 500):
            while api.append("large", value, None).status == 201:
                pass
        self.assertEqual(api.append("held", "x" * 100_000, 503)["code"], "disk-full")
        self.assertEqual(api.append("held", 1, Idempotency_Key="k")["stream_id"], receipt["stream_id"])
        api.call("DELETE", path("large"), None, 412, **{OFFSET: 0})
        expire_ms = int((time.monotonic() - begun + self.EXPIRE_S) * 1000)
        for name in ("held", "left"):
            api.call("PATCH", path(name), {"expire_ms": expire_ms}, 200)
        self.renew_until_the_other_expires(node, "x" * 100_000)


main()
