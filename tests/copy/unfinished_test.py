"""Kafka clients wait while a restore or an undo fills their topic."""

from harness.kafka.clients import LIMIT_S, Rdkafka, take, wait_consumed

import time

from harness.backups import BackupCase
from harness.case import main, wait_until
from harness.kafka.batch import batch
from harness.kafka.brokers import ANY_PORT
from harness.kafka.transactions import DESCRIBE_PRODUCERS, STABLE_OFFSETS, partitions_of
from harness.kafka.wire import DELETE_RECORDS, EARLIEST, LATEST, Connection, Error, one, only
from harness.node import address_of
from harness.streams import path
from kafka import KafkaConsumer, TopicPartition

EACH = 20


class Unfinished(BackupCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster(*ANY_PORT)
        self.bootstrap = self.node.ports["kafka"]
        self.kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        self.kafka.wait_coordinating()
        self.assertEqual(self.kafka.create("t", 2), Error.NONE)
        for partition in (0, 1):
            for _ in range(EACH):
                self.assertEqual(self.kafka.produce("t", batch(bytes(100_000)), partition)[0], Error.NONE)
        self.cairn("backup", self.target)

    def interrupt(self, *command):
        """Deletes the topic, and leaves it unfinished."""
        self.cairn("streams", "delete", "t")
        copier = self.spawn(*map(str, command), "--rate", "1MB")
        wait_until(lambda: self.api.call("GET", path("t~1")).status == 200, LIMIT_S, "the copy begins")
        copier.kill()
        copier.wait()
        self.assertLess(self.api.get(path("t~1"))["next_offset"], EACH)

    def check_all_reads_wait(self, *command):
        self.interrupt(*command)
        for partition in (0, 1):
            errors = [self.kafka.fetch("t", offset, partition).error for offset in (-1, 0, EACH, EACH + 1)]
            errors += [self.kafka.offset_at("t", time, partition)[0] for time in (EARLIEST, LATEST, 0, 2 ** 60)]
            errors += [only(self.kafka.call(DELETE_RECORDS, topics=one("t", partition, offset=offset))).error
                       for offset in (-1, EACH)]
            errors.append(only(self.kafka.call(DESCRIBE_PRODUCERS, topics=partitions_of("t", partition))).error)
            self.assertEqual(errors, [Error.NOT_LEADER_OR_FOLLOWER] * 11)
            self.assertEqual(self.kafka.committed("g", "t", partition)[0], Error.COORDINATOR_LOAD_IN_PROGRESS)
        self.cairn(*command)
        self.assertEqual([len(self.kafka.records("t", partition)) for partition in (0, 1)], [EACH] * 2)

    def test_reads_wait_for_a_restore(self):
        self.check_all_reads_wait("restore", self.target, "--prefix", "t")

    def test_reads_wait_for_an_undo(self):
        self.check_all_reads_wait("undo", "t")

    def test_consumers_continue_after_a_rebalance_during_the_copy(self):
        self.interrupt("undo", "t")
        client = Rdkafka(self, self.bootstrap, client_software_name="renamed", client_software_version="1")
        groups = {"eager": {}, "cooperative": {"partition_assignment_strategy": "cooperative-sticky"},
                  "uncommitted": {"isolation_level": "read_uncommitted"}}
        first = [client.member(group, ["t"], **settings) for group, settings in groups.items()]
        wait_until(lambda: all(member.owned for member in first), LIMIT_S, lambda: first)
        second = [client.member(group, ["t"], **settings) for group, settings in groups.items()]
        wait_until(lambda: all(len(member.changes) > 1 for member in first), LIMIT_S, lambda: first)
        time.sleep(1.5)  # longer than librdkafka's pause before it repeats the overtaken request
        self.cairn("undo", "t")
        for members in zip(first, second, strict=True):
            wait_consumed(members, 2 * EACH)

    def test_a_client_that_wants_stable_offsets_is_told_to_ask_again_unless_it_is_java(self):
        self.interrupt("undo", "t")
        for software, needs_stable, expected in (("any", 1, (0, [(88, -1000)])), ("any", 0, (14, [])),
                                                 ("apache-kafka-java", 1, (14, []))):
            kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka"))).introduce(software)
            answer = kafka.call(STABLE_OFFSETS, group="g", topics=partitions_of("t"), needs_stable=needs_stable)
            partitions = [(each.error, each.offset) for topic in answer.topics for each in topic.partitions]
            self.assertEqual((answer.error, partitions), expected)

    def test_running_consumers_get_no_record_again(self):
        member = Rdkafka(self, self.bootstrap, auto_commit_interval_ms=100).member("g", ["t"])
        plain = KafkaConsumer(bootstrap_servers=self.bootstrap, auto_offset_reset="earliest")
        self.addCleanup(plain.close)
        plain.assign([TopicPartition("t", partition) for partition in (0, 1)])
        take(plain, 2 * EACH)
        wait_consumed([member], 2 * EACH)
        wait_until(lambda: all(self.kafka.committed("g", "t", i)[1] == EACH for i in (0, 1)), LIMIT_S, "commits")
        self.interrupt("undo", "t")
        for _ in range(20):
            self.assertEqual(plain.poll(100), {})
        self.cairn("undo", "t")
        for partition in (0, 1):
            self.kafka.produce("t", batch(b"new"), partition)
        self.assertEqual([record.value for record in take(plain, 2)], [b"new"] * 2)
        wait_until(lambda: member.values().count(b"new") == 2, LIMIT_S, lambda: member)
        self.assertEqual(len(member.messages), 2 * EACH + 2)


if __name__ == "__main__":
    main()
