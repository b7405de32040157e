"""Backup and restore with a directory as the target."""

import fcntl
import shutil
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.backups import BackupCase, contents, cursors, fill, wait_cleaned
from harness.case import REPOSITORY, long, main, wait_until
from harness.mounts import tmpfs
from harness.secure import Certs, SecureNode
from harness.streams import Streams, path


def populate(api):
    api.append("default", 1)
    api.call("PUT", "/v1/defaults", {"prefix": "kept/", "settings": {"retention_records": 3}}, 200)
    api.append_many({"gone": [1], "trimmed": range(10), "emptied": [1, 2], "kept/a": range(8)})
    api.call("POST", "/v1/append", {"appends": [{"stream": "rich", "records": [
        {"key": "k", "headers": {"a": "b"}, "value_base64": "AP8="}]}]}, 201)
    api.call("PUT", path("empty"), {"max_record_bytes": 77}, 201)
    api.call("POST", path("trimmed", "/trim"), {"before_offset": 4}, 200)
    api.call("POST", path("emptied", "/trim"), {"before_offset": 2}, 200)
    api.call("PUT", path("trimmed", "/cursors/reader"), {"offset": 6}, 200)
    api.call("DELETE", path("gone"), status=204)
    api.call("PUT", "/v1/stream/chat", [1], 201, Stream_TTL="3600")
    api.call("POST", "/v1/stream/chat", [2], 204, Stream_Seq="5")
    api.call("PUT", "/v1/stream/fork", None, 201, Stream_Forked_From="/v1/stream/chat")
    api.call("POST", "/v1/stream/fork", None, 204, Stream_Closed="true")


def durable_facts(api):
    return [{name: value for name, value in api.call("HEAD", f"/v1/stream/{stream}").headers.items()
             if name.startswith("stream-")} for stream in ("chat", "fork")]


