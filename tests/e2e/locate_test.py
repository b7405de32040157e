#!/usr/bin/env python3
"""`cairn restore --locate` proves where a reader of the old cluster continues, or refuses."""

import json
import re

from harness.backups import fill, wait_cleaned
from harness.breaks import RestoreCase
from harness.case import main, wait_until
from harness.node import recover
from harness.streams import path


class Locate(RestoreCase):
    def located(self, position, *flags):
        return json.loads(self.cairn("restore", self.target, "--locate", position, *flags, "-o", "json").stdout)

    def trim(self, stream, before_offset):
        self.api.call("POST", path(stream, "/trim"), {"before_offset": before_offset}, 200)

    def test_a_position_from_after_a_break_that_the_backup_does_not_know_is_refused(self):
        self.api = self.restored("--replace")
        unread = self.api.log()[5]["position"]  # the backup's end would skip 16 records
        self.api = self.restored()
        refused = self.cairn("restore", self.target, "--locate", unread, "--accept-gaps", code=1)
        self.assertEqual(refused.stdout, b"")
        advised = int(re.search(r"(?s)position\s+0.*--locate\s+(\d+)", refused.stderr.decode())[1])
        self.assertEqual(self.log_from(self.locate(advised)[0]), [])

    def test_a_position_of_another_break_is_refused_inside_a_known_gap_too(self):
        def skipped_by_a_recovery():
            self.node.stop()
            recover(self.node, "--replace")
            self.api = self.start()
            return self.end() - 1000

        def assert_refused(position):
            self.assertIn(b"Rebuild", self.cairn("restore", self.target, "--locate", position, code=1).stderr)

        known_to_the_backup = skipped_by_a_recovery()
        self.target = self.dir / "second"
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        assert_refused(known_to_the_backup)
        assert_refused(skipped_by_a_recovery())

    def test_a_position_of_a_second_restore_of_the_same_backup_is_refused(self):
        self.api = self.restored("--replace")
        end = self.end()
        self.target = self.dir / "second"
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        self.assertIn("ahead", self.locate(end + 1_000_000)[1])
        of_the_sibling = end + 2**30  # the jumps of two restores differ by up to 2^34
        self.assertIn(b"Rebuild", self.cairn("restore", self.target, "--locate", of_the_sibling, code=1).stderr)

    def test_locate_refuses_a_newer_backup_than_the_restored_one(self):
        lost = self.api.append("a", "lost")["position"]
        self.cairn("backup", self.target)
        for replace in ([], ["--replace"]):
            self.api = self.restored("--backup", 1, *replace)
            if replace:
                self.api.append("a", "new")  # so the stream is as long as in backup 2
            refused = self.cairn("restore", self.target, "--locate", lost + 1, code=1)
            self.assertIn(b"--backup", refused.stderr)
        for flags in ([], ["--prefix", "a"]):
            position, said = self.locate(lost + 1, "--backup", 1, *flags)
            self.assertEqual(self.log_from(position)[-1], "new")
            self.assertIn("ahead", said)

    def assert_other_backup_is_refused(self, position, stream, *flags):
        refused = self.cairn("restore", self.target, "--locate", position, *flags, code=1)
        self.assertIn(f"'{stream}' was not restored".encode(), refused.stderr)
        self.assertEqual(refused.stdout, b"")

    def test_locate_refuses_a_newer_backup_after_writers_have_refilled_its_offsets(self):
        lost = self.api.append("a", "paid")["position"]
        self.cairn("backup", self.target)
        for flags, recovers in (([], False), (["--replace", "--keep-ids"], False), (["--replace"], True)):
            with self.subTest(flags=flags):
                self.api = self.restored("--backup", 1, *flags)
                if recovers:
                    self.node.stop()
                    recover(self.node, "--replace")
                    self.api = self.start()
                self.api.append("b", "new")
                self.api.append("a", "paid")  # only its time differs from the lost record's
                self.assert_other_backup_is_refused(lost + 1, "a")
                self.assert_other_backup_is_refused(lost + 1, "a", "--clamp-times")
                position, said = self.locate(lost + 1, "--backup", 1)
                self.assertEqual(self.log_from(position), ["new", "paid"])
                self.assertNotIn("confirm", said)

    def test_locate_tells_a_lost_stream_from_a_deleted_one(self):
        lost = self.api.append("later", "lost")["position"]
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1)
        self.assert_other_backup_is_refused(lost + 1, "later")
        self.api.append("later", "new")
        self.assert_other_backup_is_refused(lost + 1, "later")
        for flags in ([], ["--replace"]):
            self.api = self.restored(*flags)
            self.api.call("DELETE", path("later"), None, 204)
            position, said = self.locate(lost + 1, *([] if flags else ["--backup", 2]))
            events = self.api.get(f"/v1/log/records?from={position}")["records"]
            self.assertEqual([(one["stream"], one["event"]) for one in events], [("later", "deleted")])
            self.assertEqual("cannot confirm" in said, not flags)

    def test_locate_does_not_guess_the_backup_if_a_trim_hides_the_difference(self):
        lost = self.api.append("a", "lost")["position"]
        self.cairn("backup", self.target)
        self.api = self.cluster()
        said = self.cairn("restore", self.target, "--backup", 1).stderr.decode()
        printed = int(re.search(r"before position (\d+)", said)[1])
        self.api.append("a", "new")
        self.api.call("POST", path("a", "/trim"), {"before_offset": 11}, 200)
        refused = self.cairn("restore", self.target, "--locate", lost + 1, code=1)  # the reader would keep "lost"
        self.assertEqual(refused.stdout, b"")
        self.assertRegex(refused.stderr.decode(), r"(?s)cannot confirm.*'a'.*--before-position")
        for point in (["--backup", 1], ["--before-position", printed]):
            found = json.loads(self.cairn("restore", self.target, "--locate", lost + 1, *point, "-o", "json").stdout)
            self.assertEqual((found["was_ahead"], found["revert_from"]), (True, printed))

    def test_locate_refuses_a_reader_that_has_seen_a_skipped_stream(self):
        self.api = self.cluster()
        self.api.append("b", "new")
        self.cairn("restore", self.target, "--skip-existing")
        self.assert_other_backup_is_refused(self.positions[2], "b", "--skip-existing")
        found = self.located(self.positions[1], "--skip-existing")  # it has seen only a record of "a"
        self.assertEqual((self.log_from(found["position"])[:2], found["may_repeat"]), (["new", 0], True))

    def test_locate_refuses_a_point_that_has_lost_records_to_a_prune_since_the_restore(self):
        point = ("--before-position", self.end(), "--accept-gaps")
        self.api.call("POST", path("a", "/trim"), {"before_offset": 8}, 200)
        self.cairn("backup", self.target, "--full")
        self.api = self.restored("--replace", *point)
        self.assertEqual(self.log_from(self.locate(self.positions[4], *point)[0]), [*range(4, 21)])
        self.cairn("backup", "prune", self.target, "--keep", 1)
        self.assert_other_backup_is_refused(self.positions[4], "a", *point)

    def test_locate_names_the_deletions_that_the_reader_will_not_see(self):
        self.api.call("DELETE", path("a"), None, 204)
        end = self.end()
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        for position, names in ((self.positions[4], ["a"]), (end, [])):
            self.assertEqual(self.located(position)["missed_deletions"], names)

    def test_locate_finds_in_earlier_backups_the_deletions_that_a_full_one_lacks(self):
        self.api.call("DELETE", path("a"), None, 204)
        after = self.end()
        self.cairn("backup", self.target)
        fill(self.api, "big", 6)
        self.api.call("DELETE", path("big"), None, 204)
        wait_cleaned(self.api)  # now the pages say only that events of some age may be missing
        self.cairn("backup", self.target, "--full")
        self.api = self.restored("--replace")
        self.assertEqual(self.located(self.positions[4])["missed_deletions"], ["a", "big"])
        self.assertEqual(self.located(after)["missed_deletions"], ["big"])

    def test_locate_refuses_a_reader_before_a_deletion_that_no_backup_shows(self):
        self.api.call("DELETE", path("a"), None, 204)
        after = self.api.append("b", "later")["position"]
        self.cairn("backup", self.target)
        self.cairn("backup", self.target, "--full")
        self.cairn("backup", "prune", self.target, "--keep", 1)
        self.api = self.restored("--replace")
        refused = self.cairn("restore", self.target, "--locate", self.positions[4], code=1)
        self.assertRegex(refused.stderr.decode(), r"(?s)deletions.*--accept-gaps")
        self.assertTrue(self.located(self.positions[4], "--accept-gaps")["unconfirmed"])
        self.assertEqual(self.log_from(self.locate(after)[0]), ["later"])
        self.assertEqual(len(self.log_from(self.locate(0)[0])), 12)

    def test_locate_names_the_streams_whose_unread_records_were_trimmed_or_have_expired(self):
        self.trim("a", 8)
        after = self.end()
        self.api.call("PATCH", path("b"), {"retention_ms": 1000}, 200)
        wait_until(lambda: self.api.get(path("b"))["lowest_offset"] == 10, 60, "the records expire")
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        for position, names in ((self.positions[4], ["a", "b"]), (self.positions[20], ["a"]), (after, [])):
            self.assertEqual(self.located(position)["missed_trims"], names)

    def test_locate_needs_no_flag_if_a_record_after_a_trim_matches(self):
        self.trim("a", 1)
        self.cairn("backup", self.target, "--full")
        self.api = self.restored()
        self.assertFalse(self.located(self.positions[5])["unconfirmed"])

    def test_locate_names_a_stream_that_has_purged_an_unread_tombstone(self):
        self.api.call("PUT", path("table"), {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 1000}, 201)
        before = self.api.append("table", 0, Cairn_Key="gone")["position"] + 1
        tombstone = {"key": "gone", "tombstone": True}
        self.api.call("POST", "/v1/append", {"appends": [{"stream": "table", "records": [tombstone]}]}, 201)
        after = self.api.append("table", 1, Cairn_Key="kept")["position"] + 1
        self.api.append("b", "later")
        wait_until(lambda: self.api.get(path("table")).get("purged_offset", 0) > 1, 60, "the tombstone is purged")
        self.cairn("backup", self.target)
        self.api = self.restored("--replace")
        for position, names in ((before, ["table"]), (after, [])):
            self.assertEqual(self.located(position)["missed_tombstones"], names)

    def test_locate_accepts_a_reader_whose_records_are_all_cleaned(self):
        for deletes in (False, True):  # the ids show that nothing was deleted, or a backup shows the reader's time
            self.api, self.target = self.cluster(), self.dir / f"queue-{deletes}"
            if deletes:
                self.api.append("old", 0)
                self.api.call("DELETE", path("old"), None, 204)
                self.cairn("backup", self.target)
            fill(self.api, "queue", 3)
            unread = self.api.append("other", "unread")
            fill(self.api, "queue", 4)
            self.trim("queue", self.api.get(path("queue"))["next_offset"])
            wait_cleaned(self.api)
            self.cairn("backup", self.target, "--full")
            self.api = self.restored("--replace")
            self.assertEqual(self.log_from(self.locate(unread["position"])[0]), ["unread"])

    def test_locate_names_a_trim_that_a_full_backup_lacks(self):
        self.trim("a", 8)
        self.cairn("backup", self.target)
        self.cairn("backup", self.target, "--full")
        self.api = self.restored("--replace")
        self.assertEqual(self.located(self.positions[4])["missed_trims"], ["a"])

    def test_locate_does_not_guess_the_backup_if_both_clusters_have_trimmed_the_difference(self):
        lost = self.api.append("a", "lost")["position"]
        self.trim("a", 11)
        self.cairn("backup", self.target)
        for flags in ([], ["--replace", "--keep-ids"]):
            self.api = self.restored("--backup", 1, *flags)
            self.api.append("a", "new")
            self.trim("a", 11)
            self.assertIn(b"cannot confirm", self.cairn("restore", self.target, "--locate", lost + 1, code=1).stderr)
            self.assertTrue(self.located(lost + 1, "--backup", 1)["was_ahead"])

    def test_locate_does_not_take_a_skipped_copy_of_an_older_backup_for_the_restored_stream(self):
        lost = self.api.append("a", "lost")["position"]
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1, "--prefix", "a")
        self.api.append("a", "new")
        flags = ("--backup", 2, "--skip-existing")
        self.cairn("restore", self.target, *flags)
        self.trim("a", 11)
        refused = self.cairn("restore", self.target, "--locate", lost + 1, *flags, code=1)
        self.assertIn(b"skip stream 'a'", refused.stderr)

    def test_locate_needs_no_flag_for_the_point_after_replace(self):
        self.cairn("backup", self.target)
        self.api = self.restored("--replace", "--accept-gaps")
        self.trim("a", 3)
        position, _ = self.locate(self.positions[5], "--accept-gaps")
        self.assertEqual(self.log_from(position), [*range(5, 21), None])  # the trim's event has no value

    def test_locate_refuses_a_backup_from_after_a_trim_that_was_not_restored(self):
        self.api.call("POST", path("a", "/trim"), {"before_offset": 8}, 200)
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1)
        self.assert_other_backup_is_refused(self.positions[4], "a")  # the reader would skip offset 2

    def test_locate_notices_a_deletion_between_the_given_backup_and_the_restored_one(self):
        self.api.call("DELETE", path("a"), None, 204)
        end = self.end()
        self.cairn("backup", self.target)
        self.api = self.restored()
        self.assert_other_backup_is_refused(self.positions[4], "a", "--backup", 1)
        self.api = self.restored("--backup", 1)
        self.assertIn(b"cannot confirm", self.cairn("restore", self.target, "--locate", end, code=1).stderr)
        named = self.cairn("restore", self.target, "--locate", end, "--backup", 2, "-o", "json")
        self.assertTrue(json.loads(named.stdout)["unconfirmed"])

    def test_locate_refuses_a_lost_stream_that_was_trimmed_to_its_end(self):
        lost = self.api.append("queue", "lost")["position"]
        self.api.call("POST", path("queue", "/trim"), {"before_offset": 1}, 200)
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1)
        self.assert_other_backup_is_refused(lost + 1, "queue")

    def test_locate_accepts_another_backup_if_the_reader_has_seen_nothing_that_is_lost(self):
        self.api.append_many({"a": ["lost"], "later": ["lost"]})
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1)
        position, said = self.locate(self.positions[5])
        self.assertEqual(self.log_from(position), [*range(5, 21)])
        self.assertNotIn("warning", said)

    def test_locate_does_not_read_what_was_written_after_the_restore(self):
        self.api = self.cluster("--http-threads", "1")  # /metrics is current only for the thread that serves it
        self.cairn("restore", self.target)
        fill(self.api, "later", 20)  # five pages
        self.locate(self.positions[5])
        pages = 'cairn_http_requests_total{method="GET",route="/v1/backup/records",status="200"}'
        before = self.node.metric(pages)
        self.locate(self.positions[5])
        self.assertLess(self.node.metric(pages) - before, 5)

    def test_locate_does_not_doubt_older_streams_outside_the_prefix_of_the_backup(self):
        self.target = self.dir / "only-a"
        self.cairn("backup", self.target, "--prefix", "a")
        self.api.call("DELETE", path("a"), None, 204)
        self.cairn("restore", self.target)
        self.assertNotIn("confirm", self.locate(self.positions[5])[1])

    def test_locate_works_for_a_later_restore_into_a_replaced_cluster(self):
        self.api = self.restored("--replace")
        self.cairn("restore", self.target, "--as", "copy/")
        self.assertEqual(self.log_from(self.locate(self.positions[5], "--as", "copy/")[0])[-16:], [*range(5, 21)])

    def test_a_reader_may_be_as_far_ahead_as_the_newest_backup(self):
        self.api = self.restored("--replace")
        self.target = self.dir / "second"
        self.cairn("backup", self.target)
        self.api.append_many({"a": [0] * 1000})
        ahead = self.end() + 2**24 - 1
        self.cairn("backup", self.target)
        self.api = self.restored("--backup", 1, "--replace")
        self.assertIn("ahead", self.locate(ahead, "--backup", 1)[1])


if __name__ == "__main__":
    main()
