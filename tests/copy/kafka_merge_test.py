#!/usr/bin/env python3
"""`cairn undo --merge` for topics and transactions, and breaks while a transaction is open."""

import json
import time

from harness.backups import BackupCase, cursors
from harness.case import main
from harness.kafka.batch import Record
from harness.kafka.brokers import ANY_PORT
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.node import address_of, recover
from harness.streams import path


class Topics(BackupCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster(*ANY_PORT)
        self.kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        self.kafka.wait_coordinating()

    def ok(self, *errors):
        self.assertEqual(set(errors), {Error.NONE})

    def delete(self):
        time.sleep(0.002)  # a copy is known by a time before the removal
        self.cairn("streams", "delete", "t")

    def merge(self):
        return self.cairn("undo", "t", "--merge").stderr.decode()

    def keys(self, stream):
        return {one["offset"]: one["key"] for one in self.api.get(path(stream, "/records?from=earliest"))["records"]}

    def test_the_larger_number_of_partitions_wins(self):
        for old, new in ((3, 2), (2, 3)):
            self.ok(self.kafka.create("t", old, {"max.message.bytes": "70000"}))
            self.api.append_many({"t" + end: ["old"] for end in ("", "~1", "~2")[:old]})
            self.ok(self.kafka.commit("t", 1, 1, group="g"))
            self.delete()
            self.ok(self.kafka.create("t", new))
            self.api.append_many({"t" + end: ["new"] for end in ("", "~1", "~2")[:new]})
            self.ok(self.kafka.commit("t", 1, 0, group="g"), self.kafka.commit("t", 1, 1, group="g"))
            self.assertIn("different partitions", self.merge())
            self.assertEqual([self.api.values("t" + end) for end in ("", "~1", "~2")],
                             [["old", "new"], ["old", "new"], ["old" if old == 3 else "new"]])
            facts = self.api.get(path("t"))
            self.assertEqual((facts["partitions"], facts["settings"]["max_record_bytes"]), (3, 70000))
            # The group has never committed the old record of partition 0.
            self.assertEqual([cursors(self.api, "t"), cursors(self.api, "t~1")], [{"g": 0}, {"g": 1}])
            self.delete()

    def test_a_trim_of_one_partition_does_not_hide_the_deletion_of_the_topic(self):
        self.ok(self.kafka.create("t", 2))
        self.api.append("t~1", "old")
        self.delete()
        self.ok(self.kafka.create("t", 3))
        self.api.append("t~2", "done")
        self.cairn("streams", "trim", "t~2", "--before", 1)
        trim, deletion = (one["position"] for one in self.api.get("/v1/removals")["removals"])
        self.assertRegex(self.cairn("undo", "t", "--merge", code=1).stderr.decode(),
                         f"(?s)undo t --position {deletion} --merge.*undo t --position {trim} --merge")
        self.cairn("undo", "t", "--position", deletion, "--merge")
        self.assertEqual(self.api.values("t~1"), ["old"])

    def test_open_transactions_are_aborted_or_named(self):
        ada, bob = Transactor(self.kafka, "ada"), Transactor(self.kafka, "bob")
        self.ok(self.kafka.create("t"), self.kafka.create("other"), ada.init(), bob.init())
        self.ok(ada.write("t", Record(b"1", key=b"old")), ada.commit(), ada.write("t", Record(b"1", key=b"dropped")))
        self.delete()
        self.ok(self.kafka.create("t"), bob.write("t", Record(b"1", key=b"new")), bob.commit())
        self.ok(bob.write("t", Record(b"1", key=b"open")), bob.write("other", Record(b"1", key=b"open")))
        self.assertIn("open at the deletion", self.merge())
        self.assertNotEqual(bob.commit(), Error.NONE)
        self.assertEqual([self.keys("t"), self.keys("other")], [{0: "old", 2: "new"}, {}])
        self.cairn("backup", self.target)
        self.api = self.restored()
        self.assertEqual([self.keys("t"), self.keys("other")], [{0: "old", 2: "new"}, {}])

    def test_a_reader_of_a_transaction_whose_commit_is_lost_is_refused(self):
        ada = Transactor(self.kafka, "ada")
        self.ok(self.kafka.create("t"), ada.init())
        first = self.api.append("t", 0)
        self.ok(ada.write("t", Record(b"1")))
        open_at = self.api.get("/v1/log")["next_position"] - 1
        self.cairn("backup", self.target)
        self.node.stop()
        self.assertIn(f"revert these to position {open_at} ", recover(self.node, "--replace"))
        read = path("t", f"/records?from=2&stream_id={first['stream_id']}")
        self.api = self.start()
        self.assertEqual(self.api.get(read, 410)["resume_offset"], 1)
        lost = self.api.get(f"/v1/log/records?from={first['position'] + 100}", 410)
        self.assertEqual(lost["resume_position"], open_at)
        self.assertEqual(self.restored("--replace").get(read, 410)["resume_offset"], 1)
        found = self.cairn("restore", self.target, "--locate", open_at + 100, "-o", "json").stdout
        self.assertEqual(json.loads(found)["revert_from"], open_at)


if __name__ == "__main__":
    main()
