#!/usr/bin/env python3
"""After `cairnd recover`, transactions are whole and compacted topics have their keys."""

import re
import subprocess

from harness.case import Case, bin_dir, main, wait_until
from harness.kafka.batch import Record, batch
from harness.kafka.brokers import BrokerCluster
from harness.kafka.transactions import Transactor
from harness.kafka.wire import PATIENCE_S, Connection, Error
from harness.node import STEADY_LEADER, cairn
from harness.streams import Streams, path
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


if __name__ == "__main__":
    main()
