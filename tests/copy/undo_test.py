#!/usr/bin/env python3
"""`cairn undo`, and the backup after a mistake. kafka_undo_test.py has topics and transactions."""

import json
import signal
import socket
import subprocess

from harness.backups import BackupCase, cursors, fill
from harness.case import bin_dir, long, main, wait_until
from harness.cluster import Cluster
from harness.commands import ReadsStderr
from harness.kafka.drain import bytes_read_by
from harness.mounts import tmpfs
from harness.node import Node, cairn, clean_environment
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.terminal import Terminal
from harness.uploads import DirectoryTarget, MinioTarget, store, wait_history, wait_moved

PATIENCE_S = 120


class UndoCase(ReadsStderr, BackupCase):
    def begin(self, *args):
        self.api = self.cluster(*args)

    def state(self, name):
        """All that an undo must keep."""
        facts = self.api.get(path(name, "?consistency=linearizable"))
        records = [(one["offset"], one["timestamp"], one.get("key"), hash(json.dumps(one["value"])))
                   for one in self.api.pages(path(name, "/records?limit=10000"), "offset", "earliest")]
        return [facts.get(field) for field in ("lowest_offset", "next_offset", "settings", "content_type")], records

    def delete(self, name):
        before = self.state(name)
        self.api.call("DELETE", path(name), status=204)
        return before

    def removals(self, *flags):
        return json.loads(self.cairn("undo", "-o", "json", *flags).stdout)["removals"]

    def halfway(self, name):
        """Starts a slow undo of a stream with at least 14 MB, and pauses it when some records are back."""
        process = self.enterContext(subprocess.Popen([bin_dir() / "cairn", "undo", name, "--rate", "4MB"], text=True,
                                                     stderr=subprocess.PIPE, env=clean_environment() | self.env))
        self.addCleanup(process.kill)
        wait_until(lambda: self.api.get(path(name, "/records/0"), None).status == 200, PATIENCE_S, "one is back")
        process.send_signal(signal.SIGSTOP)
        return process


