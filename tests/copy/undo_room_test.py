#!/usr/bin/env python3
"""An undo or a restore pushes out no live records, and an unfinished undo loses none of its own."""

import json
import os
import signal
import subprocess
import time
from http import HTTPStatus

from harness.backups import BackupCase, fill
from harness.case import bin_dir, long, main, wait_until
from harness.cluster import Cluster
from harness.commands import ReadsStderr
from harness.mounts import tmpfs
from harness.node import Node, cairn, clean_environment
from harness.relay import run_relayed
from harness.streams import Streams, path
from harness.uploads import DirectoryTarget, wait_moved

PATIENCE_S = 120


class RoomCase(ReadsStderr, BackupCase):
    def begin(self, *args):
        self.api = self.cluster("--retention-check-ms", "100", *args)

    def bounds(self, name):
        facts = self.api.get(path(name, "?consistency=linearizable"))
        return facts["lowest_offset"], facts["next_offset"]

    def delete(self, name):
        self.api.call("DELETE", path(name), status=204)

    def removals(self):
        listed = self.api.get("/v1/removals?consistency=linearizable")["removals"]
        return [(one["stream"], one.get("held", False)) for one in listed]

    def halfway(self, copy, *words):
        """Starts a slow copy of at least 14 MB, and pauses it when some records are there."""
        process = self.enterContext(subprocess.Popen([bin_dir() / "cairn", *words, "--rate", "4MB"], text=True,
                                                     stderr=subprocess.PIPE, env=clean_environment() | self.env))
        self.addCleanup(process.kill)
        wait_until(lambda: self.api.get(path(copy, "/records/0"), None).status == 200, PATIENCE_S, "one is back")
        process.send_signal(signal.SIGSTOP)
        return process

    def assert_whole(self, name, megabytes):
        self.node.wait_idle()
        self.assertEqual(self.bounds(name), (0, 2 * megabytes))


