"""Topics and groups in backups and restores, as Kafka clients see them."""

from harness.kafka.clients import LIMIT_S, Rdkafka, confluent_kafka, numbered, results, wait_consumed

import subprocess

import kafka
from harness.kafka.brokers import ANY_PORT, SMALL
from confluent_kafka.admin import ConfigResource, NewPartitions
from harness.backups import BackupCase
from harness.case import REPOSITORY, long, main, wait_until
from harness.commands import ReadsStderr
from harness.node import address_of, cairn
from harness.streams import path
from kafka.structs import OffsetAndMetadata, TopicPartition

SETTINGS = {"cleanup.policy": "compact", "max.message.bytes": "70000"}
GROUP = "_billing/eu é"
HEADERS = [("a", b"1"), ("a", None), ("ü b", b"\xff")]
RECORDS = [{"key": b"k", "value": b"\x00\xff", "timestamp": 5, "headers": HEADERS},
           {"key": b"k", "value": None, "timestamp": 4_000_000_000_000}]
OFFSETS = {TopicPartition("orders", 1): OffsetAndMetadata(1, "text"),
           TopicPartition("orders", 2): OffsetAndMetadata(99, ""),
           TopicPartition("_schemas", 0): OffsetAndMetadata(0, "é")}


class Case(ReadsStderr, BackupCase):
    def broker(self, *args):
        api = self.cluster(*ANY_PORT, *SMALL, *args)
        self.bootstrap = "%s:%d" % address_of(self.node.ports, "kafka")
        self.rd = Rdkafka(self, self.bootstrap, log_level=0)
        return api

    def commit(self, group, offsets):
        consumer = kafka.KafkaConsumer(bootstrap_servers=self.bootstrap, group_id=group, enable_auto_commit=False)
        try:
            consumer.commit(offsets)
        finally:
            consumer.close()

    def admin(self):
        admin = kafka.KafkaAdminClient(bootstrap_servers=self.bootstrap)
        self.addCleanup(admin.close)
        return admin

    def partitions(self):
        topics = self.rd.admin.list_topics(timeout=LIMIT_S).topics
        return {name: len(topic.partitions) for name, topic in topics.items() if name != "default"}

    def populate(self):
        self.rd.create("orders", 2, SETTINGS)
        self.rd.create("_schemas")
        results(self.rd.admin.create_partitions([NewPartitions("orders", 3)]))
        self.rd.produce("orders", [{**record, "partition": 1} for record in RECORDS])
        self.commit(GROUP, OFFSETS)

    def assert_populated(self):
        self.assertEqual(self.partitions(), {"orders": 3, "_schemas": 1})
        (settings,) = results(self.rd.admin.describe_configs([ConfigResource("topic", "orders")]))
        self.assertEqual({name: settings[name].value for name in SETTINGS}, SETTINGS)
        self.assertEqual([(one.key(), one.value(), one.timestamp()[1], one.headers())
                          for one in self.rd.read("orders", 2, partition=1)],
                         [(one["key"], one["value"], one["timestamp"], one.get("headers")) for one in RECORDS])
        self.assertEqual(self.admin().list_consumer_group_offsets(GROUP), OFFSETS)


