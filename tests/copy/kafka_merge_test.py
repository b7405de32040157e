#!/usr/bin/env python3
"""`cairn undo --merge` for topics and transactions, and breaks while a transaction is open."""

import json
import os
import shutil
import time
from contextlib import suppress

from harness.backups import BackupCase, cursors
from harness.case import long, main, wait_until
from harness.http import EventStream
from harness.kafka.batch import Record
from harness.kafka.brokers import ANY_PORT
from harness.kafka.transactions import Transactor
from harness.kafka.wire import CREATE_PARTITIONS, Connection, Error
from harness.node import address_of, recover
from harness.streams import path
from harness.subscriptions import Subscription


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

    def test_a_compacted_topic_must_keep_its_number_of_partitions(self):
        for new, is_used, code in ((3, True, 0), (1, False, 0), (1, True, 1), (4, True, 1)):
            name = f"t{new}{is_used}"
            self.ok(self.kafka.create(name, 3, {"cleanup.policy": "compact"}))
            self.api.append(f"{name}~2", "old", Cairn_Key="k")
            time.sleep(0.002)
            self.cairn("streams", "delete", name)
            self.ok(self.kafka.create(name, new))
            if is_used:
                self.api.append(name, "new", Cairn_Key="k")
            said = self.cairn("undo", name, "--merge", code=code).stderr.decode()
            self.assertEqual("deleted keys could come back" in said, code == 1, said)
        self.ok(self.kafka.call(CREATE_PARTITIONS, topics=[{"name": "t1True", "count": 3}]).topics[0].error)
        self.assertIn("number of partitions", self.cairn("undo", "t1True", "--merge", code=1).stderr.decode())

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

    def test_locate_refuses_a_backup_with_a_commit_that_was_not_restored(self):
        ada = Transactor(self.kafka, "ada")
        self.ok(self.kafka.create("t"), ada.init(), ada.write("t", Record(b"1")))
        seen = self.api.append("t", 0)["position"] + 1
        self.cairn("backup", self.target)
        self.ok(ada.commit())
        self.cairn("backup", self.target)
        self.restored("--backup", 1)
        self.assertIn(b"'t' was not restored", self.cairn("restore", self.target, "--locate", seen, code=1).stderr)
        self.assertIn(b"ahead", self.cairn("restore", self.target, "--locate", seen, "--backup", 1).stderr)
        self.restored()
        self.cairn("restore", self.target, "--locate", 0, "--backup", 1, code=1)  # the reader would skip that record

    def test_locate_refuses_a_backup_whose_aborted_offsets_have_new_records(self):
        ada = Transactor(self.kafka, "ada")
        self.ok(self.kafka.create("t"), ada.init())
        seen = self.api.append("t", 0)["position"] + 1
        self.cairn("backup", self.target)
        self.ok(ada.write("t", Record(b"1")), ada.abort())
        self.cairn("backup", self.target)
        self.restored("--backup", 1).append("t", "new")
        self.cairn("restore", self.target, "--locate", seen, code=1)
        new = self.restored().append("t", "new")["position"]
        self.assertEqual(int(self.cairn("restore", self.target, "--locate", seen).stdout), new)


class RestoredGaps(BackupCase):
    def test_last_counts_no_record_that_was_compacted_before_the_backup(self):
        api = self.cluster()
        api.call("PUT", path("table"), {"compact": True, "compact_within_ms": 1000}, 201)
        records = [{"key": key, "value": value} for value, key in enumerate("abbbc")]
        api.call("POST", "/v1/append", {"appends": [{"stream": "table", "records": records}]}, 201)
        wait_until(lambda: api.values("table") == [0, 3, 4], 60, "the compaction")
        self.cairn("backup", self.target)
        page = self.restored().get("/v1/log/records?last=3")
        self.assertEqual([one["value"] for one in page["records"]], [0, 3, 4])

    def test_locate_accepts_a_stream_whose_last_restored_record_was_compacted(self):
        api = self.cluster()
        api.call("PUT", path("table"), {"compact": True, "compact_within_ms": 1000}, 201)
        seen = api.append("table", "old", Cairn_Key="k")["position"] + 1
        self.cairn("backup", self.target)
        api = self.restored()
        new = api.append("table", "new", Cairn_Key="k")["position"]
        wait_until(lambda: api.values("table") == ["new"], 60, "the compaction")
        self.assertEqual(int(self.cairn("restore", self.target, "--locate", seen).stdout), new)

    def test_locate_refuses_a_backup_that_lacks_a_restored_tombstone(self):
        api = self.cluster()
        api.call("PUT", path("table"), {"compact": True}, 201)
        seen = api.append("table", 1, Cairn_Key="x")["position"] + 1
        records = [{"key": "x", "tombstone": True}, {"key": "y", "value": 2}]
        api.call("POST", "/v1/append", {"appends": [{"stream": "table", "records": records}]}, 201)
        self.cairn("backup", self.target)
        api.call("PATCH", path("table"), {"compact_within_ms": 1000, "tombstone_ms": 1000}, 200)
        wait_until(lambda: len(api.log()) == 1, 60, "the purge")
        self.cairn("backup", self.target, "--full")
        self.restored("--backup", 1)
        self.assertIn(b"not restored", self.cairn("restore", self.target, "--locate", seen, code=1).stderr)


