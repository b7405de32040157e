#!/usr/bin/env python3
"""A reader that continues in a restored stream or log can tell that it has missed a deletion."""

import json
import os
import re
import time

from harness.backups import fill, wait_cleaned
from harness.breaks import BreakCase
from harness.case import main, wait_until
from harness.node import cairn
from harness.streams import path


class Purges(BreakCase):
    def fill_table(self, *flags):
        """The key "gone" has a value at offset 0, and a tombstone at offset 1."""
        self.api = self.cluster(*flags)
        self.api.call("PUT", path("table"), {}, 201)
        records = [{"key": "gone", "value": 0}, {"key": "gone", "tombstone": True}, {"key": "kept", "value": 2}]
        self.api.call("POST", "/v1/append", {"appends": [{"stream": "table", "records": records}]}, 201)

    def purged(self):
        return self.api.get(path("table", "?consistency=linearizable"))["purged_offset"]

    def purge(self):
        self.api.call("PATCH", path("table"), {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 0}, 200)
        wait_until(lambda: self.purged() == 2, 60, "the tombstone is purged")
        self.api.call("PATCH", path("table"), {"tombstone_ms": None}, 200)  # so a copy does not purge by itself

    def test_the_offset_survives_restores_and_restarts(self):
        self.fill_table()
        self.purge()
        for number, flags in enumerate((["--replace"], [], ["--no-retention"])):
            self.target = self.dir / f"target{number}"
            self.cairn("backup", self.target)
            self.cairn("backup", self.target)
            self.api = self.restored(*flags)
            self.assertEqual(self.purged(), 2, flags)
            self.node.stop()
            self.api = self.start()
            self.assertEqual(self.purged(), 2, flags)
        self.assertRegex(self.cairn("streams", "describe", "table").stdout.decode(), r"purged to +2\n")

    def test_it_survives_a_restore_to_a_point_before_the_deletion_of_the_stream(self):
        self.fill_table()
        self.purge()
        self.cairn("backup", self.target)
        point = self.api.append("other", 0)["position"] + 1
        self.api.call("DELETE", path("table"), None, 204)
        self.cairn("backup", self.target)
        self.api = self.restored("--before-position", point)
        self.assertEqual(self.purged(), 2)

    def test_it_survives_a_restore_from_the_bucket(self):
        history = self.dir / "history"
        self.fill_table("--history-target", str(history), "--history-after-ms", "1s")
        self.purge()
        self.api.append("table", 3, Cairn_Key="later")
        new = self.cluster()

        def said():
            return cairn("restore", "--history", history, "--dry-run", env=self.env).stderr.decode()
        wait_until(lambda: "would restore 4 records" in said(), 90, said)
        self.cairn("restore", "--history", history)
        self.api = new
        self.assertEqual(self.purged(), 2)

    def test_it_survives_undos_and_merges(self):
        self.fill_table()
        self.purge()
        self.api.call("DELETE", path("table"), None, 204)
        self.cairn("undo", "table")
        self.assertEqual(self.purged(), 2)
        self.api.call("DELETE", path("table"), None, 204)
        self.api.append("table", 3)
        self.cairn("undo", "table", "--merge")
        self.assertEqual(self.purged(), 2)
        self.api.call("POST", path("table", "/trim"), {"before_offset": 3}, 200)
        self.cairn("undo", "table", "--merge")
        self.assertEqual((self.purged(), self.api.values("table")), (2, [2, 3]))

    def test_it_survives_in_the_copy_of_a_trimmed_stream(self):
        self.fill_table()
        self.purge()
        self.api.call("POST", path("table", "/trim"), {"before_offset": 3}, 200)
        self.cairn("undo", "table", "--as", "copy")
        self.assertEqual((self.api.get(path("copy"))["purged_offset"], self.api.values("copy")), (2, [2]))

    def append_large(self, *keys):
        for key in keys:
            self.api.append("table", os.urandom(200_000).hex(), Cairn_Key=key)

    def interrupt(self, command, next_offset):
        """Leaves the copy unfinished, with at least this many offsets."""
        def has_them():
            answer = self.api.call("GET", path("table", "?consistency=linearizable"))
            return answer.status == 200 and answer.json()["next_offset"] >= next_offset
        copier = self.spawn(*command, "--rate", "100kB")
        wait_until(has_them, 60, "the copy has records")
        copier.kill()
        copier.wait()

    def test_the_etag_of_an_unfinished_copy_ends_with_its_first_compaction(self):
        def wait_compacted(to):
            wait_until(lambda: self.api.get(path("table"))["compacted_offset"] >= to, 60, "the table is compacted")

        def etag():
            return self.api.call("GET", "/v1/stream/table?offset=-1").headers["etag"]
        self.api = self.cluster()
        self.api.call("PUT", path("table"), {}, 201)
        for value in (0, 1):
            self.api.append("table", value, Cairn_Key="gap")
        self.api.call("PATCH", path("table"), {"compact": True, "compact_within_ms": 1000}, 200)
        wait_compacted(2)
        self.api.call("PATCH", path("table"), {"compact_within_ms": 0}, 200)
        self.append_large("twice", "twice")
        self.api.call("DELETE", path("table"), None, 204)
        self.interrupt(["undo", "table"], 4)
        unfinished = etag()
        self.cairn("undo", "table")
        self.api.call("PATCH", path("table"), {"compact_within_ms": 1000}, 200)
        wait_compacted(4)
        self.assertNotEqual(etag(), unfinished)

    def test_an_unfinished_copy_doubts_all_its_gaps(self):
        self.fill_table()
        self.purge()
        self.append_large("a", "b")
        self.cairn("backup", self.target)
        self.api.call("DELETE", path("table"), None, 204)
        for command in (["undo", "table"], ["restore", self.target]):
            self.interrupt(command, 3)
            self.assertGreaterEqual(self.purged(), 2, command)
            self.cairn(*command)
            self.assertEqual(self.purged(), 2, command)
            self.api = self.cluster()

    def test_an_undone_stream_that_never_had_a_tombstone_can_be_merged(self):
        self.api = self.cluster()
        self.api.append("table", 0, Cairn_Key="old")
        first = self.end()
        self.api.call("DELETE", path("table"), None, 204)
        time.sleep(0.002)  # a merge refuses a stream that is as old as the deletion
        self.api.call("PUT", path("table"), {"compact": True}, 201)
        for value in (1, 2, 3):
            self.api.append("table", value, Cairn_Key="new")
        self.purge()
        self.api.call("DELETE", path("table"), None, 204)
        self.cairn("undo", "table")
        self.cairn("undo", "table", "--merge", "--position", first)
        self.assertEqual(self.api.values("table"), [0, 3])

    def test_an_older_cluster_version_gets_a_warning(self):
        self.fill_table()
        self.purge()
        self.cairn("backup", self.target)
        for flags, warns in (([], False), (["--max-cluster-version", "18"], True)):
            self.api = self.cluster(*flags)
            said = self.cairn("restore", self.target).stderr.decode()
            self.assertEqual(bool(re.search(r"(?s)version 19.*tombstones.*'table'", said)), warns, said)
            self.assertEqual(self.purged(), 0 if warns else 2)

    def test_an_undo_warns_too_if_the_nodes_cannot_name_the_offset(self):
        self.fill_table("--max-cluster-version", "17")
        self.api.call("PATCH", path("table"), {"compact": True}, 200)
        self.api.call("DELETE", path("table"), None, 204)
        self.assertRegex(self.cairn("undo", "table").stderr.decode(), r"(?s)version 19.*tombstones.*'table'")

    def test_a_merge_warns_too_if_compaction_was_turned_off(self):
        self.fill_table("--max-cluster-version", "18")
        self.api.call("PATCH", path("table"), {"compact": True, "compact_within_ms": 1000}, 200)
        wait_until(lambda: self.api.get(path("table"))["compacted_offset"] == 3, 60, "the table is compacted")
        self.api.call("PATCH", path("table"), {"compact": False}, 200)
        self.api.call("DELETE", path("table"), None, 204)
        time.sleep(0.002)  # a merge refuses a stream that is as old as the deletion
        self.api.append("table", 3)
        self.assertRegex(self.cairn("undo", "table", "--merge").stderr.decode(), r"(?s)version 19.*tombstones.*'table'")