class Restores(BackupCase):
    def test_a_new_cluster_gets_everything_also_through_a_pipe(self):
        old = self.cluster()
        populate(old)
        self.target.mkdir()
        subprocess.run(["tar", "-x", "-C", self.target], input=self.cairn("backup", "-").stdout, check=True)
        self.restored()
        self.node.kill()
        new = self.start()
        self.assertEqual(contents(new), contents(old))
        self.assertEqual(durable_facts(new), durable_facts(old))
        self.assertEqual(new.get("/v1/defaults"), old.get("/v1/defaults"))
        self.assertEqual(cursors(new, "trimmed"), {"reader": 6})
        new.call("POST", "/v1/stream/chat", [3], 409, Stream_Seq="5")
        self.assertEqual(new.append("emptied", 3)["offset"], 2)

    def test_the_released_format_can_be_restored(self):
        self.target.mkdir()
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/data/golden/backup_v1.tar.gz", "-C", self.target], check=True)
        api = self.restored()
        self.assertEqual((api.values("trimmed", 4), cursors(api, "trimmed")), ([4, 5, 6, 7, 8, 9], {"reader": 6}))
        self.assertEqual(api.get("/v1/stream/fork"), [1, 2])

    def test_existing_streams_are_never_changed(self):
        api = self.cluster()
        api.append_many({"a/1": [1], "a/2": [2], "b": ["secret"]})
        self.cairn("backup", self.target, "--prefix", "a/")
        self.assertFalse([file for file in self.target.iterdir() if b"secret" in file.read_bytes()])
        self.cairn("backup", self.target, code=1)
        api.call("DELETE", path("a/1"), status=204)
        api.append("a/2", 3)
        before = contents(api)
        self.assertIn(b"'a/2'", self.cairn("restore", self.target, code=1).stderr)
        self.assertEqual(contents(api), before)
        self.cairn("restore", self.target, "--skip-existing")
        self.cairn("restore", self.target, "--prefix", "a/", "--as", "c/")
        self.assertEqual(api.log_by_stream(), {"a/1": [1], "a/2": [2, 3], "b": ["secret"], "c/1": [1], "c/2": [2]})

    def test_a_read_of_the_log_by_time_does_not_depend_on_the_size_of_its_pages(self):
        self.cluster().append("old", 0)
        self.cairn("backup", self.target)
        api = self.cluster()
        since = api.append("other", 0)["timestamp"]
        for n in (1, 2):
            self.cairn("restore", self.target, "--prefix", "old", "--as", f"a/old{n}")
            api.append(f"a/new{n}", 0)
        for place in ("memory", "file"):
            for limit in (1, 2, 100):
                target = f"/v1/log/records?prefix=a/&limit={limit}"
                first = api.get(f"{target}&from_time={since}")
                records = [*first["records"], *api.pages(target, "position", first["next_position"])]
                self.assertEqual([one["stream"] for one in records], ["a/new1", "a/old2", "a/new2"], (place, limit))
            self.node.stop()
            api = self.start()

    def test_old_timestamps_do_not_hide_newer_records_from_a_read_by_time(self):
        self.cluster().append_many({f"s{i}": [i] for i in range(300)})
        self.cairn("backup", self.target)
        api = self.cluster()
        target = f"/v1/log/records?limit=1&from_time={api.append('new', 1)['timestamp']}"
        self.cairn("restore", self.target)
        self.assertEqual(api.get(target)["records"][0]["stream"], "new")
        fill(api, "more", 3)
        wait_until(lambda: len(list(self.node.directory.rglob("*.runs"))) > 0, 30, "a checkpoint")
        self.node.stop()
        self.assertEqual(self.start().get(target)["records"][0]["stream"], "new")

    def test_a_point_before_a_mistake_undoes_it(self):
        api = self.cluster()
        api.append_many({"a": [1], "cut": [1, 2], "gone": [1]})
        self.cairn("backup", self.target)
        api.call("DELETE", path("gone"), status=204)
        api.append_many({"a": [2], "young": [1]})
        time, before = api.log()[-1]["timestamp"], contents(api)
        self.cairn("backup", "verify", self.target)
        self.cairn("restore", self.target, "--as", "x", "--time", "2200-01-01T00:00:00Z", code=1)
        api.call("DELETE", path("a"), status=204)
        position = api.log()[-1]["position"]
        api.call("DELETE", path("young"), status=204)
        api.call("POST", path("cut", "/trim"), {"before_offset": 1}, 200)
        api.append_many({"a": ["again"], "late": [1]})
        self.cairn("backup", self.target, "--full")
        self.assertEqual(contents(self.restored("--time", time)), before)
        self.assertEqual(contents(self.restored("--before-position", position)), before)
        self.assertEqual(self.restored("--backup", 1).values("gone"), [1])
        self.cairn("backup", "prune", self.target, "--keep", 1)
        self.assertEqual((list(self.backups()), len(list(self.target.glob("records-*")))), ([2], 1))
        self.assertEqual(contents(self.restored()), contents(api))

    def test_a_point_whose_records_were_cleaned_is_not_restored_silently(self):
        api = self.cluster()
        api.append("a", 1)
        self.cairn("backup", self.target)
        fill(api, "a", 6)
        api.call("DELETE", path("a"), status=204)
        point = "--before-position", api.log()[-1]["position"]
        wait_cleaned(api)
        self.cairn("backup", self.target)
        self.cairn("restore", self.target, *point, code=1)
        api.get(path("a"), 404)
        self.cairn("restore", self.target, *point, "--accept-gaps")
        api.get(path("a"))

    def test_a_restore_resumes_and_refuses_appends_until_it_is_done(self):
        old = self.cluster()
        fill(old, "a", 12)
        self.cairn("backup", self.target)
        last = max(self.target.glob("records-*"))
        good = last.read_bytes()
        last.write_bytes(good[:-9] + b"x" + good[-8:])
        self.assertIn(last.name.encode(), self.cairn("backup", "verify", self.target, code=1).stderr)
        self.cluster()
        self.cairn("restore", self.target, code=1)
        self.node.kill()
        new = self.start()
        new.append("a", 1, 503)
        self.assertIn(new.get(path("a"))["next_offset"], range(1, 24))
        last.write_bytes(good)
        self.cairn("restore", self.target)
        self.assertTrue(contents(new) == contents(old))
        new.append("a", 1)

    def test_a_restore_names_a_stream_that_was_trimmed_meanwhile(self):
        fill(self.cluster(), "a", 12)
        self.cairn("backup", self.target)
        last = max(self.target.glob("records-*"))
        good = last.read_bytes()
        last.write_bytes(bytes(len(good)))
        new = self.cluster()
        self.cairn("restore", self.target, code=1)
        new.call("POST", path("a", "/trim"), {"before_offset": 1}, 200)
        last.write_bytes(good)
        self.assertRegex(self.cairn("restore", self.target).stderr, b"warning: .*: 'a'")
        self.assertEqual((len(new.values("a")), new.append("a", 1)["offset"]), (23, 24))

    def test_bad_pages_and_an_older_cluster_version_are_refused(self):
        api = self.cluster()
        head = bytes([1, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 0, 1, 0, 0, 2])  # one run for the stream `default`
        for page, status in ((head, 400), (head + b"\x0a\x09", 400), (head + b"\x0a\x00", 404)):
            self.assertEqual(api.http.request("POST", "/v1/restore", {}, page).status, status)
        api.append("a", 1)
        self.cairn("backup", self.target)
        held = self.cluster("--max-cluster-version", "1")
        self.assertEqual(held.http.request("POST", "/v1/restore", {}, head + b"\x0a\x00").status, 501)
        self.cairn("restore", self.target, code=1)
        held.get(path("a"), 404)