class LostCommit(BackupCase):
    """Five payments are open, and other writes follow them. The cluster commits them, and is lost."""

    def lose_commit(self, *args):
        self.api = self.cluster(*ANY_PORT, *args)
        with Connection(address_of(self.node.ports, "kafka")) as kafka:
            kafka.wait_coordinating()
            ada = Transactor(kafka, "ada")
            self.assertEqual({kafka.create("payments"), ada.init()}, {Error.NONE})
            self.api.append_many({"s": ["first"], "gone": [1]})
            self.assertEqual({ada.write("payments", Record(b"1")) for _ in range(5)}, {Error.NONE})
            self.old = [self.api.append("s", i, Idempotency_Key=f"k{i}")["position"] for i in range(3)]
            self.api.call("PUT", "/v1/log/cursors/c", {"position": self.old[1], "prefix": "s"}, 200)
            self.api.call("DELETE", path("gone"), status=204)
            self.cairn("backup", self.target)
            self.node.pause()
            shutil.copytree(self.node.directory, self.dir / "survivor")
            self.node.resume()
            self.assertEqual(ada.commit(), Error.NONE)
        payments = self.api.log("payments")
        self.stable, self.saved = payments[0]["position"], payments[4]["position"] + 1
        self.node.kill()
        shutil.rmtree(self.node.directory)
        shutil.move(self.dir / "survivor", self.node.directory)
        said = recover(self.node, "--replace")
        self.api = self.start()
        self.assertEqual(self.api.log("payments"), [])
        self.new = [one["position"] for one in self.api.log("s", limit=1)[1:]]
        return said

    def values(self, start):
        return [one["value"] for one in self.api.get(f"/v1/log/records?prefix=s&{start}")["records"]]

    def locate(self, position):
        return json.loads(self.cairn("restore", self.target, "--locate", position, "-o", "json").stdout)

    def test_a_reader_of_the_aborted_payments_is_refused(self):
        said = self.lose_commit()
        work = Subscription(self.node).create(stream="s")
        for refused in (self.api.get(f"/v1/log/records?from={self.saved}", 410),
                        self.api.get(f"/v1/log/last?after={self.saved}.a", 410),
                        self.api.call("PUT", "/v1/log/cursors/c", {"position": self.saved}, 410),
                        work.call("POST", "/seek", {"from_position": self.saved}, 410)):
            self.assertEqual((refused["code"], refused["resume_position"]), ("rolled-back", self.stable))
        for last, status in ((self.saved - 1, 410), (self.stable - 1, 200), (self.new[0], 200)):
            with EventStream(self.node.http_address, "/v1/log/records", last_event_id=last) as events:
                self.assertEqual(events.status, status)
        self.assertEqual(self.values(f"from={self.stable}"), [0, 1, 2])
        self.assertNotIn("EXCEPT", said)

    def test_all_answers_agree_on_the_positions_of_later_records(self):
        self.lose_commit()
        end = self.api.get("/v1/log")["next_position"]
        for start in (f"from={self.new[1]}", "from=cursor:c", "last=2", f"from=-{end - self.new[1]}"):
            self.assertEqual(self.values(start), [1, 2], start)
        self.assertEqual(self.api.get("/v1/log/last?prefix=s")["records"][0]["position"], self.new[2])
        self.assertEqual(self.api.get(f"/v1/log/last?after={self.new[2]}.r")["records"][0]["value"], 1)
        for value in (1, "another body"):
            self.assertEqual(self.api.append("s", value, None, Idempotency_Key="k1").json()["position"], self.new[1])
        at = self.new[1]
        for position in (self.stable, self.stable + self.new[0] - self.old[0], self.new[2]):
            self.api.call("PUT", "/v1/log/cursors/c", {"position": position, "expected": at}, 200)
            at = self.api.get("/v1/log/cursors/c")["position"]
            self.assertEqual(at, position)
        work = Subscription(self.node).create(stream="s", from_position=self.new[2])
        self.assertEqual(work.drain(), {"s": [2]})
        work.call("POST", "/seek", {"from_position": self.new[1]})
        self.assertEqual(work.drain(), {"s": [1, 2]})
        for segment in self.api.get("/v1/log")["segments"]:
            self.values(f"from={segment['next_position']}")
        deletion = self.api.log("gone")[-1]["position"]
        self.assertEqual([one["position"] for one in self.api.get("/v1/removals")["removals"]], [deletion])
        self.cairn("undo", "--position", deletion)
        self.assertEqual(self.api.values("gone"), [1])
        self.assertGreater(self.new[0], self.old[2] + 2**35)

    def read_from_disk(self, target):
        """Empties the page cache first. The node may fill it again at any time, so this can take several tries."""
        counter, pages = 'cairn_log_read_disk_bytes_total{log="default"}', []

        def uses_disk():
            for file in self.node.directory.rglob("*"):
                with suppress(FileNotFoundError, IsADirectoryError), file.open("rb") as opened:
                    os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            before = self.node.metric(counter)
            pages.append(self.api.get(target))
            return self.node.metric(counter) > before

        wait_until(uses_disk, 60, "a read uses the disk")
        return pages[-1]

    @long
    def test_reads_from_disk_show_the_new_positions_after_a_restart(self):
        self.lose_commit()
        positions = [*self.new, self.api.append("s", 3)["position"]]
        self.node.stop()
        self.api = self.start()
        for start, first in ((self.stable, 0), (self.new[1], 1)):
            page = self.read_from_disk(f"/v1/log/records?prefix=s&from={start}")
            self.assertEqual([(one["value"], one["position"]) for one in page["records"]],
                             list(enumerate(positions))[first:])
        page = self.read_from_disk(f"/v1/log/records?prefix=s&from={self.stable}&limit=1")
        self.assertEqual(self.values(f"from={page['next_position']}"), [1, 2, 3])
        last = self.read_from_disk(f"/v1/log/last?after={self.new[2]}.r")["records"][0]
        self.assertEqual((last["value"], last["position"]), (1, self.new[1]))
        self.assertEqual(self.api.get(f"/v1/log/records?from={self.saved}", 410)["resume_position"], self.stable)
        self.assertGreater(self.new[0], self.old[2] + 2**35)

    def test_restores_take_the_new_positions(self):
        self.lose_commit()
        self.target = self.dir / "second"
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        self.assertEqual(self.values(f"from={self.locate(self.new[1])['position']}"), [1, 2])
        self.assertEqual(self.values("from=cursor:c"), [1, 2])
        point = ("restore", self.target, "--prefix", "s", "--accept-gaps", "--before-position")
        self.cairn(*point, self.new[2], "--as", "copy")
        self.assertEqual(self.api.values("copy"), ["first", 0, 1])
        self.assertIn(b"before a recovery", self.cairn(*point, self.old[2], "--as", "other", code=1).stderr)
        self.assertEqual(self.locate(self.saved)["revert_from"], self.stable)

    def test_locate_reverts_the_payments_of_a_reader_before_the_end_of_the_backup(self):
        self.lose_commit()
        self.api = self.restored("--replace")
        self.assertFalse(self.locate(self.stable)["was_ahead"])
        found = self.locate(self.old[1])
        self.assertEqual((found["was_ahead"], found["revert_from"]), (True, self.stable))
        self.assertEqual(self.values(f"from={found['position']}"), [0, 1, 2])

    def test_below_version_19_the_records_keep_their_positions_and_it_warns(self):
        said = self.lose_commit("--max-cluster-version", "18")
        self.assertEqual((self.new, self.values(f"from={self.saved}")), (self.old, [0, 1, 2]))
        self.assertRegex(said, f"revert these to position {self.stable} yourself.\n.*WARNING.* version 19")


if __name__ == "__main__":
    main()