class Gaps(Case):
    def write(self, api):
        """Leaves a compacted stream, and an aborted and an open transaction before a plain record."""
        api.call("PUT", path("table"), {"compact": True, "compact_within_ms": 1000}, 201)
        for keys in ("aa", "b" + "a" * 100, "cca"):
            records = [{"key": key, "value": 1} for key in keys]
            api.call("POST", "/v1/append", {"appends": [{"stream": "table", "records": records}]}, 201)
        self.rd.create("paid")
        producer = confluent_kafka.Producer({"bootstrap.servers": self.bootstrap, "transactional.id": "t",
                                             "transaction.timeout.ms": 900_000, "log_level": 0})
        producer.list_topics("paid", LIMIT_S)
        producer.init_transactions(LIMIT_S)
        for aborts in (True, False):
            producer.begin_transaction()
            producer.produce("paid", b"1")
            self.assertEqual(producer.flush(LIMIT_S), 0)
            if aborts:
                producer.abort_transaction(LIMIT_S)
        api.append("paid", 2)
        wait_until(lambda: api.get(path("table"))["compacted_offset"] == 106, LIMIT_S, "a round")
        return producer

    def assert_offsets(self, api, paid):
        self.assertEqual([(one["stream"], one["offset"]) for one in api.log()],
                         [("table", 2), ("table", 104), ("table", 105), *(("paid", offset) for offset in paid)])
        self.assertTrue(api.get(path("table"))["settings"]["compact"])
        api.get(path("paid", "/records/0"), 410)

    def test_only_committed_and_latest_records_come_back(self):
        producer = self.write(self.broker())
        self.cairn("backup", self.target)
        producer.commit_transaction(LIMIT_S)
        self.cairn("backup", self.target)
        self.cairn("backup", "verify", self.target, "--all")
        self.assert_offsets(self.restored("--backup", 1), [2])
        self.assert_offsets(self.restored(), [1, 2])
        self.cluster("--max-cluster-version", "8")
        self.assertIn("compaction may have removed", self.restore("--before-position", 5, code=1))
        self.assertIn("needs cluster version 9", self.restore(code=1))

    @long
    def test_so_they_do_from_the_bucket_alone(self):
        bucket = self.dir / "bucket"
        self.write(self.broker("--history-target", str(bucket), "--history-after-ms", "1s"))
        api = self.cluster()
        wait_until(lambda: self.is_catalogued(bucket), 120, "a catalog with all packs")
        self.assertIn(b"may lack keys", self.cairn("restore", "--history", bucket).stderr)
        self.assert_offsets(api, [2])

    def is_catalogued(self, bucket):
        said = cairn("restore", "--history", bucket, "--dry-run", env=self.env).stderr
        return b"would restore 109 records" in said and b"newer than the catalog" not in said


class Restores(Case):
    def test_clients_find_what_they_stored(self):
        self.broker()
        self.populate()
        self.cairn("backup", self.target)
        self.broker()
        self.restore()
        self.assert_populated()

    def test_a_group_goes_on_from_a_scheduled_backup(self):
        api = self.broker("--backup-target", self.target, "--backup-interval-ms", "1s", "--backup-keep", "0")
        self.rd.create("orders", 2)
        self.rd.produce("orders", [{**record, "partition": i % 2} for i, record in enumerate(numbered(6))])
        member = self.rd.member("g", ["orders"])
        wait_consumed([member], 6)
        member.close()
        self.rd.produce("orders", [{**record, "partition": i % 2} for i, record in enumerate(numbered(2, 6))])
        self.assertEqual(len(self.admin().list_consumer_group_offsets("g")), 2)
        end = api.log()[-1]["position"] + 1
        wait_until(lambda: max(self.backups().values(), default=0) >= end, LIMIT_S, "a backup of everything")
        self.node.kill()

        self.broker()
        self.restore()
        self.assertEqual(self.admin().list_consumer_groups(), [("g", "consumer")])
        member = self.rd.member("g", ["orders"])
        wait_consumed([member], 2)
        member.close()
        self.assertEqual(sorted(member.values()), [b"6", b"7"])

    def test_an_interrupted_restore_shows_whole_topics_and_resumes(self):
        self.broker()
        self.populate()
        self.cairn("backup", self.target)
        (parcel,) = self.target.glob("records-*")
        good = parcel.read_bytes()
        parcel.write_bytes(bytes(len(good)))
        api = self.broker()
        self.restore(code=1)
        self.assertEqual(self.partitions(), {"orders": 3, "_schemas": 1})
        api.call("DELETE", path("orders"), status=204)
        self.assertEqual(self.partitions(), {"_schemas": 1})
        parcel.write_bytes(good)
        self.restore()
        self.assert_populated()

    def test_the_released_format_can_be_restored(self):
        self.target.mkdir()
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/data/golden/backup_kafka.tar.gz", "-C", self.target],
                       check=True)
        self.broker()
        self.restore("--clamp-times")  # this machine's clock may be behind the one that wrote it
        self.assert_populated()


if __name__ == "__main__":
    main()
