#!/usr/bin/env python3
"""Subscriptions and cursors on the log, over HTTP on one node."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor

from harness.case import Case, main, wait_until
from harness.http import EventStream
from harness.node import Node
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription, places, result


class OneNode(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1"))
        self.restart()

    def restart(self, *args):
        self.node.kill()
        self.node.args = ["--segment-bytes", "1MiB", *args]
        self.node.start()
        self.api = Streams(self.node, PATIENCE_S)
        self.work = Subscription(self.node)

    def end_of_log(self):
        return self.api.get("/v1/log")["next_position"]


class Managing(OneNode):
    def test_create_change_list_and_delete(self):
        created = self.work.call("PUT", "", {"prefix": "orders/"}, 201)
        self.assertEqual(created["settings"], {
            "stream": None, "prefix": "orders/", "from": "earliest", "order": "stream", "lease_ms": 30000,
            "max_attempts": 10, "retry_ms": 1000, "retry_max_ms": 600000, "dead_letter": None, "paused": False,
            "span_gaps": False, "webhook": None, "from_position": None, "from_time": None, "due_header": None})
        self.work.call("PUT", "", created["settings"], 200)
        for other in ({"prefix": "o"}, {"from": "latest"}, {"order": "none"}, {"lease_ms": 5000}, {"max_attempts": 1},
                      {"retry_ms": 1}, {"retry_max_ms": 1}, {"dead_letter": "dead"}, {"paused": True}):
            refusal = self.work.call("PUT", "", {"prefix": "orders/", **other}, 409)
            self.assertIn(f"{next(iter(other))} differs", refusal["detail"])
        self.work.call("PATCH", "", {"paused": True})
        self.assertTrue(self.work.call("PUT", "", {"prefix": "orders/"}, 200)["settings"]["paused"])
        self.work.call("PUT", "", {"prefix": "orders/", "paused": False}, 409)
        self.work.call("PATCH", "", {"paused": False})
        for fixed in ({"prefix": "orders/"}, {"stream": "a"}, {"from": "latest"}, {"order": "none"}):
            self.assertIn(*fixed, self.work.call("PATCH", "", fixed, 400)["detail"])
        self.work.call("PATCH", "", {"dead_letter": "orders/dead"}, 400)
        self.assertEqual(self.work.call("PATCH", "", {"dead_letter": "dead"})["settings"]["dead_letter"], "dead")
        self.assertEqual(self.work.call("PATCH", "", {"dead_letter": None})["settings"], created["settings"])
        for name in ("a/b", "z"):
            Subscription(self.node, name).create(stream="s")
        page = self.api.get("/v1/subscriptions?limit=2")
        self.assertEqual([one["name"] for one in page["subscriptions"]], ["a/b", "work"])
        page = self.api.get(f"/v1/subscriptions?limit=10000&after={page['next']}")
        self.assertEqual(([one["name"] for one in page["subscriptions"]], "next" in page), (["z"], False))
        self.work.call("DELETE", status=204)
        for method, rest, body in (("GET", "", None), ("DELETE", "", None), ("PATCH", "", {}), ("POST", "/pull", {}),
                                   ("POST", "/resume", {}), ("GET", "/pending", None),
                                   ("POST", "/ack", {"acks": [{"lease": "x"}]})):
            self.assertEqual(self.work.call(method, rest, body, 404)["code"], "subscription-not-found")

    def test_dead_letters_cannot_go_round_in_a_circle(self):
        self.work.create(prefix="a/", dead_letter="b/dead")
        Subscription(self.node, "b").create(prefix="b/", dead_letter="c")
        last = Subscription(self.node, "c").create(400, stream="c", dead_letter="a/again").create(stream="c")
        self.assertIn("back to 'c'", last.call("PATCH", "", {"dead_letter": "a/again"}, 400)["detail"])
        last.call("PATCH", "", {"dead_letter": "d"})

    def test_bad_requests_name_their_field(self):
        for field, body in (("prefix", {}), ("prefix", {"prefix": "a", "stream": "a"}), ("prefix", {"prefix": "a b"}),
                            ("stream", {"stream": "_trace"}), ("ordr", {"prefix": "a", "ordr": 1}),
                            ("order", {"prefix": "a", "order": "key"}), ("lease_ms", {"prefix": "a", "lease_ms": 999}),
                            ("lease_ms", {"prefix": "a", "lease_ms": "1s"}), ("paused", {"prefix": "a", "paused": 1}),
                            ("max_attempts", {"prefix": "a", "max_attempts": 0}), ("body", []),
                            ("dead_letter", {"prefix": "", "dead_letter": "dead"}),
                            ("dead_letter", {"stream": "a", "dead_letter": "a"}),
                            ("--webhook-allow", {"prefix": "a", "webhook": {"url": "http://127.0.0.1:1/"}})):
            answer = self.work.call("PUT", "", body, 400)
            self.assertIn(field, answer["detail"])
            self.assertEqual(answer["outcome"], "rejected")
        self.work.create(prefix="a")
        for field, value in (("leases", 0), ("leases", 1001), ("records", 10001), ("wait_ms", 60001), ("wait", 1),
                             ("worker", "x" * 129), ("leases", -1)):
            self.assertIn(field, self.work.call("POST", "/pull", {field: value}, 400)["detail"])
        extend = {"lease": "x", "action": "extend"}
        for field, body in (("acks", {}), ("acks[0].lease", {"acks": [{}]}), ("acks", {"acks": [extend] * 1001}),
                            ("acks[0].action", {"acks": [{"lease": "x", "action": "nack"}]}),
                            ("acks[0].delay_ms", {"acks": [{"lease": "x", "delay_ms": 1}]}),
                            ("acks[0].lease_ms", {"acks": [{**extend, "lease_ms": 1}]}),
                            ("appends", {"acks": [extend], "appends": result(1)}),
                            ("appends[0].records[0]", {"acks": [{"lease": "x"}], "appends": result(1, records=[{}])})):
            self.assertIn(field, self.work.call("POST", "/ack", body, 400)["detail"])
        self.work.call("GET", "/pending?state=ready", status=400)
        self.work.call("GET", "/pending?after=x", status=400)


class Leasing(OneNode):
    def test_each_stream_has_one_lease_at_a_time(self):
        self.api.append_many({"o/1": [0, 1, 2], "other": [0], "o/2": [0]})
        self.work.create(prefix="o/").wait_for(lag_records=4)
        first, second = self.work.pull(leases=5, records=2, worker="w1")
        self.assertEqual(places([first, second]), [("o/1", [0, 1]), ("o/2", [0])])
        self.api.append_many({"o/2": [1]})
        self.assertEqual(self.work.pull(), [])
        self.assertEqual([(row["stream"], row["offset"], row["end_offset"], row["worker"])
                          for row in self.work.pending("leased")], [("o/1", 0, 2, "w1"), ("o/2", 0, 1, "w1")])
        self.assertEqual(self.work.ack(second), [])
        self.assertEqual(self.work.ack(second), [second["lease"]])
        self.restart()
        self.assertEqual(self.work.drain(), {"o/2": [1]})
        about = self.work.describe()
        self.assertEqual((about["oldest"]["stream"], about["oldest"]["offset"], about["lag_records"]), ("o/1", 0, 3))
        self.assertGreater(about["lag_ms"], 0)
        self.assertEqual(self.work.ack(first), [])
        self.assertEqual(self.work.drain(), {"o/1": [2]})
        self.work.wait_for(lag_ms=0, lag_records=0, done=5, oldest=None, position=self.end_of_log())

    def test_a_lease_takes_the_records_that_came_after_the_last_pull(self):
        self.api.append_many({"a": [0, 1]})
        self.work.ack(self.work.create(prefix="").one())
        self.api.append_many({"a": [2, 3]})
        self.assertEqual(places(self.work.pull(records=10)), [("a", [1, 2, 3])])

    def test_a_stream_that_is_always_ready_does_not_keep_a_new_one_out(self):
        self.api.append_many({"busy": list(range(100))})
        self.work.ack(self.work.create(prefix="").one())
        self.api.append_many({"new": [0]})
        for stream in ("busy", "new", "busy"):
            lease = self.work.one()
            self.assertEqual((lease["stream"], self.work.ack(lease)), (stream, []))

    def test_a_work_queue_shares_one_stream(self):
        self.api.append_many({"jobs": list(range(5)), "jobs2": [0]})
        self.work.create(stream="jobs", order="none")
        leases = self.work.pull(leases=5, records=2)
        self.assertEqual(places(leases), [("jobs", [0, 1]), ("jobs", [2, 3]), ("jobs", [4])])
        self.work.ack(leases[0], action="retry", next_offset=0, delay_ms=NEVER_MS)
        self.work.ack(*leases[1:])
        self.assertEqual(self.work.drain(), {"jobs": [1]})
        self.work.wait_for(delayed=1, lag_records=1)

    def test_latest_pause_and_a_waiting_pull(self):
        self.api.append("a", "old")
        self.work.create(prefix="", **{"from": "latest"})
        end = self.end_of_log()
        self.assertEqual(self.work.pull(wait_ms=200), [])
        self.assertEqual(self.end_of_log(), end, "an idle pull has written something")
        with ThreadPoolExecutor() as threads:
            waiting = threads.submit(Subscription(self.node).one)
            self.api.append("a", "new")
            self.assertEqual(waiting.result()["records"][0]["value"], "new")
            self.work.call("PATCH", "", {"paused": True})
            self.api.append("b", "held")
            self.assertEqual(self.work.pull(), [])
            waiting = threads.submit(Subscription(self.node).one)
            self.work.call("PATCH", "", {"paused": False})
            self.assertEqual(waiting.result()["stream"], "b")
            waiting = threads.submit(Subscription(self.node).call, "POST", "/pull", {"wait_ms": 60000}, 404)
            self.work.call("DELETE", status=204)
            waiting.result()

    def test_a_pull_whose_client_has_left_uses_no_attempt(self):
        self.work.create(stream="a")
        body = b'{"wait_ms":60000}'
        with socket.create_connection(self.node.http_address) as gone:
            gone.sendall(b"POST /v1/subscriptions/work/pull HTTP/1.1\r\nHost: localhost\r\n"
                         b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
            gone.shutdown(socket.SHUT_WR)
            self.assertEqual(gone.recv(1), b"")
        self.api.append("a", 1)
        self.assertEqual(self.work.one()["attempt"], 1)

    def test_a_lease_ends_unless_it_is_extended(self):
        self.api.append_many({"a": [0], "b": [0]})
        self.work.create(prefix="")
        kept, dropped = self.work.pull(leases=2)
        self.assertEqual(self.work.ack(kept, action="extend"), [])
        self.assertEqual(self.work.ack(dropped, action="extend", lease_ms=1000), [])
        self.work.call("PATCH", "", {"lease_ms": 1000})
        again = self.work.one()
        self.assertEqual((again["stream"], again["attempt"]), (dropped["stream"], 2))
        self.assertEqual(self.work.commit(dropped, result(1), 409)["code"], "lease-lost")
        self.assertEqual(self.work.ack(dropped, kept), [dropped["lease"]])

    def test_foreign_and_void_leases_change_nothing(self):
        self.api.append("a", 0)
        other = Subscription(self.node, "other").create(stream="a")
        lease = self.work.create(stream="a").one()
        self.assertEqual(other.ack(lease, {"lease": "é" * 5000}), [lease["lease"], "é" * 5000])
        self.work.call("DELETE", status=204)
        self.work.create(stream="a").one()
        self.assertEqual(self.work.ack(lease), [lease["lease"]])
        self.work.wait_for(leased=1, done=0)

    def test_a_pull_has_at_most_4_mib_and_the_rest_is_not_lost(self):
        values = ["x" * 900_000] * 6 + ["y"] * 1000  # the average size misleads
        self.api.append_many({"a": values, "b": values})
        self.work.create(prefix="")
        leases = self.work.pull(leases=2, records=1000)
        self.assertEqual((places(leases), self.work.ack(*leases)), ([("a", [0, 1, 2, 3])], []))
        self.assertEqual(self.work.one()["attempt"], 1)
        self.assertEqual(self.work.describe()["done"], 4)
        self.api.call("PUT", path("huge"), {"max_record_bytes": 8 << 20}, 201)
        self.api.append_many({"huge": ["z" * (5 << 20)] * 2})
        self.assertEqual(places([Subscription(self.node, "h").create(stream="huge").one(records=2)]), [("huge", [0])])

    def test_many_streams_across_checkpoints_and_restarts(self):
        expected = {f"s/{n}": list(range(3)) for n in range(3000)}
        for value in range(3):
            for first in range(0, 3000, 750):
                self.api.append_many({**{f"s/{n}": [value] for n in range(first, first + 750)}, "pad": ["x" * 300_000]})
        self.work.create(prefix="s/").wait_for(lag_records=9000)
        found = {}
        for _ in range(2):
            leases = self.work.pull(leases=700)
            self.api.append_many({"pad": ["x" * 600_000] * 2})
            self.restart()
            self.assertEqual(self.work.ack(*leases), [])
            for lease in leases:
                found.setdefault(lease["stream"], []).append(lease["records"][0]["value"])
        self.work.wait_for(lag_records=9000 - 1400)
        for stream, values in self.work.drain().items():
            found.setdefault(stream, []).extend(values)
        self.assertEqual(found, expected)


class Results(OneNode):
    def test_an_ack_and_its_appends_commit_together(self):
        self.api.append_many({"a": [0, 1]})
        lease = self.work.create(stream="a").one()
        self.assertEqual(self.work.commit(lease, result(1, expected_offset=5), 412)["stream"], "results")
        self.work.wait_for(leased=1)
        big = 2 ** 70
        first = self.work.commit(lease, result(big), Idempotency_Key="k")
        self.restart()
        self.assertEqual(self.work.commit(lease, result(big), Idempotency_Key="k"), first)
        self.assertNotIn("stream", self.work.commit(lease, result(big), 409))
        lease = self.work.one()
        self.work.commit(lease, result(big), 422, Idempotency_Key="k")
        only_checks = [{"stream": "results", "expected_offset": 1, "records": []}]
        for _ in range(2):
            self.work.commit(lease, only_checks, Idempotency_Key="k2")
        self.assertEqual((self.api.values("results"), self.work.pull()), ([big], []))

    def test_next_offset_must_be_inside_the_lease(self):
        self.api.append_many({"a": list(range(6))})
        lease = self.work.create(stream="a").one(records=4)
        self.work.ack(lease, action="extend", next_offset=1)
        for action, offset in (("done", 0), ("done", 5), ("retry", 4), ("dead", 4)):
            body = {"acks": [{"lease": lease["lease"], "action": action, "next_offset": offset}]}
            self.assertIn("next_offset", self.work.call("POST", "/ack", body, 400)["detail"])
        self.work.ack(lease, next_offset=2)
        lease = self.work.one(records=9)
        self.assertEqual((places([lease]), lease["attempt"]), ([("a", [2, 3, 4, 5])], 1))


class Failures(OneNode):
    def fail_until_idle(self, poison, records=10):
        """A worker that cannot say which record has failed. Returns the values that it has finished."""
        done = []
        while leases := self.work.pull(records=records):
            values = [record.get("value") for record in leases[0]["records"]]
            if poison in values:
                self.work.ack(*leases, action="retry", delay_ms=0, error="bad " + "é" * 600)
            else:
                self.work.ack(*leases)
                done += values
        return done

    def test_only_the_poison_record_of_a_batch_dies(self):
        for attempts in (1, 3):
            stream = f"a{attempts}"
            records = [{"value": value, "key": "k", "headers": {"h": "v", "Dead-Stream": "old"}} for value in range(5)]
            self.api.call("POST", "/v1/append", {"appends": [{"stream": stream, "records": records}]}, 201)
            self.work = Subscription(self.node, stream).create(stream=stream, max_attempts=attempts, dead_letter="dead")
            self.assertEqual(self.fail_until_idle(2), [0, 1, 3, 4])
            letter = self.api.get(path("dead", "/records?from=-1"))["records"][0]
            self.assertEqual((letter["value"], letter["key"], letter["headers"]), (2, "k", {
                "h": "v", "dead-subscription": stream, "dead-stream": stream, "dead-offset": "2",
                "dead-attempts": str(max(attempts, 2)), "dead-error": "bad " + "é" * 254}))
            self.work.wait_for(dead=1, done=4, lag_records=0)

    def test_a_parked_record_blocks_only_its_stream(self):
        self.api.append_many({"a": [0, "bad", 2], "b": [3]})
        self.work.create(prefix="", max_attempts=2)
        self.assertEqual(sorted(self.fail_until_idle("bad", 1)), [0, 3])
        self.restart()
        [row] = self.work.pending("parked")
        self.assertEqual((row["stream"], row["offset"], row["attempt"], row["last_error"][:3]), ("a", 1, 2, "bad"))
        self.assertEqual(self.work.call("POST", "/resume", {"stream": "b"}), {"resumed": 0})
        self.assertEqual(self.work.call("POST", "/resume"), {"resumed": 1})
        self.assertEqual(self.fail_until_idle("bad", 1), [])
        self.assertEqual(self.work.call("POST", "/resume", {"stream": "a", "skip": True}), {"resumed": 1})
        self.assertEqual(self.work.drain(), {"a": [2]})
        self.work.wait_for(skipped=1, parked=0, lag_records=0)

    def test_a_retry_returns_after_its_delay(self):
        self.api.append("a", 0)
        self.work.ack(self.work.create(stream="a", retry_ms=100).one(), action="retry")
        self.work.ack(self.work.one(), action="retry", delay_ms=NEVER_MS, error="later")
        self.assertEqual(self.work.pull(), [])
        self.assertEqual([(row["attempt"], row["last_error"]) for row in self.work.pending("delayed")], [(2, "later")])

    def test_a_last_lease_that_ends_gives_a_dead_letter_without_any_request(self):
        self.api.append("a", 0)
        self.work.create(stream="a", lease_ms=1000, max_attempts=1, dead_letter="dead").one()
        self.work.wait_for(dead=1)
        self.assertEqual(self.api.values("dead"), [0])

    def test_a_dead_letter_that_does_not_fit_is_a_pointer_or_parks_its_record(self):
        self.api.call("PUT", path("dead"), {"max_record_bytes": 500}, 201)
        self.api.append_many({"a": ["x" * 1000, 1]})
        self.work.ack(self.work.create(stream="a", dead_letter="dead").one(), action="dead")
        self.assertEqual(self.api.values("dead"), [{"stream": "a", "offset": 0}])
        self.api.call("PATCH", path("dead"), {"max_record_bytes": 5}, 200)
        self.work.ack(self.work.one(), action="dead", error="boom")
        self.assertRegex(self.work.pending("parked")[0]["last_error"], "cannot store the dead letter.*5 bytes.*boom")

    def test_streams_that_are_trimmed_or_deleted_under_a_lease(self):
        self.api.append_many({"deleted": [0, 1], "trimmed": [0, 1, 2], "parked": [0, 1]})
        deleted, trimmed, parked = self.work.create(prefix="").pull(leases=3)
        self.work.ack(parked, action="dead")
        self.api.call("DELETE", path("deleted"), status=204)
        self.api.append("deleted", "again")
        self.api.call("POST", path("trimmed", "/trim"), {"before_offset": 2}, 200)
        self.api.call("POST", path("parked", "/trim"), {"before_offset": 1}, 200)
        self.assertEqual(self.work.ack(deleted, trimmed), [deleted["lease"]])
        self.assertEqual(self.work.drain(), {"deleted": ["again"], "trimmed": [2], "parked": [1]})
        self.work.wait_for(expired=4, lag_records=0)

    def test_records_that_expire_are_skipped(self):
        for name in ("seen", "unseen"):
            self.api.append_many({f"{name}/a": [0, 1]})
        self.work.create(prefix="seen/")
        unseen = Subscription(self.node, "unseen").create(prefix="unseen/")
        unseen.wait_for(lag_records=2)
        self.work.ack(self.work.one())
        for name in ("seen", "unseen"):
            self.api.call("PATCH", path(f"{name}/a"), {"retention_ms": 1}, 200)
            wait_until(lambda name=name: self.api.get(path(f"{name}/a"))["lowest_offset"] == 2, PATIENCE_S, "expiry")
            self.api.call("PATCH", path(f"{name}/a"), {"retention_ms": None}, 200)
            self.api.append(f"{name}/a", 2)
        self.assertEqual((self.work.drain(), unseen.drain()), ({"seen/a": [2]}, {"unseen/a": [2]}))
        self.work.wait_for(expired=1, lag_records=0)
        unseen.wait_for(expired=2, lag_records=0)


class LogCursors(OneNode):
    def test_a_reader_of_a_prefix_keeps_its_place(self):
        cursor = "/v1/log/cursors/view"
        self.api.append_many({"o/1": [1], "x": [2], "o/2": [3]})
        self.api.get("/v1/log/records?from=cursor:view", 404)
        self.api.call("PUT", cursor, {"position": 0, "expected": 0}, 412)
        self.api.call("PUT", cursor, {"position": 10 ** 6}, 400)
        self.api.call("PUT", cursor, {"position": 0, "prefix": "o/"}, 200)
        self.assertEqual(len(self.api.get("/v1/log/records?from=cursor:view&prefix=")["records"]), 3)
        page = self.api.get("/v1/log/records?from=cursor:view&limit=1")
        moved = {"position": page["next_position"], "expected": 0}
        self.assertEqual(self.api.call("PUT", cursor, moved, 200)["prefix"], "o/")
        self.assertEqual(self.api.call("PUT", cursor, moved, 412)["position"], page["next_position"])
        self.restart()
        self.assertEqual([one["value"] for one in self.api.get("/v1/log/records?from=cursor:view")["records"]], [3])
        with EventStream(self.node.http_address, "/v1/log/records?from=cursor:view", last_event_id="0") as events:
            self.assertIn('"o/2"', json.dumps(next(events.records())))
        [listed] = self.api.get("/v1/log/cursors")["cursors"]
        self.assertEqual((listed["name"], listed["lag_ms"] > 0), ("view", True))
        self.api.call("DELETE", cursor, status=204)
        self.api.call("DELETE", cursor, status=404)

    def test_the_cursors_of_all_streams_come_in_pages(self):
        self.api.append_many({"b": [0, 1], "a": [0]})
        for stream, name in (("a", "x"), ("b", "y.1"), ("b", "z")):
            self.api.call("PUT", path(stream, f"/cursors/{name}"), {"offset": 1}, 200)
        found, page = [], {"next": ""}
        while "next" in page:
            page = self.api.get(f"/v1/cursors?limit=1&after={page['next']}")
            found += [(one["stream"], one["name"], one["next_offset"]) for one in page["cursors"]]
        self.assertEqual(found, [("b", "y.1", 2), ("b", "z", 2), ("a", "x", 1)])


if __name__ == "__main__":
    main()
