#!/usr/bin/env python3
"""Cairn-Retry-Conflicts: the loop of load, decide and append under one idempotency key."""

import concurrent.futures
import os
import unittest
from pathlib import Path

from harness.case import Case, main
from harness.cluster import Cluster
from harness.node import STEADY_LEADER, Node, cairn
from harness.streams import Streams, path
from harness.subscriptions import Subscription, result

HEADER = "Cairn-Retry-Conflicts"
OLD_BIN_DIR = os.environ.get("CAIRN_OLD_BIN_DIR")


def keyed(key, expected=None):
    condition = {} if expected is None else {"Cairn-Expected-Offset": str(expected)}
    return {"Idempotency-Key": key, HEADER: "true", **condition}


def deposit(api, key):
    """Returns the offset of its record. The body depends on the state, so a repeated request has another."""
    while True:
        end = api.get(path("account", "?consistency=linearizable"))["next_offset"]
        answer = api.append("account", {"key": key, "balance": end + 1}, None, **keyed(key, end))
        if answer.status != 412:
            assert answer.status in (201, 422), answer
            return answer.json()["offset"]
        assert "key_used" not in answer.json(), answer


class Conflicts(Case):
    def check_deposits(self, nodes, keys):
        """Two callers send each key at the same time."""
        calls = [*keys, *keys]
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            offsets = list(pool.map(deposit, [Streams(nodes[i % len(nodes)]) for i in range(len(calls))], calls))
        stored = Streams(nodes[0]).values("account")
        self.assertEqual([stored[offset]["key"] for offset in offsets], calls)
        self.assertEqual([one["balance"] for one in stored], list(range(1, len(keys) + 1)))

    def test_each_deposit_is_stored_once_on_any_node_and_after_a_failover(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        leader = cluster.wait_leader()
        Streams(leader).call("PUT", path("account"), {}, 201)
        keys = [f"k{i}" for i in range(8)]
        self.check_deposits(list(cluster), keys)
        Streams(leader).append("account", 0, 412, **keyed("late", 0))
        leader.kill()
        cluster.wait_leader(but=leader)
        self.check_deposits(cluster.live(), [*keys, "late"])

    @unittest.skipUnless(OLD_BIN_DIR, "needs the programs of 0.14.0")
    def test_an_older_node_refuses_the_header_but_can_lead(self):
        cluster = self.enterContext(Cluster(self.dir, 1, args=STEADY_LEADER, cairnd=Path(OLD_BIN_DIR) / "cairnd"))
        old = cluster.start().wait_leader()
        Streams(old).call("PUT", path("account"), {}, 201)
        self.assertIn(HEADER, Streams(old).append("account", 0, 400, **keyed("k0", 0))["detail"])
        for words in ("tail --prefix a", "read account --where value.a*=1", "groups reset g --to latest --yes",
                      "streams create t --partitions 2"):
            self.assertIn("too old", cairn("-s", old.url, *words.split(), text=True).stderr)
        new = cluster.make(cairnd=None).start()
        self.check_deposits([new], [f"k{i}" for i in range(4)])
        self.assertIs(cluster.wait_leader(), old)

    def test_each_route_says_what_became_of_a_key(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        api = Streams(node)
        api.append("s", 0)
        work = Subscription(node).create(stream="s")
        lease = work.one()

        def single(value, expected, status, **headers):
            return api.append("s", value, status, Cairn_Expected_Offset=str(expected), **headers)

        def atomic(value, expected, status, **headers):
            appends = [*result(value, "s", expected_offset=expected), *result(value, "t")]
            return api.call("POST", "/v1/append", {"appends": appends}, status, **headers)

        def ack(value, expected, status, **headers):
            return work.commit(lease, result(value, "s", expected_offset=expected), status, **headers)

        for end, send in enumerate((single, atomic, ack), 1):
            # Without the header, a conflict uses the key up, and the header does not bring it back.
            self.assertNotIn("key_used", send(1, 0, 412, Idempotency_Key=f"spoilt{end}"))
            for value, status in ((1, 412), (2, 422)):
                refusal = send(value, end, status, **keyed(f"spoilt{end}"))
                self.assertEqual((refusal["key_used"], "offset" in refusal), ("refused", False))
                self.assertIn(HEADER, refusal["detail"])
                self.assertNotIn("new key", refusal["detail"])
            headers = keyed(f"k{end}")
            self.assertEqual(send(1, 0, 412, **headers)["next_offset"], end)
            receipt = send(2, end, 201, **headers)
            self.assertEqual(send(2, end + 1, 201, **headers), receipt)
            first = receipt.get("appends", [receipt])[0]
            # Another body, and a question that can store nothing.
            question = {"appends": [{"stream": "s", "expected_offset": 0, "records": []}]}
            for reused in (send(3, end + 1, 422, **headers), api.call("POST", "/v1/append", question, 422, **headers)):
                self.assertEqual((reused["key_used"], reused["offset"], reused["position"]),
                                 ("stored", end, first["position"]))
            # The id is that of the first stream, even if the key's append also went to a newer one.
            self.assertEqual(single(4, end + 1, 422, **headers)["stream_id"], first["stream_id"])
        self.assertEqual(api.values("s"), [0, 2, 2, 2])

    def test_the_header_is_never_ignored(self):
        api = Streams(self.enterContext(Node(self.dir / "n1", args=["--max-cluster-version", "2"])).start())
        self.assertIn(HEADER, api.append("s", 0, 501, **keyed("k", 0))["detail"])
        self.assertIn(HEADER, api.append("s", 0, 501, Idempotency_Key="k", X_Cairn_Retry_Conflicts="True")["detail"])
        self.assertIn("true or false", api.append("s", 0, 400, Cairn_Retry_Conflicts="maybe")["detail"])
        api.append("s", 0, Idempotency_Key="k", Cairn_Retry_Conflicts="false")


if __name__ == "__main__":
    main()
