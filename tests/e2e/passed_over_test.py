#!/usr/bin/env python3
"""Whoever is passed over is told: by a seek, a redrive or the cluster's retention."""

import itertools
import shlex

from harness.case import main, wait_until
from harness.faults.clocks import Clocks
from harness.http import EventStream
from harness.node import cairn
from harness.rpc import RpcCase, api
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription

FUTURE = {"due": "2999-01-01T00:00:00Z"}


def lease_of(work, stream):
    """Pulls all that is ready, and returns the lease of this stream, or None."""
    return next((one for one in work.pull(leases=9, records=9) if one["stream"] == stream), None)


class OneNode(RpcCase):
    FLAGS = ()

    def setUp(self):
        super().setUp()
        self.rpc = self.start(*self.FLAGS)
        self.api, self.work = Streams(self.node, PATIENCE_S), Subscription(self.node)

    def cli(self, *words, code=0):
        done = cairn("--server", self.node.url, *words, text=True)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def store(self, stream, *records):
        self.api.call("POST", "/v1/append", {"appends": [{"stream": stream, "records": records}]}, 201)

    def mark(self):
        """Two starts of a seek, after all records so far."""
        before = self.api.append("other", 0)["timestamp"]
        now = wait_until(lambda: (one := self.api.append("other", 0))["timestamp"] > before and one, PATIENCE_S, "time")
        return {"from_position": now["position"]}, {"from_time": now["timestamp"]}


