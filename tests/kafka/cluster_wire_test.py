#!/usr/bin/env python3
"""The answers of followers, of a new leader, and of a node without a leader."""

from harness.case import Case, main, wait_until
from harness.kafka import wire
from harness.kafka.batch import batch, records_of
from harness.kafka.brokers import BrokerCluster
from harness.kafka.member import Member
from harness.kafka.wire import FETCH, LATEST, METADATA, PATIENCE_S, Connection, Error, one, only

TOPIC = GROUP = "orders"
NO_COORDINATOR = (Error.COORDINATOR_NOT_AVAILABLE, Error.NOT_COORDINATOR, Error.COORDINATOR_LOAD_IN_PROGRESS)
NOT_STORED, MAYBE_STORED = (Error.NOT_LEADER_OR_FOLLOWER, -1), (Error.REQUEST_TIMED_OUT, -1)


def numbered(sequence):
    return batch(b"%d" % sequence, producer=7, epoch=0, sequence=sequence)


def settled(call, *passing):
    """Repeats a call that returns (error, offset) while its error is a passing one."""
    return wait_until(lambda: (answer := call())[0] not in passing and answer, PATIENCE_S, call)


def produce(kafka, records):
    return settled(lambda: kafka.produce(TOPIC, records), NOT_STORED[0], MAYBE_STORED[0])