class Cap(RoomCase):
    def test_the_undo_that_a_trim_prints_is_refused_if_it_would_push_out_another_stream(self):
        self.begin("--retention-bytes", "16MiB")
        fill(self.api, "other", 5)
        fill(self.api, "a", 9)
        hint = self.said("streams", "trim", "a", "--before", 4)
        words = hint.split("cairn ")[1].splitlines()[0].split()
        self.assertEqual(words[:4], ["undo", "a", "--as", "old/a"])
        refusal = self.said(*words, code=1)
        self.api.get(path("old/a"), 404)
        self.cairn(*words, "--dry-run", code=1)
        self.cairn("undo", "--prefix", "", "--since", "10m", "--as", "old/", code=1)
        self.cairn(*words, "--dry-run", "--force")
        self.assert_whole("other", 5)
        self.cairn(*refusal.split("'cairn ")[1].split("'")[0].split())
        self.cairn(*words)
        self.assert_whole("old/a", 9)
        self.assert_whole("other", 5)

    def test_routine_trims_lose_their_undo_before_a_mistake(self):
        self.begin("--retention-bytes", "16MiB")
        fill(self.api, "mistake", 2)
        self.delete("mistake")
        for number in range(1, 25):
            fill(self.api, "queue", 1)
            self.api.call("POST", path("queue", "/trim"), {"before_offset": 2 * number}, 200)
        wait_until(lambda: len(self.removals()) < 17, PATIENCE_S, self.removals)
        self.cairn("undo", "mistake")
        self.assert_whole("mistake", 2)

    def test_only_what_the_cap_counts_must_fit(self):
        self.begin("--retention-bytes", "8MiB")
        fill(self.api, "other", 2)
        for name in ("table", "spared"):
            self.cairn("streams", "create", name, "--compact", "--compact-within-ms", "1s")
            for i in range(16):
                self.api.append(name, "x" * 500_000, Cairn_Key=str(i if name == "spared" else 0))
        wait_until(lambda: self.api.get(path("table"))["compacted_offset"] == 16, PATIENCE_S, "it is compacted")
        fill(self.api, "a", 4)
        for name in ("a", "table"):
            self.delete(name)
        self.cairn("undo", "a")  # at once, and beside 8 MB that are spared
        self.cairn("undo", "table", "--no-retention")  # one record of 16
        self.delete("spared")
        self.cairn("undo", "spared", "--no-retention", code=1)
        self.cairn("undo", "spared")
        self.assert_whole("other", 2)

    def test_a_copy_stops_when_writers_take_its_room_and_resumes_with_the_rest(self):
        self.begin("--retention-bytes", "32MiB")
        fill(self.api, "other", 1)
        fill(self.api, "a", 14)
        self.delete("a")
        undoing = self.halfway("a", "undo", "a")
        fill(self.api, "writer", 20)
        undoing.send_signal(signal.SIGCONT)
        self.assertRegex(undoing.stderr.read(), r"(?s)the rest of the copy .* retention_bytes .* resumes")
        self.assertEqual(undoing.wait(), 1)
        self.cairn("undo", "a", code=1)
        self.assert_whole("other", 1)
        self.cairn("settings", "set", "retention_bytes", "36MB")  # not enough for all of it once more
        self.cairn("undo", "a")
        self.assert_whole("a", 14)
        self.assert_whole("other", 1)

    def check_restore(self, *source):
        self.begin("--retention-bytes", "6MiB")
        fill(self.api, "other", 3)
        self.assertIn("retention_bytes", self.said("restore", *source, code=1))
        self.api.get(path("small"), 404)
        self.cairn("restore", *source, "--prefix", "small")
        self.cairn("restore", *source, "--skip-existing", code=1)
        self.assert_whole("other", 3)
        self.cairn("restore", *source, "--skip-existing", "--force")
        wait_until(lambda: self.bounds("other")[0] > 0, PATIENCE_S, "the cap takes the oldest")

    def test_a_restore_is_refused_where_other_streams_have_records(self):
        self.begin()
        fill(self.api, "small", 1)
        fill(self.api, "large", 5)
        self.cairn("backup", self.target)
        self.check_restore(self.target)

    @long
    def test_a_restore_into_an_empty_cluster_stops_for_a_new_writer(self):
        self.begin()
        fill(self.api, "a", 14)
        self.cairn("backup", self.target)
        self.begin("--retention-bytes", "32MiB")
        restoring = self.halfway("a", "restore", self.target)
        fill(self.api, "writer", 20)
        restoring.send_signal(signal.SIGCONT)
        self.assertIn("the rest of the copy", restoring.stderr.read())
        self.assertEqual(restoring.wait(), 1)

    @long
    def test_a_restore_from_a_bucket_is_refused_likewise(self):
        bucket = DirectoryTarget(self.dir / "history")
        self.begin("--history-target", bucket.name, "--history-after-ms", "1s", "--compress-after-ms", "1s")
        fill(self.api, "small", 1)
        fill(self.api, "large", 5)
        wait_moved([self.node], self.api.log()[-1]["position"] + 1)
        words = ("restore", "--history", bucket.name, "--dry-run")
        self.begin()
        wait_until(lambda: b"12 records" in cairn(*words, env=self.env).stderr, PATIENCE_S, "a catalog has all")
        self.check_restore("--history", bucket.name)

    def test_a_quota_gets_a_warning_first(self):
        self.begin()
        fill(self.api, "team/a", 2)
        self.delete("team/a")
        self.cairn("quotas", "set", "team/", "1MB")
        self.assertNotIn("quota", self.said("undo", "team/a", "--as", "elsewhere"))
        self.assertIn("quota of the prefix 'team/'", self.said("undo", "team/a", "--dry-run"))
        self.assertIn("quota of the prefix 'team/'", self.said("undo", "team/a", "--force"))
        self.assert_whole("team/a", 2)

    @long
    def test_with_a_bucket_an_undo_may_be_larger_than_the_disk(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 32))
        self.node = self.enterContext(Node(disk / "n1", args=[
            "--segment-bytes", "1MiB", "--history-target", str(self.dir / "history"), "--history-after-ms", "1s",
            "--compress-after-ms", "1s"]))
        self.api = self.start()
        for _ in range(5):
            end = [self.api.append("a", os.urandom(250_000).hex()) for _ in range(16)][-1]["position"] + 1
            wait_moved([self.node], end)
        self.delete("a")
        self.assertIn("other removals become final", self.said("undo", "a"))
        self.assertEqual(self.bounds("a"), (0, 80))


