#!/usr/bin/env python3
"""After `cairnd recover --replace` and `cairn restore --replace`, a saved place means what it meant, or is refused."""

import json
import re
import shutil

from harness.backups import BackupCase, fill, wait_cleaned
from harness.case import main, wait_until
from harness.cluster import Cluster
from harness.http import EventStream
from harness.node import STEADY_LEADER, cairn, recover
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import SMALL, DirectoryTarget, store, wait_moved

FAR = 1 << 35


class BreakCase(BackupCase):
    def id_of(self, stream):
        return self.api.get(path(stream, "?consistency=linearizable"))["stream_id"]

    def end(self):
        return self.api.get("/v1/log/records?from=latest&consistency=linearizable")["end_position"]

    def read(self, stream, offset, stream_id, status=200):
        return self.api.get(path(stream, f"/records?from={offset}&stream_id={stream_id}"), status)

    def assert_rolled_back(self, problem, **facts):
        self.assertEqual({name: problem.get(name) for name in ("code", *facts)}, {"code": "rolled-back", **facts})

    def log_from(self, position):
        return [one.get("value") for one in self.api.pages("/v1/log/records?limit=100", "position", position)]


class Recovery(BreakCase):
    def lose(self, write, *flags):
        """The node goes on without what `write` does."""
        self.node.stop()
        shutil.copytree(self.node.directory, self.dir / "survivor")
        self.api = self.start()
        write()
        self.node.kill()
        shutil.rmtree(self.node.directory)
        shutil.move(self.dir / "survivor", self.node.directory)
        said = recover(self.node, *flags)
        self.api = self.start()
        return said

    def test_the_previous_id_is_valid_up_to_the_border(self):
        self.api = self.cluster()
        self.api.append_many({"s": [0, 1, 2], "idle": [0]})
        old, idle = self.id_of("s"), self.id_of("idle")
        self.lose(lambda: self.api.append_many({"s": ["lost"] * 3, "gone": [1]}), "--replace")
        new = self.id_of("s")
        self.assertGreater(new - old, FAR)
        self.assertEqual(self.id_of("idle") - idle, new - old)
        stored = self.api.append("s", 3, Cairn_Expected_Stream_Id=str(old), Cairn_Expected_Offset="3")
        self.assertEqual(stored["stream_id"], new)
        missed = self.api.append("s", 4, 412, Cairn_Expected_Stream_Id=str(old), Cairn_Expected_Offset="4")
        self.assertEqual(missed["stream_id"], new)
        self.api.append_many({"s": [4, 5, 6]})
        self.api.call("PUT", path("s", "/cursors/c"), {"offset": 5, "expected_stream_id": old}, 412)
        for _ in range(2):
            page = self.read("s", 3, old)
            self.assertEqual((page["stream_id"], [one["value"] for one in page["records"]]), (new, [3, 4, 5, 6]))
            self.assert_rolled_back(self.read("s", 4, old, 410), resume_offset=3, stream_id=new)
            self.assert_rolled_back(self.api.get(path("s", f"/records/3?stream_id={old}"), 410), resume_offset=3)
            self.assert_rolled_back(self.read("idle", 2, idle, 410), resume_offset=1)
            self.node.stop()
            self.api = self.start()

        url = path("s", f"/records?from=0&stream_id={old}")
        for last, status in ((f"1.{old}", 200), (f"4.{old}", 410), (f"4.{new}", 200)):
            with EventStream(self.node.http_address, url, last_event_id=last) as events:
                self.assertEqual(events.status, status, last)

        self.lose(lambda: None, "--replace")
        self.assertEqual(self.read("s", 1, old, 410)["code"], "stream-deleted")
        self.assertEqual(self.read("s", 7, new)["stream_id"], self.id_of("s"))

    def test_lost_positions_are_refused_and_stored_ones_go_on(self):
        self.api = self.cluster()
        self.api.append_many({"s": [0, 1]})
        self.api.call("PUT", "/v1/log/cursors/c", {"position": 1}, 200)
        work = Subscription(self.node).create(stream="s")
        # The leader's count of its lag takes a position.
        wait_until(lambda: self.api.get(work.path)["lag_records"] == 2, 60, "the lag is counted")
        old, kept = self.id_of("s"), self.end()
        self.lose(lambda: self.api.append_many({"s": ["lost"] * 3}), "--replace")
        self.assertGreater(self.end(), kept + FAR)
        self.api.append_many({"s": [2, 3]})
        for refused in (self.api.get(f"/v1/log/records?from={kept + 3}", 410),
                        self.api.call("PUT", "/v1/log/cursors/c", {"position": kept + 3}, 410),
                        self.api.call("POST", work.path + "/seek", {"from_position": kept + 3}, 410)):
            self.assert_rolled_back(refused, resume_position=kept)
        self.assertEqual((self.log_from(kept), self.log_from(1)), ([2, 3], [1, 2, 3]))
        self.assertEqual([one["value"] for one in self.api.get("/v1/log/records?last=3")["records"]], [1, 2, 3])
        self.assertEqual([one["value"] for one in self.api.get("/v1/log/records?from=-12")["records"]][-3:], [1, 2, 3])

        work = Subscription(self.node)
        for stream_id, values in ((old, [0, 1]), (self.id_of("s"), [2, 3])):
            lease = work.one(records=10)
            self.assertEqual((lease["stream_id"], [one["value"] for one in lease["records"]]), (stream_id, values))
            work.ack(lease)

        fill(self.api, "large", 8)
        self.api.call("DELETE", path("large"), status=204)
        wait_cleaned(self.api)
        for segment in self.api.get("/v1/log")["segments"]:
            self.api.get(f"/v1/log/records?from={segment['base_position']}")
        self.node.stop()
        self.cairn("verify", self.node.directory)
        self.api = self.start()
        self.assertEqual(self.log_from(0)[:4], [0, 1, 2, 3])

    def test_a_second_break_or_a_move_names_the_subscriptions_whose_keys_change(self):
        self.api = self.cluster()
        self.api.append("s", 0)
        old = self.id_of("s")
        for name in ("finished", "leased", "unread"):
            Subscription(self.node, name).create(stream="s")
        self.assertNotIn("idempotency", self.lose(lambda: None, "--replace"))
        Subscription(self.node, "finished").drain()
        Subscription(self.node, "leased").one()
        self.api.append("s", 1)
        warning = rf": '?leased'?, '?unread'?\. .*idempotency.* lower by {self.id_of('s') - old}"
        self.cairn("backup", self.target)
        self.assertRegex(self.lose(lambda: None, "--replace"), warning)
        self.cluster()
        for flags in ((), ("--keep-ids",)):
            said = self.cairn("restore", self.target, "--replace", "--dry-run", *flags).stderr.decode()
            self.assertRegex(said, warning)

    def test_offsets_of_durable_streams(self):
        self.api = self.cluster()
        self.api.call("PUT", "/v1/stream/d", [0])
        offsets = [self.api.call("POST", "/v1/stream/d", 1).headers["stream-next-offset"]]
        self.lose(lambda: offsets.append(self.api.call("POST", "/v1/stream/d", 9).headers["stream-next-offset"]),
                  "--replace")
        after = self.api.call("POST", "/v1/stream/d", 2).headers["stream-next-offset"]
        self.assertEqual(self.api.get(f"/v1/stream/d?offset={offsets[0]}"), [2])
        self.assert_rolled_back(self.api.get(f"/v1/stream/d?offset={offsets[1]}", 410))
        self.assertGreater(after, offsets[1])
        self.assertEqual(self.api.call("PUT", "/v1/stream/f", Stream_Forked_From="/v1/stream/d",
                                       Stream_Fork_Offset=offsets[0]).status, 201)
        end = self.api.call("POST", "/v1/stream/f", 7).headers["stream-next-offset"]
        self.assertEqual([self.api.get(f"/v1/stream/f?offset={at}") for at in ("-1", offsets[0], end)],
                         [[0, 1, 7], [7], []])

    def test_without_the_flag_and_below_the_version_it_warns(self):
        for args, flags in (((), ()), (("--max-cluster-version", "17"), ("--replace",))):
            self.api = self.cluster(*args)
            self.api.append("s", 0)
            old = self.id_of("s")
            self.assertIn("SKIP", self.lose(lambda: None, *flags))
            self.assertEqual(self.id_of("s"), old)
            self.assertLess(self.end(), 100)

    def test_a_bucket_has_the_records_on_both_sides_and_the_ids(self):
        target = DirectoryTarget(self.dir / "bucket")
        self.api = self.cluster()
        self.node.args = [*SMALL, "--history-target", target.name]
        self.node.stop()
        self.api = self.start()
        wait_moved([self.node], store(self.node, {"s": list(range(20))}))
        self.lose(lambda: None, "--replace")
        self.cairn("history", "takeover")
        wait_moved([self.node], store(self.node, {"s": list(range(20, 40))}))
        before, new = self.api.values("s"), self.id_of("s")
        self.assertEqual(self.api.log_by_stream(), {"s": before})
        self.node.stop()
        self.api = self.cluster()
        self.cairn("restore", "--history", target.name, "--replace")
        restored = self.api.values("s")
        self.assertEqual(restored, before[:len(restored)])
        self.assertEqual(self.read("s", 0, new)["stream_id"], self.id_of("s"))

    def test_the_uncommitted_records_of_a_leader_are_kept_beyond_the_border(self):
        with Cluster(self.dir, 3, STEADY_LEADER) as cluster:
            cluster.start()
            survivor, others = cluster.wait_leader(), cluster.followers()
            self.api = Streams(survivor)
            self.api.append_many({"s": [0, 1], "idle": [0]})
            for stream in ("s", "idle"):
                work = Subscription(survivor, f"of-{stream}").create(stream=stream)
                work.wait_for(lag_records=len(self.api.values(stream)))  # the count takes a position
            old, idle, committed = self.id_of("s"), self.id_of("idle"), self.end()
            for node in others:
                node.pause()
            self.assertGreaterEqual(self.api.call("POST", path("s", "/records"), 2).status, 500)
            for node in (survivor, *others):
                node.kill()
            said = recover(survivor, "--replace")
            self.assertIn(f"revert these to position {committed}", said)
            self.api = Streams(survivor.start())
            self.assertEqual(self.api.values("s"), [0, 1, 2])
            self.assert_rolled_back(self.read("s", 3, old, 410), resume_offset=2)
            self.read("idle", 1, idle)
            self.assert_rolled_back(self.api.get(f"/v1/log/records?from={committed + 50}", 410),
                                    resume_position=committed)
            self.assertEqual(self.log_from(committed), [2])
            self.assertIn("keys in these subscriptions: of-s\n", said)

    def test_a_reader_does_not_skip_a_tail_that_a_later_leader_has_replaced(self):
        with Cluster(self.dir, 3, STEADY_LEADER) as cluster:
            cluster.start()
            survivor, others = cluster.wait_leader(), cluster.followers()
            self.api = Streams(survivor)
            self.api.append("s", "first")
            committed = self.end()
            for node in others:
                node.pause()
            self.assertGreaterEqual(self.api.append_many({"s": range(10)}, None).status, 500)
            for node in (survivor, *others):
                node.kill()
            recover(survivor, "--replace")
            self.api = Streams(survivor.start())
            self.assertEqual(self.log_from(committed), list(range(10)))
            # The other two could have elected a leader, and shown other records at these positions.
            for saved in (committed + 10, committed + 1):
                self.assert_rolled_back(self.api.get(f"/v1/log/records?from={saved}", 410), resume_position=committed)
            tail = [one["position"] for one in self.api.log(limit=3)[1:]]
            self.assertGreater(tail[0], committed + FAR)
            self.assertEqual([self.log_from(position) for position in tail], [list(range(i, 10)) for i in range(10)])

    def test_a_standby_has_no_record_that_another_leader_could_replace(self):
        with Cluster(self.dir, 2, STEADY_LEADER) as cluster:
            cluster.start()
            leader, (follower,) = cluster.wait_leader(), cluster.followers()
            standby = cluster.make()
            standby.args = [*standby.args, "--standby"]
            self.api = Streams(standby.start())
            self.api.append_many({"s": [0, 1]})
            old = self.id_of("s")
            follower.pause()
            self.assertGreaterEqual(Streams(leader).call("POST", path("s", "/records"), 2).status, 500)
            for node in (leader, follower, standby):
                node.kill()
            self.assertNotIn("revert these", recover(standby, "--replace"))
            self.api = Streams(standby.start())
            self.assertEqual(self.api.values("s"), [0, 1])
            self.read("s", 2, old)
            self.assert_rolled_back(self.read("s", 3, old, 410), resume_offset=2)

    def test_a_new_member_gets_the_break(self):
        with Cluster(self.dir, 2) as cluster:
            cluster.start()
            first, second = cluster
            self.api = Streams(first)
            self.api.append_many({"s": [0, 1]})
            old = self.id_of("s")
            for node in (first, second):
                node.kill()
            cluster.forget(second)
            recover(first, "--replace")
            self.api = Streams(first.start())
            self.api.append_many({"s": [2, 3]})
            self.api = Streams(cluster.make().start())
            self.assertEqual(self.api.values("s"), [0, 1, 2, 3])
            self.assert_rolled_back(self.read("s", 3, old, 410), resume_offset=2)
            for replica in Streams(first).get("/v1/log")["replicas"]:
                self.assertLess(replica["lag"] or 0, 100)
            self.assertLess(first.metric('cairn_log_appended_records_total{log="default"}'), 1000)


