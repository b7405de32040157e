#!/usr/bin/env python3
"""A restore that cannot be sure says so, and one that can does not. Erased records leave no byte in the target."""

import shutil
import time
from datetime import datetime

from harness.backups import BackupCase, contents, fill, holders, wait_cleaned
from harness.cluster_case import main, wait_until
from harness.faults.clocks import Clocks
from harness.streams import path


def points_after(api, stream="kept"):
    """Appends a record. Returns the flags for the point just after it, by time and by position."""
    receipt = api.append(stream, 1)
    at = datetime.fromisoformat(receipt["timestamp"]).timestamp()
    wait_until(lambda: time.time() > at + 0.002, 30, "the clock")
    return ("--time", receipt["timestamp"]), ("--before-position", receipt["position"] + 1)


class Doubts(BackupCase):
    def planned(self, *flags, code=0):
        """The streams that a restore would bring, and its warnings."""
        done = self.cairn("-q", "restore", self.target, "--as", "x/", "--dry-run", *flags, code=code)
        return done.stdout.decode().replace("x/", "").split(), done.stderr.decode()

    def test_a_full_backup_and_a_prune_do_not_hide_a_deleted_stream(self):
        api = self.cluster()
        fill(api, "gone", 18)
        before = points_after(api)
        self.cairn("backup", self.target)
        api.call("DELETE", path("gone"), status=204)
        after = points_after(api)
        api.append("kept", 3)
        api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        wait_until(lambda: not api.get("/v1/removals")["removals"], 60, "the deletion is final")
        for _ in range(2):  # the second is a full one
            self.cairn("backup", self.target)
        self.cairn("backup", "prune", self.target, "--keep", 1)
        for point in before:
            self.assertIn("may be missing", self.planned(*point, code=1)[1])
            self.assertIn("may be missing", self.planned(*point, "--prefix", "k", code=1)[1])
        for point in after:
            self.assertEqual(self.planned(*point), (["default", "kept"], ""))
        new = self.cluster()
        self.cairn("restore", self.target, *before[0], code=1)
        self.assertEqual(list(contents(new)), ["default"])
        accepted = self.cairn("-q", "restore", self.target, *before[0], "--accept-gaps")
        self.assertIn(b"may be incomplete", accepted.stderr)
        self.assertEqual(new.values("kept"), [1])

    def test_cleaning_of_other_streams_is_no_doubt(self):
        api = self.cluster()
        fill(api, "junk", 6)
        self.cairn("backup", self.target)
        api.call("DELETE", path("junk"), status=204)
        after = points_after(api)
        fill(api, "junk", 6)
        api.call("DELETE", path("junk"), status=204)
        wait_cleaned(api)
        self.cairn("backup", self.target)
        for point in after:
            self.assertEqual(self.planned(*point, "--prefix", "k"), (["ept"], ""))

    def test_a_deletion_that_the_cluster_has_forgotten_is_a_doubt(self):
        clocks = Clocks(self.dir)
        clocks.write("n1", "+0s")
        api = self.cluster(**clocks.environment("n1"))
        self.cairn("backup", self.target)
        api.append("gone", 1)
        before = points_after(api)
        api.call("DELETE", path("gone"), status=204)
        clocks.write("n1", "+8d")  # events expire after 7 days
        self.env |= clocks.environment("n1")
        self.node.stop()
        api = self.start()
        fill(api, "junk", 6)
        api.call("DELETE", path("junk"), status=204)
        wait_cleaned(api)
        self.cairn("backup", self.target)
        for point in before:
            self.assertIn("may be missing", self.planned(*point, code=1)[1])

    def test_a_backup_with_a_prefix_names_a_stream_that_lived_between_two_backups(self):
        api = self.cluster()
        self.cairn("backup", self.target, "--prefix", "a/")
        api.append_many({"a/gone": [1], "other": ["SECRET"]})
        before = points_after(api, "a/kept")
        for name in ("a/gone", "other"):
            api.call("DELETE", path(name), status=204)
        after = points_after(api, "a/kept")
        api.append("a/kept", 3)
        self.cairn("backup", self.target, "--prefix", "a/")
        for point in before:
            self.assertIn("'a/gone'", self.planned(*point, code=1)[1])
        for point in after:
            self.assertEqual(self.planned(*point), (["a/kept"], ""))
        self.assertEqual(holders(self.target, b"SECRET") + holders(self.target, b"other"), [])
        done = self.cairn("restore", self.target, "--prefix", "a", "--as", "x", "--dry-run")
        self.assertIn(b"only the streams that start with 'a/'", done.stderr)

    def test_an_empty_stream_that_lived_between_two_backups_is_restored_or_named(self):
        api = self.cluster()
        self.cairn("backup", self.target)
        api.call("PUT", path("early"), {}, 201)
        points = points_after(api)
        api.call("PUT", path("unclear"), {}, 201)
        api.append_many({"late": [1]})
        api.append_many({"later": [1]})
        for name in ("early", "unclear", "later"):
            api.call("DELETE", path(name), status=204)
        self.cairn("backup", self.target)
        for point in points:
            streams, said = self.planned(*point)
            self.assertEqual(streams, ["default", "early", "kept"])
            self.assertTrue(said.endswith(": 'unclear'\n"), said)

    def test_a_position_inside_a_batch_leaves_it_out(self):
        api = self.cluster()
        api.append("a", 0)
        position = api.append_many({"a": [1, 2, 3]})["appends"][0]["position"]
        api.append("a", 4)
        self.cairn("backup", self.target)
        self.assertEqual(self.restored("--before-position", position + 2).values("a"), [0])


