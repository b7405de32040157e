#!/usr/bin/env python3
"""Compaction by key over HTTP: the contract, members that miss a round, and the bucket."""

import re
import shutil

from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster
from harness.http import EventStream
from harness.node import STEADY_LEADER, Node
from harness.streams import Streams, path
from harness.uploads import PATIENCE_S, SMALL, DirectoryTarget, holds, wait_moved

SOON = {"compact": True, "compact_within_ms": 1000}
BATCH = "application/vnd.cairn.records+json"


def put(node, *pairs):
    """A value of None deletes."""
    records = [{"key": key, **({"tombstone": True} if value is None else {"value": value})} for key, value in pairs]
    Streams(node).call("POST", "/v1/append", {"appends": [{"stream": "s", "records": records}]}, 201)


def described(node):
    return Streams(node).get(path("s", "?consistency=linearizable"))


def shown(node):
    return [(record["offset"], record["key"], None if record.get("tombstone") else record["value"])
            for record in Streams(node).pages(path("s", "/records?limit=1000"), "offset", 0)]


def wait_for(node, field, offset):
    wait_until(lambda: described(node)[field] == offset, PATIENCE_S,
               lambda: f"{field} {offset} in {described(node)}\n{rounds_of(node)}\n{node.output()}")


def rounds_of(node):
    return Streams(node).get("/v1/log")["compaction"]


class Compaction(Case):
    def test_the_contract_holds_on_one_node_and_after_a_kill(self):
        node = self.enterContext(Node(self.dir / "n1"))
        node.start()
        api = Streams(node)
        api.append("s", "has no key")
        put(node, ("a", 1), ("b", 1), ("a", 2), ("b", None), ("c", 1), ("c", None))
        for wrong in ({"compact_within_ms": 999}, {**SOON, "compact_lag_ms": 1001}):
            self.assertIn("compact_within_ms", api.call("PATCH", path("s"), wrong, 400)["detail"])
        api.call("PATCH", path("s"), SOON, 200)
        for wrong in ({"value": 1}, {"tombstone": True}, {"key": "a", "value": 1, "tombstone": True}):
            api.append("s", {"records": [wrong]}, 400, Content_Type=BATCH)
        wait_for(node, "compacted_offset", 7)

        def offsets(query=""):
            return [record["offset"] for record in Streams(node).get(path("s", "/records?" + query))["records"]]

        self.assertEqual(offsets("from=0"), [0, 3, 4, 6])
        self.assertEqual(offsets("from=1&limit=2"), [3, 4])
        gone = api.get(path("s", "/records/1"), 410)
        self.assertIn("offset-removed", gone["type"])
        self.assertEqual(gone["offset"], 1)
        self.assertIn(gone["resume_offset"], (2, 3))
        with EventStream(node.http_address, path("s", "/records?from=1")) as events:
            self.assertEqual(next(events.records())["offset"], 3)

        api.call("PATCH", path("s"), {"tombstone_ms": 1}, 200)
        wait_for(node, "purged_offset", 6)
        self.assertEqual(offsets("from=0"), [0, 3, 6])  # the last record stays
        api.call("PATCH", path("s"), {"compact": False}, 200)
        node.kill()
        node.start()
        self.assertEqual([described(node)[name] for name in ("lowest_offset", "next_offset")], [0, 7])
        self.assertEqual(offsets("from=0"), [0, 3, 6])
        node.wait_metric('cairn_compaction_finished_round{log="default"}', 2)

    def start_three(self, *args):
        cluster = self.enterContext(Cluster(self.dir, 3, (*STEADY_LEADER, *args))).start()
        leader = cluster.wait_leader()
        Streams(leader).call("PUT", path("s"), {**SOON, "tombstone_ms": 1}, 201)
        put(leader, ("gone", "a secret"), ("b", 1))
        return cluster, leader, cluster.followers()[0]

    def test_a_member_that_is_down_is_named_and_brings_no_key_back_when_it_leads(self):
        cluster, leader, away = self.start_three()
        wait_for(away, "compacted_offset", 2)
        away.kill()
        put(leader, ("gone", None), ("b", 2))
        wait_until(lambda: shown(leader) == [(2, "gone", None), (3, "b", 2)], PATIENCE_S, cluster.said)
        wait_until(lambda: [one["node"] for one in rounds_of(leader)["waits_for"]] == [away.node_id], PATIENCE_S,
                   cluster.said)
        self.assertEqual(described(leader)["compacted_offset"], 2)
        leader.wait_metric(f'cairn_compaction_overdue{{log="default",peer="{away.node_id}"}}', 0)

        away.start()
        wait_until(lambda: cluster.command("cluster", "transfer-leader", away.node_id).returncode == 0, PATIENCE_S,
                   cluster.said)
        for node in cluster:
            wait_for(node, "purged_offset", 3)
            self.assertEqual(shown(node), [(3, "b", 2)])

    @long
    def test_doctor_names_the_member_and_its_removal_ends_the_round(self):
        cluster, leader, away = self.start_three()
        away.kill()
        put(leader, ("b", 2))
        named = f"Compaction has waited for .*: {away.node_id} does not answer".encode()
        wait_until(lambda: re.search(named, cluster.command("doctor").stdout), PATIENCE_S, cluster.said)
        cluster.remove(away.node_id)
        wait_for(leader, "compacted_offset", 3)

    @long
    def test_an_old_disk_and_a_new_member_bring_no_key_back(self):
        cluster, leader, away = self.start_three()
        wait_for(away, "compacted_offset", 2)
        away.stop()
        shutil.copytree(away.directory, self.dir / "old")
        away.start()
        put(leader, ("gone", None), ("b", 2))
        wait_for(leader, "purged_offset", 3)
        away.wait_idle()
        away.stop()
        shutil.rmtree(away.directory)
        shutil.copytree(self.dir / "old", away.directory)
        leader.stop()  # a leader remembers how far each member's log went
        away.spawn()
        leader.start()
        away.wait_ready()
        cluster.make().start()
        put(cluster.wait_leader(), ("c", 1))
        for node in cluster:
            wait_for(node, "compacted_offset", 5)
            self.assertEqual(shown(node), [(3, "b", 2), (4, "c", 1)])

    @long
    def test_replaced_records_leave_the_bucket_before_erasure_passes_their_round(self):
        target = DirectoryTarget(self.dir / "bucket")
        cluster, leader, _ = self.start_three(*SMALL, "--history-target", target.name, "--erase-within-ms", "3s")
        wait_moved(cluster, Streams(leader).log()[-1]["position"] + 1)
        self.assertTrue(any(holds(target.get(name), "a secret") for name in target.packs()))
        put(leader, ("gone", None), ("c", 1))
        for node in cluster:
            wait_for(node, "purged_offset", 3)
            self.assertEqual(shown(node), [(1, "b", 1), (3, "c", 1)])
        end = Streams(leader).get("/v1/log")["next_position"]
        wait_until(lambda: Streams(leader).get("/v1/log")["erased_to"] >= end, PATIENCE_S, cluster.said)
        for node in cluster:
            node.kill()
        self.assertFalse(any(holds(target.get(name), "a secret") for name in target.packs()))


if __name__ == "__main__":
    main()
