#!/usr/bin/env python3
"""After `cairnd recover --replace` and `cairn restore --replace`, a saved place means what it meant, or is refused."""

import shutil

from harness.backups import fill, wait_cleaned
from harness.breaks import BreakCase, RestoreCase
from harness.case import main, wait_until
from harness.cluster import Cluster
from harness.http import EventStream
from harness.node import STEADY_LEADER, cairn, recover
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import SMALL, DirectoryTarget, store, wait_moved

FAR = 1 << 35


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


class Restore(RestoreCase):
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
