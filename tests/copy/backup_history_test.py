#!/usr/bin/env python3
"""Backups and restores of nodes that keep their history in a bucket, and restores from that bucket alone."""

import json
import re
import secrets
import subprocess
import threading

from harness.backups import BackupCase, contents, cursors
from harness.buckets import KEY, SECRET, Front, Minio
from harness.case import bin_dir, long, main, wait_until
from harness.cluster import Cluster
from harness.mounts import tmpfs
from harness.node import Node, cairn, clean_environment
from harness.streams import Streams, path

PATIENCE_S = 90


class WithHistory(BackupCase):
    def setUp(self):
        super().setUp()
        self.history = self.dir / "history"

    def tiered(self, *more):
        return self.cluster("--history-target", str(self.history), "--history-after-ms", "1s", *more)

    def wait_moved(self, api):
        end = api.log()[-1]["position"] + 1
        wait_until(lambda: api.get("/v1/log")["history"]["local_from"] >= end, PATIENCE_S, self.node.output)

    def use_minio(self):
        (self.dir / "minio").mkdir()
        minio = self.enterContext(Minio(self.dir / "minio", "us-east-1"))
        front = self.enterContext(Front(minio))
        self.history = f"s3://{minio.bucket()}/history"
        self.env |= {"HOME": str(self.dir), "AWS_ENDPOINT_URL": front.url, "AWS_ACCESS_KEY_ID": KEY,
                     "AWS_SECRET_ACCESS_KEY": SECRET}
        return front


class Incremental(WithHistory):
    def check(self, break_bucket):
        api = self.tiered()
        names = [f"s/{i}" for i in range(20)]
        api.append_many({name: [0, 1, 2] for name in names})
        for name in names:
            api.call("POST", path(name, "/trim"), {"before_offset": 1}, 200)
        self.cairn("backup", self.target)
        self.wait_moved(api)
        self.assertEqual(self.node.stop(), 0)
        break_bucket()
        api = self.start()
        api.append_many({name: [3] for name in names})
        self.assertIn(b"from the bucket", self.cairn("backup", self.target).stderr)
        api.get("/v1/backup/streams?bucket=maybe", 400)
        self.assertEqual(self.restored().log_by_stream(), {name: [1, 2, 3] for name in names})

    def test_a_backup_goes_on_when_the_packs_are_lost(self):
        self.check(lambda: [pack.unlink() for pack in self.history.glob("*.pack")])

    @long
    def test_a_backup_goes_on_while_the_bucket_is_silent(self):
        front, hang = self.use_minio(), threading.Event()
        self.addCleanup(hang.set)
        self.check(lambda: setattr(front, "fault", lambda *_: hang.wait() and None))


class LargerThanTheDisk(WithHistory):
    def setUp(self):
        super().setUp()
        self.disk = self.enterContext(tmpfs(self.dir / "disk", 16))
        api = self.cluster()
        for _ in range(100):
            api.append("big", secrets.token_hex(250_000))
        self.cairn("backup", self.target)
        self.node.stop()

    def small_node(self, *args):
        self.node = self.enterContext(Node(self.disk / "n1", args=args))
        return self.start()

    def block_uploads(self):
        self.history.mkdir()
        (self.history / "owner").write_text(f"another\n{1:020}\n")

    def restore_and_unblock(self, node):
        """Uploads begin only when the restore waits for them."""
        restore = self.enterContext(subprocess.Popen([bin_dir() / "cairn", "-s", node.url, "restore", self.target],
                                                     stderr=subprocess.PIPE, text=True, env=clean_environment()))
        self.addCleanup(restore.kill)
        self.assertIn("using backup", restore.stderr.readline())
        self.assertIn("that backup was taken", restore.stderr.readline())
        self.assertIn("waiting for uploads", restore.stderr.readline())
        (self.history / "owner").unlink()
        self.assertIn("restored and compared 100 records", restore.stderr.read())
        self.assertEqual(restore.wait(), 0)

    def test_a_restore_fails_without_a_bucket_and_waits_for_the_uploads_with_one(self):
        self.small_node("--segment-bytes", "1MiB")
        self.assertNotIn(b"waiting", self.cairn("restore", self.target, code=1).stderr)
        self.assertEqual(self.node.stop(), 0)
        self.block_uploads()
        self.small_node("--segment-bytes", "1MiB", "--history-target", str(self.history))
        self.restore_and_unblock(self.node)

    @long
    def test_a_restore_fits_a_disk_that_is_smaller_than_a_pack(self):
        self.small_node("--history-target", str(self.history))
        self.assertIn(b"restored and compared 100 records", self.cairn("restore", self.target).stderr)

    @long
    def test_a_restore_waits_for_the_disks_of_three_nodes(self):
        args = ["--segment-bytes", "1MiB", "--history-target", str(self.history)]
        for name in ("n1", "n2", "n3"):
            self.enterContext(tmpfs(self.dir / name, 16))
        self.block_uploads()
        cluster = self.enterContext(Cluster(self.dir, 3, args)).start()
        self.restore_and_unblock(cluster["n1"])
        self.assertEqual(len(Streams(cluster["n3"]).values("big")), 100)

    @long
    def test_a_restore_says_why_the_uploads_make_no_room(self):
        self.block_uploads()
        self.small_node("--segment-bytes", "1MiB", "--history-target", str(self.history))
        said = self.cairn("--timeout", 4, "restore", self.target, code=1).stderr.decode()
        self.assertRegex(said, "made no room for 8 s: .*owner")
        self.assertIn("resumes", said)


