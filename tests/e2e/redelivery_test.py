#!/usr/bin/env python3
"""Start, seek, redrive, delays and schedules; and that no record is given up for another's fault."""

import http.client
import json
import socket
import time
from datetime import UTC, datetime

from harness.case import Case, long, main, wait_until
from harness.node import Node, cairn
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription, places

PAST, FUTURE = "2001-01-01T00:00:00+01:00", "2999-01-01T00:00:00Z"
DAY_MS = 86_400_000


class OneNode(Case):
    FLAGS = ()

    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1", args=self.FLAGS)).start()
        self.api, self.work = Streams(self.node, PATIENCE_S), Subscription(self.node)

    def schedule(self, stream, *times):
        records = [{"value": n, "headers": {"due": due} if due else {}} for n, due in enumerate(times)]
        self.api.call("POST", "/v1/append", {"appends": [{"stream": stream, "records": records}]}, 201)

    def command(self, *words):
        done = cairn("--server", self.node.url, "subscriptions", *words, "--json")
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def end_of_log(self):
        return self.api.get("/v1/log")["next_position"]


class Seeking(OneNode):
    def test_every_position_and_time_is_a_start(self):
        for values in ([0, 1, 2], [3, 4]):
            self.api.append_many({"a": values, "other": [0, 0]})
        records = self.api.log("a")
        starts = [("position", at) for at in range(self.end_of_log() + 1)]
        starts += [("timestamp", one["timestamp"]) for one in records[2:4]]
        for kind in ("stream", "prefix"):
            work = Subscription(self.node, kind).create(**{kind: "a"})
            for n, (field, at) in enumerate(starts):
                start = {"from_position" if field == "position" else "from_time": at}
                wanted = [one["value"] for one in records if one[field] >= at]
                work.call("POST", "/seek", start)
                fresh = Subscription(self.node, f"{kind}{n}").create(**{kind: "a"}, **start)
                fresh.call("PUT", "", fresh.describe()["settings"], 200)
                if n % 4 == 1:
                    work.wait_for(lag_records=len(wanted))
                self.assertEqual((work.drain().get("a", []), fresh.drain().get("a", [])), (wanted, wanted), start)
            work.wait_for(lag_records=0, expired=0)

    def test_a_seek_drops_leases_and_keeps_the_rest(self):
        self.api.append_many({"a": [0, 1]})
        before = self.command("create", "work", "--stream", "a", "--from", "2001-01-01", "--lease-ms", "1h")
        self.work.ack(self.work.one())
        lease = self.work.one()
        after = self.command("seek", "work", "--from", "latest")
        self.assertEqual((after["id"], after["settings"], after["done"]), (before["id"], before["settings"], 1))
        self.assertEqual((self.work.ack(lease), self.work.pull()), ([lease["lease"]], []))
        self.command("seek", "work", "--from", "0")
        self.api.append("a", 2)
        self.node.kill()
        self.assertEqual(Subscription(self.node.start()).drain(), {"a": [0, 1, 2]})

    def test_bad_requests_name_their_field(self):
        self.work.create(stream="a")
        for start in ({"from_position": 10 ** 9}, {"from_position": -1}, {"from_time": FUTURE}, {"from_time": "12"},
                      {"from_time": 12}, {"from_position": 0, "from": "earliest"}, {"due_header": ""}):
            for refusal in (self.work.call("POST", "/seek", start, 400), self.work.call("PATCH", "", start, 400),
                            Subscription(self.node, "new").call("PUT", "", {"stream": "a", **start}, 400)):
                self.assertIn(list(start)[-1], refusal["detail"])
        delay = {"lease": "x", "action": "delay"}
        for field, route, body in (("from", "/seek", {}), ("dead_letter", "/redrive", {}),
                                   ("limit", "/redrive", {"limit": 0}), ("limit", "/redrive", {"limit": 1001}),
                                   ("delay_ms", "/ack", {"acks": [delay]}),
                                   ("delay_ms", "/ack", {"acks": [{**delay, "delay_ms": 30 * DAY_MS + 1}]})):
            self.assertIn(field, self.work.call("POST", route, body, 400)["detail"])
        for other in ({"from_position": 0}, {"from_time": PAST}, {"due_header": "due"}):
            self.work.create(409, stream="a", **other)


