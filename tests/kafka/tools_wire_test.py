#!/usr/bin/env python3
"""What tools and older clients ask for, and requests that contradict themselves."""

from harness.case import main, wait_until
from harness.kafka import tools, wire
from harness.kafka.batch import batch
from harness.kafka.case import WireCase
from harness.kafka.golden import DESCRIBE_CONFIGS
from harness.kafka.wire import PATIENCE_S, Api, Error, header, one, only, sized
from harness.streams import Streams, path

INVALID_ASSIGNMENT, INVALID_REQUEST, SECURITY_DISABLED = 39, 42, 54
OFFSET_COMMIT_1 = Api(8, 1, """
    group:str generation:i32=-1 member:str topics:{name:str partitions:{index:i32 offset:i64 time:i64=-1 text:str}}""",
                      "topics:{name:str partitions:{index:i32 error:i16}}")
DELETE_TOPICS_6 = Api(20, 6, "topics:{name:str=null id:uuid} timeout_ms:i32=30000",
                      "throttle:i32 topics:{name:str id:uuid error:i16 message:str}", True)
ALTERS = [Api(key, 0, f"resources:{{kind:i8=2 name:str settings:{{name:str {more} value:str}}}} checks:i8",
              "throttle:i32 resources:{error:i16 message:str kind:i8 name:str}")
          for key, more in ((33, ""), (44, "operation:i8"))]


