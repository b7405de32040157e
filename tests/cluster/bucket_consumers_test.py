#!/usr/bin/env python3
"""Subscriptions, webhooks, cursors, Kafka and forks, with a bucket that is slow, silent, or has lost a pack."""

import concurrent.futures
import datetime
import secrets
import tempfile
import threading
import time
from pathlib import Path

from harness.buckets import KEY, SECRET, Front, Minio
from harness.case import Case, long, main, wait_until
from harness.kafka.batch import batch, records_of
from harness.kafka.brokers import Broker
from harness.kafka.wire import FETCH, Connection, Error
from harness.receiver import Receiver
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription, places

LOST = (404, {}, b"<Error><Code>NoSuchKey</Code></Error>")


def seconds_of(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def whole_pack():
    return secrets.token_hex(35_000)


class BadBucket(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.minio = cls.enterClassContext(Minio(folder, "us-east-1"))

    def setUp(self):
        super().setUp()
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.front = self.enterContext(Front(self.minio))
        self.front.socket.listen(128)
        self.bucket = self.minio.bucket()
        self.asked, self.back = threading.Event(), threading.Event()
        self.addCleanup(self.back.set)
        (self.dir / "key").write_text(secrets.token_hex(16))
        self.start("1s")

    def start(self, after):
        args = ["--segment-bytes", "64KiB", "--history-after-ms", after, "--history-target", f"s3://{self.bucket}/h",
                "--webhook-allow", "127.0.0.1", "--webhook-key-file", str(self.dir / "key")]
        env = {"HOME": str(self.dir), "AWS_ENDPOINT_URL": self.front.url, "AWS_ACCESS_KEY_ID": KEY,
               "AWS_SECRET_ACCESS_KEY": SECRET}
        self.node = self.enterContext(Broker(self.dir / "n1", args, env=env)).start()
        self.api = Streams(self.node)

    def wait_moved(self):
        last = self.api.log()[-1]["position"]
        wait_until(lambda: self.api.get("/v1/log")["history"]["local_from"] > last, 5 * PATIENCE_S, self.node.output)

    def spoil(self, fault):
        """All records move. Then the node has an empty cache, keeps new records, and meets `fault` at each pack."""
        self.wait_moved()
        self.assertEqual(self.node.stop(), 0)
        self.front.fault = lambda request, _: request.path.endswith(".pack") and fault(request.path)
        self.start("1h")

    def silence(self, _):
        self.asked.set()
        self.back.wait()

    def reached(self, name="work", **settings):
        """Creates a subscription that has a row for each of its streams, and has used no attempt."""
        work = Subscription(self.node, name).create(max_attempts=1, **settings)
        work.ack(work.one(), next_offset=0)
        return work

    def next_leases(self, work, **options):
        return wait_until(lambda: work.call("POST", "/pull", options, None).json().get("leases"), PATIENCE_S, "a lease")

    def test_silence_uses_no_attempt_and_holds_up_no_record_on_the_disk(self):
        self.api.append_many({f"s/{number}": [number] for number in range(100)})
        self.reached(prefix="s/", dead_letter="dead").call("PATCH", "", {"lease_ms": 1000})
        self.reached("queue", stream="s/0", order="none")
        self.spoil(self.silence)
        work = Subscription(self.node)
        stalled = self.pool.submit(Subscription(self.node).pull)
        self.assertTrue(self.asked.wait(PATIENCE_S))
        work.call("PATCH", "", {"lease_ms": NEVER_MS})
        self.api.append_many({"s/new": [0, 1, 2], "s/0": ["later"]})
        self.assertEqual(places(Subscription(self.node, "queue").pull()), [("s/0", [1])])
        work.ack(*stalled.result())
        for offset in (1, 2):
            leases = work.pull(leases=50)
            self.assertEqual(places(leases), [("s/new", [offset])])
            work.ack(*leases)
        self.assertEqual(Subscription(self.node, "late").create(prefix="s/n").drain(), {"s/new": [0, 1, 2]})
        self.back.set()
        leases = []
        while len(leases) < 100:
            leases += self.next_leases(work, leases=1000)
        self.assertEqual({lease["attempt"] for lease in leases}, {1})
        self.assertEqual(work.describe()["dead"], 0)

    def test_packs_are_read_together_and_the_leases_start_afterwards(self):
        for number in range(20):
            self.api.append(f"s/{number}", whole_pack())
        self.reached(prefix="s/").call("PATCH", "", {"lease_ms": 1000})
        packs = set()
        self.spoil(lambda pack: packs.add(pack) or self.silence(pack))
        work = Subscription(self.node)
        pulled = self.pool.submit(Subscription(self.node).pull, leases=20)
        wait_until(lambda: len(packs) >= 8 or pulled.done(), PATIENCE_S, "requests for many packs")
        self.assertGreaterEqual(len(packs), 8)
        first_end = time.time() + 1
        wait_until(lambda: time.time() > first_end, PATIENCE_S, "lease_ms has passed")
        work.call("PATCH", "", {"lease_ms": NEVER_MS})
        self.back.set()
        self.assertGreater(min(seconds_of(lease["expires"]) for lease in pulled.result()), first_end)
        self.assertEqual(work.ack(*pulled.result()), [])
        work.drain()
        work.wait_for(done=20, parked=0)

    def test_no_lag_is_too_low_and_none_asks_the_bucket(self):
        self.api.call("PUT", path("s"), {"retention_ms": NEVER_MS}, 201)
        self.api.append("s", whole_pack())
        self.reached("rows", stream="s")
        Subscription(self.node, "stream").create(stream="s")
        Subscription(self.node, "prefix").create(prefix="s").wait_for(lag_records=1)
        self.api.call("PUT", path("s", "/cursors/c"), {"offset": 0}, 200)
        self.api.call("PUT", "/v1/log/cursors/c", {"position": 0, "prefix": "s"}, 200)
        with Connection(self.node.kafka_address) as kafka:
            kafka.wait_coordinating()
            self.assertEqual(kafka.commit("s", 0, group="g"), Error.NONE)
        self.wait_moved()
        self.api.append("s", whole_pack())
        first = seconds_of(self.api.log()[0]["timestamp"])
        self.spoil(self.silence)
        # A record on the disk shows the node's time exactly.
        self.api.append("clock", 0)
        clock = Subscription(self.node, "clock").create(stream="clock")
        now = wait_until(lambda: (about := clock.describe())["lag_ms"] and about, PATIENCE_S, "a tick")
        age_ms = round((seconds_of(now["oldest"]["timestamp"]) - first) * 1000) + now["lag_ms"]
        found = [Subscription(self.node, name).describe() for name in ("rows", "stream", "prefix")]
        found += [*self.api.get("/v1/cursors")["cursors"], self.api.get("/v1/log/cursors/c"),
                  self.api.get("/v1/groups/g")]
        self.assertEqual([one for one in found if one["lag_ms"] < age_ms], [])
        for name in ("rows", "stream", "prefix"):
            self.node.wait_metric(f'cairn_subscription_retention_seconds{{subscription="{name}"}}', NEVER_MS / 1000)
        for target in ("/v1/streams", "/v1/subscriptions", "/v1/groups", path("s", "/cursors"), "/v1/log"):
            self.api.get(target)
        # The leader's sweep may ask the bucket too, but only a read starts the actor of a pack.
        self.assertNotIn("in the bucket, positions", str(self.api.get("/v1/actors")))

    def test_a_fetch_does_not_wait_for_a_partition_in_the_bucket(self):
        with Connection(self.node.kafka_address) as kafka:
            kafka.create("t", 2)
            kafka.produce("t", batch(b"old"))
        self.spoil(self.silence)
        kafka = self.enterContext(Connection(self.node.kafka_address))
        both = [{"name": "t", "partitions": [{"index": 0}, {"index": 1}]}]
        waiting = kafka.send(FETCH, topics=both, max_wait_ms=60_000)
        self.assertTrue(self.asked.wait(PATIENCE_S))
        self.api.append("t~1", 7)
        for answer in (waiting(), kafka.call(FETCH, topics=both)):
            self.assertEqual([(one.error, one.high_watermark, len(records_of(one.records)))
                              for one in answer.topics[0].partitions], [(Error.NONE, 1, 0), (Error.NONE, 1, 1)])
        self.back.set()
        self.assertEqual(kafka.values("t"), [b"old"])

    @long
    def test_a_new_subscription_gets_200_streams_from_a_slow_bucket_at_the_first_attempt(self):
        for number in range(200):
            self.api.append(f"s/{number}", "x" * 70_000)
        self.spoil(lambda _: time.sleep(0.1))
        work = Subscription(self.node).create(prefix="s/", lease_ms=3000, max_attempts=1)
        self.assertEqual(len(work.drain()), 200)

    @long
    def test_neither_failed_pulls_nor_a_crash_make_a_dead_letter(self):
        self.api.append("s", 1)
        self.reached(stream="s", dead_letter="dead").call("PATCH", "", {"lease_ms": 1000})
        self.spoil(self.silence)
        work = Subscription(self.node)
        self.assertIn("bucket", work.call("POST", "/pull", {}, 503)["detail"])
        self.assertIn("bucket", work.wait_for(leased=0)["last_error"])
        self.pool.submit(Subscription(self.node).pull)
        wait_until(lambda: any(seconds_of(row["due"]) > time.time() + 2 for row in work.pending("leased")),
                   PATIENCE_S, "the node holds the lease")
        self.node.kill()
        self.back.set()
        self.start("1h")
        self.assertEqual(Subscription(self.node).one()["attempt"], 1)

    @long
    def test_webhooks_send_what_is_on_the_disk_and_the_rest_later(self):
        self.api.append("s/old", 1)
        names = [f"w{number}" for number in range(10)]
        for name in names:
            self.reached(name, prefix="s/")
        self.spoil(self.silence)
        receiver = self.enterContext(Receiver()).start()
        for name in names:
            Subscription(self.node, name).call("PATCH", "", {"lease_ms": 2000, "webhook": {"url": receiver.url}})
        for name in names:
            self.assertIsNone(Subscription(self.node, name).wait_for(leased=1)["last_error"])
        self.api.append("s/new", 2)
        receiver.wait(10)
        self.back.set()
        receiver.wait(20)
        self.assertEqual(receiver.seen(), [("s/new", 0, 1)] * 10 + [("s/old", 0, 1)] * 10)

    @long
    def test_a_dead_letter_waits_for_its_record_and_nothing_waits_for_it(self):
        self.api.append("s/old", "old")
        old = Subscription(self.node).create(prefix="s/", dead_letter="dead").one()
        self.spoil(self.silence)
        work = Subscription(self.node)
        self.api.append("s/new", "new")
        work.ack(old, action="dead")
        work.ack(work.one(), action="retry", delay_ms=1)
        work.ack(work.one(), action="dead")
        self.assertEqual(self.api.values("dead"), ["new"])
        self.assertNotIn("cannot read old", self.api.get("/v1/log")["history"]["trouble"] or "")
        self.back.set()
        work.wait_for(dead=2)
        self.assertEqual(self.api.values("dead"), ["new", "old"])

    @long
    def test_a_lost_pack_holds_up_only_its_own_rows_and_a_scan_gets_as_far_as_it(self):
        for number in range(5):
            self.api.append(f"s/{number}", whole_pack())
        self.reached(prefix="s/")
        self.wait_moved()
        packs = sorted(key for key in self.minio.keys(self.bucket) if key.endswith(".pack"))
        self.assertEqual(len(packs), 5)  # one for each record, and their names count up
        self.spoil(lambda pack: pack.endswith(packs[2]) and LOST)
        work, late = Subscription(self.node), Subscription(self.node, "late").create(prefix="s/")
        for one, numbers in ((work, (0, 1, 3, 4)), (late, (0, 1))):
            leases = [self.next_leases(one)[0] for _ in numbers]
            self.assertEqual(places(leases), [(f"s/{number}", [0]) for number in numbers])
            one.call("POST", "/pull", {}, 503)
        self.front.fault = None
        self.assertEqual((list(work.drain()), sorted(late.drain())), (["s/2"], ["s/2", "s/3", "s/4"]))

    @long
    def test_a_description_has_estimates_and_a_fork_or_a_cursor_gets_503(self):
        self.assertEqual(self.api.call("PUT", "/v1/stream/s", [0, 1, 2]).status, 201)
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        self.spoil(self.silence)
        self.assertTrue(self.api.get(path("s"))["estimated"])
        self.assertNotIn("cannot read old", self.api.get("/v1/log")["history"]["trouble"] or "")
        self.front.fault = lambda request, _: request.path.endswith(".pack") and LOST
        fork = {"Stream-Forked-From": "/v1/stream/s"}
        self.api.call("PUT", "/v1/stream/fork", None, 503, **fork)
        self.api.get(path("fork"), 404)
        self.api.call("PUT", path("s", "/cursors/c"), {"offset": 2}, 200)
        for accept in ("application/json", "text/event-stream"):
            self.api.get(path("s", "/records?from=cursor:c"), 503, Accept=accept)
        self.front.fault = None
        self.assertEqual(self.api.call("PUT", "/v1/stream/fork", **fork).status, 201)
        self.assertEqual(self.api.values("fork"), [1, 2])


if __name__ == "__main__":
    main()
