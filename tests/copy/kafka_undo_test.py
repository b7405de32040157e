"""`cairn undo` for topics, transactions and compaction."""

from harness.backups import BackupCase, fill
from harness.case import main, wait_until
from harness.kafka.batch import Record, batch
from harness.kafka.brokers import ANY_PORT
from harness.kafka.transactions import Transactor
from harness.kafka.wire import DELETE_RECORDS, PATIENCE_S, Connection, Error
from harness.node import address_of
from harness.streams import path


class Topics(BackupCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster(*ANY_PORT)
        self.kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        self.kafka.wait_coordinating()
        self.ada = Transactor(self.kafka, "ada")
        self.ok(self.kafka.create("t", 3, {"max.message.bytes": "70000"}), self.ada.init())

    def ok(self, *errors):
        self.assertEqual(set(errors), {Error.NONE})

    def write(self, key):
        self.ok(*(self.ada.write("t", Record(b"1", key=key), partition=i) for i in (0, 1)))

    def keys(self, stream):
        return {one["offset"]: one["key"] for one in self.api.get(path(stream, "/records?from=earliest"))["records"]}

    def abort_commit_and_open(self):
        self.write(b"aborted")
        self.ok(self.ada.abort())
        self.write(b"committed")
        self.ok(self.ada.commit())
        self.write(b"open")

    def assert_only_committed(self, topic):
        self.assertEqual([self.keys(topic + end) for end in ("", "~1", "~2")], [{1: "committed"}] * 2 + [{}])
        facts = self.api.get(path(topic))
        self.assertEqual((facts["partitions"], facts["next_offset"], facts["settings"]["max_record_bytes"]),
                         (3, 3, 70000))

    def test_a_deleted_topic_has_its_committed_records_and_offsets(self):
        self.abort_commit_and_open()
        self.ok(self.kafka.commit("t", 2, 1, group="g"))
        self.cairn("streams", "delete", "t")
        self.cairn("backup", self.target)
        self.cairn("undo", "t")
        self.assert_only_committed("t")
        self.assertEqual(self.kafka.committed("g", "t", 1)[1], 2)
        position = self.api.get("/v1/removals")["removals"][0]["position"]
        self.cairn("restore", self.target, "--prefix", "t", "--as", "restored", "--before-position", position)
        self.assert_only_committed("restored")

    def test_one_request_that_trims_several_partitions_is_undone_whole(self):
        self.abort_commit_and_open()
        self.kafka.call(DELETE_RECORDS,
                        topics=[{"name": "t", "partitions": [{"index": i, "offset": 2} for i in (0, 1)]}])
        self.ok(self.ada.commit())
        self.assertEqual(self.keys("t~1"), {2: "open"})
        self.cairn("undo", "t", "--as", "whole")
        self.assert_only_committed("whole")
        self.assertIn(b"--as", self.cairn("undo", "t~1", code=1).stderr)
        self.cairn("undo", "t~1", "--as", "part")
        self.assertEqual(self.keys("part"), {1: "committed"})

    def test_the_clusters_retention_does_not_split_a_transaction(self):
        self.abort_commit_and_open()
        self.cairn("settings", "set", "retention_ms", 30)
        self.write(b"rest")
        self.ok(self.ada.commit())
        fill(self.api, "filler", 2)
        wait_until(lambda: not self.keys("t"), PATIENCE_S, "the records expire")
        self.cairn("settings", "reset", "retention_ms")
        self.cairn("undo", "t", "--as", "old")
        self.assert_only_committed("old")

    def put(self, *keys):
        self.ok(self.kafka.produce("table", batch(*(Record(b"1", key=key) for key in keys)))[0])
        wait_until(lambda: (now := self.api.get(path("table")))["compacted_offset"] == now["next_offset"], PATIENCE_S,
                   "a round has finished")

    def test_replaced_records_stay_away_and_missing_keys_are_not_passed_over(self):
        self.cairn("streams", "create", "table", "--compact", "--compact-within-ms", "1s")
        self.put(b"a", b"a", b"b")
        self.cairn("streams", "trim", "table", "--before", 2)
        self.cairn("undo", "table", "--as", "first", "--no-retention")
        self.assertEqual(self.keys("first"), {1: "a", 2: "b"})
        self.put(b"b")
        self.assertIn(b"--with-later", self.cairn("undo", "table", "--as", "second", code=1).stderr)
        self.cairn("undo", "table", "--as", "second", "--no-retention", "--with-later")
        self.assertEqual(self.keys("second"), {1: "a", 3: "b"})
        self.cairn("streams", "delete", "table")
        self.cairn("undo", "table", "--no-retention")
        self.assertEqual(self.keys("table"), {3: "b"})


if __name__ == "__main__":
    main()