class Tools(WireCase):
    partitions = 2

    def errors(self, api, *topics):
        return [topic.error for topic in self.kafka.call(api, topics=topics).topics]

    def test_no_limit_counts_as_a_setting_of_the_topic_once_it_is_given(self):
        """MirrorMaker copies no default, so the way back to Kafka relies on this."""
        def retention():
            wanted = [{"name": self.name, "keys": ["retention.ms"]}]
            [found] = self.kafka.call(DESCRIBE_CONFIGS, resources=wanted).results
            return [(each.value, each.default) for each in found.settings]

        self.assertEqual(retention(), [("-1", 1)])
        no_limit = [{"name": "retention.ms", "value": "-1"}]
        self.kafka.call(ALTERS[1], resources=[{"name": self.name, "settings": no_limit}])
        self.assertEqual(retention(), [("-1", 0)])

    def test_a_commit_of_version_1_is_stored_and_its_group_is_classic(self):
        self.kafka.wait_coordinating()
        answer = self.kafka.call(OFFSET_COMMIT_1, group="old", topics=one(self.name, offset=7, text="note"))
        self.assertEqual((only(answer).error, self.kafka.committed("old", self.name)), (0, (0, 7)))
        for types, count in (([], 1), (["Consumer", "Classic"], 1), (["consumer"], 0)):
            groups = self.kafka.call(tools.LIST_GROUPS_5, types=types).groups
            self.assertEqual([(group.id, group.type) for group in groups], [("old", "classic")] * count)

    def test_the_new_group_protocol_is_refused_with_advice(self):
        for api in tools.NEW_HEARTBEAT:
            for fields in ({"owned": None}, {"topics": [self.name], "owned": [{"partitions": [0]}]}):
                answer = self.kafka.call(api, group="g", **fields)
                self.assertEqual((answer.error, answer.assignment), (Error.UNSUPPORTED_VERSION, -1))
                self.assertIn("group.protocol=classic", answer.message)

    def test_a_refused_version_is_counted_and_logged_with_the_clients_id(self):
        for key, name in ((8, "OffsetCommit"), (55, "other")):
            kafka = self.connect()
            kafka.write(sized(header(key, 0)))
            self.assertTrue(kafka.is_closed())
            self.node.wait_metric(f'cairn_kafka_unsupported_requests_total{{api="{name}"}}', 1)
        lines = wait_until(lambda: [line for line in self.node.output().splitlines() if "API OffsetCommit" in line],
                           PATIENCE_S, "the warning")
        self.assertRegex(lines[0], r"client_id\W+wire")

    def test_there_are_no_acls_quotas_or_reassignments(self):
        for version in range(4):
            describe, *changes = tools.acl_apis(version)
            self.assertEqual(self.kafka.call(describe, name=None).error, SECURITY_DISABLED)
            for api in changes:
                results = self.kafka.call(api, entries=[{"name": "a"}, {"host": "*"}]).results
                self.assertEqual([each.error for each in results], [SECURITY_DISABLED] * 2)
        answers = [self.kafka.call(api, components=[{"entity": "user"}]) for api in tools.DESCRIBE_QUOTAS]
        for answer in (*answers, self.kafka.call(tools.LIST_REASSIGNMENTS, topics=None)):
            self.assertEqual((answer.error, answer.entries), (Error.NONE, []))

    def test_one_directory_has_the_bytes_of_each_partition(self):
        def sizes(version, topics):
            (found,) = self.kafka.call(tools.log_dirs_api(version), topics=topics).dirs
            self.assertEqual(found.error, Error.NONE)
            return {topic.name: [(each.index, each.size) for each in topic.partitions] for topic in found.topics}
        self.store(batch(bytes(1000)), 1)
        size = Streams(self.node).get(path(f"{self.name}~1"))["bytes"]
        named = [{"name": name, "partitions": [2, 1, -1, 1]} for name in (self.name, "absent")]
        for version in range(5):
            self.assertEqual(sizes(version, None)[self.name], [(0, 0), (1, size)])
            self.assertEqual(sizes(version, named), {self.name: [(1, size)]})

    def test_kafkas_internal_topics_are_never_created(self):
        for name in ("__consumer_offsets", "__transaction_state"):
            self.assertEqual(self.kafka.create(name), Error.INVALID_TOPIC)
            self.assertEqual(self.kafka.describe(name, create=True).error, Error.UNKNOWN_TOPIC_OR_PARTITION)

    def test_a_topic_that_is_named_twice_is_left_alone(self):
        new, named, by_id = {"name": f"{self.name}.new"}, {"name": self.name}, {"id": self.kafka.describe(self.name).id}
        self.assertEqual(self.errors(wire.CREATE_TOPICS, new, {"name": "once"}, new), [INVALID_REQUEST, 0])
        self.assertEqual(self.kafka.describe(new["name"]).error, Error.UNKNOWN_TOPIC_OR_PARTITION)
        self.assertEqual(self.errors(wire.CREATE_PARTITIONS, *[named | {"count": 3}] * 2), [INVALID_REQUEST])
        for topics in ([named, named], [by_id, by_id], [named, by_id], [named | by_id], [{}]):
            self.assertEqual(set(self.errors(DELETE_TOPICS_6, *topics)), {INVALID_REQUEST}, topics)
        setting = {"name": "retention.ms", "value": "5"}
        for api in ALTERS:
            for resources in ([named | {"settings": [setting]}] * 2, [named | {"settings": [setting] * 2}]):
                answers = self.kafka.call(api, resources=resources).resources
                self.assertEqual([each.error for each in answers], [INVALID_REQUEST] * len(resources))
        self.assertEqual(len(self.kafka.describe(self.name).partitions), 2)

    def test_assignments_must_agree_with_the_counts_and_each_other(self):
        def create(*assignments, **counts):
            return self.errors(wire.CREATE_TOPICS, {
                "name": f"{self.name}.new", "partitions": -1, **counts,
                "assignments": [{"index": index, "brokers": brokers} for index, brokers in assignments]})
        self.assertEqual(create((0, [1]), partitions=1) + create((0, [1]), replicas=1), [INVALID_REQUEST] * 2)
        for wrong in ([(0, [1])] * 2, [(1, [1])], [(-1, [1])], [(0, [])], [(0, [1, 1])], [(0, [1]), (1, [1, 2])]):
            self.assertEqual(create(*wrong), [INVALID_ASSIGNMENT], wrong)
        self.assertEqual(create((1, [1]), (0, [1])), [Error.NONE])


if __name__ == "__main__":
    main()