class OlderCluster(OneNode):
    FLAGS = ("--max-cluster-version", "7")

    def test_new_requests_get_501(self):
        for setting in ({"from_position": 0}, {"from_time": PAST}, {"due_header": "due"}):
            self.work.create(501, stream="a", **setting)
        self.work.create(stream="a")
        for route, body in (("/seek", {"from": "latest"}), ("/redrive", {}),
                            ("/ack", {"acks": [{"lease": "x", "action": "delay", "delay_ms": 1}]})):
            self.work.call("POST", route, body, 501)


class Redriving(OneNode):
    def test_each_letter_counts_once_and_only_live_originals_return(self):
        self.api.append_many({"a/kept": [0, 1], "a/trimmed": [2], "a/replaced": [3]})
        self.work.create(prefix="a/", order="none", dead_letter="dead")
        self.assertEqual(set(self.work.call("POST", "/redrive").values()), {0})
        other = Subscription(self.node, "other").create(stream="a/kept", dead_letter="dead")
        other.ack(other.one(), action="dead")
        other.wait_for(dead=1)
        self.api.append("dead", "no letter")
        self.work.ack(*self.work.pull(leases=9), action="dead")
        self.work.wait_for(dead=4)
        self.api.call("POST", path("a/trimmed", "/trim"), {"before_offset": 1}, 200)
        self.api.call("DELETE", path("a/replaced"), status=204)
        self.api.append("a/replaced", 4)
        self.assertEqual(self.work.drain(), {"a/replaced": [4]})
        self.assertEqual(self.command("redrive", "work", "--limit", "2"),
                         {"redriven": 0, "missing": 0, "next_offset": 2, "end_offset": 6})
        self.assertEqual(self.command("redrive", "work"),
                         {"redriven": 2, "missing": 2, "next_offset": 6, "end_offset": 6})
        self.assertEqual((sorted(self.work.drain()["a/kept"]), other.drain()), ([0, 1], {"a/kept": [1]}))
        self.assertEqual(self.work.call("POST", "/redrive")["redriven"], 0)
        self.api.call("POST", path("dead", "/trim"), {"before_offset": 1}, 200)
        for start, redriven in (("earliest", 0), ("latest", 2)):
            self.work.call("POST", "/seek", {"from": start})
            self.api.call("PUT", path("dead", "/cursors/redrive:work"), {"offset": 0}, 200)
            self.assertEqual(self.work.call("POST", "/redrive")["redriven"], redriven)


class Scheduling(OneNode):
    def test_a_record_waits_for_its_header(self):
        self.schedule("a", None, PAST, FUTURE, "1700000000000", None)
        ordered = Subscription(self.node, "ordered").create(stream="a", due_header="due", max_attempts=1)
        self.work.create(stream="a", order="none", due_header="due", dead_letter="dead")
        self.assertEqual((ordered.drain(), self.work.drain()), ({"a": [0, 1]}, {"a": [0, 1, 4]}))
        ordered.wait_for(delayed=1, lag_records=3, last_error=None)
        self.assertIn("'due'", self.work.wait_for(delayed=1, lag_records=1, dead=1)["last_error"])
        due_s = time.time() + 0.3
        self.schedule("a", datetime.fromtimestamp(due_s, UTC).isoformat())
        lease = self.work.one()
        self.assertEqual((places([lease]), lease["attempt"]), ([("a", [5])], 1))
        self.assertGreater(datetime.fromisoformat(lease["expires"]).timestamp(), due_s + NEVER_MS / 1000 - 0.001)

    def test_a_stream_does_not_wait_for_a_job_that_has_expired(self):
        self.api.call("PUT", path("a"), {"retention_records": 1, "retention_ms": DAY_MS}, 201)
        self.schedule("a", FUTURE)
        self.assertEqual(self.work.create(stream="a", due_header="due").pull(), [])
        [row] = self.work.pending("delayed")
        self.assertLess((datetime.fromisoformat(row["due"]) - datetime.now(UTC)).days, 2)
        self.schedule("a", PAST)
        self.assertEqual(places([self.work.one()]), [("a", [1])])

    def test_a_small_pull_passes_many_waiting_jobs_in_few_commands(self):
        self.schedule("a", *[FUTURE] * 3000, None, None)
        self.work.create(stream="a", order="none", due_header="due")
        before = self.end_of_log()
        leases = [self.work.one(), self.work.one()]
        self.assertEqual([one["attempt"] for one in leases], [1, 1])
        self.assertLess(self.end_of_log() - before, 300)
        self.work.wait_for(delayed=3000, leased=2)

    def test_the_doctor_names_jobs_that_expire_before_they_are_due(self):
        self.api.call("PUT", path("a"), {"retention_ms": 60 * DAY_MS}, 201)
        self.schedule("a", FUTURE)
        self.assertEqual(self.work.create(stream="a", due_header="due").pull(), [])
        warning = "work has 1 delayed job that retention would remove"
        wait_until(lambda: warning in json.dumps(self.api.get("/v1/explain")), 2 * PATIENCE_S, "the warning")
        self.assertIn(warning, " ".join(cairn("doctor", "--server", self.node.url, text=True).stdout.split()))

    @long
    def test_waiting_jobs_block_it_at_the_limit_of_rows_until_there_is_room(self):
        self.api.append("a/dead", 0)
        self.work.create(prefix="a/", order="none", due_header="due", dead_letter="dead")
        self.work.ack(self.work.one(), action="dead")
        self.schedule("a/first", *[FUTURE] * 10)
        for _ in range(20):
            self.schedule("a/many", *[FUTURE] * 5000)
        wait_until(lambda: not self.work.pull() and self.work.describe()["delayed"] == 100_000, 300, "the limit")
        self.api.append("a/many", "now")
        self.assertIn("100000 delayed jobs", self.work.wait_for(blocked=True, schedule_full=True)["warning"])
        self.node.wait_metric('cairn_subscription_schedule_full{subscription="work"}', 1)
        wait_until(lambda: "waiting for their time" in json.dumps(self.api.get("/v1/explain")), 300, "the finding")
        self.assertNotIn("workers", cairn("doctor", "--server", self.node.url, text=True).stdout)
        self.assertEqual(self.work.call("POST", "/redrive")["next_offset"], 0)
        self.api.call("POST", path("a/many", "/trim"), {"before_offset": 100}, 200)
        self.assertEqual(self.work.one()["records"][0]["value"], "now")
        wait_until(lambda: not self.work.pull() and self.work.describe()["delayed"] == 99_910, 300, "all rows")


