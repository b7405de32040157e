"""The Python client reads what a Kafka client has stored."""

from datetime import UTC, datetime

from python_support import cairn

from harness.case import main
from harness.kafka.batch import Record, batch
from harness.kafka.case import WireCase


class KafkaRecords(WireCase):
    partitions = 2

    def test_every_way_to_read_has_the_same_fields(self):
        headers = ((b"a b", b"\xff"), (b"a b", b"2"), (b"", None))
        year_0_ms, no_year_ms = -62_167_219_200_000, 2**62
        undated = [Record(b"", time=time) for time in (year_0_ms, no_year_ms)]
        self.store(batch(Record(None, b"k", headers, 1500), *undated), 1)
        stream = f"{self.name}~1"
        with cairn.Client(self.node.url) as client:
            client.create_subscription("s", stream=stream)
            lease, = client.pull("s", records=3, wait_ms=60_000)
            for records in (client.read(stream), client.read_log(self.name), lease.records):
                gone, *others = records
                self.assertEqual((gone.stream, gone.tombstone, gone.value), (stream, True, None))
                self.assertEqual(gone.headers, {"a b": "2"})
                self.assertEqual(gone.header_list, [("a b", b"\xff"), ("a b", "2"), ("", None)])
                self.assertEqual(gone.producer_timestamp, datetime.fromtimestamp(1.5, UTC))
                seen = [(one.value, one.tombstone, one.producer_timestamp, one.header_list) for one in others]
                self.assertEqual(seen, [("", False, None, None)] * 2)
            self.assertEqual(client.append(stream, 1).offset, 3)

    def test_a_whole_topic_and_the_warning_about_a_part_of_it(self):
        for partition in range(2):
            self.store(batch(Record(b"x")), partition)
        with cairn.Client(self.node.url) as client:
            last = client.last(self.name + "~")
            self.assertEqual([one.stream for one in last.records], [self.name, self.name + "~1"])
            self.assertIn(self.name + "~", client.create_subscription("part", stream=self.name).warning)
            with self.assertLogs("cairn") as logs:
                client.work("part", lambda job: None, until_idle=True)
            self.assertIn(self.name + "~", logs.output[0])

    def test_the_kafka_port_is_named(self):
        with cairn.Client("%s:%d" % self.node.kafka_address) as client:
            self.assertRaisesRegex(cairn.Unavailable, r"\d: this is the Kafka port", client.append, "s", 1)


if __name__ == "__main__":
    main()
