#!/usr/bin/env python3
"""After `cairnd recover`, transactions are whole, compacted topics have their keys, and groups skip nothing."""

import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.buckets import fetched
from harness.case import Case, bin_dir, long, main, wait_until
from harness.kafka.batch import Record, batch
from harness.kafka.brokers import BrokerCluster
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import PATIENCE_S, Connection, Error
from harness.node import STEADY_LEADER, cairn, recover
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import SMALL, DirectoryTarget, store, wait_moved


class Recovery(Case):
    def start(self, *args):
        self.cluster = self.enterContext(BrokerCluster(self.dir, args=[*STEADY_LEADER, *args])).start()
        self.leader, self.survivor = self.cluster.wait_leader(), self.cluster.followers()[0]
        return self.connect(self.leader)

    def connect(self, node):
        kafka = self.enterContext(Connection(node.kafka_address))
        kafka.wait_coordinating()
        return kafka

    def ok(self, *errors):
        self.assertEqual(errors, (Error.NONE,) * len(errors))

    def stop_survivor(self):
        Streams(self.survivor).get("/v1/streams?consistency=linearizable")
        self.assertEqual(self.survivor.stop(), 0)

    def recover(self):
        """Returns the preview."""
        for node in self.cluster.live():
            node.kill()
        command = [bin_dir() / "cairnd", "recover", "--data-dir", self.survivor.directory]
        preview = subprocess.check_output(command, text=True, stderr=subprocess.STDOUT)
        subprocess.check_output([*command, "--confirm", re.search(r"--confirm (\w+)", preview)[1]])
        self.survivor.start()
        return preview

    def test_no_running_producer_commits_what_is_left_of_its_transaction(self):
        kafka = self.start()
        self.ok(kafka.create("debits"), kafka.create("credits"))
        producers = halved, unseen, restarted = [Transactor(kafka, name) for name in ("halved", "unseen", "restarted")]
        self.ok(*(one.init() for one in producers))
        self.ok(unseen.write("debits", b"whole"), unseen.write("credits", b"whole"), unseen.commit())
        self.ok(halved.write("debits", b"half"), restarted.write("debits", b"half"))
        self.stop_survivor()
        self.ok(restarted.init(), *(one.write("credits", b"lost") for one in producers))
        preview = self.recover()

        kafka = self.connect(self.survivor)
        for one in producers:
            one.kafka = kafka
            self.assertEqual([one.commit(), one.write("debits", b"half")], [Error.INVALID_PRODUCER_ID_MAPPING] * 2)
        self.ok(halved.init(id=halved.id, epoch=halved.epoch))
        self.ok(halved.write("debits", b"again"), halved.write("credits", b"again"), halved.commit())
        whole = {"debits": ["whole", "again"], "credits": ["whole", "again"]}
        self.assertEqual(Streams(self.survivor).log_by_stream(), whole)
        self.assertRegex(preview, "ABORTED.*: halved, restarted\n")

        self.ok(halved.write("debits", b"open"))
        self.survivor.kill()
        halved.kafka = self.connect(self.survivor.start())
        self.ok(halved.commit())  # a later start ends nothing

    def test_the_preview_lists_the_subscriptions_behind_an_open_transaction(self):
        kafka = self.start()
        producer = Transactor(kafka, "open")
        self.ok(kafka.create("debits"), producer.init())
        for stream in ("debits", "idle"):
            Subscription(self.leader, f"of-{stream}").create(stream=stream)
        Streams(self.leader).append("idle", "before")
        self.ok(producer.write("debits", b"open"))
        Streams(self.leader).append("debits", "behind")
        self.stop_survivor()
        self.assertIn("keys in these subscriptions: of-debits\n", self.recover())

    def test_the_bucket_keeps_the_keys_that_a_stopped_member_needs(self):
        target = DirectoryTarget(self.dir / "bucket")
        kafka = self.start(*SMALL, "--history-target", target.name, "--erase-within-ms", "3s")
        api = Streams(self.leader)

        def put(count, value):
            self.ok(kafka.produce("prices", batch(*(Record(value, b"k%d" % key) for key in range(count))))[0])

        self.ok(kafka.create("prices", 1, {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}))
        put(100, b"old")
        wait_moved(self.cluster, store(self.leader, {"brief": [0]}))
        wait_until(lambda: api.get(path("prices"))["compacted_offset"] == 100, PATIENCE_S, self.cluster.said)
        self.stop_survivor()
        for _ in range(2):  # the second round begins when the bucket has had its turn in the first
            before = api.get("/v1/log")["compaction"]["round"]
            put(50, b"new")
            wait_until(lambda last=before: api.get("/v1/log")["compaction"]["round"] > last, PATIENCE_S,
                       self.cluster.said)
        packs = target.packs()
        api.call("DELETE", path("brief"), status=204)
        wait_until(lambda: packs - target.packs(), PATIENCE_S, self.cluster.said)
        preview = self.recover()

        cairn("-s", self.survivor.url, "history", "takeover", "--yes", check=True)
        self.assertEqual(Streams(self.survivor).values("prices"), ["old"] * 100)
        self.assertIn("may lack keys: prices\n", preview)