class Cluster(Case):
    def setUp(self):
        super().setUp()
        self.cluster = self.enterContext(BrokerCluster(self.dir)).start()
        self.leader = self.cluster.wait_leader()
        self.followers = [node for node in self.cluster if node is not self.leader]
        self.kafka = self.connect(self.leader)
        wait_until(lambda: self.kafka.create(TOPIC, 2) in (Error.NONE, Error.TOPIC_ALREADY_EXISTS), PATIENCE_S,
                   "the cluster has the version that topics need")

    def connect(self, node):
        return self.enterContext(Connection(node.kafka_address))

    def named_by(self, kafka):
        """The ports of the controller, the leaders of the partitions and the coordinator."""
        metadata = kafka.call(METADATA, topics=[{"name": TOPIC}])
        ports = {broker.id: broker.port for broker in metadata.brokers}
        return {ports.get(metadata.controller), kafka.call(wire.FIND_COORDINATOR, key=GROUP).port,
                *(ports.get(partition.leader) for partition in metadata.topics[0].partitions)}

    def test_a_follower_names_the_leader_and_never_denies_what_is_acknowledged(self):
        follower = self.connect(self.followers[0])
        wait_until(lambda: self.named_by(follower) == {self.cluster.wait_leader().kafka_address[1]}, PATIENCE_S,
                   lambda: self.named_by(follower))
        self.assertEqual(produce(follower, numbered(0)), (Error.NONE, 0))
        for number in range(1, 4):
            self.followers[0].pause()
            self.assertEqual(produce(self.kafka, numbered(number)), (Error.NONE, number))
            self.assertEqual(self.kafka.create(f"new{number}"), Error.NONE)
            answers = [self.connect(self.followers[0]).send(api, topics=topics) for api, topics in (
                (FETCH, one(TOPIC, offset=number + 1)), (FETCH, one(f"new{number}")),
                (wire.LIST_OFFSETS, one(TOPIC, time=LATEST)))]
            self.followers[0].resume()
            at_end, new, latest = (only(answer()) for answer in answers)
            self.assertLessEqual({at_end.error, new.error}, {Error.NONE, Error.NOT_LEADER_OR_FOLLOWER})
            self.assertIn((latest.error, latest.offset), [(Error.NONE, number + 1), NOT_STORED])
        self.assertEqual(follower.call(wire.HEARTBEAT, group=GROUP).error, Error.NOT_COORDINATOR)

    def test_a_new_leader_knows_the_receipts_the_members_and_the_commits(self):
        for number in range(3):
            self.assertEqual(produce(self.kafka, numbered(number)), (Error.NONE, number))
        self.kafka.wait_coordinating()
        member = Member(self.kafka, GROUP)
        self.assertEqual(member.begin_join()().error, Error.NONE)
        self.assertEqual(member.send_sync([(member, b"all")])().error, Error.NONE)
        self.assertEqual(member.commit(TOPIC, 2), Error.NONE)
        self.leader.kill()
        for node in self.followers:
            self.assertEqual(produce(self.connect(node), numbered(1)), (Error.NONE, 1))
        kafka = member.kafka = self.connect(self.cluster.wait_leader())
        self.assertEqual(settled(lambda: kafka.committed(GROUP, TOPIC), *NO_COORDINATOR), (Error.NONE, 2))
        self.assertEqual(settled(lambda: (member.heartbeat(),), *NO_COORDINATOR), (Error.NONE,))
        self.assertEqual(member.send_sync()().assignment, b"all")
        self.assertEqual(produce(kafka, numbered(3)), (Error.NONE, 3))
        self.assertEqual(kafka.values(TOPIC), [b"0", b"1", b"2", b"3"])

    def test_a_dead_leader_stays_listed_but_has_no_role(self):
        kafka, port = self.connect(self.followers[0]), self.leader.kafka_address[1]
        wait_until(lambda: len(kafka.call(METADATA).brokers) == 3, PATIENCE_S, "all addresses are known")
        self.leader.kill()
        metadata = wait_until(lambda: (got := kafka.call(METADATA, topics=[{"name": TOPIC}])).topics[0].partitions and
                              got.topics[0].partitions[0].offline and got, PATIENCE_S, "an offline replica")
        self.assertIn(port, [broker.port for broker in metadata.brokers])
        self.assertNotIn(port, self.named_by(kafka))
        self.assertNotIn(port, [broker.port for broker in kafka.introduce("apache-kafka-java").call(METADATA).brokers])

    def test_a_node_without_a_leader_gives_only_errors_that_clients_retry(self):
        kafka = self.kafka
        self.assertEqual(produce(kafka, numbered(0)), (Error.NONE, 0))
        kafka.wait_coordinating()
        self.assertEqual(kafka.commit(TOPIC, 1, group=GROUP), Error.NONE)
        waiting = self.connect(self.leader).send(FETCH, topics=one(TOPIC, offset=1), max_wait_ms=500)
        for node in self.followers:
            node.pause()
        doubtful = kafka.produce(TOPIC, batch(b"doubtful"), 1, timeout_ms=300)
        self.assertIn(doubtful, (MAYBE_STORED, NOT_STORED))
        self.assertIn(only(waiting()).error, (Error.NONE, Error.NOT_LEADER_OR_FOLLOWER))
        wait_until(lambda: [(each.error, each.leader) for each in kafka.describe(TOPIC).partitions] ==
                   [(Error.LEADER_NOT_AVAILABLE, -1)] * 2, PATIENCE_S, lambda: kafka.describe(TOPIC))

        answers = [self.connect(self.leader).send(api, **fields) for api, fields in (
            (FETCH, {"topics": one(TOPIC, offset=1)}), (FETCH, {"topics": one(TOPIC, offset=9)}),
            (FETCH, {"topics": one("absent")}), (wire.LIST_OFFSETS, {"topics": one(TOPIC, time=LATEST)}))]
        self.assertEqual(kafka.produce(TOPIC, numbered(1), timeout_ms=300), NOT_STORED)
        self.assertEqual([only(answer()).error for answer in answers], [Error.NOT_LEADER_OR_FOLLOWER] * 4)
        self.assertEqual(kafka.describe("absent").error, Error.LEADER_NOT_AVAILABLE)
        self.assertEqual(kafka.call(wire.FIND_COORDINATOR, key=GROUP).error, Error.COORDINATOR_NOT_AVAILABLE)
        for error in (kafka.committed(GROUP, TOPIC)[0], kafka.commit(TOPIC, 0, group=GROUP)):
            self.assertIn(error, NO_COORDINATOR)

        for node in self.followers:
            node.resume()
        self.assertEqual(produce(kafka, numbered(1)), (Error.NONE, 1))
        self.assertEqual([record.value for record in records_of(kafka.fetch(TOPIC).records)], [b"0", b"1"])
        self.assertIn(kafka.values(TOPIC, 1), [[]] if doubtful == NOT_STORED else [[], [b"doubtful"]])


if __name__ == "__main__":
    main()
