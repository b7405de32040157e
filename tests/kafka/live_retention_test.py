#!/usr/bin/env python3
"""Retention by size counts only live, committed records, and is still enforced."""

from harness.case import Case, long, main, wait_until
from harness.kafka.batch import Record, batch
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.node import STEADY_LEADER, cairn
from harness.streams import Streams, path
from harness.uploads import PATIENCE_S, SMALL, wait_moved

KEYS = [f"k{number}" for number in range(10)]


def put(node, stream, *keys, **record):
    """Each is an append of its own. Returns the position after the last."""
    api = Streams(node)
    for key in keys:
        appends = [{"stream": stream, "records": [{"key": key, **(record or {"value": "v" * 1000})}]}]
        receipt = api.call("POST", "/v1/append", {"appends": appends}, 201)
    return receipt["appends"][0]["position"] + 1


def keys_of(node, stream):
    records = Streams(node).pages(path(stream, "/records?limit=10000"), "offset", "earliest")
    return {key for key, last in {one["key"]: one for one in records}.items() if not last.get("tombstone")}


class LiveRetention(Case):
    def start(self, *args, name="n1"):
        return self.enterContext(Broker(self.dir / name, args)).start()

    def ok(self, *errors):
        self.assertEqual(set(errors), {Error.NONE})

    def producer(self, node):
        kafka = self.enterContext(Connection(node.kafka_address))
        kafka.wait_coordinating()
        made = Transactor(kafka, "ada")
        self.ok(made.init())
        return made

    def wait_lowest(self, node, stream, offset):
        def lowest():
            return Streams(node).get(path(stream, "?consistency=linearizable"))["lowest_offset"]
        wait_until(lambda: lowest() >= offset, PATIENCE_S, lambda: f"{stream} at {offset}, not {lowest()}")
        self.assertEqual(lowest(), offset)

    def test_replaced_and_deleted_keys_push_out_no_others(self):
        node = self.start()
        api = Streams(node)
        api.call("PUT", path("count"), {"compact": True, "retention_records": 11}, 201)
        api.call("PUT", path("bytes"), {"compact": True}, 201)
        api.call("PUT", path("late"), {"retention_records": 11}, 201)
        for name in ("count", "bytes", "late"):
            put(node, name, *KEYS)
            api.call("PATCH", path(name), {"compact": True}, 200)
            put(node, name, *["hot"] * 20)
            put(node, name, "x", "y", tombstone=True)
            self.assertEqual(keys_of(node, name), {*KEYS, "hot"})
            put(node, name, "new")
        said = cairn("-s", node.url, "streams", "set", "bytes", "--retention-records", "12", check=True).stderr
        self.assertIn(b"Replaced and aborted ones do not count", said)
        api.call("PATCH", path("bytes"), {"retention_bytes": 11_000}, 200)
        for name in ("count", "bytes", "late"):
            self.wait_lowest(node, name, 1)
            self.assertEqual(keys_of(node, name), {*KEYS[1:], "hot", "new"})
        self.assertEqual({one["stream"] for one in api.get("/v1/removals")["removals"]}, {"bytes"})

    def test_open_and_aborted_records_push_out_nothing_also_after_a_restart_and_a_restore(self):
        node = self.start()
        ada = self.producer(node)
        Streams(node).call("PUT", path("s"), {"retention_records": 3}, 201)
        put(node, "s", *"zabc")
        self.ok(ada.write("s", b"no", b"no", b"no"))
        self.assertEqual(keys_of(node, "s"), set("abc"))
        self.ok(ada.abort(), ada.write("s", Record(b"yes", b"d")), ada.commit())
        self.wait_lowest(node, "s", 2)
        self.assertEqual(node.stop(), 0)
        cairn("-s", node.start().url, "backup", self.dir / "backup", check=True)
        restored = self.start(name="restored")
        cairn("-s", restored.url, "restore", self.dir / "backup", check=True)
        for one in (node, restored):
            put(one, "s", "e")
            self.wait_lowest(one, "s", 3)
            self.assertEqual(keys_of(one, "s"), set("cde"))

    def test_the_clusters_cap_counts_no_open_or_replaced_records(self):
        node = self.start("--segment-bytes", "64KiB", "--retention-bytes", "512KiB", "--retention-check-ms", "100")
        ada, api = self.producer(node), Streams(node)
        put(node, "kept", *KEYS)
        self.ok(ada.kafka.create("open"), ada.kafka.create("table", 1, {"cleanup.policy": "compact,delete"}))
        for _ in range(30):
            self.ok(ada.write("open", b"x" * 40_000), ada.kafka.produce("table", batch(Record(b"x" * 40_000, b"k")))[0])
        node.wait_idle()
        self.assertEqual(keys_of(node, "kept"), set(KEYS))
        self.ok(ada.commit())
        wait_until(lambda: api.get(path("open"))["lowest_offset"] > 0, PATIENCE_S, "the cap")

    @long
    def test_a_new_member_counts_records_in_the_bucket_also_after_compaction_is_turned_off(self):
        args = (*SMALL, *STEADY_LEADER, "--history-target", str(self.dir / "bucket"))
        cluster = self.enterContext(BrokerCluster(self.dir, 2, args)).start()
        old = cluster.wait_leader()
        Streams(old).call("PUT", path("s"), {"compact": True, "compact_within_ms": 1000, "retention_records": 11}, 201)
        wait_moved(cluster, put(old, "s", *KEYS, *["hot"] * 200))
        wait_until(lambda: Streams(old).get(path("s"))["compacted_offset"] == 210, PATIENCE_S, cluster.said)
        new = cluster.make().start()
        wait_until(lambda: cluster.command("cluster", "transfer-leader", new.node_id).returncode == 0, PATIENCE_S,
                   cluster.said)
        old.kill()
        put(new, "s", "hot", "hot", "new")
        self.wait_lowest(new, "s", 1)
        wait_until(lambda: Streams(new).call("GET", path("s", "/records/210")).status == 410, PATIENCE_S, cluster.said)
        Streams(new).call("PATCH", path("s"), {"compact": False}, 200)
        put(new, "s", "new")
        self.wait_lowest(new, "s", 2)
        self.assertEqual(keys_of(old.start(), "s"), {*KEYS[2:], "hot", "new"})


if __name__ == "__main__":
    main()