class FromTheBucketAlone(WithHistory):
    def lose_node(self, api, records):
        """Ends the node when a catalog has that many records, and starts a new cluster."""
        self.wait_moved(api)
        old, new = self.node, self.cluster()

        def said():
            return cairn("restore", "--history", self.history, "--dry-run", env=self.env).stderr.decode()
        wait_until(lambda: f"would restore {records} records" in said(), PATIENCE_S, said)
        old.kill()
        return new

    def objects(self):
        return {file.name: file.read_bytes() for file in self.history.iterdir()}

    def test_a_new_cluster_gets_the_streams_and_the_bucket_stays_as_it_is(self):
        api = self.tiered()
        api.call("PUT", path("empty"), {"max_record_bytes": 99}, 201)
        api.call("PUT", "/v1/stream/closed", [1, 2], 201, Stream_Closed="true")
        api.append_many({"orders": list(range(10)), "gone": ["old"], "default": ["d"]})
        self.wait_moved(api)
        api.call("POST", path("orders", "/trim"), {"before_offset": 4}, 200)
        api.call("DELETE", path("gone"), status=204)
        api.append_many({"orders": [10], "gone": ["new"]})
        before = contents(api)
        before["orders"].pop("estimated", None)
        new = self.lose_node(api, 11)
        objects = self.objects()
        said = self.cairn("restore", "--history", self.history).stderr.decode()
        self.assertRegex(said, "(?s)subscriptions.* are lost.*come back empty: 'empty'")
        self.assertEqual(contents(new), before)
        self.assertEqual(new.call("HEAD", "/v1/stream/closed").headers["stream-closed"], "true")
        self.assertEqual(new.append("orders", 11)["offset"], 11)
        self.assertEqual(self.objects(), objects)

        self.tiered()
        self.assertIn(b"own --history-target", self.cairn("restore", "--history", f"{self.history}/", code=1).stderr)
        self.node.stop()
        new = self.cluster()
        for pack in self.history.glob("*.pack"):
            pack.unlink()
        self.assertIn(b".pack", self.cairn("restore", "--history", self.history, code=1).stderr)
        new.get(path("orders"), 404)
        self.assertIn(b"back open: 'closed'", self.cairn("restore", "--history", self.history, "--accept-gaps").stderr)
        self.assertEqual(new.get(path("orders"))["next_offset"], 4)
        for catalog in self.history.glob("catalog-*"):
            catalog.unlink()
        self.assertIn(b"no catalog", self.cairn("restore", "--history", self.history, code=1).stderr)
        self.cairn("restore", "--history", self.history, "--backup", 1, code=2)

    def test_locate_needs_the_catalog_if_a_trim_prevents_the_comparison(self):
        api = self.tiered()
        api.append_many({"orders": [0, 1, 2]})
        locate = ("restore", "--history", self.history, "--locate", api.log()[2]["position"])
        new = self.lose_node(api, 3)
        catalog = re.search(r"using (\S+)", self.cairn("restore", "--history", self.history).stderr.decode())[1]
        unread = new.log()[2]["position"]
        self.assertEqual(int(self.cairn(*locate).stdout), unread)
        new.call("POST", path("orders", "/trim"), {"before_offset": 2}, 200)
        self.assertRegex(self.cairn(*locate, code=1).stderr.decode(), r"(?s)cannot confirm.*--catalog")
        self.assertEqual(int(self.cairn(*locate, "--catalog", catalog).stdout), unread)

    def test_locate_names_a_trim_to_a_reader_that_is_ahead_of_the_packs(self):
        api = self.tiered()
        api.append_many({"orders": [0, 1, 2]})
        api.call("POST", path("orders", "/trim"), {"before_offset": 1}, 200)
        ahead = api.append("orders", 3)["position"] + 100
        self.lose_node(api, 3)
        self.cairn("restore", "--history", self.history, "--replace")
        found = self.cairn("restore", "--history", self.history, "--locate", ahead, "-o", "json")
        self.assertEqual(json.loads(found.stdout)["missed_trims"], ["orders"])

    def test_locate_refuses_if_the_cluster_has_deleted_a_stream(self):
        api = self.tiered()
        seen = api.append("gone", 0)["position"] + 1
        api.call("DELETE", path("gone"), None, 204)
        api.append_many({"orders": [0, 1, 2]})
        new = self.lose_node(api, 3)
        self.cairn("restore", "--history", self.history, "--replace")
        locate = ("restore", "--history", self.history, "--locate", seen)
        self.assertRegex(self.cairn(*locate, code=1).stderr.decode(), r"(?s)deletions.*--accept-gaps")
        self.assertEqual(int(self.cairn(*locate, "--accept-gaps").stdout), new.log()[0]["position"])

    @long
    def test_an_interrupted_restore_from_minio_resumes(self):
        self.use_minio()
        api = self.tiered()
        for i in range(16):
            api.append("big", f"{i:05}" * 100_000)
        before = contents(api)
        new = self.lose_node(api, 16)
        first = self.spawn("restore", "--history", self.history, "--rate", "1MB")
        wait_until(lambda: new.call("GET", path("big")).json().get("next_offset"), PATIENCE_S, "the first records")
        first.kill()
        first.wait()
        self.assertTrue(cursors(new, "big"))
        self.cairn("restore", "--history", self.history)
        self.assertTrue(contents(new) == before, "the streams differ")


if __name__ == "__main__":
    main()
