#!/usr/bin/env python3
"""Webhooks follow the leader. Every URL is that of a receiver of this test."""

import os
import threading

from harness.cluster import Cluster
from harness.cluster_case import Case, main
from harness.receiver import PATIENCE_S, Receiver, Request, in_turn, wait_subscription
from harness.streams import Streams

ARGS = ("--webhook-allow", "127.0.0.1", "--election-ms", "1500")


class Webhooks(Case):
    def test_a_new_leader_repeats_the_open_request_with_the_same_id_and_secret(self):
        (self.dir / "key").write_bytes(os.urandom(32))
        cluster = self.enterContext(Cluster(self.dir, 3, (*ARGS, "--webhook-key-file", str(self.dir / "key")))).start()
        closed = threading.Event()

        def hang(request):
            request.hang()
            closed.set()

        receiver = self.enterContext(Receiver(in_turn(hang, Request.hang))).start()
        first = cluster.wait_leader()
        api = Streams(cluster.followers()[0])
        settings = {"stream": "a", "lease_ms": 1000, "webhook": {"url": receiver.url, "timeout_ms": 300_000}}
        secret = api.call("PUT", "/v1/subscriptions/s", settings, 201)["secret"]
        api.append_many({"a": [0, 1, 2]})
        receiver.wait(1)

        moved = cluster.command("cluster", "transfer-leader", cluster.followers()[0].node_id)
        self.assertEqual(moved.returncode, 0, moved.stderr)
        self.assertTrue(closed.wait(PATIENCE_S), "the old leader ends its request")
        receiver.wait(2)
        second = cluster.wait_leader(but=first)
        second.kill()
        wait_subscription(Streams(cluster.wait_leader(but=second)), "s", lambda about: about["done"] == 3)

        requests = receiver.requests
        values = [one.json["value"] for one in requests]
        self.assertEqual((values[:3], values, set(values)), ([0, 0, 0], sorted(values), {0, 1, 2}))
        self.assertEqual(len({one.id for one in requests}), 3)
        for one in requests:
            self.assertEqual(one.headers["webhook-signature"], one.signature(secret))

    def test_a_cluster_needs_a_key_file(self):
        receiver = self.enterContext(Receiver()).start()
        settings = {"stream": "a", "webhook": {"url": receiver.url}}
        cluster = self.enterContext(Cluster(self.dir, 1, ARGS)).start()
        first = cluster["n1"]
        api = Streams(first)
        secret = api.call("PUT", "/v1/subscriptions/s", settings, 201)["secret"]

        second = cluster.make()
        self.assertEqual(second.spawn().wait(PATIENCE_S), 2)
        self.assertIn("--webhook-key-file", second.output())
        second.args += ["--webhook-key-file", str(first.directory / "webhook.key")]
        second.start()
        cluster.wait_voters(["n1", "n2"])
        self.assertIn("--webhook-key-file", api.call("PUT", "/v1/subscriptions/t", settings, 400)["detail"])
        self.assertEqual(Streams(second).call("PUT", "/v1/subscriptions/s", settings, 200)["secret"], secret)


if __name__ == "__main__":
    main()