class Erasing(BackupCase):
    def assert_erased(self, api):
        self.assertNotEqual(holders(self.target, b"SECRET"), [])
        self.erase()
        self.assertEqual(holders(self.target, b"SECRET"), [])
        self.assertEqual(list(self.target.glob("*.tmp")), [])
        self.assertTrue(contents(self.restored()) == contents(api))

    def test_an_interrupted_full_backup_is_not_resumed_with_deleted_records(self):
        api = self.cluster()
        api.append("gone", "SECRET")
        self.cairn("backup", self.target)
        api.append("a", 1)
        self.cairn("backup", self.target, "--full")
        (self.target / "backup-0000000002").unlink()  # as if killed just before the end
        api.call("DELETE", path("gone"), status=204)
        self.assert_erased(api)

    def test_the_dead_part_of_a_batch_goes(self):
        api = self.cluster()
        for name, settings in (("count", {"retention_records": 2}), ("age", {"retention_ms": 3_600_000})):
            api.call("PUT", path(name), settings, 201)
        api.append_many({"count": ["SECRET", 2, 3], "age": ["SECRET"], "cut": ["SECRET", "SECRET", 3]})
        self.cairn("backup", self.target)
        api.call("POST", path("cut", "/trim"), {"before_offset": 2}, 200)
        api.call("PATCH", path("age"), {"retention_ms": 1}, 200)
        wait_until(lambda: api.get(path("age"))["lowest_offset"] == 1, 60, "the record expires")
        self.erase()
        self.cairn("backup", self.target)  # compares the history with a run that was cut
        self.assertEqual(holders(self.target, b"SECRET"), [])
        self.assertTrue(contents(self.restored()) == contents(api))

    def test_what_any_interrupted_backup_has_left_goes(self):
        other = self.cluster()
        other.append_many({"a": ["SECRET"] * 100})
        self.cairn("backup", self.target)
        (parcel,) = self.target.glob("records-*")
        shutil.copy(parcel, f"{parcel}.tmp")
        (self.target / "backup-0000000001").rename(self.target / "backup-0000000009.tmp")
        (self.target / "notes.txt").touch()
        api = self.cluster()
        api.append("a", 1)
        self.assert_erased(api)
        self.assertTrue((self.target / "notes.txt").exists())


if __name__ == "__main__":
    main()
