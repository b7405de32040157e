#!/usr/bin/env python3
"""Rounds of compaction beside new members, a failing bucket, open transactions and a full disk."""

import os
import threading

from harness.buckets import Front
from harness.case import Case, long, main, wait_until
from harness.kafka.batch import Record
from harness.kafka.brokers import BrokerCluster
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.mounts import keep_private, tmpfs
from harness.node import STEADY_LEADER, Node
from harness.streams import Streams, path
from harness.uploads import PATIENCE_S, SMALL, DirectoryTarget, MinioTarget, holds, store, wait_moved

SOON = {"compact": True, "compact_within_ms": 1000}
OK = Error.NONE


def put(node, stream, value):
    append = {"stream": stream, "records": [{"key": "k", "value": value}]}
    Streams(node).call("POST", "/v1/append", {"appends": [append]}, 201)


def offsets(node, stream):
    return [record["offset"] for record in Streams(node).get(path(stream, "/records?from=0"))["records"]]


class RoundsCase(Case):
    def start(self, *args, **options):
        self.cluster = self.enterContext(BrokerCluster(self.dir, 1, (*STEADY_LEADER, *args), **options)).start()
        self.node = self.cluster["n1"]
        self.api = Streams(self.node)

    def producer(self, name):
        kafka = self.enterContext(Connection(self.node.kafka_address))
        kafka.wait_coordinating()
        made = Transactor(kafka, name)
        self.assertEqual(made.init(), OK)
        return made

    def wait_compacted(self, stream, offset):
        wait_until(lambda: self.api.get(path(stream))["compacted_offset"] == offset, PATIENCE_S, self.cluster.said)

    def wait_uploaded(self):
        wait_moved([self.node], self.api.log()[-1]["position"] + 1)


class NewMembers(RoundsCase):
    def abort_in_a_whole_log(self, **options):
        """The other records keep the log from being cleaned, so a new member applies all of it."""
        self.start(**options)
        for _ in range(40):
            self.api.append("other", "x" * 500_000)
        self.node.stop()  # its checkpoint ends the table
        self.node.start()
        self.api = Streams(self.node)
        self.api.call("PUT", path("s"), SOON, 201)
        ada = self.producer("ada")
        self.assertEqual([ada.write("s", Record(b"committed", b"k")), ada.commit(),
                          ada.write("s", Record(b"aborted", b"k")), ada.abort()], [OK] * 4)
        self.wait_compacted("s", 2)

    def test_a_new_voter_can_replace_the_only_other_one_at_once(self):
        self.abort_in_a_whole_log()
        new = self.cluster.make()
        new.spawn()
        self.cluster.wait_voters(["n1", "n2"])
        self.assertLess(self.cluster.remove("n1").status, 300)
        self.cluster.forget(self.node)
        new.wait_ready()
        self.assertEqual(offsets(new, "s"), [0])

    def test_two_new_voters_outlive_the_first(self):
        self.abort_in_a_whole_log()
        others = [self.cluster.make(), self.cluster.make()]
        for node in others:
            node.spawn()
        self.cluster.wait_voters(["n1", "n2", "n3"])
        self.node.kill()
        for node in others:
            node.wait_ready()
            self.assertEqual(offsets(node, "s"), [0])


class Trouble(RoundsCase):
    @long
    def test_a_lost_pack_holds_only_its_stream_and_the_doctor_says_so(self):
        target = DirectoryTarget(self.dir / "bucket")
        self.start(*SMALL, "--history-target", target.name, "--erase-within-ms", "3s", "--history-cache-bytes", "0")
        for name in ("hurt", "well"):
            self.api.call("PUT", path(name), SOON, 201)
        put(self.node, "hurt", os.urandom(40_000).hex())
        self.wait_uploaded()
        lost = {name: target.get(name) for name in target.packs()}
        put(self.node, "well", "a secret")
        wait_moved([self.node], store(self.node, {"gone": ["a secret"]}))
        self.node.stop()
        for name in lost:
            target.delete(name)
        self.node.start()
        self.api = Streams(self.node)
        put(self.node, "hurt", 2)
        put(self.node, "well", 2)
        self.api.call("DELETE", path("gone"), None, 204)
        end = self.api.get("/v1/log")["next_position"]
        self.wait_compacted("well", 2)

        def is_erased():
            try:
                return not any(holds(target.get(name), "a secret") for name in target.packs())
            except FileNotFoundError:
                return False

        wait_until(is_erased, PATIENCE_S, self.cluster.said)
        self.assertLess(self.api.get("/v1/log")["erased_to"], end)
        self.assertEqual(self.api.get(path("hurt"))["compacted_offset"], 1)
        said = self.cluster.command("doctor").stdout.decode()
        self.assertIn("waits for the bucket to compact 'hurt'", " ".join(said.split()))
        self.assertNotIn("remove it", said)
        for name, data in lost.items():
            target.put(name, data)
        self.wait_compacted("hurt", 2)
        self.assertEqual(offsets(self.node, "hurt"), [1])

    @long
    def test_a_silent_bucket_holds_only_the_streams_that_it_has(self):
        target = MinioTarget(self)
        front = self.enterContext(Front(target.minio))
        self.start(*SMALL, "--history-target", target.name, env={**target.env, "AWS_ENDPOINT_URL": front.url})
        for name in ("old", "new"):
            self.api.call("PUT", path(name), SOON, 201)
        put(self.node, "old", 0)
        self.wait_compacted("old", 1)
        self.wait_uploaded()
        answers = threading.Event()
        self.addCleanup(answers.set)
        front.fault = lambda *_: answers.wait() and None
        for value in range(3):
            put(self.node, "old", value)
            put(self.node, "new", value)
            self.wait_compacted("new", value + 1)
        self.assertEqual(self.api.get(path("old"))["compacted_offset"], 1)
        answers.set()
        self.wait_compacted("old", 4)
        self.wait_uploaded()
        self.assertEqual([offsets(self.node, name) for name in ("old", "new")], [[3], [2]])

    def test_aborted_ranges_go_while_an_older_transaction_is_open(self):
        self.start("--erase-within-ms", "4s")
        self.api.call("PUT", path("s"), {}, 201)
        slow, quick = self.producer("slow"), self.producer("quick")
        for _ in range(3):
            self.assertEqual([slow.write("s", b"committed"), quick.write("s", b"aborted"), quick.abort()], [OK] * 3)
        wait_until(lambda: self.api.get("/v1/log")["compaction"]["finished_round"] > 0, PATIENCE_S, self.cluster.said)
        self.node.wait_metric("cairn_aborted_ranges", 0)
        self.assertEqual(slow.commit(), OK)
        self.assertEqual(offsets(self.node, "s"), [0, 2, 4])

    @long
    def test_a_disk_that_fills_with_replaced_records_frees_itself(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 64))
        node = self.enterContext(Node(disk / "n1", args=["--segment-bytes", "2MiB", "--prefill-bytes", "1MiB"])).start()
        Streams(node).call("PUT", path("s"), {"compact": True}, 201)
        client = self.enterContext(node.client())

        def is_stored(key):
            body = '{"records":[{"key":"%d","value":"%s"}]}' % (key, os.urandom(50_000).hex())
            fields = {"Content-Type": "application/vnd.cairn.records+json"}
            return client.request("POST", path("s", "/records"), fields, body.encode()).status == 201

        for key in [*range(350), *[0] * 700]:  # the replaced ones never become half of the stream
            wait_until(lambda key=key: is_stored(key), PATIENCE_S, node.output)


if __name__ == "__main__":
    keep_private()
    main()
