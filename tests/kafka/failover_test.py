"""Real clients on three nodes, while the leader is killed."""

import json

from harness.kafka.clients import LIMIT_S, Rdkafka, run_kcat, wait_consumed, wait_shared

import confluent_kafka
from harness.case import Case, main, wait_until
from harness.kafka.brokers import BrokerCluster

PARTITIONS = 4
ROUND = 400  # records


def heartbeats(member, node):
    brokers = member.statistics.get("brokers", {}).values()
    return sum(broker["req"].get("Heartbeat", 0) for broker in brokers if broker["nodename"] == node.bootstrap)


class Failover(Case):
    def group_or_none(self):
        """librdkafka asks every listed broker, and fails if the dead one's error comes last."""
        try:
            return Rdkafka(self, self.cluster.wait_leader().bootstrap).member_ids("billing")
        except confluent_kafka.KafkaException as failed:
            if failed.args[0].code() != confluent_kafka.KafkaError._TRANSPORT:
                raise
            return None

    def setUp(self):
        super().setUp()
        self.cluster = self.enterContext(BrokerCluster(self.dir, args=["--kafka-partitions", str(PARTITIONS)])).start()

    def test_any_node_is_enough_to_find_the_others(self):
        for node in self.cluster:
            def listing(node=node):
                return json.loads(run_kcat(node.bootstrap, "-L", "-J", "-m", LIMIT_S).stdout)
            wait_until(lambda: {broker["name"] for broker in listing()["brokers"]} ==
                       {other.bootstrap for other in self.cluster}, LIMIT_S, listing)
            done = run_kcat(node.bootstrap, "-P", "-t", "orders", "-p", 3, data=node.node_id.encode())
            self.assertEqual(done.returncode, 0, done.stderr)
        done = run_kcat(self.cluster.followers()[0].bootstrap, "-C", "-t", "orders", "-e", "-f", r"%p %s\n")
        self.assertEqual(done.stdout, b"3 n1\n3 n2\n3 n3\n", done.stderr)

    def test_a_killed_leader_causes_no_rebalance_and_no_record_is_lost_or_doubled(self):
        rd = Rdkafka(self, self.cluster.bootstrap)
        rd.create("orders", PARTITIONS)
        members = [rd.member("billing", ["orders"], statistics_interval_ms=100) for _ in range(2)]
        wait_shared(members, 2)
        group, changes = rd.member_ids("billing"), [list(member.changes) for member in members]
        producer, reports = confluent_kafka.Producer(rd.config(enable_idempotence=True, batch_num_messages=5)), []

        def send(start):
            for number in range(start, start + ROUND):
                producer.produce("orders", b"%d" % number, partition=number % PARTITIONS,
                                 on_delivery=lambda error, _: reports.append(error))

        send(0)
        producer.poll(LIMIT_S)  # some batches are stored, and others are in flight
        killed = self.cluster.wait_leader()
        killed.kill()
        send(ROUND)
        self.assertEqual(producer.flush(LIMIT_S), 0, self.cluster.said())
        self.assertEqual(reports, [None] * 2 * ROUND)
        wait_consumed(members, 2 * ROUND)

        # A member sends its second heartbeat only after the first was answered.
        before = [[heartbeats(member, node) for node in self.cluster.live()] for member in members]
        for member, counts in zip(members, before, strict=True):
            wait_until(lambda member=member, counts=counts: any(
                heartbeats(member, node) >= count + 2 for node, count in zip(self.cluster.live(), counts, strict=True)),
                LIMIT_S, lambda: f"heartbeats of {members}; {self.cluster.said()}")
        self.assertEqual([member.changes for member in members], changes)
        self.assertEqual(wait_until(self.group_or_none, LIMIT_S, self.cluster.said), group)

        for member in members:
            member.close()
        messages = [message for member in members for message in member.messages]
        for partition in range(PARTITIONS):
            self.assertEqual([int(message.value()) for message in messages if message.partition() == partition],
                             list(range(partition, 2 * ROUND, PARTITIONS)))
        committed = rd.consumer("billing").committed(
            [confluent_kafka.TopicPartition("orders", partition) for partition in range(PARTITIONS)], LIMIT_S)
        self.assertEqual([partition.offset for partition in committed], [2 * ROUND // PARTITIONS] * PARTITIONS)


if __name__ == "__main__":
    main()