class OneNode(UndoCase):
    def test_a_deleted_stream_comes_back_once(self):
        self.begin()
        self.cairn("streams", "create", "a", "--retention-bytes", "250kB")
        for _ in range(4):
            self.api.append_many({"a": ["x" * 100] * 1000, "ab": [1]})  # in several pieces
        self.api.call("PUT", path("a", "/cursors/c"), {"offset": 3500})
        self.delete("ab")
        before = self.state("a")
        hint = self.said("streams", "delete", "a")
        self.assertIn(f"until {self.removals()[0]['until']}: cairn undo a --server", hint)
        self.assertRegex(self.cairn("undo").stdout, rb"(?s)delete +a .*delete +ab ")
        self.cairn("undo", "a", "--dry-run")
        self.api.get(path("a"), 404)
        self.assertEqual(json.loads(self.cairn("undo", "a", "-o", "json").stdout), {"records": 3000, "streams": ["a"]})
        self.assertIn("--as", self.said("undo", "a", code=1))
        self.assertEqual((self.state("a"), cursors(self.api, "a")), (before, {"c": 3500}))
        self.api.append("a", 1)

    def test_each_removal_of_a_name_has_its_own_state(self):
        self.begin()
        states = []
        for command in (["trim", "a", "--before", 3], ["set", "a", "--retention-records", 2], ["delete", "a"],
                        ["delete", "a"]):
            self.api.append_many({"a": list(range(5))})
            states.append(self.state("a"))
            self.assertIn("cairn undo a", self.said("streams", *command))
        self.api.append("a", "new")
        self.assertIn("--as", self.said("undo", "a", code=1))
        self.assertIn("earlier removal", self.said("undo", "a", "--as", "newest"))
        self.assertEqual(self.state("newest"), states[-1])
        positions = [one["position"] for one in reversed(self.removals())]
        for position, state in zip(positions, states, strict=True):
            self.cairn("undo", "a", "--position", position, "--as", position)
            self.assertEqual(self.state(str(position)), state)
        self.cairn("undo", "a", "--position", positions[0], "--as", "all", "--with-later")
        self.assertEqual(self.api.values("all"), list(range(5)) * 3)

    def test_a_drained_queue_comes_back_as_it_was_deleted(self):
        self.begin()
        self.api.append_many({"queue": [1, 2, 3]})
        self.api.call("PUT", path("queue", "/cursors/c"), {"offset": 3})
        self.cairn("streams", "trim", "queue", "--before", 3)
        before = self.delete("queue")
        self.cairn("streams", "create", "queue")
        self.delete("queue")  # it never had a record
        self.assertIn("earlier removal", self.said("undo", "queue"))
        self.assertEqual((self.state("queue"), cursors(self.api, "queue")), (before, {"c": 3}))
        self.assertEqual(self.api.append("queue", 4)["offset"], 3)

    def test_backups_beside_a_trimmed_queue_copy_only_what_is_new(self):
        self.begin()
        for number in range(1, 5):
            fill(self.api, "queue", 20)
            self.cairn("streams", "trim", "queue", "--before", 40 * number - 2)
            self.assertIn("copied 19.1 MiB", self.said("backup", self.target))
        self.cairn("settings", "set", "undo_ms", 0)
        wait_until(lambda: not self.removals(), PATIENCE_S, "the trims are final")
        self.cairn("backup", self.target)
        newest = json.loads(self.cairn("backup", "list", self.target, "-o", "json").stdout)["backups"][-1]
        self.assertLess(newest["restore_bytes"], 2e6)

    def test_a_stream_that_expired_by_a_new_setting_gets_its_old_one(self):
        self.begin()
        self.api.call("PUT", "/v1/stream/a", [1, 2], 201)
        before = self.state("a")
        self.cairn("streams", "set", "a", "--expire-ms", "1s")
        wait_until(lambda: self.api.get(path("a"), None).status == 404, PATIENCE_S, "it expires")
        self.cairn("undo", "a")
        self.assertEqual(self.state("a"), before)

    def test_many_streams_come_back_by_prefix_and_time(self):
        self.begin()
        wanted = {f"p/{i}": [i, i] for i in range(170)}
        for name in ("p/early", "other", *wanted):
            self.api.append_many({name: wanted.get(name, [0])})
        self.cairn("streams", "delete", "p/early")
        for name in ("other", *wanted):
            self.delete(name)
        since = self.removals("--prefix", "other")[0]["time"]
        self.assertEqual(len(self.removals("--since", "10m")), 172)
        self.api.append("p/7", "new")
        self.cairn("undo", "--prefix", "p/", "--since", since, code=1)
        self.assertIn("'p/7'", self.said("undo", "--prefix", "p/", "--since", since, "--skip-existing"))
        self.assertEqual({one["stream"] for one in self.api.get("/v1/streams?limit=999")["streams"]},
                         {"default", *wanted})
        self.assertEqual({name: self.api.values(name) for name in wanted}, wanted | {"p/7": ["new"]})

    def test_wrong_requests_change_nothing(self):
        self.begin()
        self.api.append("a", 1)
        self.delete("a")
        for words in (["b"], [""], ["a", "--position", 0], ["a", "--as", "_x"], ["a", "--as", "x~1"]):
            self.cairn("undo", *words, code=1)
        for words in (["--as", "x"], ["a", "--prefix", "a"], ["--since", "soon"], ["--since", 10]):
            self.cairn("undo", *words, code=2)
        for places, status in (("1-2", 400), ("1-2-0-0-0," * 81, 400), ("9-9-0-0-0", 404), ("1-0-0-0-1", 404)):
            self.api.get(f"/v1/backup/removed?places={places}", status)
        self.assertEqual(len(self.api.get("/v1/streams")["streams"]), 1)

    def test_subscriptions_are_named_before_anything_is_written(self):
        self.begin()
        self.api.append("jobs/a", 1)
        self.cairn("backup", self.target)
        Subscription(self.node, "bystander").create(prefix="other/")
        self.delete("jobs/a")
        Subscription(self.node, "mailer").create(prefix="jobs/")  # so the removal does not have its place
        for answer, code, status in (("n", 1, 404), ("y", 0, 200)):
            with Terminal([bin_dir() / "cairn", "undo", "jobs/a"], clean_environment() | self.env) as terminal:
                self.assertIn("('mailer')", terminal.expect("[y/N]"))
                terminal.line(answer)
                self.assertEqual(terminal.wait(), code)
            self.api.get(path("jobs/a"), status)
        self.assertNotIn("mailer", self.said("undo", "jobs/a", "--as", "old"))
        self.assertRegex(self.said("restore", self.target, "--prefix", "jobs/a", "--as", "jobs/b"),
                         r"(?s)\('mailer'\).*restored and compared")

    def test_an_undo_fails_when_the_deadline_for_erasure_comes_halfway(self):
        self.begin()
        fill(self.api, "a", 14)
        self.delete("a")
        undoing = self.halfway("a")
        self.cairn("settings", "set", "undo_ms", 0)
        self.cairn("settings", "set", "erase_within_ms", "3s")
        wait_until(lambda: not self.removals(), PATIENCE_S, "the removal ends")
        undoing.send_signal(signal.SIGCONT)
        self.assertIn("too late", undoing.stderr.read())
        self.assertEqual(undoing.wait(), 1)
        self.api.append("a", 1, 503)
        self.assertIn("too late", self.said("undo", "a", code=1))
        self.assertIn("cannot be undone", self.said("streams", "delete", "a"))

    def test_a_harmless_retention_of_the_cluster_does_not_hide_a_trim(self):
        self.begin()
        self.api.append_many({"a": [1, 2]})
        self.cairn("streams", "trim", "a", "--before", 1)
        self.cairn("settings", "set", "retention_ms", "30d")
        self.cairn("undo", "a", "--as", "b")
        self.assertEqual(self.api.values("b"), [1, 2])

    def test_a_copy_that_would_fill_the_disk_is_refused(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 64))
        self.node = self.enterContext(Node(disk / "n1", args=["--segment-bytes", "1MiB", "--compress-after-ms", "0"]))
        self.api = self.start()
        fill(self.api, "a", 32)
        self.delete("a")
        self.assertIn("n1 has room for", self.said("undo", "a", code=1))
        self.api.get(path("a"), 404)
        self.assertEqual(len(self.removals()), 1)
        self.cairn("undo", "a", "--force", "--dry-run")

    @long
    def test_the_newest_of_a_million_deletions_can_be_undone(self):
        self.node = self.enterContext(Node(self.dir / "n1"))
        self.api = self.start()
        links = [self.enterContext(socket.create_connection(self.node.http_address, PATIENCE_S)) for _ in range(250)]
        for first in range(0, 1_000_000, len(links)):
            names = [f"s/{first + i}" for i in range(len(links))]
            self.api.append_many({name: [name] for name in names})
            for link, name in zip(links, names, strict=True):
                link.sendall(f"DELETE {path(name)} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            for link in links:
                self.assertRegex(link.recv(4096), rb"(?s)^HTTP/1.1 204 .*\r\n\r\n$")
        self.node.kill()
        self.api = self.start()
        self.node.wait_metric('cairn_undo_removals{log="default"}', lambda count: count == 100_000)
        self.assertIn("too late", self.said("undo", "s/899999", code=1))
        for name in ("s/900000", "s/999999"):
            self.cairn("undo", name)
            self.assertEqual(self.api.values(name), [name])

    def test_an_undo_does_not_read_the_rest_of_the_log(self):
        self.begin()
        for i in range(10):
            self.api.append("a", i)
            fill(self.api, "ab", 1)
        self.delete("a")
        self.delete("ab")
        self.node.wait_idle()
        before = bytes_read_by(self.node.process.pid)
        self.cairn("undo", "a")
        self.assertLess(bytes_read_by(self.node.process.pid) - before, 2e6)
        self.assertEqual(self.api.values("a"), list(range(10)))

    def test_a_schedule_keeps_the_first_backup_of_the_day_and_the_doctor_misses_it(self):
        self.begin("--backup-target", str(self.target), "--backup-interval-ms", "1s", "--backup-keep", "1",
                   "--backup-keep-days", "1")
        wait_until(lambda: (kept := self.backups()) and max(kept) > len(kept), PATIENCE_S, "one is pruned")
        self.assertIn(1, self.backups())
        self.assertNotIn(b"backup_keep_days", cairn("doctor", env=self.env).stdout)
        self.cairn("settings", "set", "backup_keep_days", 0)
        self.assertRegex(cairn("doctor", env=self.env).stdout, rb"(?s)backup_keep\s.*backup_keep_days")


class MovedRecords(UndoCase):
    def check_both_ways(self, before):
        """With an undo, and with a first backup."""
        self.node.wait_idle()
        self.cairn("backup", self.target)
        self.cairn("restore", self.target, "--prefix", "a", "--as", "restored", "--before-position",
                   self.removals()[0]["position"])
        self.cairn("undo", "a", "--as", "undone")
        self.assertEqual((self.state("restored"), self.state("undone")), (before, before))

    def tiered(self, target):
        self.env |= target.env
        self.begin("--history-target", target.name, "--history-after-ms", "1s", "--compress-after-ms", "1s")

    def lose_to_clusters_retention(self, settle):
        """Returns the state that the stream had before."""
        fill(self.api, "a", 2)
        settle()
        before = self.state("a")
        self.assertIn("cairn undo --position", self.said("settings", "set", "retention_ms", 30))
        self.api.append("a", "later")
        fill(self.api, "filler", 2)
        wait_until(lambda: self.api.get(path("a"))["lowest_offset"] == 5, PATIENCE_S, "the records expire")
        self.assertIn("settings set retention_ms", self.said("undo", "a", "--as", "b", code=1))
        self.cairn("settings", "set", "retention_ms", "30d")
        self.check_both_ways(before)
        self.assertIn("--with-later", self.said("undo", "--position", self.removals()[0]["position"], "--as", "old/"))
        self.assertEqual(self.state("old/a"), before)
        self.cairn("settings", "set", "retention_ms", "20d")  # it finds no record
        return before

    def check_clusters_retention(self, settle):
        before = self.lose_to_clusters_retention(settle)
        self.cairn("undo", "a", "--as", "b2")
        self.assertEqual(self.state("b2"), before)
        position = self.removals()[-1]["position"]
        self.cairn("streams", "delete", "a")
        self.assertIn("earlier removal", self.said("undo", "a", "--dry-run"))
        self.cairn("undo", "a", "--position", position)
        self.assertEqual(self.state("a"), before)

    def upload(self):
        wait_moved([self.node], store(self.node, {"mark": [1]}))

    def test_the_clusters_retention_is_undone(self):
        self.begin()
        self.check_clusters_retention(lambda: None)

    def test_the_clusters_retention_is_undone_by_deleting_the_emptied_stream(self):
        self.begin()
        before = self.lose_to_clusters_retention(lambda: None)
        self.cairn("streams", "delete", "a")
        self.cairn("undo", "a")
        self.assertEqual(self.state("a"), before)

    def test_trimmed_records_do_not_return_with_those_that_the_clusters_retention_took(self):
        self.begin()
        names = ("before", "during", "after")
        self.api.append_many({name: [0, 1, 2] for name in names})
        self.cairn("streams", "trim", "before", "--before", 1)
        self.cairn("settings", "set", "retention_ms", 30)
        self.cairn("streams", "trim", "during", "--before", 1)
        fill(self.api, "filler", 2)
        wait_until(lambda: self.api.get(path("after"))["lowest_offset"] == 3, PATIENCE_S, "all records expire")
        self.cairn("settings", "reset", "retention_ms")
        self.cairn("streams", "trim", "after", "--before", 1)
        for name in names:
            self.delete(name)
            self.cairn("undo", name)
        self.assertEqual([self.api.values(name) for name in names], [[1, 2]] * 3)

    def test_drained_queues_come_back_empty_beside_a_stream_that_the_clusters_retention_has_emptied(self):
        self.begin()
        names = ("q/trimmed", "q/aged", "q/lost")
        self.api.append_many({name: [1, 2] for name in names})
        self.cairn("settings", "set", "retention_ms", "30d")
        self.cairn("streams", "trim", "q/trimmed", "--before", 2)
        self.cairn("streams", "set", "q/aged", "--retention-ms", "1s")
        wait_until(lambda: self.api.get(path("q/aged"))["lowest_offset"] == 2, PATIENCE_S, "its records expire")
        self.cairn("settings", "set", "retention_ms", 30)
        fill(self.api, "filler", 2)
        wait_until(lambda: self.api.get(path("q/lost"))["lowest_offset"] == 2, PATIENCE_S, "all records expire")
        self.cairn("settings", "reset", "retention_ms")
        for name in names:
            self.delete(name)
        self.cairn("undo", "--prefix", "q/", "--since", "10m", "--no-retention")
        self.assertEqual([len(self.state(name)[1]) for name in names], [0, 0, 2])

    @long
    def test_the_clusters_retention_is_undone_from_the_bucket(self):
        self.tiered(DirectoryTarget(self.dir / "history"))
        self.check_clusters_retention(self.upload)

    def test_a_deletion_while_packs_are_missing_is_undone_once_they_are_back(self):
        self.tiered(bucket := DirectoryTarget(self.dir / "history"))
        wait_moved([self.node], store(self.node, {"a": [1], "b": [2]}))
        self.node.wait_idle()
        packs = {name: bucket.get(name) for name in bucket.packs()}
        for name in packs:
            bucket.delete(name)
        wait_history(self.node, missing=lambda count: count > 0)
        self.cairn("streams", "delete", "a")
        self.assertNotIn("this is final", self.said("streams", "delete", "b"))
        wait_history(self.node, trouble=lambda text: "no live records" in (text or ""))
        for name, data in packs.items():
            bucket.put(name, data)
        wait_history(self.node, missing=0)
        self.cairn("undo", "b")
        self.assertEqual(self.api.values("b"), [2])

    def test_a_deletion_is_undone_after_compression(self):
        self.begin("--compress-after-ms", "1s")
        self.cairn("streams", "create", "a", "--retention-ms", "30d")
        fill(self.api, "a", 3)
        before = self.delete("a")
        fill(self.api, "filler", 1)
        self.node.wait_metric('cairn_streams_saved_bytes{log="default"}', lambda saved: saved > 2e6)
        self.check_both_ways(before)

    @long
    def test_a_deletion_is_undone_from_minio(self):
        self.tiered(MinioTarget(self))
        fill(self.api, "a", 5)
        self.upload()
        fill(self.api, "a", 1)
        before = self.delete("a")
        self.upload()
        self.assertEqual(self.node.stop(), 0)
        self.api = self.start()
        self.check_both_ways(before)


class ThreeNodes(UndoCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.enterContext(Cluster(self.dir, 3, ["--segment-bytes", "1MiB", "--compress-after-ms", "1s"]))
        self.use(self.nodes.start().wait_leader())
        fill(self.api, "a", 14)
        self.before = self.delete("a")

    def use(self, node):
        self.node, self.api, self.env["CAIRN_SERVER"] = node, Streams(node), node.url

    def test_a_killed_undo_resumes_after_a_failover(self):
        self.halfway("a").kill()
        self.api.append("a", 1, 503)
        self.node.kill()
        self.use(self.nodes.wait_leader(but=self.node))
        self.cairn("undo", "a", "--retry", 60)
        self.assertEqual(self.state("a"), self.before)

    @long
    def test_a_member_that_joined_since_has_the_records(self):
        old = list(self.nodes)
        for node in old:
            node.wait_metric('cairn_streams_saved_bytes{log="default"}', lambda saved: saved > 10e6)
        new = self.nodes.make().spawn()
        self.nodes.wait_voters(self.nodes.nodes)
        for node in old:
            self.assertLess(self.nodes.remove(node.node_id).status, 300)
            self.nodes.forget(node)
        new.wait_ready()
        self.use(new)
        self.cairn("undo", "a", "--retry", 60)
        self.assertEqual(self.state("a"), self.before)


if __name__ == "__main__":
    main()
