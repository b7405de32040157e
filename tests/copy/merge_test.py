#!/usr/bin/env python3
"""Places return with an undo, and `cairn undo --merge` takes a name that is in use."""

import re
import shlex
import time

from harness.backups import BackupCase, cursors, fill
from harness.case import main, wait_until
from harness.cluster import Cluster
from harness.commands import ReadsStderr
from harness.streams import Streams, path
from harness.subscriptions import Subscription


class MergeCase(ReadsStderr, BackupCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster()

    def delete(self, name):
        time.sleep(0.002)  # a copy is known by a time before the removal
        self.api.call("DELETE", path(name), status=204)

    def set_cursor(self, stream, name, offset, status=200):
        self.api.call("PUT", path(stream, f"/cursors/{name}"), {"offset": offset}, status)

    def finish(self, work, count):
        for _ in range(count):
            work.ack(work.one())


class Listing(MergeCase):
    def test_only_removals_whose_records_are_back_are_marked_as_undone(self):
        for name in ("plain", "copied", "merged"):
            self.api.append_many({name: [0, 1]})
            self.api.call("POST", path(name, "/trim"), {"before_offset": 1}, 200)
            self.delete(name)
        self.api.append("merged", 2)
        for words in (["plain"], ["copied", "--as", "old"], ["merged", "--merge"]):
            self.cairn("undo", *words)
        self.node.stop()
        listed = self.start().get("/v1/removals?consistency=linearizable")["removals"]
        self.assertEqual([(one["stream"], one["kind"]) for one in listed if one.get("undone")],
                         [("merged", "delete"), ("merged", "delete"), ("plain", "delete")])  # a merge deletes too
        self.assertEqual(self.cairn("undo").stdout.count(b"(undone)"), 3)


class Places(MergeCase):
    def test_a_worker_gets_only_what_was_unfinished(self):
        self.api.append_many({"jobs/a": list(range(10))})
        ordered = Subscription(self.node, "ordered").create(stream="jobs/a")
        loose = Subscription(self.node, "loose").create(prefix="jobs/", order="none")
        unstarted = Subscription(self.node, "unstarted").create(prefix="jobs/", from_position=3)
        self.finish(ordered, 7)
        leases = loose.pull(leases=10)
        loose.ack(*(one for one in leases if one["records"][0]["value"] not in (2, 5)))
        self.api.append_many({"jobs/a": [10, 11], "jobs/b": ["b"]})
        start = [one["value"] for one in self.api.log() if one["position"] == 3][0]
        self.delete("jobs/a")
        self.assertNotIn("again", self.said("undo", "jobs/a"))
        self.api.append("jobs/a", 12)
        ordered.wait_for(lag_records=6)
        self.node.stop()
        self.start()
        ordered, loose, unstarted = (Subscription(self.node, name) for name in ("ordered", "loose", "unstarted"))
        self.assertEqual(ordered.drain(), {"jobs/a": [7, 8, 9, 10, 11, 12]})
        self.assertEqual({name: sorted(values) for name, values in loose.drain().items()},
                         {"jobs/a": [2, 5, 10, 11, 12], "jobs/b": ["b"]})
        self.assertEqual(unstarted.drain(), {"jobs/a": list(range(start, 13)), "jobs/b": ["b"]})
        self.assertEqual(ordered.describe()["lag_records"], 0)

    def test_a_backup_keeps_the_passing_over(self):
        self.api.append_many({"s": [0, 1, 2]})
        work = Subscription(self.node).create(stream="s")
        self.finish(work, 2)
        self.delete("s")
        self.cairn("undo", "s")
        self.cairn("backup", self.target)
        self.restored()
        self.assertEqual(Subscription(self.node).drain(), {"s": [2]})

    def test_an_unknown_place_gets_everything_with_a_warning(self):
        self.api.append_many({"s": [0, 1]})
        moved = Subscription(self.node, "moved").create(stream="s")
        kept = Subscription(self.node, "kept").create(stream="s")
        self.assertEqual((moved.drain(), kept.drain()), ({"s": [0, 1]},) * 2)
        self.delete("s")
        moved.call("POST", "/seek", {"from": "latest"})
        said = self.said("undo", "s")
        self.assertIn("moved", said)
        self.assertNotIn("kept", said)
        self.assertEqual((moved.drain(), kept.drain()), ({"s": [0, 1]}, {}))


class Choices(MergeCase):
    def recreate(self, name):
        self.api.append_many({name: [0, 1]})
        self.delete(name)
        self.api.append_many({name: [2, 3]})

    def offered(self, *words):
        """The commands that a refused undo prints, the one for the earlier removal first."""
        before = self.api.log()
        said = self.said("undo", *words, code=1)
        self.assertEqual(self.api.log(), before)
        return [shlex.split(line) for line in re.findall(r"cairn (undo \S+ --position .*)", said)]

    def test_the_retention_of_a_recreated_stream_does_not_hide_the_deletion(self):
        self.recreate("u/s")
        self.cairn("streams", "set", "u/s", "--retention-ms", "7d")
        self.assertRegex(self.said("undo", "u/s", code=1), "--merge.*--as")
        copies = self.offered("--prefix", "u/", "--since", "10m", "--as", "old/")
        for command, values in zip(copies, ([0, 1], [2, 3]), strict=True):
            self.cairn(*command)
            self.assertEqual(self.api.values("old/s"), values)
            self.delete("old/s")
        deletion, retention = self.offered("u/s", "--merge")
        self.assertEqual(self.offered("--prefix", "u/", "--since", "10m", "--merge"), [deletion, retention])
        self.cairn(*retention, "--dry-run")
        self.cairn(*deletion)
        self.assertEqual(self.api.values("u/s"), [0, 1, 2, 3])

    def test_a_trim_of_a_recreated_stream_needs_a_position_until_the_deletion_is_undone(self):
        self.recreate("s")
        self.cairn("streams", "trim", "s", "--before", 1)
        self.assertIn("earlier removal", self.said("undo", "s", "--as", "copy"))
        self.assertEqual(self.api.values("copy"), [2, 3])
        deletion, trim = self.offered("s", "--merge")
        self.cairn(*trim)
        self.cairn(*deletion)
        self.cairn("streams", "trim", "s", "--before", 3)
        self.cairn("undo", "s", "--merge")
        self.assertEqual(self.api.values("s"), [0, 1, 2, 3])

    def test_a_harmless_retention_does_not_hide_an_earlier_loss_of_the_same_stream(self):
        for name, flag in (("trim", "--before"), ("set", "--retention-records")):
            self.api.append_many({name: [0, 1]})
            self.cairn("streams", name, name, flag, 1)
            for age in ("30d", "7d"):
                self.cairn("streams", "set", name, "--retention-ms", age)
            loss, _ = self.offered(name, "--merge")
            self.cairn(*loss)
            self.assertEqual(self.api.values(name), [0, 1])

    def test_removals_that_took_no_record_need_no_position(self):
        self.cairn("streams", "create", "s")
        self.delete("s")
        self.api.append("s", 0)
        for age in (9_000_000, 8_000_000):
            self.cairn("streams", "set", "s", "--retention-ms", age)
        self.cairn("undo", "s", "--merge")
        self.assertEqual(self.api.get(path("s"))["settings"]["retention_ms"], 9_000_000)

    def test_a_harmless_retention_of_the_cluster_does_not_hide_a_deletion(self):
        self.recreate("s")
        self.cairn("settings", "set", "retention_ms", "30d")
        self.cairn("undo", "s", "--merge")
        self.assertEqual(self.api.values("s"), [0, 1, 2, 3])


class Merges(MergeCase):
    def test_the_new_records_follow_the_old_ones(self):
        self.cairn("streams", "create", "s", "--retention-bytes", "1GB")
        self.api.append_many({"s": [0, 1, 2, 3]})
        work = Subscription(self.node).create(stream="s")
        self.finish(work, 3)
        self.set_cursor("s", "both", 2)
        self.delete("s")
        self.api.append_many({"s": ["trimmed", 4, 5, 6]})
        self.finish(work, 2)
        self.set_cursor("s", "both", 3)
        self.set_cursor("s", "new", 2)
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        position = self.api.get("/v1/removals")["removals"][1]["position"]
        self.assertRegex(self.said("undo", "s", "--position", position, code=1), "--merge.*--as")
        self.cairn("undo", "s", "--position", position, "--merge", "--dry-run")
        self.assertEqual(self.api.values("s"), [4, 5, 6])
        self.assertIn("stored twice", self.said("undo", "s", "--position", position, "--merge"))
        self.assertEqual(self.api.append("s", 7)["offset"], 7)
        self.assertEqual(self.api.values("s"), list(range(8)))
        self.assertEqual(cursors(self.api, "s"), {"both": 2, "new": 5})
        self.assertEqual(self.api.get(path("s"))["settings"]["retention_bytes"], 10**9)
        self.assertEqual(work.drain(), {"s": [3, 5, 6, 7]})
        for flags in ((), ("--position", position)):
            self.assertIn("already", self.said("undo", "s", "--merge", *flags, code=1))
        self.assertEqual(self.api.values("s"), list(range(8)))

    def test_after_a_trim_or_a_retention_no_offset_changes(self):
        for name, mistake in (("trim", ("POST", "/trim", {"before_offset": 4})),
                              ("retention", ("PATCH", "", {"retention_records": 2}))):
            self.api.append_many({name: list(range(6))})
            work = Subscription(self.node, name).create(stream=name)
            self.finish(work, 2)
            self.set_cursor(name, "passed", 1)
            self.set_cursor(name, "ahead", 5)
            self.api.call(mistake[0], path(name, mistake[1]), mistake[2], 200)
            self.assertEqual(work.drain(), {name: [4, 5]})
            self.set_cursor(name, "passed", 6)
            self.set_cursor(name, "ahead", 6)
            self.cairn("undo", name, "--merge")
            self.api.append(name, 6)
            self.assertEqual(self.api.values(name), list(range(7)))
            self.assertEqual(cursors(self.api, name), {"passed": 1, "ahead": 6})
            self.assertEqual(work.drain(), {name: [2, 3, 6]})

    def test_after_a_retention_it_names_the_subscriptions_that_may_repeat_finished_work(self):
        self.api.append_many({"s": [0, 1]})
        busy, stopped = (Subscription(self.node, name).create(stream="s") for name in ("busy", "stopped"))
        busy.drain()
        self.api.call("PATCH", path("s"), {"retention_records": 1}, 200)
        self.assertNotIn("'busy'", self.said("undo", "s", "--merge", "--dry-run"))
        for value in (2, 3, 4):
            self.api.append("s", value)
            self.finish(busy, 1)
        printed = [self.said("undo", "s", "--merge", *flags) for flags in (["--dry-run"], [])]
        self.assertEqual((busy.drain(), stopped.drain()), ({"s": [2, 3]}, {"s": [0, 1, 2, 3, 4]}))
        for said in printed:
            self.assertRegex(said, "warning: .*'busy'.* again")

    def test_it_names_them_too_if_the_usual_retention_has_passed_a_trim(self):
        self.api.call("PUT", path("s"), {"retention_records": 2}, 201)
        self.api.append_many({"s": [0, 1]})
        work = Subscription(self.node).create(stream="s")
        work.drain()
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        self.assertNotIn("'work'", self.said("undo", "s", "--merge", "--dry-run"))
        self.api.append_many({"s": [2, 3]})
        work.drain()
        self.api.call("PATCH", path("s"), {"retention_records": 100}, 200)
        said = self.said("undo", "s", "--merge")
        self.assertEqual(work.drain(), {"s": [1]})
        self.assertRegex(said, "warning: .*'work'.* again")

    def test_the_hint_after_a_removal_names_it_where_it_works(self):
        self.api.append_many({"s": [0, 1], "default": [0, 1]})
        self.assertIn("--merge", self.said("streams", "trim", "s", "--before", 1))
        self.assertIn("--merge", self.said("streams", "delete", "s"))
        self.assertNotIn("--merge", self.said("streams", "trim", "default", "--before", 1))

    def test_a_prefix_with_free_and_taken_names(self):
        self.api.append_many({"u/free": [0], "u/taken": [0], "u/back": [0], "u/other": [0]})
        for name in ("u/free", "u/taken", "u/back"):
            self.delete(name)
        self.cairn("undo", "u/back")
        self.api.append("u/taken", 1)
        self.assertRegex(self.said("undo", "--prefix", "u/", "--since", "10m", "--merge"), "skipped.*u/back")
        self.cairn("undo", "--prefix", "u/", "--since", "10m", "--merge", code=1)
        self.assertEqual([self.api.values("u/" + name) for name in ("free", "taken", "back", "other")],
                         [[0], [0, 1], [0], [0]])

    def test_refusals_change_nothing(self):
        self.api.call("PUT", "/v1/stream/typed", [0])
        self.api.call("PUT", "/v1/stream/forked", [0])
        self.api.append_many({"default": [0, 1], "twice": [0, 1]})
        for name in ("default", "twice"):
            self.api.call("POST", path(name, "/trim"), {"before_offset": 1}, 200)
        position = self.api.get("/v1/removals")["removals"][0]["position"]
        for name in ("typed", "forked", "twice"):
            self.delete(name)
        self.api.append_many({"typed": [1], "twice": [2]})
        self.api.call("PUT", "/v1/stream/forked", [1])
        self.api.call("PUT", "/v1/stream/fork", Stream_Forked_From="/v1/stream/forked")
        self.api.call("PUT", "/v1/stream/held", [0])
        self.api.call("PUT", "/v1/stream/child", Stream_Forked_From="/v1/stream/held")
        self.api.call("DELETE", "/v1/stream/held", status=204)
        self.api.append_many({"held": [0, 1]})
        self.api.call("POST", path("held", "/trim"), {"before_offset": 1}, 200)
        trim = self.api.get("/v1/removals")["removals"][0]["position"]
        before = self.api.log()
        for words, why in ((["typed"], "content types"), (["forked"], "fork"), (["default"], "cannot be deleted"),
                           (["twice", "--position", position], "deleted later"), (["none"], "no removal"),
                           (["held"], "fork"), (["held", "--position", trim], "fork")):
            self.assertIn(why, self.said("undo", *words, "--merge", code=1))
        for flag in (["--as", "x"], ["--with-later"], ["--skip-existing"], ["--no-retention"], ["--accept-gaps"]):
            self.cairn("undo", "twice", "--merge", *flag, code=2)
        self.assertEqual(self.api.log(), before)

        self.api = self.cluster("--max-cluster-version", "17")
        self.api.append("s", 0)
        self.delete("s")
        self.api.append("s", 1)
        self.assertIn("cluster version 18", self.said("undo", "s", "--merge", code=1))

    def interrupt(self):
        """Returns the values that the merge must end with."""
        fill(self.api, "s", 12)
        values = [*self.api.values("s"), "live"]
        self.delete("s")
        self.api.append("s", "live")
        self.set_cursor("s", "c", 1)
        process = self.spawn("undo", "s", "--merge", "--rate", "4MB")
        wait_until(lambda: self.api.get(path("s", "/records/1"), None).status == 200, 60, "old records are back")
        process.kill()
        return values

    def test_an_unfinished_merge_is_named_before_the_choice_for_another_stream(self):
        values = self.interrupt()
        self.api.append_many({"s2": [0, 1]})
        self.cairn("streams", "trim", "s2", "--before", 1)
        self.cairn("streams", "set", "s2", "--retention-ms", "7d")
        self.assertIn("cairn undo s --merge", self.said("undo", "--prefix", "s", "--since", "10m", "--merge", code=1))
        self.cairn("undo", "s", "--merge")
        self.assertEqual(self.api.values("s"), values)

    def test_a_point_inside_a_merge_is_not_restored_as_whole(self):
        self.api.append_many({"s": [0, 1]})
        self.delete("s")
        self.api.append("s", "live")
        time.sleep(0.002)  # a copy is known by its older times
        self.cairn("undo", "s", "--merge")
        self.cairn("backup", self.target)
        inside = self.api.log()[-1]["position"]
        self.cluster()
        self.assertIn("only a part", self.said("restore", self.target, "--before-position", inside, code=1))

    def test_a_point_before_the_first_copied_record_is_a_doubt_only_in_a_merge(self):
        points = {}
        for name in ("undone", "deleted", "trimmed"):
            self.api.append_many({name: [0, 1]})
            if name == "trimmed":
                self.api.call("POST", path(name, "/trim"), {"before_offset": 1}, 200)
            else:
                self.delete(name)
            if name == "deleted":
                self.api.append(name, "live")
            time.sleep(0.002)  # a copy is known by its older times
            self.cairn("undo", name, "--merge")
            points[name] = self.api.log()[-len(self.api.values(name))]["position"]
        self.delete("deleted")
        after = self.api.append("other", 0)["position"]
        self.cairn("backup", self.target)
        self.cluster()
        for name in ("deleted", "trimmed"):
            self.assertRegex(self.said("restore", self.target, "--before-position", points[name], code=1),
                             f"a merge had begun.*{name}")
        for point in (points["undone"], after):
            self.cairn("restore", self.target, "--before-position", point, "--dry-run")

    def test_it_says_first_who_repeats_work_and_which_settings_return(self):
        for name in ("deleted", "trimmed"):
            self.api.call("PUT", path(name), {"retention_records": 3}, 201)
            self.api.append_many({name: [0, 1]})
        self.set_cursor("deleted", "billing", 1)
        self.delete("deleted")
        self.api.append("deleted", 2)
        self.set_cursor("deleted", "billing", 1)
        self.assertRegex(self.said("undo", "deleted", "--merge", "--dry-run"), "go back.*billing.*\n.*old retention")
        self.api.call("POST", path("trimmed", "/trim"), {"before_offset": 1}, 200)
        self.api.call("PATCH", path("trimmed"), {"retention_records": 100}, 200)
        self.cairn("undo", "trimmed", "--merge")
        self.assertEqual(self.api.get(path("trimmed"))["settings"]["retention_records"], 100)

    def test_it_names_a_cursor_that_had_read_all_old_records(self):
        for values, places in (([0, 1], {"billing": 2, "idle": 2}), ([2, 3, 4], {"billing": 3, "idle": 0, "new": 3})):
            if values[0]:
                self.delete("s")
            self.api.append_many({"s": values})
            for name, offset in places.items():
                self.set_cursor("s", name, offset)
        self.assertRegex(self.said("undo", "s", "--merge"), "go back[^:]*: 'billing'\n")
        self.assertEqual(cursors(self.api, "s"), {"billing": 2, "idle": 2, "new": 5})

    def write_keys(self, *records):
        self.api.call("POST", "/v1/append", {"appends": [{"stream": "s", "records": records}]}, 201)

    def test_a_purge_after_a_trim_of_all_records_refuses_it(self):
        self.api.call("PUT", path("s"), {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 0}, 201)
        self.write_keys({"key": "gone", "value": 0})
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        self.write_keys({"key": "gone", "tombstone": True})
        wait_until(lambda: self.api.append("s", 1, Cairn_Key="other") and self.api.get(path("s"))["purged_offset"] > 1,
                   60, "a purge")
        self.assertIn("deleted keys could come back", self.said("undo", "s", "--merge", code=1))
        self.assertIn("deleted keys may come back", self.said("undo", "s", "--as", "t", "--with-later", code=1))
        self.cairn("undo", "s", "--as", "t")
        self.assertEqual(self.api.values("t"), [0])

    def test_the_deletions_of_a_compacted_stream_are_merged_newest_first(self):
        for record in ({"value": 0}, {"tombstone": True}):
            self.api.call("PUT", path("s"), {"compact": True}, 201)
            self.write_keys({"key": "gone", **record})
            self.delete("s")
        self.write_keys({"key": "other", "value": 1})
        second, first = (["undo", "s", "--merge", "--position", one["position"]]
                         for one in self.api.get("/v1/removals")["removals"])
        self.assertIn("in between", self.said(*first, code=1))
        for words in (second, first):
            self.assertNotIn("deleted keys", self.said(*words))
        records = self.api.get(path("s", "/records?from=0"))["records"]
        self.assertEqual([(one["key"], "tombstone" in one) for one in records[-2:]], [("gone", True), ("other", False)])

    def delete_table(self):
        self.api.call("PUT", path("s"), {"compact": True}, 201)
        self.write_keys({"key": "gone", "value": 0})
        self.delete("s")

    def let_expire(self, name):
        """The stream comes with a tombstone, and goes without a removal."""
        self.api.call("PUT", "/v1/defaults", {"prefix": name, "settings": {"compact": True, "expire_ms": 1000}}, 200)
        tombstone = {"key": "gone", "tombstone": True}
        self.api.call("POST", "/v1/append", {"appends": [{"stream": name, "records": [tombstone]}]}, 201)
        wait_until(lambda: not self.api.get(f"/v1/streams?prefix={name}")["streams"], 120, "the expiry")
        self.api.call("PUT", "/v1/defaults", {"prefix": name, "settings": {"expire_ms": 0}}, 200)

    def test_a_stream_in_between_that_has_expired_refuses_it(self):
        self.delete_table()
        self.let_expire("s")
        self.write_keys({"key": "other", "value": 1})
        self.assertIn("cannot be brought back", self.said("undo", "s", "--merge", code=1))
        self.assertEqual(self.api.values("s"), [1])
        self.cairn("undo", "s", "--as", "t")
        self.assertEqual(self.api.values("t"), [0])

    def test_other_names_and_an_empty_stream_in_between_do_not_refuse_it(self):
        self.delete_table()
        position = self.api.get("/v1/removals")["removals"][0]["position"]
        self.let_expire("s2")
        self.api.call("PUT", path("s"), {}, 201)
        self.delete("s")
        self.write_keys({"key": "other", "value": 1})
        self.cairn("undo", "s", "--merge", "--position", position)
        self.assertEqual(self.api.values("s"), [0, 1])

    def test_a_stream_in_between_is_found_behind_the_retention_of_the_cluster(self):
        self.api.call("PATCH", "/v1/settings", {"retention_ms": 1000}, 200)
        names = ("s", "direct")
        for name in names:
            self.api.call("PUT", path(name), {"compact": True}, 201)
            self.api.append(name, 0, Cairn_Key="gone")
            self.delete(name)
        self.let_expire("s")
        for name in names:
            self.api.call("PUT", path(name), {"compact": True}, 201)
            self.api.append(name, 1, Cairn_Key="other")
        end = self.api.get("/v1/log")["next_position"]
        wait_until(lambda: self.api.append("filler", 0) and self.api.get("/v1/log")["first_position"] >= end, 120,
                   "the cluster's retention")
        self.assertIn("cannot be brought back", self.said("undo", "s", "--merge", code=1))
        self.cairn("undo", "direct", "--merge")
        self.assertEqual(self.api.values("direct"), [0, 1])

    def test_a_stream_in_between_that_an_earlier_merge_has_passed_over_refuses_it(self):
        self.delete_table()
        for record in ({"key": "other", "value": 1}, {"key": "gone", "tombstone": True}):
            self.write_keys(record)
            self.delete("s")
        self.write_keys({"key": "other", "value": 2})
        _, second, first = (["undo", "s", "--merge", "--position", one["position"]]
                            for one in self.api.get("/v1/removals")["removals"])
        self.cairn(*second)
        self.assertIn("in between", self.said(*first, code=1))

    def test_purged_tombstones_refuse_it(self):
        def write(**record):
            self.api.call("PUT", path("s"), {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 0}, 201)
            records = [{"key": "gone", **record}, {"key": "other", "value": 1}]
            self.api.call("POST", "/v1/append", {"appends": [{"stream": "s", "records": records}]}, 201)

        write(value=0)
        self.delete("s")
        write(tombstone=True)
        wait_until(lambda: self.api.append("s", 2, Cairn_Key="other") and self.api.get(path("s"))["purged_offset"], 60,
                   "a purge")
        self.assertIn("purged tombstones", self.said("undo", "s", "--merge", code=1))

    def test_a_trimmed_tombstone_refuses_it_until_the_trim_is_merged(self):
        def write(**record):
            self.api.call("PUT", path("s"), {"compact": True}, 201)
            records = [{"key": "gone", **record}, {"key": "other", "value": 1}]
            self.api.call("POST", "/v1/append", {"appends": [{"stream": "s", "records": records}]}, 201)

        write(value=0)
        self.delete("s")
        deletion = ["undo", "s", "--merge", "--position", self.api.get("/v1/removals")["removals"][0]["position"]]
        write(tombstone=True)
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        self.assertIn("deleted keys could come back", self.said(*deletion, code=1))
        trim = next(one for one in self.api.get("/v1/removals")["removals"] if one["kind"] == "trim")
        self.cairn("undo", "s", "--merge", "--position", trim["position"])
        self.assertNotIn("deleted keys", self.said(*deletion))
        records = self.api.get(path("s", "/records?from=0"))["records"]
        self.assertEqual([one.get("tombstone", False) for one in records if one["key"] == "gone"], [False, True])

    def test_compaction_of_the_first_records_does_not_refuse_it(self):
        def write(*keys):
            settings = {"compact": True, "compact_within_ms": 1000, "retention_ms": 86_400_000}
            self.api.call("PUT", path("s"), settings, 201)
            for key in keys:
                self.api.append("s", key, Cairn_Key=key)

        write("old")
        self.delete("s")
        write("new", "new")
        wait_until(lambda: self.api.values("s") == ["new"], 60, "compaction")
        self.assertNotIn("deleted keys", self.said("undo", "s", "--merge"))
        self.assertEqual(self.api.values("s"), ["old", "new"])

    def test_an_unfinished_merge_loses_nothing(self):
        self.cairn("backup", self.target)
        values = self.interrupt()
        self.api.append("s", "early", 503)
        self.set_cursor("s", "c", 0, 503)
        self.api.get(path("s", "/cursors/c"), 503)
        for method, rest, body in (("DELETE", "", None), ("POST", "/trim", {"before_offset": 1}),
                                   ("PATCH", "", {"retention_ms": 1000})):
            self.assertIn("cairn undo s --merge", self.api.call(method, path("s", rest), body, 400)["detail"])
        self.assertIn("cairn undo s --merge", self.said("undo", "s", code=1))
        self.assertIn("cairn undo s --merge", self.cairn("doctor", code=1).stdout.decode())
        self.cairn("backup", self.target)
        self.assertIn("being merged", self.said("backup", "prune", self.target, "--keep", 1))
        self.assertEqual(len(self.backups()), 2)

        self.api.append("other", 1)
        self.delete("other")
        self.api.call("PATCH", "/v1/settings", {"undo_ms": 0, "erase_within_ms": 1000}, 200)
        wait_until(lambda: len(self.api.get("/v1/removals")["removals"]) == 2, 60, "the other removal ends")
        end = self.api.get("/v1/log")["next_position"]
        time.sleep(3)
        self.node.kill()
        self.api = self.start()
        self.assertLess(self.api.get("/v1/log")["erased_to"], end)
        self.cairn("undo", "s", "--merge")
        self.assertEqual(self.api.values("s"), values)
        self.assertEqual(cursors(self.api, "s"), {"c": len(values)})
        wait_until(lambda: self.api.get("/v1/log")["erased_to"] >= end, 60, "erasure goes on")

    def test_another_leader_resumes_it(self):
        with Cluster(self.dir) as cluster:
            cluster.start()
            self.env["CAIRN_SERVER"] = ",".join("%s:%d" % node.http_address for node in cluster)
            self.api = Streams(cluster.followers()[0])
            values = self.interrupt()
            cluster.wait_leader().kill()
            self.cairn("--retry", 60, "undo", "s", "--merge")
            for node in cluster.live():
                self.assertEqual(Streams(node).values("s"), values)


if __name__ == "__main__":
    main()