class NoOthersFault(OneNode):
    def test_records_whose_worker_died_run_alone(self):
        self.api.append_many({"a": [0, 1, 2]})
        self.work.create(stream="a", order="none", max_attempts=1)
        self.work.ack(*self.work.pull(leases=3, worker="dies"), action="extend", lease_ms=1000)
        self.work.call("PATCH", "", {"lease_ms": 1000})  # after a start, leases get this time again
        self.assertEqual(self.work.wait_for(leased=0)["parked"], 0)
        self.work.call("PATCH", "", {"lease_ms": NEVER_MS})
        for _ in range(3):
            lease = self.work.one(leases=3, worker="next")
            before = self.end_of_log()
            self.assertEqual(self.work.pull(worker="next", wait_ms=50), [])
            self.assertLess(self.end_of_log() - before, 4)
            self.assertEqual(self.work.ack(lease), [])

    def unread_pull(self, **options):
        link = http.client.HTTPConnection(*self.node.http_address, timeout=PATIENCE_S)
        self.addCleanup(link.close)
        link.connect()
        link.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        link.request("POST", self.work.path + "/pull", json.dumps(options))
        return link

    def test_large_answers_arrive_whole(self):
        self.api.append_many({"a": ["x" * 100_000] * 40})
        links = []
        for n in range(60):
            self.work = Subscription(self.node, f"w{n}").create(stream="a")
            links.append(self.unread_pull(records=40))
        answers = [link.getresponse() for link in links]
        self.assertEqual({one.status for one in answers} - {429}, {200})
        self.assertEqual({one.read()[-2:] for one in answers if one.status == 200}, {b"}\n"})

    def test_an_answer_that_is_cut_off_uses_no_attempt(self):
        self.api.append_many({"a": ["x" * 100_000] * 40})
        self.work.create(stream="a", order="none", max_attempts=1)
        link = self.unread_pull(leases=40)
        link.getresponse().close()
        link.close()
        self.work.wait_for(leased=0, parked=0)
        self.assertEqual([one["attempt"] for one in self.work.pull(leases=40)], [1] * 40)

    @long
    def test_a_worker_that_stops_reading_uses_no_attempt(self):
        self.api.append_many({"a": ["x" * 100_000] * 40})
        self.work.create(stream="a", order="none", max_attempts=1, lease_ms=10_000)
        with self.unread_pull(leases=40).getresponse():
            self.assertEqual(self.work.one()["attempt"], 1)


if __name__ == "__main__":
    main()
