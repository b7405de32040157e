#!/usr/bin/env python3
"""Situations in which a backup or a restore must not silently give the wrong result."""

import os
import shutil
import tarfile
import time
import unittest
from datetime import datetime

from harness.backups import BackupCase, contents, fill, wait_cleaned
from harness.case import REPOSITORY
from harness.cluster_case import main, wait_until
from harness.faults.clocks import Clocks
from harness.node import cairn
from harness.streams import path


def passed(timestamp):
    """Waits until new entries get a later timestamp."""
    wait_until(lambda: time.time() > datetime.fromisoformat(timestamp).timestamp() + 0.002, 30, "the clock")
    return timestamp


class Targets(BackupCase):
    def pieces(self):
        return set(self.target.glob("records-*"))

    def test_an_old_copy_of_the_disk_does_not_continue_the_backups(self):
        self.cluster().append("s", 0)
        self.node.stop()
        shutil.copytree(self.node.directory, self.dir / "copy")
        clocks = Clocks(self.dir)  # so that timestamps alone do not reveal the other history
        clocks.write("n1", "+1h")
        self.node.env |= clocks.environment("n1")
        self.start().append_many({"s": ["old1", "old2"]})
        self.cairn("backup", self.target)
        self.node.stop()
        shutil.rmtree(self.node.directory)
        (self.dir / "copy").rename(self.node.directory)
        clocks.write("n1", "+0s")
        api = self.start()
        for value in ("new1", "new2", "new3"):
            api.append("s", value)
            self.cairn("backup", self.target, code=1)
        self.cairn("backup", self.target, "--full", code=1)
        self.cairn("backup", self.dir / "new")
        self.assertEqual(list(self.backups()), [1])

    def test_cleaning_continues_the_backups_and_makes_one_full_when_most_is_dead(self):
        api = self.cluster()
        api.append_many({"cut": range(10)})
        fill(api, "junk", 20)
        self.cairn("backup", self.target)
        first = self.pieces()
        api.call("POST", path("cut", "/trim"), {"before_offset": 7}, 200)
        api.call("DELETE", path("junk"), status=204)
        wait_cleaned(api)
        for shared in (first, set()):
            self.cairn("backup", self.target)
            self.cairn("backup", "prune", self.target, "--keep", 1)
            self.assertEqual(self.pieces() & first, shared)
        self.assertEqual(self.restored().values("cut", 7), [7, 8, 9])

    def test_the_last_good_backup_is_not_pruned(self):
        api = self.cluster()
        for flags in ([], ["--full"]):
            before = self.pieces()
            api.append("s", 1)
            self.cairn("backup", self.target, *flags)
        (piece,) = self.pieces() - before
        api.append("s", 2)
        self.cairn("backup", self.target)
        piece.write_bytes(bytes(piece.stat().st_size))
        self.cairn("backup", "prune", self.target, "--keep", 2, code=1)
        self.cairn("backup", "verify", self.target, code=1)
        self.assertEqual(list(self.backups()), [1, 2, 3])
        self.node.stop()
        self.node.args += ["--backup-target", str(self.target), "--backup-interval-ms", "1s", "--backup-keep", "2"]
        self.start()
        wait_until(lambda: not any(file.exists() for file in before), 60, "the schedule prunes")
        self.node.stop()
        self.assertEqual(self.restored().values("s"), [1, 1, 2])

    def test_root_does_not_write_into_the_directory_of_another_user(self):
        self.target.mkdir()
        (self.target / "lock").symlink_to(self.dir / "victim")
        try:
            os.chown(self.target, os.geteuid() + 1, -1)
        except OSError as error:
            raise unittest.SkipTest("needs root") from error
        self.cluster()
        self.cairn("backup", self.target, code=1)
        self.assertEqual((os.listdir(self.target), (self.dir / "victim").exists()), (["lock"], False))

    def test_a_target_that_contains_another_is_restored_only_from_a_named_point(self):
        inner = self.target / "after/2"
        api = self.cluster()
        for value, target in enumerate((self.target, inner)):
            api.append("s", value)
            self.cairn("backup", target)
        listed = self.cairn("backup", "list", self.target)
        self.assertIn(bytes(inner), listed.stderr)
        api = self.cluster()
        for flags in ([], ["--dry-run"], ["--replace"]):
            self.assertIn(bytes(inner), self.cairn("restore", self.target, *flags, code=1).stderr)
        taken = listed.stdout.splitlines()[1].split()[1]
        self.assertIn(b"taken at " + taken, self.cairn("restore", self.target, "--backup", 1, "--dry-run").stderr)
        self.cairn("restore", inner)
        self.assertEqual(api.values("s"), [0, 1])
        inner.parent.rename(self.target / ".snapshot")
        self.cairn("restore", self.target, "--as", "old/")
        self.assertEqual(api.values("old/s"), [0])

    def test_a_mistyped_target_does_not_become_a_directory(self):
        self.cluster()
        self.target.mkdir()
        for slip in ("me@host:/backups", "ls", "status"):
            self.assertNotEqual(cairn("backup", slip, env=self.env, cwd=self.target).returncode, 0)
        self.assertEqual(os.listdir(self.target), [])
        done = cairn("backup", "./ls", env=self.env, cwd=self.target)
        self.assertIn(bytes(self.target.resolve() / "ls"), done.stderr)


