#!/usr/bin/env python3
"""Subscriptions, last records and the proof of an erasure, beside a transaction that stays open."""

from concurrent.futures import ThreadPoolExecutor

from harness import rpc
from harness.backups import BackupCase, holders
from harness.case import main, wait_until
from harness.kafka.brokers import ANY_PORT, SMALL
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.node import address_of
from harness.receiver import Receiver
from harness.streams import Streams, path
from harness.subscriptions import PATIENCE_S, Subscription, places

LAST = "/v1/log/last?prefix=job"
CURRENT = LAST + "&consistency=linearizable"
WAITING = 'cairn_log_waiting_readers{log="default"}'
ORDERS = ("stream", "none")


def values(page):
    return {record["stream"]: record["value"] for record in page["records"]}


class Case(BackupCase, rpc.RpcCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster(*ANY_PORT, *SMALL, "--webhook-allow", "127.0.0.1")
        self.node.wait_announced()
        self.kafka = self.dial()
        self.assertEqual(self.kafka.create("job", 1), Error.NONE)

    def dial(self):
        kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        kafka.wait_coordinating()
        return kafka

    def begin(self, *numbers):
        """Leaves these records open in the stream `job`."""
        producer = Transactor(self.kafka, f"t{numbers[0]}")
        self.assertEqual(producer.init(), Error.NONE)
        self.assertEqual(producer.write("job", *(b"%d" % number for number in numbers)), Error.NONE)
        return producer

    def in_background(self, call):
        """Returns its future once it waits on the node."""
        future = self.enterContext(ThreadPoolExecutor(1)).submit(call)
        wait_until(lambda: future.done() or self.node.metric(WAITING) == 1, PATIENCE_S, "it waits")
        return future


class Subscriptions(Case):
    def subscribe(self):
        return [Subscription(self.node, order).create(prefix="job", order=order) for order in ORDERS]

    def test_only_its_own_stream_waits_also_after_a_restart(self):
        self.api.append("job", 0)
        first = self.begin(1, 2)
        self.api.append("job", 3)
        second = self.begin(4)
        self.api.append_many({"job": [5], "jobs/a": [6, 7]})
        for work in self.subscribe():
            self.assertEqual(work.drain(), {"job": [0], "jobs/a": [6, 7]})
            oldest = work.wait_for(lag_records=5, leased=0, blocked=False)["oldest"]
            self.assertEqual((oldest["stream"], oldest["offset"]), ("job", 1))
        end = self.api.get("/v1/log")["next_position"]
        self.assertEqual(work.pull(wait_ms=100), [])
        self.assertEqual(self.api.get("/v1/log")["next_position"], end, "an idle pull writes nothing")

        self.node.stop()
        self.start().append("jobs/b", 8)
        first.kafka = second.kafka = self.dial()
        both = self.subscribe_again()
        self.assertEqual([work.drain() for work in both], 2 * [{"jobs/b": [8]}])
        self.assertEqual(first.commit(), Error.NONE)
        self.assertEqual([work.drain() for work in both], 2 * [{"job": ["1", "2", 3]}])
        self.assertEqual(second.abort(), Error.NONE)
        for work in both:
            self.assertEqual(work.describe()["lag_records"], 1)
            self.assertEqual(work.drain(), {"job": [5]})
            work.wait_for(lag_records=0, lag_ms=0, done=8)

    def subscribe_again(self):
        return [Subscription(self.node, order) for order in ORDERS]

    def test_a_commit_wakes_a_pull_at_the_first_attempt(self):
        work = Subscription(self.node).create(prefix="job")
        producer = self.begin(0)
        self.api.append("jobs/a", 1)
        self.assertEqual(work.drain(), {"jobs/a": [1]})
        pulled = self.in_background(work.one)
        self.assertEqual(producer.commit(), Error.NONE)
        self.assertEqual((places([pulled.result()]), pulled.result()["attempt"]), ([("job", [0])], 1))

    def test_a_seek_and_a_deletion_leave_nothing_behind(self):
        self.begin(0)
        self.api.append("jobs/a", 1)
        both = self.subscribe()
        for work in both:
            self.assertEqual(work.drain(), {"jobs/a": [1]})
            work.call("POST", "/seek", {"from": "earliest"})
            self.assertEqual(work.drain(), {"jobs/a": [1]})
        self.api.call("DELETE", path("job"), status=204)
        self.api.append("job", 2)
        for work in both:
            self.assertEqual(work.drain(), {"job": [2]})
            work.wait_for(lag_records=0)

    def test_a_webhook_goes_on(self):
        receiver = self.enterContext(Receiver()).start()
        Subscription(self.node).call("PUT", "", {"prefix": "job", "webhook": {"url": receiver.url}}, 201)
        producer = self.begin(0)
        self.api.append_many({"job": [1], "jobs/a": [2]})
        receiver.wait(1)
        self.assertEqual(producer.commit(), Error.NONE)
        receiver.wait(3)
        self.assertEqual(receiver.seen(), [("jobs/a", 0, 1), ("job", 0, 1), ("job", 1, 1)])

    def test_a_restore_delivers_what_waited_and_repeats_nothing(self):
        self.begin(0)
        self.api.append_many({"job": [1], "jobs/a": [2]})
        self.begin(3)
        for work in self.subscribe():
            self.assertEqual(work.drain(), {"jobs/a": [2]})
        self.api.append("jobs/a", 4)
        self.cairn("backup", self.target)
        api = self.cluster()
        self.cairn("restore", self.target)
        api.append("job", 5)
        for work in self.subscribe_again():
            self.assertEqual(work.drain(), {"job": [1, 5], "jobs/a": [4]})


class LastRecords(Case):
    def put(self, value):
        appends = [{"stream": "jobs/table", "records": [{"key": "k", "value": value}]}]
        self.api.call("POST", "/v1/append", {"appends": appends}, 201)

    def test_a_compacted_stream_stays_in_the_list(self):
        self.put(0)
        self.begin(9)
        self.put(1)
        self.put(2)
        self.assertEqual(values(self.api.get(LAST)), {"jobs/table": 0})
        self.api.call("PATCH", path("jobs/table"), {"compact": True, "compact_within_ms": 1000}, 200)
        wait_until(lambda: self.api.get(path("jobs/table"))["compacted_offset"] == 3, PATIENCE_S, "a round")
        self.assertEqual(values(self.api.get(LAST)), {"jobs/table": 2})

    def test_a_linearizable_list_is_current_or_fails(self):
        self.put(0)
        producer = self.begin(9)
        self.api.append("other", 1)
        self.assertEqual(values(self.api.get(CURRENT)), {"jobs/table": 0})
        self.put(1)
        self.assertEqual(values(self.api.get(CURRENT.replace("job", "jobs/"))), {"jobs/table": 1})
        over_http = self.in_background(lambda: Streams(self.node).get(CURRENT, 503))
        request = rpc.api.ReadLastRequest(prefix="job", linearizable=True)
        self.refused("UNAVAILABLE", self.connect(self.node).cairn.ReadLast, request, PATIENCE_S)
        self.assertIn("open transaction", over_http.result()["detail"])
        self.assertEqual(producer.commit(), Error.NONE)
        self.assertEqual(values(self.api.get(CURRENT)), {"job": "9", "jobs/table": 1})


class Erasure(Case):
    def test_the_documented_proof_holds(self):
        secret = b"what ada wrote"
        self.begin(0)
        position = self.api.append("users/ada", secret.decode())["position"]
        self.assertTrue(holders(self.dir, secret))
        self.api.call("DELETE", path("users/ada"), status=204)
        answer = self.api.call("GET", "/v1/log/records?from=latest&consistency=linearizable")
        end = answer.json()["end_position"]
        self.assertGreater(end, position + 1)
        self.assertEqual(int(answer.headers["cairn-end-position"]), end)
        request = rpc.api.ReadLogRequest(latest=True, linearizable=True)
        self.assertGreaterEqual(self.connect(self.node).cairn.ReadLog(request, PATIENCE_S).end_position, end)
        self.cairn("settings", "set", "erase_within_ms", "10s")
        wait_until(lambda: self.api.get("/v1/log")["erased_to"] >= end, PATIENCE_S, "the erasure")
        self.node.stop()
        self.assertEqual(holders(self.dir, secret), [])

    def test_readers_that_page_to_the_end_still_finish_and_miss_nothing(self):
        self.api.append("jobs/a", 0)
        producer = self.begin(1)
        self.api.append("jobs/a", 2)
        tail = self.api.get("/v1/log/records?from=latest")["next_position"]
        for start in (0, tail):
            page = self.api.get(f"/v1/log/records?from={start}&consistency=linearizable")
            self.assertEqual((page["next_position"], page["end_position"]), (tail, tail))
        self.assertEqual(self.cairn("read", "--all", "--from", "latest").stdout, b"")
        self.assertEqual(producer.commit(), Error.NONE)
        self.assertEqual(values(self.api.get(f"/v1/log/records?from={tail}")), {"job": "1", "jobs/a": 2})


if __name__ == "__main__":
    main()
