"""Consumer groups of real clients on one node."""

from harness.kafka.clients import LIMIT_S, ClientCase, numbered, take, wait_consumed, wait_shared

import kafka
from confluent_kafka import OFFSET_INVALID, TopicPartition
from harness.case import main, wait_until
from harness.streams import path


class GroupCase(ClientCase):
    def cursors(self, stream):
        return {cursor["name"]: cursor["offset"] for cursor in self.api.get(path(stream, "/cursors"))["cursors"]}

    def fill(self, partitions, start=0):
        """Produces a record to each partition, and returns the values."""
        records = [{**record, "partition": n} for n, record in enumerate(numbered(partitions, start))]
        self.rd.produce(self.name, records)
        return [record["value"] for record in records]


class Commits(GroupCase):
    def test_kcat_goes_on_where_it_stopped(self):
        self.rd.produce(self.name, numbered(3))
        consume = ("-G", self.name, "-X", "auto.offset.reset=earliest", "-e", self.name)
        self.assertEqual(self.kcat(*consume), b"0\n1\n2\n")
        self.assertEqual(self.cursors(self.name), {self.name: 3})
        self.api.append(self.name, 3)
        self.assertEqual(self.kcat(*consume), b"3\n")

    def test_a_commit_is_a_cursor_in_both_directions(self):
        self.rd.create(self.name, 2)
        self.rd.produce(self.name, [{**record, "partition": 1} for record in numbered(5)])
        second, consumer = f"{self.name}~1", self.rd.consumer(self.name)
        consumer.commit(offsets=[TopicPartition(self.name, 1, 2)], asynchronous=False)
        self.assertEqual((self.cursors(self.name), self.cursors(second)), ({}, {self.name: 2}))
        self.assertEqual(self.api.values(second, f"cursor:{self.name}")[:1], ["2"])
        self.assertLess(self.api.call("PUT", path(second, f"/cursors/{self.name}"), {"offset": 4}).status, 300)
        committed = consumer.committed([TopicPartition(self.name, 0), TopicPartition(self.name, 1)], LIMIT_S)
        self.assertEqual([partition.offset for partition in committed], [OFFSET_INVALID, 4])

    def test_a_commit_keeps_its_text_and_may_lie_beyond_the_end(self):
        self.rd.create(self.name)
        group, partition = f"_{self.name}/a b", kafka.TopicPartition(self.name, 0)
        commit = kafka.OffsetAndMetadata(7, "größer")
        self.python(kafka.KafkaConsumer, group_id=group).commit({partition: commit})
        self.assertEqual(self.python(kafka.KafkaAdminClient).list_consumer_group_offsets(group), {partition: commit})
        self.assertEqual(self.cursors(self.name), {f"=5F{self.name}=2Fa=20b": 7})

    def test_librdkafka_takes_over_from_kafka_python(self):
        self.rd.create(self.name, 3)
        values = self.fill(3)
        consumer = self.python(kafka.KafkaConsumer, self.name, group_id=self.name, auto_offset_reset="earliest")
        self.assertCountEqual([record.value for record in take(consumer, 3)], values)
        consumer.close()
        values = self.fill(3, start=3)
        member = self.rd.member(self.name, [self.name])
        wait_consumed([member], 3)
        self.assertCountEqual(member.values(), values)


class Rebalancing(GroupCase):
    def share_with_a_second_member(self, **settings):
        """Returns both members. Each record has arrived once."""
        self.rd.create(self.name, 4)
        values = self.fill(4)
        first = self.rd.member(self.name, [self.name], **settings)
        wait_consumed([first], 4)
        first.consumer.commit(asynchronous=False, offsets=[TopicPartition(self.name, n, 1) for n in range(4)])
        members = [first, self.rd.member(self.name, [self.name], **settings)]
        wait_shared(members, 2)
        values += self.fill(4, start=4)
        wait_consumed(members, 8)
        self.assertCountEqual(first.values() + members[1].values(), values)
        self.assertEqual(len(members[1].messages), 2)
        return members

    def test_eager_members_share_the_partitions_and_hand_them_back(self):
        first, second = self.share_with_a_second_member()
        self.assertEqual([(kind, len(partitions)) for kind, partitions in first.changes[:2]],
                         [("assign", 4), ("revoke", 4)])
        second.close()
        wait_shared([first], 4)
        values = self.fill(4, start=8)
        wait_consumed([first], 10)
        self.assertCountEqual(first.values()[6:], values)
        self.assertEqual(first.errors + second.errors, [])

    def test_cooperative_members_give_up_only_what_moves(self):
        first, second = self.share_with_a_second_member(partition_assignment_strategy="cooperative-sticky")
        self.assertEqual([partitions for kind, partitions in first.changes if kind == "revoke"], [second.owned])
        self.assertEqual(first.errors + second.errors, [])

    def test_a_static_member_returns_without_a_rebalance_and_fences_its_double(self):
        self.rd.create(self.name, 4)
        stays = self.rd.member(self.name, [self.name], group_instance_id="a")
        wait_shared([stays], 4)
        leaves = self.rd.member(self.name, [self.name], group_instance_id="b")
        wait_shared([stays, leaves], 2)
        changes = list(stays.changes)
        leaves.close()
        returns = self.rd.member(self.name, [self.name], group_instance_id="b", log_level=0)
        wait_shared([stays, returns], 2)
        double = self.rd.member(self.name, [self.name], group_instance_id="b")
        wait_shared([stays, double], 2)
        wait_until(lambda: returns.errors, LIMIT_S, returns.__repr__)
        self.assertIn("fenced", returns.errors[0].str())
        self.assertEqual(stays.changes, changes)

    def test_a_pattern_finds_old_and_new_streams(self):
        self.api.append(f"{self.name}.old", 1)
        self.api.append(f"other-{self.name}", 0)
        # By default it looks for new topics every five minutes.
        member = self.rd.member(self.name, [rf"^{self.name}\..*"], topic_metadata_refresh_interval_ms=500)
        wait_consumed([member], 1)
        self.api.append(f"{self.name}.new", 2)
        wait_until(lambda: b"2" in member.values(), LIMIT_S, member.__repr__)
        self.assertEqual(member.owned, {(f"{self.name}.old", 0), (f"{self.name}.new", 0)})


if __name__ == "__main__":
    main()