class Backups(BackupCase):
    def pieces(self):
        return {(file, file.stat().st_mtime_ns) for file in self.target.glob("records-*[0-9a-f]")}

    def paused_backup(self):
        process = self.spawn("backup", self.target, "--rate", "5MB")
        wait_until(self.pieces, 60, "the first piece")
        process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.backups(), {})
        return process

    def test_a_killed_backup_resumes_and_the_next_one_copies_only_what_is_new(self):
        api = self.cluster()
        fill(api, "a", 40)
        process = self.paused_backup()
        self.cairn("backup", self.target, code=1)  # two at once
        process.kill()
        process.wait()
        self.cairn("restore", self.target, "--as", "x", code=1)
        for _ in range(2):
            before = self.pieces()
            api.append("a", 1)
            self.cairn("backup", self.target)
            self.assertLess(before, self.pieces())
        self.assertLess(sum(file.stat().st_size for file, _ in self.pieces()), 41e6)
        self.cairn("backup", "verify", self.target, "--all")
        min(before)[0].unlink()
        self.cairn("backup", "prune", self.target, "--keep", 1, code=1)
        self.cairn("backup", self.target)
        self.cairn("backup", "prune", self.target, "--keep", 2)
        self.cairn("backup", "verify", self.target)

    def test_cleaning_during_a_backup_moves_it_to_a_later_position(self):
        api = self.cluster()
        fill(api, "a", 40)
        process = self.paused_backup()
        api.append("a", "last")
        api.call("POST", path("a", "/trim"), {"before_offset": 80}, 200)
        wait_cleaned(api)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(60), 0)
        self.assertEqual(self.restored().values("a"), ["last"])

    @long
    def test_pruned_backups_of_a_compacted_table_stay_bounded(self):
        api = self.cluster()
        self.cairn("streams", "create", "table", "--compact", "--compact-within-ms", "1s")
        updates = {"appends": [{"stream": "table", "records": [{"key": "hot", "value": 0}] * 10_000}]}
        sizes = []
        for number in range(11):
            for _ in range(10):  # they take many offsets, and leave one record
                api.call("POST", "/v1/append", updates, 201)
            for key in "abcdef":
                end = api.append("table", f"{number:05}" * 100_000, Cairn_Key=key)["offset"] + 1
            wait_until(lambda end=end: api.get(path("table"))["compacted_offset"] == end, 60, "compaction")
            self.cairn("backup", self.target)
            self.cairn("backup", "prune", self.target, "--keep", 2)
            sizes.append(sum(file.stat().st_size for file in self.target.iterdir()))
        self.assertLess(max(sizes), 31e6, sizes)
        self.assertLess(sizes[-1], 10e6, sizes)
        self.assertGreater(max(sizes), 20e6, "most backups are incremental")
        records = self.restored().pages(path("table", "/records?limit=100"), "offset", "earliest")
        self.assertEqual({one["key"]: str(one["value"])[:5] for one in records},
                         {"hot": "0"} | dict.fromkeys("abcdef", "00010"))

    @long
    def test_backups_shrink_once_a_shorter_retention_of_the_cluster_is_final(self):
        api = self.cluster()

        def pruned_bytes():
            api.append("other", 0)
            self.cairn("backup", self.target)
            self.cairn("backup", "prune", self.target, "--keep", 1)
            return sum(file.stat().st_size for file in self.target.iterdir())

        for _ in range(40):
            api.append("table", "v" * 500_000, Cairn_Key="k")
        pruned_bytes()
        self.cairn("settings", "set", "retention_ms", "30d")
        self.cairn("streams", "set", "table", "--compact", "true", "--compact-within-ms", "1s")
        wait_until(lambda: api.get(path("table"))["compacted_offset"] == 40, 60, "compaction")
        self.assertGreater(min(pruned_bytes(), pruned_bytes()), 20e6)
        self.cairn("settings", "set", "undo_ms", "1s")
        wait_until(lambda: not api.get("/v1/removals")["removals"], 60, "the change is final")
        self.assertLess(pruned_bytes(), 2e6)

    def test_a_full_target_keeps_its_backups(self):
        self.enterContext(tmpfs(self.target, 1))
        api = self.cluster()
        self.cairn("backup", self.target)
        fill(api, "a", 2)
        self.cairn("backup", self.target, code=1)
        self.assertEqual(list(self.backups()), [1])
        self.cairn("backup", "verify", self.target)