class Restores(BackupCase):
    def test_a_backup_after_a_clock_jump_can_be_restored(self):
        before = self.cluster().append("good", 1)["timestamp"]
        self.node.stop()
        clocks = Clocks(self.dir)
        clocks.write("n1", "+365d")
        self.node.env |= clocks.environment("n1")
        self.start().append_many({"good": [2], "late": [1]})
        self.assertIn(b"--clamp-times", self.cairn("-q", "backup", self.target).stderr)
        api = self.cluster()
        self.cairn("restore", self.target, "--time", passed(before), code=1)
        self.cairn("restore", self.target, code=1)
        self.assertEqual(list(contents(api)), ["default"])
        self.cairn("restore", self.target, "--clamp-times")
        now = api.append("good", 3)["timestamp"]
        times = [record["timestamp"] for record in api.log()]
        self.assertEqual((times[0], max(times)), (before, now))
        self.assertEqual(api.log_by_stream(), {"good": [1, 2, 3], "late": [1]})

    def test_removed_defaults_do_not_return_unasked(self):
        api = self.cluster()
        none = api.get("/v1/defaults")
        api.append("o/1", 1)
        api.call("PUT", "/v1/defaults", {"prefix": "o/", "settings": {"retention_records": 1}}, 200)
        self.cairn("backup", self.target)
        api.call("PUT", "/v1/defaults", {"prefix": "o/", "settings": {}}, 200)
        for flag in ("--skip-existing", "--no-retention", "--dry-run"):
            api.call("DELETE", path("o/1"), status=204)
            done = self.cairn("restore", self.target, "--prefix", "o/", flag)
            self.assertEqual(api.get("/v1/defaults"), none)
        self.assertEqual(done.stdout, b"o/1\n")
        self.assertIn(b"'o/'", self.cairn("restore", self.target).stderr)

    def test_a_name_that_a_fork_reserves_does_not_block_other_streams(self):
        api = self.cluster()
        api.append("a", 1)
        api.call("PUT", "/v1/stream/chat", [1], 201)
        api.call("PUT", "/v1/stream/fork", None, 201, Stream_Forked_From="/v1/stream/chat")
        api.append("z", 1)
        self.cairn("backup", self.target)
        for target in (path("a"), "/v1/stream/chat", path("z")):
            api.call("DELETE", target, status=204)
        self.assertIn(b"'chat'", self.cairn("restore", self.target, "--skip-existing", code=1).stderr)
        self.assertEqual([api.append(name, 2)["offset"] for name in "az"], [1, 1])
        self.cairn("restore", self.target, "--prefix", "chat", "--as", "old")
        self.assertEqual(api.get("/v1/stream/old"), [1])

    def test_a_time_before_an_earlier_restore_does_not_bring_its_streams(self):
        api = self.cluster()
        passed(api.append("s", 1)["timestamp"])
        self.cairn("backup", self.target)
        api.call("DELETE", path("s"), status=204)
        before, unclear = (passed(api.append("k", i)["timestamp"]) for i in range(2))
        self.cairn("restore", self.target, "--skip-existing")
        after, _ = (passed(api.append("k", i)["timestamp"]) for i in range(2))
        self.cairn("backup", self.target)
        self.assertIn(b"'s'", self.cairn("restore", self.target, "--as", "x/", "--time", unclear, code=1).stderr)
        self.restored("--time", before).get(path("s"), 404)
        self.assertEqual(self.restored("--time", after).values("s"), [1])

    def test_a_deletion_by_cluster_version_1_makes_a_point_doubtful(self):
        with tarfile.open(REPOSITORY / "tests/data/golden/cluster_v1.tar.xz") as archive:
            archive.extractall(self.dir)
        clocks = Clocks(self.dir)  # otherwise the event would have expired
        clocks.write("n1", f"{int((self.dir / 'answers.json').stat().st_mtime - time.time()):+}s")
        (self.dir / "data").rename(self.dir / "c1")
        api = self.cluster(**clocks.environment("n1"))
        api.get("/v1/streams?consistency=linearizable")
        position = api.log("checkpoint/gone")[-1]["position"]
        self.cairn("backup", self.target, "--prefix", "checkpoint/")
        for point in (position, position + 1):
            done = self.cairn("restore", self.target, "--as", "x/", "--before-position", point, code=1)
            self.assertIn(b"'checkpoint/gone'", done.stderr)

    def test_skipped_streams_that_lack_records_are_named(self):
        api = self.cluster()
        passed(api.append("again", 1)["timestamp"])
        api.append_many({"cut": [1, 2], "fine": [1], "gone": [1]})
        self.cairn("backup", self.target)
        for name in ("again", "gone"):
            api.call("DELETE", path(name), status=204)
        api.call("POST", path("cut", "/trim"), {"before_offset": 1}, 200)
        api.append_many({"again": [2], "fine": [2]})
        for code in (0, 1):  # the second time, nothing is restored
            said = self.cairn("-q", "restore", self.target, "--skip-existing", code=code).stderr.decode()
            self.assertEqual([name for name in contents(api) if f"'{name}'" in said], ["again", "cut"])

    def test_records_that_expire_with_the_restore_are_reported(self):
        api = self.cluster()
        api.call("PUT", path("age"), {"retention_ms": 3_600_000}, 201)
        api.call("PUT", path("count"), {"retention_records": 1}, 201)
        api.call("PUT", path("later"), {}, 201)  # a creation in the millisecond of the point gets a warning
        self.cairn("backup", self.target)
        api.call("PATCH", path("count"), {"retention_records": None}, 200)
        api.append_many({"age": [1], "count": [1, 2, 3]})
        point = "--before-position", api.append("later", 1)["position"]
        self.cairn("backup", self.target)
        clocks = Clocks(self.dir)
        clocks.write("n1", "+2h")
        api = self.cluster(**clocks.environment("n1"))
        self.assertIn(b"'age', 'count'", self.cairn("-q", "restore", self.target, *point).stderr)
        self.assertEqual(self.cairn("-q", "restore", self.target, *point, "--as", "x/", "--no-retention").stderr, b"")
        self.assertEqual(api.log_by_stream("x/"), {"x/age": [1], "x/count": [1, 2, 3]})


if __name__ == "__main__":
    main()