class Restore(BreakCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster()
        for value in range(20):
            self.api.append("ab"[value % 2], value)
        self.api.append("default", 20)
        self.positions = [one["position"] for one in self.api.log()]
        self.ids = {name: self.id_of(name) for name in ("a", "default")}
        self.cairn("backup", self.target)

    def locate(self, position, *flags):
        done = self.cairn("restore", self.target, "--locate", position, *flags)
        return int(done.stdout), done.stderr.decode()

    def test_old_places_are_refused_or_translated(self):
        self.api = self.restored("--replace")
        self.api.append("a", "new")
        self.assertGreater(self.api.log()[0]["position"], FAR)
        self.assertEqual(self.log_from(0), [*range(21), "new"])
        problem = self.api.get(f"/v1/log/records?from={self.positions[5]}", 410)
        self.assert_rolled_back(problem, resume_position=None)
        self.assertIn("--locate", problem["detail"])
        position, said = self.locate(self.positions[5])
        self.assertEqual(self.log_from(position), [*range(5, 21), "new"])
        self.assertNotIn("ahead", said)
        self.assertEqual(self.locate(position)[0], position)
        position, said = self.locate(self.positions[-1] + 50)
        self.assertEqual(self.log_from(position), ["new"])
        self.assertIn("ahead", said)
        for name, border in (("a", 10), ("default", 1)):
            self.assertGreater(self.read(name, border, self.ids[name])["stream_id"], FAR)
            self.assert_rolled_back(self.read(name, border + 1, self.ids[name], 410), resume_offset=border)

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
        position, _ = self.locate(self.positions[1], "--skip-existing")  # it has seen only a record of "a"
        self.assertEqual(self.log_from(position)[0], "new")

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
            found = json.loads(self.cairn("restore", self.target, "--locate", position, "-o", "json").stdout)
            self.assertEqual(found["missed_deletions"], names)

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
        self.api = self.restored()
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

    def test_a_backup_between_two_breaks(self):
        self.api = self.restored("--replace")
        first, end = self.id_of("a"), self.end()
        self.target = self.dir / "second"
        self.cairn("backup", self.target)
        self.api = self.restored()
        self.assertEqual(self.id_of("a"), first)
        self.api = self.restored("--replace")
        self.assertGreater(self.id_of("a"), first + FAR)
        self.assertGreater(self.end(), end + FAR)
        self.read("a", 10, first)
        self.assertEqual(self.read("a", 1, self.ids["a"], 410)["code"], "stream-deleted")
        self.api.get(f"/v1/log/records?from={end}", 410)
        self.assertIn("earlier restore", self.cairn("restore", self.target, "--locate", 5, code=1).stderr.decode())

    def test_a_removal_from_before_the_restore_keeps_its_position(self):
        self.api = self.cluster()
        self.api.call("PUT", "/v1/log/cursors/c", {"position": 0}, 200)  # it takes a position
        self.api.call("PATCH", "/v1/settings", {"retention_ms": 86_400_000}, 200)
        self.cairn("restore", self.target, "--replace")
        (removal,) = self.api.get("/v1/removals")["removals"]
        self.assertTrue(0 < removal["position"] < FAR, removal)
        said = self.cairn("undo", "--position", removal["position"], "--as", "old/", code=1).stderr.decode()
        self.assertIn("no removal of a stream", said)  # no record has expired

    def test_keep_ids(self):
        self.api = self.restored("--replace", "--keep-ids")
        self.api.append("a", "new")
        self.assertEqual(self.read("a", 11, self.ids["a"])["stream_id"], self.ids["a"])
        self.api.get("/v1/log/records?from=3", 410)
        self.cairn("restore", self.target, "--keep-ids", code=2)

    def test_a_resumed_restore_breaks_once_and_its_readers_wait(self):
        fill(self.api, "a", 12)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        process = self.spawn("restore", self.target, "--replace", "--rate", "4MB")
        wait_until(lambda: self.api.get(path("a", "/records/0"), None).status == 200, 60, "a record is back")
        process.kill()
        first = self.id_of("a"), self.api.log()[0]["position"]
        self.read("a", 3, self.ids["a"], 503)
        self.cairn("restore", self.target, "--locate", 3, code=1)
        self.cairn("restore", self.target, "--replace", "--keep-ids", code=1)
        self.cairn("restore", self.target, "--replace")
        self.assertEqual((self.id_of("a"), self.api.log()[0]["position"]), first)
        self.assertLess(self.end() - first[1], 1000)
        self.read("a", 3, self.ids["a"])

    def test_other_restores_warn_and_a_cluster_in_use_takes_no_break(self):
        end = self.end()
        self.cairn("restore", self.target, "--replace", "--as", "copy/", code=1)
        step = b"\x0a\x01m\x12\x00\x18\x80\x80\x80\x80\x01"
        self.assertEqual([self.api.http.request("POST", "/v1/restore/break", {}, body).status for body in (step, b"x")],
                         [409, 400])
        self.assertLess(self.end() - end, 10)
        self.api = self.cluster()
        self.cairn("restore", self.target, "--locate", 3, code=1)
        self.assertRegex(self.cairn("restore", self.target).stderr.decode(), "warning: readers with saved .* --replace")
        self.assertLess(self.end(), 100)

    def test_three_nodes(self):
        with Cluster(self.dir) as cluster:
            cluster.start()
            done = cairn("--server", "%s:%d" % cluster.followers()[0].http_address, "restore", self.target, "--replace")
            self.assertEqual(done.returncode, 0, done.stderr)
            cluster.wait_leader().kill()
            for node in cluster.live():
                self.api = Streams(node)
                wait_until(lambda: self.api.get("/v1/streams?consistency=linearizable", None).status == 200, 60,
                           "a leader")
                self.assertEqual(self.log_from(0), list(range(21)))
                self.assert_rolled_back(self.read("a", 11, self.ids["a"], 410), resume_offset=10)


if __name__ == "__main__":
    main()
