"""The admin clients of librdkafka and kafka-python."""

from harness.kafka.clients import LIMIT_S, ClientCase, numbered, results, wait_consumed

import kafka
from confluent_kafka import KafkaError
from confluent_kafka.admin import ConfigResource, NewPartitions, NewTopic
from harness.case import main
from harness.streams import path


class AdminCase(ClientCase):
    def partitions(self, topic):
        """None if there is no such topic. Asking for it by name would create it."""
        found = self.rd.admin.list_topics(timeout=LIMIT_S).topics.get(topic)
        return found and sorted(found.partitions)


class Topics(AdminCase):
    def test_only_a_shorter_retention_is_a_removal(self):
        self.rd.create(self.name, 2)
        self.rd.produce(self.name, [{"value": b"x", "partition": 1}])
        for ms in ("3600000", "7200000"):
            results(self.rd.admin.alter_configs([ConfigResource("topic", self.name, {"retention.ms": ms})]))
        [removal] = self.api.get(f"/v1/removals?prefix={self.name}")["removals"]
        self.assertEqual((removal["kind"], removal["partitions"]), ("retention", 2))

    def test_create_grow_and_delete(self):
        self.rd.create(self.name, 2)
        self.assertEqual(self.partitions(self.name), [0, 1])
        self.assert_refused("TOPIC_ALREADY_EXISTS", self.rd.create, self.name, 2)
        results(self.rd.admin.create_partitions([NewPartitions(self.name, 3)]))
        self.assertEqual(self.partitions(self.name), [0, 1, 2])
        shrinking = self.rd.admin.create_partitions([NewPartitions(self.name, 2)])
        self.assert_refused("INVALID_PARTITIONS", results, shrinking)
        self.rd.produce(self.name, [{"value": b"x", "partition": 2}])
        results(self.rd.admin.delete_topics([self.name]))
        self.assertIsNone(self.partitions(self.name))
        for stream in (self.name, f"{self.name}~1", f"{self.name}~2"):
            self.api.get(path(stream), 404)
        self.assert_refused("UNKNOWN_TOPIC_OR_PART", results, self.rd.admin.delete_topics([self.name]))
        self.rd.create(self.name, 3)
        self.assertEqual(self.records(f"{self.name}~2"), [])

    def test_a_check_or_a_refusal_creates_nothing(self):
        results(self.rd.admin.create_topics([NewTopic(self.name, 2, 1)], validate_only=True))
        error = self.assert_refused("INVALID_CONFIG", self.rd.create, self.name, 1, {"retention.weeks": "1"})
        self.assertIn("retention.weeks", error.str())
        self.assert_refused("INVALID_CONFIG", self.rd.create, self.name, 1, {"retention.ms": "long"})
        self.assertIsNone(self.partitions(self.name))
        for name in ("a b", "x" * 250):
            self.assert_refused("TOPIC_EXCEPTION", self.rd.create, name)

    def test_kafka_python(self):
        admin = self.python(kafka.KafkaAdminClient)
        admin.create_topics([kafka.admin.NewTopic(self.name, 2, 1, topic_configs={"retention.ms": "3600000"})])
        admin.create_partitions({self.name: kafka.admin.NewPartitions(3)})
        self.assertEqual(len(admin.describe_topics([self.name])[0]["partitions"]), 3)
        (answer,) = admin.describe_configs([kafka.admin.ConfigResource("topic", self.name, {"retention.ms": None})])
        self.assertEqual([entry[:2] for entry in answer.resources[0][4]], [("retention.ms", "3600000")])
        self.assertEqual([(broker["host"], broker["port"]) for broker in admin.describe_cluster()["brokers"]],
                         [self.node.kafka_address])
        admin.delete_topics([self.name])
        self.assertNotIn(self.name, admin.list_topics())


class Settings(AdminCase):
    def settings(self, *names):
        (entries,) = results(self.rd.admin.describe_configs([ConfigResource("topic", self.name)]))
        return [entries[name].value for name in names]

    def test_retention_is_a_setting_of_the_streams(self):
        self.rd.create(self.name, 2, {"retention.ms": "3600000", "segment.ms": "60000"})
        self.assertEqual(self.settings("retention.ms", "retention.bytes", "segment.ms"), ["3600000", "-1", "60000"])
        for stream in (self.name, f"{self.name}~1"):
            self.assertEqual(self.api.get(path(stream))["settings"]["retention_ms"], 3600000)
        results(self.rd.admin.alter_configs([ConfigResource("topic", self.name, {"retention.bytes": "5000000"})]))
        self.assertEqual(self.settings("retention.ms", "retention.bytes"), ["-1", "5000000"])
        self.api.call("PATCH", path(self.name), {"retention_ms": 7200000}, 200)
        self.assertEqual(self.settings("retention.ms"), ["7200000"])

    def test_a_compacted_topic_keeps_every_record_and_needs_keys(self):
        self.rd.create(self.name, settings={"cleanup.policy": "compact"})
        self.assertEqual(self.settings("cleanup.policy"), ["compact"])
        self.rd.produce(self.name, [{"key": b"k", "value": value} for value in (b"a", b"b")])
        (report,) = self.rd.deliver(self.name, [{"value": b"c"}])
        self.assertEqual(report.error().code(), KafkaError.INVALID_RECORD)
        self.assertEqual(self.api.values(self.name), ["a", "b"])


class Groups(AdminCase):
    def test_list_describe_and_delete(self):
        self.rd.produce(self.name, numbered(2))
        member = self.rd.member(self.name, [self.name], client_id="worker")
        wait_consumed([member], 2)
        admin = self.python(kafka.KafkaAdminClient)
        self.assertIn((self.name, "consumer"), admin.list_consumer_groups())
        (group,) = admin.describe_consumer_groups([self.name])
        self.assertEqual((group.state, group.protocol), ("Stable", "range"))
        self.assertEqual([(one.client_id, one.member_assignment.assignment) for one in group.members],
                         [("worker", [(self.name, [0])])])
        self.assertEqual(admin.delete_consumer_groups([self.name]), [(self.name, kafka.errors.NonEmptyGroupError)])
        member.close()
        self.assertEqual(self.rd.member_ids(self.name), ("Empty", []))
        self.assertEqual([commit.offset for commit in admin.list_consumer_group_offsets(self.name).values()], [2])
        self.assertEqual(admin.delete_consumer_groups([self.name]), [(self.name, kafka.errors.NoError)])
        self.assertEqual(self.api.get(path(self.name, "/cursors"))["cursors"], [])
        self.assertEqual(admin.delete_consumer_groups([self.name]), [(self.name, kafka.errors.GroupIdNotFoundError)])


if __name__ == "__main__":
    main()