class Holds(RoomCase):
    def stall(self, *args):
        self.begin(*args)
        fill(self.api, "a", 14)
        self.delete("a")
        self.halfway("a", "undo", "a").kill()

    def outlast(self):
        """Waits until a later removal has come and gone."""
        self.api.append("later", 1)
        self.delete("later")
        wait_until(lambda: ("later", False) not in self.removals(), PATIENCE_S, "the later removal ends")

    def test_the_doctor_names_no_position_if_it_cannot_read_the_jumps(self):
        self.stall()
        _, said = run_relayed(self.node, ["doctor"],
                              lambda target, body: HTTPStatus.FORBIDDEN if "consumers=cluster" in target else body)
        self.assertRegex(said, r"Cannot\s+check\s+for\s+unfinished")
        self.assertNotIn("--position", said)

    def test_a_stalled_undo_is_named_and_outlasts_its_time_and_a_restart(self):
        self.stall()
        for undo_ms in (100, 0):
            self.cairn("settings", "set", "undo_ms", undo_ms)
            self.outlast()
        self.node.kill()
        self.api = self.start()
        self.assertEqual(self.removals(), [("a", True)])
        self.assertIn(b"held by an undo", self.cairn("undo").stdout)
        self.assertEqual(self.node.wait_idle().metric('cairn_undo_unfinished_streams{log="default"}'), 1)
        written_s = self.node.metric('cairn_undo_written_timestamp_seconds{log="default"}')
        self.assertLess(0, written_s)
        self.assertLess(written_s, time.time())
        position = json.loads(self.cairn("undo", "-o", "json").stdout)["removals"][0]["position"]
        self.assertRegex(self.cairn("doctor", code=1).stdout.decode(), rf"(?s)undo\s+into\s+'a'.*position\s+{position}")
        self.cairn("undo", "a")
        self.assert_whole("a", 14)
        wait_until(lambda: not self.removals(), PATIENCE_S, "the removal ends")
        self.assertEqual(self.node.metric('cairn_undo_unfinished_streams{log="default"}'), 0)

    def test_giving_up_begins_the_time_again(self):
        self.stall()
        before = self.api.get("/v1/removals")["removals"][0]
        self.delete("a")
        after = self.api.get("/v1/removals")["removals"][0]
        self.assertEqual((after["time"], after["held"]), (before["time"], False))
        self.assertGreater(after["until"], before["until"])
        self.cairn("undo", "a")
        self.assert_whole("a", 14)

    @long
    def test_the_cap_ends_other_removals(self):
        self.stall("--retention-bytes", "32MiB")
        fill(self.api, "junk", 2)
        self.delete("junk")
        fill(self.api, "writer", 19)
        wait_until(lambda: self.removals() == [("a", True)], PATIENCE_S, self.removals)

    @long
    def test_a_full_disk_ends_other_removals(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 64))
        self.node = self.enterContext(Node(disk / "n1", args=["--segment-bytes", "1MiB", "--compress-after-ms", "0"]))
        self.api = self.start()
        for name, megabytes in (("a", 14), ("junk", 1)):
            fill(self.api, name, megabytes)
            self.delete(name)
        self.halfway("a", "undo", "a").kill()
        space = os.statvfs(disk)
        (disk / "other").write_bytes(bytes(space.f_bavail * space.f_frsize - 2_000_000))
        wait_until(lambda: self.removals() == [("a", True)], PATIENCE_S, self.removals)
        (disk / "other").unlink()
        self.cairn("undo", "a")
        self.assert_whole("a", 14)

    @long
    def test_a_member_that_joins_later_holds_the_rows_too(self):
        nodes = self.enterContext(Cluster(self.dir, 1, ["--segment-bytes", "1MiB", "--compress-after-ms", "1s"]))
        old = self.node = nodes.start().wait_leader()
        self.api, self.env["CAIRN_SERVER"] = Streams(old), old.url
        fill(self.api, "a", 14)
        self.delete("a")
        self.halfway("a", "undo", "a").kill()
        self.cairn("settings", "set", "undo_ms", 100)
        old.wait_metric('cairn_streams_saved_bytes{log="default"}', lambda saved: saved > 10e6)
        new = self.node = nodes.make().spawn()
        nodes.wait_voters(nodes.nodes)
        self.assertLess(nodes.remove(old.node_id).status, 300)
        nodes.forget(old)
        new.wait_ready()
        self.api, self.env["CAIRN_SERVER"] = Streams(new), new.url
        self.assertGreater(new.metric('cairn_streams_copied_bytes_total{log="default"}'), 0)
        self.outlast()
        self.cairn("undo", "a", "--retry", 60)
        self.assert_whole("a", 14)


if __name__ == "__main__":
    main()