class Seeks(OneNode):
    def restart_with_clock(self):
        self.clocks = Clocks(self.dir)
        self.node.kill()
        self.node.env = self.clocks.environment("n1")
        self.api, self.work = Streams(self.node.start(), PATIENCE_S), Subscription(self.node)

    def seek_to_now(self, work):
        """Stops the node's clock, because a seek that arrives over 5 s late counts as one to the past."""
        before = self.api.append("other", 0)["timestamp"]

        def later_time():
            self.clocks.write("n1", "+0s x0")
            now = self.api.append("other", 0)["timestamp"]
            return now > before and now
        return work.call("POST", "/seek", {"from_time": wait_until(later_time, PATIENCE_S, "a later time")})

    def test_a_seek_back_keeps_all_earlier_unfinished_records(self):
        self.store("a/due", {"value": 0, "headers": FUTURE})
        self.api.append_many({f"a/{name}": [0] for name in ("retry", "delay", "dead", "leased", "done")})
        starts = self.mark()
        self.api.append_many({"a/done": [1], "a/leased": [1]})
        for n, (order, start) in enumerate(itertools.product(("stream", "none"), starts)):
            work = Subscription(self.node, f"w{n}").create(prefix="a/", order=order, due_header="due")
            held = {one["stream"][2:]: one for one in work.pull(leases=9, records=9)}
            for action in ("retry", "delay"):
                work.ack(held[action], action=action, delay_ms=NEVER_MS)
            for action in ("dead", "done"):
                work.ack(held[action], action=action)
            waiting = work.pending("delayed") + work.pending("parked")
            self.assertEqual(len(waiting), 4)
            for _ in range(2):
                self.assertEqual(work.call("POST", "/seek", start)["skipped"], 0)
            self.assertEqual(work.pending("delayed") + work.pending("parked"), waiting)
            self.assertEqual(work.ack(held["leased"]), [held["leased"]["lease"]])
            work.wait_for(lag_records=7)
        self.node.kill()
        self.node.start()
        for n in range(4):
            self.assertEqual(Subscription(self.node, f"w{n}").drain(), {"a/leased": [0, 1], "a/done": [1]})

    def test_a_repeated_seek_back_keeps_them_whatever_a_worker_has_done_in_between(self):
        self.api.append_many({"a/old": [0, 1]})
        starts = self.mark()
        self.api.append_many({"a/new": [0, 1]})
        actions = (None, "retry", "delay", "dead", "done")
        for n, case in enumerate(itertools.product(("stream", "none"), starts, actions)):
            order, start, action = case
            work = Subscription(self.node, f"w{n}").create(prefix="a/", order=order)
            for step in ("done", action, action):
                # The first pull after a seek may get only the rows that it has kept.
                lease = wait_until(lambda work=work: lease_of(work, "a/new"), PATIENCE_S, "the later records")
                if step:
                    pause = {"delay_ms": NEVER_MS} if step in ("retry", "delay") else {}
                    work.ack(lease, action=step, **pause)
                self.assertEqual(work.call("POST", "/seek", start)["skipped"], 0, case)
            self.assertEqual(work.drain(), {"a/old": [0, 1], "a/new": [0, 1]}, case)

    def test_a_repeated_seek_back_keeps_them_after_retention_has_removed_a_pulled_record(self):
        self.api.append_many({"a/old": [0, 1]})
        start, _ = self.mark()
        self.api.call("PUT", "/v1/streams/a/new", {"retention_records": 2}, 201)
        self.api.append_many({"a/new": [0, 1]})
        work = self.work.create(prefix="a/")
        work.ack(wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later records"))
        work.call("POST", "/seek", start)
        wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later records")
        self.api.append_many({"a/new": [2]})
        about = work.call("POST", "/seek", start)
        self.assertEqual(about["skipped"], 0)
        self.assertIn("before its start (2)", about["warning"])
        self.assertEqual(work.drain(), {"a/old": [0, 1], "a/new": [1, 2]})

    def seek_back(self, name, start, pulls=True):
        """A new subscription that has finished only a/new, and has then gone back to `start`."""
        work = Subscription(self.node, name).create(prefix="a/")
        work.ack(wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later records"))
        work.call("POST", "/seek", start)
        if pulls:
            wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later records")
        return work

    def test_a_seek_back_by_an_age_keeps_them_although_its_repeat_starts_later(self):
        self.restart_with_clock()
        self.api.append_many({"a/old": [0, 1]})
        times = []
        for value in (0, 1):
            times.append(self.mark()[1])
            self.api.append("a/new", value)
        for pulls, skipped, new in ((True, 0, [0, 1]), (False, 1, [1])):
            work = self.seek_back(f"w{skipped}", times[0], pulls)
            about = work.call("POST", "/seek", times[1])
            self.assertEqual((about["skipped"], work.drain()), (skipped, {"a/old": [0, 1], "a/new": new}))
            self.assertIn("a repeat", about["warning"])
        work = self.seek_back("now", times[0])
        self.assertEqual((self.seek_to_now(work)["skipped"], work.drain()), (4, {}))
        work = self.seek_back("later", times[0])
        self.api.append("a/new", 2)
        self.assertEqual((self.seek_to_now(work)["skipped"], work.drain()), (5, {}))

    def test_a_seek_by_an_age_keeps_them_when_it_passes_newer_records_or_all(self):
        self.restart_with_clock()
        self.api.append_many({"a/old": [0, 1]})
        _, first = self.mark()
        self.api.append("a/new", 0)
        busy, quiet = (self.seek_back(name, first) for name in ("busy", "quiet"))
        self.api.append("a/later", 0)
        _, second = self.mark()
        self.api.append("a/later", 1)
        _, third = self.mark()
        with self.subTest("a record follows"):
            busy.call("POST", "/seek", second)
            self.assertEqual(busy.drain(), {"a/old": [0, 1], "a/new": [0], "a/later": [1]})
        lag_ms = quiet.describe()["lag_ms"]
        self.clocks.write("n1", "+10s")
        wait_until(lambda: quiet.describe()["lag_ms"] >= lag_ms + 10_000, PATIENCE_S, "the node's new time")
        quiet.call("POST", "/seek", third)
        self.assertEqual(quiet.drain(), {"a/old": [0, 1], "a/new": [0]})

    def test_an_earlier_seek_does_not_protect_a_newer_redriven_record(self):
        for n in (0, 1):
            work = Subscription(self.node, f"w{n}").create(stream=f"q{n}", dead_letter=f"dead{n}", order="none")
            work.call("POST", "/seek", {"from": "earliest"})
            self.api.append(f"q{n}", "bad")
            work.ack(work.one(), action="dead")
            work.wait_for(dead=1)
            start = self.mark()[n]
            self.api.append(f"q{n}", "good")
            work.one()
            work.call("POST", "/redrive", {})
            self.assertEqual((work.call("POST", "/seek", start)["skipped"], work.drain()), (1, {f"q{n}": ["good"]}))

    def test_a_seek_forward_skips_what_a_seek_back_has_kept(self):
        self.api.append_many({"a/old": [0, 1], "a/new": [0, 1]})
        positions = [record["position"] for record in self.api.log("a/")]
        for skipped, left in ((1, {"a/old": [1], "a/new": [0, 1]}), (3, {"a/new": [1]})):
            work = Subscription(self.node, f"w{skipped}").create(prefix="a/")
            work.ack(wait_until(lambda work=work: lease_of(work, "a/new"), PATIENCE_S, "the later records"))
            self.assertEqual(work.call("POST", "/seek", {"from_position": positions[2]})["skipped"], 0)
            wait_until(lambda work=work: lease_of(work, "a/new"), PATIENCE_S, "the later records")
            about = work.call("POST", "/seek", {"from_position": positions[skipped]})
            self.assertEqual(about["skipped"], skipped)
            self.assertIn(f"had kept ({min(skipped, 2)})", about["warning"])
            self.assertEqual(work.drain(), left)

    def test_a_seek_forward_also_skips_kept_records_of_a_stream_with_a_gap(self):
        self.api.call("PUT", "/v1/streams/a/old", {"compact": True, "compact_within_ms": 1000}, 201)
        self.store("a/old", *({"key": key, "value": key} for key in "xxyz"))
        wait_until(lambda: len(self.api.log("a/")) == 3, PATIENCE_S, "compaction")
        self.api.append_many({"a/new": [0]})
        *_, at_z, at_new = [{"from_position": record["position"]} for record in self.api.log("a/")]
        work = self.work.create(prefix="a/")
        work.ack(wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later record"))
        work.call("POST", "/seek", at_new)
        wait_until(lambda: lease_of(work, "a/new"), PATIENCE_S, "the later record")
        work.call("POST", "/seek", at_z)
        self.assertEqual(work.drain(), {"a/old": ["z"], "a/new": [0]})

    def test_waiting_jobs_stay_although_nothing_is_repeated(self):
        self.restart_with_clock()
        self.store("a", {"value": 0, "headers": FUTURE}, {"value": 1})
        self.work.create(stream="a", order="none", due_header="due")
        self.work.ack(self.work.one(), action="retry", delay_ms=NEVER_MS)
        for start in self.mark():
            self.assertIn("keeps 2 ", self.cli("subscriptions", "seek", "work", "--from", *start.values()).stdout)
        self.api.append("a", "not reached")
        about = self.seek_to_now(self.work)
        self.assertEqual((about["delayed"], about["skipped"]), (1, 2))
        self.assertIn("skipped 1 record", self.cli("subscriptions", "seek", "work", "--from", "latest").stdout)
        self.work.wait_for(delayed=0, lag_records=0, skipped=3)

    def test_a_seek_forward_counts_what_it_skips(self):
        self.api.append_many({"a": [0, 1, 2]})
        starts = [(start, 3) for start in self.mark()]
        self.api.append_many({"a": [3, 4, 5]})
        starts += [({"from_position": self.api.log("a")[4]["position"]}, 4), ({"from": "latest"}, 6)]
        for n, case in enumerate(itertools.product(("stream", "prefix"), ("stream", "none"), (0, 1), starts)):
            kind, order, done, (start, first) = case
            work = Subscription(self.node, f"w{n}").create(order=order, **{kind: "a"})
            if done:
                work.ack(work.one())
                work.ack(work.one(), action="retry", delay_ms=NEVER_MS)
            self.assertEqual(work.call("POST", "/seek", start)["skipped"], first - done, case)
            self.assertEqual(work.drain().get("a", []), list(range(first, 6)), case)


class Redrives(OneNode):
    def test_the_warning_has_a_command_that_appends_the_copies(self):
        jobs = [{"value": {"n": 0}, "key": "k", "headers": {"h": "x"}}, {"value_base64": "/w=="}, {"value": 2}]
        self.work.create(prefix="a/", dead_letter="dead")
        for n, (stream, job) in enumerate(zip(("a/0", "a/0", "a/kept", "a/0"), [*jobs, jobs[2]], strict=True)):
            self.store(stream, job)
            self.work.ack(self.work.one(), action="dead")
            self.work.wait_for(dead=n + 1)
        self.api.call("POST", path("a/0", "/trim"), {"before_offset": 3}, 200)
        warning = self.cli("subscriptions", "redrive", "work").stderr
        self.assertIn("in dead at offsets 0-1,3 ", warning)
        for said in ("3 records appended", "3 already stored"):
            done = cairn(*shlex.split(warning.split("run: cairn ")[1]), text=True)
            self.assertIn(said, done.stdout, done.stderr)
        stored = self.api.get(path("a/0", "/records"))["records"]
        self.assertEqual([{key: one[key] for key in one.keys() - {"offset", "timestamp"}} for one in stored], jobs)
        self.api.call("PUT", path("dead", "/cursors/redrive:work"), {"offset": 1}, 200)
        self.assertEqual(self.work.call("POST", "/redrive")["missing_offsets"], [1, 3])
        for offsets, code, said in (("0", 1, "not a dead letter"), ("1", 1, "nothing"), ("2-1", 2, "expected offsets")):
            done = self.cli("subscriptions", "requeue", "--dead-letter", "a/kept", "--offsets", offsets, code=code)
            self.assertIn(said, done.stderr)


class OlderCluster(Redrives):
    FLAGS = ("--max-cluster-version", "11")

    def test_a_seek_says_that_it_has_dropped_jobs(self):
        self.store("a", {"value": 0, "headers": FUTURE})
        self.assertEqual(self.work.create(stream="a", due_header="due").pull(), [])
        about = self.work.call("POST", "/seek", self.mark()[0])
        self.assertEqual(about["delayed"], 0)
        self.assertIn("cluster version 12", about["warning"])


class Retention(OneNode):
    FLAGS = ("--segment-ms", "1s", "--retention-check-ms", "100")

    def test_every_reader_that_was_overtaken_is_told(self):
        old = self.api.append("a", "old")["position"]
        self.api.call("PUT", "/v1/log/cursors/slow", {"position": old}, 200)
        self.cli("settings", "set", "retention_ms", "100")
        wait_until(lambda: self.api.append("a", 0) and self.api.get("/v1/log")["first_position"] > old,
                   PATIENCE_S, "retention")
        self.cli("settings", "set", "retention_ms", "1d")
        self.api.append("a", "new")
        first = self.api.get("/v1/log")["first_position"]
        log = "/v1/log/records?from="
        for start in (old, "cursor:slow", f"{old}&prefix=none&wait_ms=50000"):
            self.assertEqual(self.api.get(f"{log}{start}")["expired_before"], first)
            lines = self.api.call("GET", f"{log}{start}&limit=all", Accept="application/x-ndjson")
            self.assertEqual(lines.headers["cairn-expired-before"], str(first))
        for start in (first, "earliest", "latest", -1000):
            self.assertNotIn("expired_before", self.api.get(f"{log}{start}"))
        with EventStream(self.node.http_address, f"{log}latest", PATIENCE_S, old - 1) as events:
            self.assertIn(b'event: expired\ndata: {"expired_before":%d}\n\n' % first, next(events.bytes()))
        asked = api.ReadLogRequest(cursor="slow")
        for page in (self.rpc.cairn.ReadLog(asked, PATIENCE_S), next(self.rpc.cairn.TailLog(asked, PATIENCE_S))):
            self.assertEqual(page.expired_before, first)
        self.assertEqual(self.api.get("/v1/log/cursors/slow")["expired_before"], first)
        self.node.wait_metric("cairn_log_cursors_expired", 1)
        self.assertIn("cursor slow", cairn("doctor", "--server", self.node.url, text=True).stdout)
        for words in (("streams", "cursors", "--all"), ("read", "--all", "--cursor", "slow")):
            self.assertEqual(self.cli(*words).stderr.count(f"expired before position {first}"), 1)
        self.assertEqual(self.cli("read", "--all", "--cursor", "slow").stderr, "")
        self.node.wait_metric("cairn_log_cursors_expired", 0)


if __name__ == "__main__":
    main()