class Disaster(BackupCase):
    def secure_cluster(self, name, *args):
        (self.dir / name).mkdir()
        certs, nodes = Certs(self.dir / name / "certs"), []
        certs.add_to_policy("p, reader, **, read")
        for i in range(3):
            joins = ["--join", nodes[0].ports["peer"]] if nodes else []
            node = SecureNode(certs, f"n{i}", ["--election-ms", "3s", "--backup-target", str(self.target),
                                               *args, *joins])
            nodes.append(self.enterContext(node).start())
        self.env = {"CAIRN_SERVER": nodes[0].ports["http"], "CAIRN_CA": str(certs.dir / "ca.crt"),
                    "CAIRN_TOKEN": certs.token("reader")}
        self.cairn("backup", self.dir / "stolen", code=1)
        self.env["CAIRN_TOKEN"] = certs.token("admin")
        return nodes

    def test_a_destroyed_cluster_comes_back_with_all_records_before_its_last_backup(self):
        nodes = self.secure_cluster("old", "--backup-interval-ms", "1s", "--backup-keep", "2")
        api, done = Streams(nodes[0]), threading.Event()
        for i in range(20):  # more than a page of streams
            api.append_many({f"idle/{i}/{j}": [j] for j in range(1000)})

        def transfer(node):
            client, sent = Streams(node), []
            while not done.is_set():
                values = {f"{side}/{node.node_id}/{len(sent) % 50}": [len(sent)] for side in ("from", "to")}
                sent.append((client.append_many(values)["appends"][0]["position"], values))
                client.append("window", 0)
            return sent

        api.call("PUT", path("window"), {"retention_records": 2}, 201)
        with ThreadPoolExecutor(3) as pool:
            writers = [pool.submit(transfer, node) for node in nodes]
            try:
                first = max(wait_until(self.backups, 60, "a backup"))
                wait_until(lambda: not (self.target / f"backup-{first + 1:010}").exists()
                           and max(self.target.glob("backup-*[0-9]")).name > f"backup-{first + 2:010}",
                           90, "more backups, and pruning")
                for node in nodes:
                    node.wait_metric("cairn_backup_age_seconds", lambda age: age < 60)
                # Otherwise the last backup might be one without load.
                fcntl.flock(self.enterContext(open(self.target / "lock")), fcntl.LOCK_EX)
            finally:
                done.set()
        expected = api.log_by_stream("idle/")
        end = max(self.backups().values())
        for position, values in (one for writer in writers for one in writer.result()):
            for stream in values if position < end else ():
                expected.setdefault(stream, []).extend(values[stream])
        self.assertGreater(len(expected), 20_000)
        for node in nodes:
            node.kill()
        shutil.rmtree(self.dir / "old")

        nodes = self.secure_cluster("new")
        self.cairn("restore", self.target, "--retry", 60)
        for node in nodes:
            found = Streams(node).log_by_stream()
            self.assertEqual(found.pop("window"), [0, 0])
            self.assertTrue(found == expected)
        # The new cluster must not replace the backups of the old one.
        nodes[0].wait_metric("cairn_backup_failures_total", bool)
        nodes[0].wait_metric("cairn_backup_age_seconds", float("inf"))
        self.assertEqual(nodes[2].stop(), 0)


if __name__ == "__main__":
    main()
