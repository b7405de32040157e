#!/usr/bin/env python3
"""All features at once on three nodes, while the leader changes and nodes stop.

This is the sanitizers' main cluster: they see only threads that run at the same time. Add each new feature here.
"""

import itertools
import json
import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.case import Case, main, wait_until
from harness.http import Http, NotSent, Unknown
from harness.kafka.brokers import BrokerCluster
from harness.kafka.clients import Rdkafka, confluent_kafka, wait_shared
from harness.node import STEADY_LEADER, Node, cairn
from harness.receiver import Receiver
from harness.rpc import Client, grpc
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import DirectoryTarget, MinioTarget, wait_history

PATIENCE_S = 180
ROUND = 15  # records of each protocol between two events
KEYS = 5
BATCH = 100  # records of one append, which is stored as several runs
PAGES = ("/readyz?check=in-sync", "/metrics?node=NODE", "/v1/quotas", "/v1/usage",
         "/metrics", "/v1/explain", "/v1/actors", "/v1/cluster", "/v1/streams", "/v1/subscriptions", "/v1/samples",
         "/v1/log/records?from=0&limit=20&where=value.n^=1&where=key!=0&where=header.a!=b",
         "/v1/log?segments=false",
         "/v1/log/records?from=0&limit=20", "/v1/log/last", "/v1/log", "/v1/node", "/v1/settings", "/v1/removals")


def value(number):
    return {"n": number, "filler": "x" * 2000}


def change(number):
    """The key and the value of a record for the compacted topic. None deletes."""
    return f"k{number % KEYS}", None if number % 4 == 0 else f"v{number}"


def is_aborted(number):
    return number % 3 == 1


