"""Negative committed offsets, and the lowest offset in the answer to Produce."""

from harness.backups import BackupCase, cursors
from harness.case import Case, main, wait_until
from harness.kafka.batch import batch
from harness.kafka.brokers import ANY_PORT, BrokerCluster
from harness.kafka.transactions import Transactor
from harness.kafka.wire import (
    DELETE_RECORDS,
    EARLIEST,
    OFFSET_FETCH,
    PATIENCE_S,
    PRODUCE,
    Connection,
    Error,
    one,
    only,
)
from harness.node import address_of
from harness.streams import path

COMMITS = {"earliest": (-2, ""), "invalid": (-1001, "note"), "lowest": (-2 ** 63, ""), "latest": (-1, "note")}


class Negative(BackupCase):
    def begin(self, *args):
        self.api = self.cluster(*ANY_PORT, *args)
        self.connect()

    def connect(self):
        self.kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        self.kafka.wait_coordinating()

    def fill(self):
        self.ok(self.kafka.create("t"), self.kafka.produce("t", batch(*[b"v"] * 5))[0])
        self.kafka.call(DELETE_RECORDS, topics=one("t", offset=2))

    def ok(self, *errors):
        self.assertEqual(set(errors), {Error.NONE})

    def commit_all(self):
        for group, (offset, text) in COMMITS.items():
            self.ok(self.kafka.commit("t", 4, text=text, group=group),
                    self.kafka.commit("t", offset, text=text, group=group))

    def assert_all_committed(self, topic="t"):
        for topics in ([{"name": topic, "partitions": [0]}], None)[:2 if topic == "t" else 1]:
            found = {group: only(self.kafka.call(OFFSET_FETCH, group=group, topics=topics)) for group in COMMITS}
            self.assertEqual({group: (each.offset, each.text) for group, each in found.items()}, COMMITS)

    def test_they_come_back_and_hide_no_record(self):
        self.begin()
        self.fill()
        self.commit_all()
        self.node.stop()
        self.api = self.start()
        self.connect()
        self.assert_all_committed()
        self.assertEqual(cursors(self.api, "t"), dict.fromkeys(COMMITS, 2))
        self.assertEqual([each["lag_records"] for each in self.api.get("/v1/groups/earliest")["offsets"]], [3])
        self.ok(self.kafka.commit("t", 2, group="earliest"), self.kafka.commit("t", -1, group="latest"))
        self.api.call("PUT", path("t", "/cursors/invalid"), {"offset": 3}, 200)
        self.assertEqual([self.kafka.committed(group, "t")[1] for group in ("earliest", "latest", "invalid")],
                         [2, -1, 3])
        self.assertNotIn("latest", cursors(self.api, "t"))

    def test_a_transaction_commits_one(self):
        self.begin()
        self.fill()
        ada = Transactor(self.kafka, "ada")
        self.ok(self.kafka.commit("t", 4, group="g"), ada.init())
        for end, offset in ((ada.abort, 4), (ada.commit, -2)):
            self.ok(ada.add_group("g"), ada.send_offset("t", -2, group="g"), end())
            self.assertEqual(self.kafka.committed("g", "t"), (Error.NONE, offset))

    def test_undo_and_restores_keep_them(self):
        self.begin()
        self.fill()
        self.commit_all()
        self.cairn("streams", "delete", "t")
        position = self.api.get("/v1/removals")["removals"][0]["position"]
        self.cairn("backup", self.target)
        self.cairn("undo", "t")
        self.assert_all_committed()
        self.cairn("restore", self.target, "--prefix", "t", "--as", "earlier", "--before-position", position)
        self.assert_all_committed("earlier")
        self.cairn("backup", self.target)
        self.begin()
        self.cairn("restore", self.target, "--prefix", "t")
        self.assert_all_committed()

    def test_an_older_cluster_version_removes_the_offset(self):
        self.begin("--max-cluster-version", "14")
        self.fill()
        self.commit_all()
        self.assertEqual(cursors(self.api, "t"), {})


class LowestOffset(Case):
    def test_every_node_answers_it_also_for_a_retry(self):
        cluster = self.enterContext(BrokerCluster(self.dir)).start()
        clients = [self.enterContext(Connection(node.kafka_address)) for node in cluster]
        kafka = clients[0]

        def answers(topic, sequence):
            records = one(topic, 1, records=batch(b"a", b"b", producer=7, epoch=0, sequence=sequence))
            found = [only(each.call(PRODUCE, topics=records)) for each in clients]
            return {(each.error, each.offset, each.log_start) for each in found}

        for topic, settings in (("plain", {}), ("aging", {"retention.ms": "3600000"})):
            wait_until(lambda topic=topic, settings=settings:
                       kafka.create(topic, 2, settings) == Error.TOPIC_ALREADY_EXISTS, PATIENCE_S, "the topic")
            self.assertEqual(answers(topic, 0), {(Error.NONE, 0, 0)})
            kafka.call(DELETE_RECORDS, topics=one(topic, 1, offset=1))
            self.assertEqual(answers(topic, 2), {(Error.NONE, 2, 1)})
            self.assertEqual(answers(topic, 0), {(Error.NONE, 0, 1)})

        self.assertEqual(kafka.create("brief", settings={"retention.ms": "500"}), Error.NONE)
        kafka.produce("brief", batch(b"a", b"b"))
        wait_until(lambda: kafka.offset_at("brief", EARLIEST) == (Error.NONE, 2), PATIENCE_S, "the records expire")
        # The new record may expire before the answer.
        self.assertIn(only(kafka.call(PRODUCE, topics=one("brief", records=batch(b"c")))).log_start, (2, 3))


if __name__ == "__main__":
    main()