class Groups(Case):
    """aiokafka commits with generation -1 after it has lost its membership, and before it joins again."""

    def setUp(self):
        super().setUp()
        self.node = self.enterContext(BrokerCluster(self.dir, 1)).start()["n1"]
        self.operator = self.connect()
        self.append(0, 1)

    def connect(self):
        kafka = self.enterContext(Connection(self.node.kafka_address))
        kafka.wait_coordinating()
        return kafka

    def append(self, *values):
        Streams(self.node).append_many({"t": list(values)})

    def join(self, kafka, group):
        member = Member(kafka, group)
        self.assertEqual([member.begin_join()().error, member.send_sync()().error], [Error.NONE] * 2)
        return member

    def snapshot(self):
        self.node.pause()
        shutil.copytree(self.node.directory, self.dir / "snapshot")
        self.node.resume()

    def recover_from_snapshot(self):
        self.node.kill()
        shutil.rmtree(self.node.directory)
        shutil.move(self.dir / "snapshot", self.node.directory)
        recover(self.node, "--replace")
        self.node.start()
        self.operator = self.connect()

    def test_a_member_of_the_lost_cluster_must_join_before_it_commits(self):
        members = {group: self.join(self.connect(), group) for group in ("heartbeats", "commits")}
        self.snapshot()
        members["lost"] = self.join(self.connect(), "lost")
        self.recover_from_snapshot()
        for group, member in members.items():
            with self.subTest(group):
                kafka = member.kafka = self.connect()
                self.assertEqual(member.heartbeat() if group == "heartbeats" else member.commit("t", 5),
                                 Error.ILLEGAL_GENERATION if group == "lost" else Error.UNKNOWN_MEMBER_ID)
                self.assertEqual(self.operator.commit("t", 1, group=group), Error.NONE)
                self.assertEqual(kafka.commit("t", 5, group="another"), Error.NONE)
                self.assertEqual([kafka.commit("t", 5, group=group) for _ in range(2)], [Error.UNKNOWN_MEMBER_ID] * 2)
                self.assertEqual(kafka.committed(group, "t"), (Error.NONE, 1))
                again = self.join(kafka, group)
                self.assertEqual([again.commit("t", 2), again.leave(), kafka.commit("t", 0, group=group)],
                                 [Error.NONE] * 3)

    def test_a_member_that_a_merge_has_expelled_must_join_before_it_commits(self):
        self.assertEqual(self.operator.commit("t", 0, group="g"), Error.NONE)
        member = self.join(self.connect(), "g")
        cairn("-s", self.node.url, "streams", "delete", "t", check=True)
        self.append(2)
        self.assertEqual(member.commit("t", 1), Error.NONE)
        with ThreadPoolExecutor() as pool:
            merge = pool.submit(cairn, "-s", self.node.url, "undo", "t", "--merge", check=True)
            wait_until(lambda: member.heartbeat() == Error.UNKNOWN_MEMBER_ID, PATIENCE_S, "the member is expelled")
            merge.result()
        self.assertEqual(self.operator.committed("g", "t"), (Error.NONE, 0))
        self.assertEqual(member.kafka.commit("t", 1, group="g"), Error.UNKNOWN_MEMBER_ID)

    def test_a_member_that_was_only_removed_commits_without_a_generation(self):
        member = self.join(self.connect(), "g")
        self.assertEqual([member.leave(), member.heartbeat()], [Error.NONE, Error.UNKNOWN_MEMBER_ID])
        self.assertEqual(member.kafka.commit("t", 2, group="g"), Error.NONE)

    @long
    def test_aiokafka_reads_the_records_at_reused_offsets(self):
        python, output = fetched("aiokafka", "conda", "bin", "python"), self.dir / "read"
        command = [python, "-I", Path(__file__).with_name("aio_consumer.py"), self.node.bootstrap, "t", "g"]
        consumer = self.enterContext(subprocess.Popen(command, stdout=self.enterContext(output.open("w"))))
        self.addCleanup(consumer.kill)

        def wait_committed(offset):
            wait_until(lambda: self.operator.committed("g", "t")[1] == offset, PATIENCE_S, output.read_text)
        wait_committed(2)
        self.snapshot()
        self.append(2, 3)
        wait_committed(4)
        consumer.send_signal(signal.SIGSTOP)  # it must not notice that its offset is beyond the end
        self.recover_from_snapshot()
        self.append(4, 5, 6)
        consumer.send_signal(signal.SIGCONT)
        wait_committed(5)
        self.assertEqual(set(map(int, output.read_text().split())), set(range(7)))


if __name__ == "__main__":
    main()