class AllFeatures(Case):
    def make_bucket(self):
        """Returns the targets of history and backups. Without MinIO they are directories, so this test always runs."""
        try:
            history = MinioTarget(self)
        except unittest.SkipTest as missing:
            self.note(f"using a directory: {missing}")
            return DirectoryTarget(self.dir / "history"), str(self.dir / "backups")
        return history, f"s3://{history.bucket}/backups"

    def setUp(self):
        super().setUp()
        (self.dir / "key").write_bytes(os.urandom(32))
        self.history, self.backups = self.make_bucket()
        self.env = self.history.env
        args = [*STEADY_LEADER, "--segment-bytes", "64KiB", "--compress-after-ms", "1s",
                "--history-target", self.history.name, "--history-after-ms", "2s", "--bucket-settle-ms", "1ms",
                "--backup-target", self.backups, "--backup-interval-ms", "3s", "--backup-keep", "0",
                "--webhook-allow", "127.0.0.1", "--webhook-key-file", str(self.dir / "key")]
        self.receiver = self.enterContext(Receiver()).start()
        self.cluster = self.enterContext(BrokerCluster(self.dir, 3, args, environment=lambda _: self.env))
        self.nodes = list(self.cluster)
        self.nodes[0].args += ["--zone", "far"]  # so its links are compressed
        self.cluster.start()
        self.rpc = {node: Client(node) for node in self.nodes}
        self.http = {node: node.http_address for node in self.nodes}
        self.kafka = Rdkafka(self, self.cluster.bootstrap)
        self.producer = confluent_kafka.Producer(self.kafka.config(enable_idempotence=True))
        self.transactor = confluent_kafka.Producer(self.kafka.config(transactional_id="all", linger_ms=0,
                                                                     transaction_timeout_ms=900_000))
        self.pool = self.enterContext(ThreadPoolExecutor(8))
        self.ending = threading.Event()
        self.addCleanup(self.ending.set)
        self.counts, self.loops = {}, []

    def request(self, node, *request):
        """The status, or None if the node cannot answer now."""
        try:
            with Http(self.http[node], PATIENCE_S) as client:
                status = client.request(*request).status
        except (NotSent, Unknown):
            return None
        return None if status in (503, 504) else status

    def append_http(self, node, number):
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(number)}
        status = self.request(node, "POST", path("http", "/records"), headers, json.dumps(value(number)).encode())
        self.assertIn(status, (201, None))
        if status:
            self.assertIn(self.request(node, "DELETE", path("http"), {"Cairn-Expected-Stream-Id": "1"}), (412, None))
        return status

    def append_grpc(self, node, number):
        try:
            return self.rpc[node].append(json.dumps(value(number)).encode(), stream="grpc",
                                         idempotency_key=f"grpc{number}")
        except grpc.RpcError as error:
            self.assertIn(error.code().name, ("UNAVAILABLE", "DEADLINE_EXCEEDED"), error)
            return None

    def append_kafka(self, _, number):
        errors = []
        self.producer.produce("kafka", json.dumps(value(number)).encode(), partition=number % 2,
                              on_delivery=lambda error, _: errors.append(error))
        self.producer.flush(PATIENCE_S)
        self.assertEqual(errors, [None])
        return True

    def transact(self, _, number):
        key, text = change(number)
        self.transactor.begin_transaction()
        self.transactor.produce("table", text, key)
        self.transactor.flush(PATIENCE_S)
        (self.transactor.abort_transaction if is_aborted(number) else self.transactor.commit_transaction)(PATIENCE_S)
        return True

    def assert_table(self, node):
        """Each key is there once, with its last committed value."""
        wanted = dict(change(number) for number in range(self.counts["table"]) if not is_aborted(number))
        records = Streams(node).pages(path("table", "/records?limit=100"), "offset", 0)
        self.assertCountEqual([(one["key"], None if one.get("tombstone") else one["value"]) for one in records],
                              wanted.items())

    def wait_compacted(self, node):
        def about():
            return Streams(node).get(path("table"))
        wait_until(lambda: about()["compacted_offset"] == self.counts["table"], PATIENCE_S,
                   lambda: f"{about()}; {self.cluster.said()}")

    def change_settings(self, node, number):
        """To values that keep everything, and back."""
        values = dict.fromkeys(("retention_ms", "erase_within_ms", "transaction_timeout_max_ms", "undo_ms"),
                               86_400_000 if number // ROUND % 2 else None)
        status = self.request(node, "PATCH", "/v1/settings", {}, json.dumps(values).encode())
        self.assertIn(status, (200, None))
        return status

    def look(self, node, number):
        status = self.request(node, "GET", PAGES[number % len(PAGES)].replace("NODE", node.node_id))
        self.assertIn(status, (200, None))
        return status

    def repeat(self, name, step):
        """Calls step(node, 0), step(node, 1) and so on, in a thread. A step that fails goes to the next node."""
        nodes = itertools.cycle(self.nodes)

        def loop():
            while not self.ending.wait(0.1):
                wait_until(lambda: step(next(nodes), self.counts[name]), PATIENCE_S, self.cluster.said)
                self.counts[name] += 1
        self.counts[name] = 0
        self.loops.append(self.pool.submit(loop))

    def wait_round(self):
        before = dict(self.counts)

        def all_went_on():
            for loop in self.loops:
                if loop.done():
                    loop.result()  # raises its failure
            return all(self.counts[name] >= count + ROUND for name, count in before.items())
        wait_until(all_went_on, PATIENCE_S, lambda: f"{before}, then {self.counts}; {self.cluster.said()}")

    def change_leaders_under_load(self):
        for name, step in (("http", self.append_http), ("grpc", self.append_grpc), ("kafka", self.append_kafka),
                           ("table", self.transact), ("pages", self.look), ("settings", self.change_settings)):
            self.repeat(name, step)
        self.wait_round()
        follower = self.cluster.followers()[0]
        wait_history(follower, unknown=1)
        for decision in (("discard", "--unknown", 1), ("takeover", "--wait", 0)):  # later leaders must finish them
            done = cairn("-s", follower.url, "history", *decision, "--yes")
            self.assertEqual(done.returncode, 0, done.stderr)
        wait_until(lambda: self.cluster.command("cluster", "transfer-leader", follower.node_id).returncode == 0,
                   PATIENCE_S, self.cluster.said)
        self.wait_round()
        leader = self.cluster.wait_leader()
        self.assertEqual(leader.stop(), 0, leader.output())
        self.wait_round()
        leader.start()
        self.wait_round()
        self.ending.set()
        for loop in self.loops:
            loop.result()

    def wait_received(self, name, numbers):
        wanted = set(range(self.counts[name]))
        wait_until(lambda: numbers() == wanted, PATIENCE_S, lambda: f"{name}: {numbers() ^ wanted}")

    def records_of(self, node):
        """The values in the streams of HTTP, gRPC and the large batch, read through gRPC."""
        client = Client(node)
        with client.channel:
            pages = {name: client.read(stream=name, linearizable=True, limit=10_000, max_bytes=4_000_000)
                     for name in ("http", "grpc", "batch")}
        return {name: [json.loads(one.record.value) for one in page.records] for name, page in pages.items()}

    def newest_backup_position(self):
        lines = cairn("backup", "list", self.backups, env=self.env).stdout.splitlines()[1:]
        return max((int(line.split()[2]) for line in lines), default=0)

    def test_every_record_reaches_every_reader_the_bucket_and_a_backup(self):
        first, unknown = self.nodes[0], self.history.add_unknown_pack()
        Subscription(first, "hook").create(stream="http", lease_ms=2000,
                                           webhook={"url": self.receiver.url, "headers": {"X-Token": "t"}})
        Subscription(first, "work").create(stream="http", due_header="due", dead_letter="dead")
        self.kafka.create("kafka", 2, {"compression.type": "zstd"})
        self.kafka.create("table", 1, {"cleanup.policy": "compact", "max.compaction.lag.ms": "2000"})
        Streams(first).call("PATCH", path("table"), {"retention_records": KEYS}, 200)  # it must remove no key
        for prefix, bytes_max in (("", 10 ** 12), ("frozen/", 0)):
            Streams(first).call("PATCH", "/v1/quotas", {"prefix": prefix, "bytes_max": bytes_max}, 200)
        for node in self.nodes:  # any of them may lead
            Streams(node).wait_for_quotas()
        Streams(first).append("frozen/a", 1, 409, Idempotency_Key="k")
        Streams(first).call("PUT", path("frozen/table"), {"compact": True}, 201)
        deletion = {"stream": "frozen/table", "records": [{"key": "k", "tombstone": True}]}
        Streams(first).call("POST", "/v1/append", {"appends": [deletion]}, 201)  # the meter reads it
        self.transactor.init_transactions(PATIENCE_S)
        members = [self.kafka.member("group", ["kafka"]) for _ in range(2)]
        wait_shared(members, 1)
        batch = [value(number) for number in range(BATCH)]
        Streams(first).append_many({"batch": batch})

        self.change_leaders_under_load()

        self.wait_received("http", lambda: {one.json["value"]["n"] for one in self.receiver.requests})
        self.assertEqual({one.headers["x-token"] for one in self.receiver.requests}, {"t"})
        self.wait_received("kafka", lambda: {json.loads(text)["n"] for one in members for text in one.values()})
        for member in members:
            member.close()
        sent = {name: [value(number) for number in range(self.counts[name])] for name in ("http", "grpc")}
        sent["batch"] = batch
        last = Streams(first).log()[-1]["position"]
        for node in self.nodes:
            wait_until(lambda node=node: Streams(node).get("/v1/log")["history"]["local_from"] > last, PATIENCE_S,
                       self.cluster.said)
            self.assertEqual(self.records_of(node), sent)
            self.wait_compacted(node)
            self.assert_table(node)
        self.nodes.append(self.cluster.make_standby().spawn().wait_listening())  # it has missed all rounds
        wait_until(lambda: self.nodes[-1].ask("/readyz?check=in-sync"), PATIENCE_S, self.cluster.said)
        self.assertEqual(self.nodes[-1].stop(), 0, self.nodes[-1].output())
        self.nodes[-1].args.remove("--standby")
        self.nodes[-1].spawn()
        self.cluster.wait_voters(self.cluster.nodes, PATIENCE_S)
        self.nodes[-1].wait_ready()
        self.assert_table(self.nodes[-1])
        Streams(first).call("DELETE", "/v1/streams/batch", status=204)
        batch.append(value(BATCH))
        Streams(first).append("batch", batch[-1])
        undone = cairn("-s", first.url, "--retry", PATIENCE_S, "undo", "batch", "--merge")
        self.assertEqual(undone.returncode, 0, undone.stderr)
        last = Streams(first).append("default", 0)["position"]  # the backup must have the copy
        work = Subscription(first, "work")
        work.ack(work.one())
        work.call("POST", "/seek", {"from_time": "2001-01-01T00:00:00Z"})
        work.ack(work.one(), action="delay", delay_ms=200)
        work.call("POST", "/seek", {"from_time": "2001-01-01T00:00:00Z"})  # with a row to plan for
        work.ack(work.one(), action="dead")
        work.wait_for(dead=1)
        self.assertEqual(work.call("POST", "/redrive")["redriven"], 1)
        self.assertEqual(work.drain(), {"http": sent["http"]})
        wait_until(lambda: self.newest_backup_position() > last, PATIENCE_S, self.cluster.said)
        wait_history(first, taking_over=False, foreign=None, unknown=0, missing=0)
        wait_until(lambda: unknown not in self.history.packs(), PATIENCE_S, self.cluster.said)

        # LeakSanitizer looks only at a process that exits by itself.
        for node in self.nodes:
            self.assertEqual(node.stop(), 0, node.output())
        with Node(self.dir / "restored").start() as restored:
            done = cairn("-s", restored.url, "restore", self.backups, "--replace", env=self.env)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(self.records_of(restored), sent)
            Streams(restored).get("/v1/log/records?from=1", 410)
            self.wait_compacted(restored)
            self.assert_table(restored)
            table = Subscription(restored, "table").create(stream="table", order="none", span_gaps=True)
            self.assertEqual(table.one(records=1000)["records"],
                             list(Streams(restored).pages(path("table", "/records?limit=100"), "offset", 0)))
            self.assertEqual(restored.stop(), 0, restored.output())


if __name__ == "__main__":
    main()