class CursorsOnTheLog(BreakCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster()
        self.api.append_many({"gone": [0], "queue": [0, 1]})

    def set_cursor(self, name, prefix="", position=None):
        position = self.end() if position is None else position
        self.api.call("PUT", f"/v1/log/cursors/{name}", {"position": position, "prefix": prefix}, 200)
        return position

    def restore(self, *flags):
        """Returns the cursors to locate, and the warnings on one line."""
        done = self.cairn("restore", self.target, *flags, "-o", "json")
        return json.loads(done.stdout).get("cursors_to_locate", {}), " ".join(done.stderr.decode().split())

    def test_a_restore_names_each_cursor_that_misses_an_event(self):
        expected = {"all": self.set_cursor("all"), "of-queue": self.set_cursor("of-queue", "queue")}
        self.set_cursor("elsewhere", "other")
        self.set_cursor("unused", position=0)
        self.api.call("DELETE", path("gone"), None, 204)
        expected["between"] = self.set_cursor("between")
        self.api.call("POST", path("queue", "/trim"), {"before_offset": 1}, 200)
        self.set_cursor("current")
        self.api.append("other", 0)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        for flags in (["--dry-run"], []):
            cursors, said = self.restore("--replace", *flags)
            self.assertEqual(cursors, expected)
            self.assertIn("'all' on the log may miss the deletion of 'gone' and a trim of 'queue',", said)
            self.assertIn("'between' on the log may miss a trim of 'queue',", said)
        self.assertIn(f"--locate {expected['all']} ", said)
        self.assertEqual(self.restore_json("--locate", expected["all"])["missed_deletions"], ["gone"])

    def restore_json(self, *flags):
        return json.loads(self.cairn("restore", self.target, *flags, "-o", "json").stdout)

    def test_a_cursor_that_is_not_restored_is_not_named(self):
        self.set_cursor("all")
        self.api.call("DELETE", path("gone"), None, 204)
        self.cairn("backup", self.target)
        self.api.call("DELETE", path("queue"), None, 204)
        self.assertEqual(self.restore()[0], {})  # this cluster still has the cursor, and the events
        for flags in (["--no-consumers"], ["--as", "copy/"]):
            self.api = self.cluster()
            self.assertEqual(self.restore(*flags)[0], {})

    def test_a_restore_warns_if_the_backup_with_the_deletion_is_pruned(self):
        position = self.set_cursor("all")
        self.api.call("DELETE", path("gone"), None, 204)
        self.cairn("backup", self.target)
        fill(self.api, "big", 6)
        self.api.call("DELETE", path("big"), None, 204)
        wait_cleaned(self.api)
        self.cairn("backup", self.target, "--full")
        self.api = self.cluster()
        self.assertIn("the deletion of 'big', 'gone', because", self.restore("--dry-run")[1])
        self.cairn("backup", "prune", self.target, "--keep", 1)
        cursors, said = self.restore()
        self.assertEqual(cursors, {"all": position})
        self.assertIn("deletions that the backups do not show", said)

    def test_clients_wait_while_the_restore_searches_the_backup(self):
        self.set_cursor("idle")
        fill(self.api, "big", 1)
        self.api.call("DELETE", path("gone"), None, 204)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        self.spawn("restore", self.target, "--replace", "--rate", "1KiB")  # the search would take many minutes
        wait_until(lambda: self.api.get("/v1/streams?prefix=queue")["streams"], 60, "the streams are opened")
        self.api.get("/v1/log/cursors/idle", 503)

    def test_only_ten_cursors_get_a_warning_of_their_own(self):
        expected = {f"c{number}": self.set_cursor(f"c{number}") for number in range(12)}
        self.api.call("DELETE", path("gone"), None, 204)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        cursors, said = self.restore()
        self.assertEqual((cursors, said.count("the deletion of 'gone'")), (expected, 10))
        self.assertIn("12 cursors", said)


if __name__ == "__main__":
    main()
