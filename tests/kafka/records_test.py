"""Records between Kafka's clients and HTTP."""

import base64
import json
import random
import time
from datetime import datetime

from harness.kafka.clients import LIMIT_S, ClientCase, Rdkafka, numbered, take

import confluent_kafka
import kafka
from confluent_kafka import KafkaError, TopicPartition
from harness.case import main, wait_until
from harness.kafka.brokers import Broker
from harness.kafka.wire import Connection
from harness.node import cairn
from harness.streams import path

CODECS = ("gzip", "snappy", "lz4", "zstd")
HOUR_MS = 3_600_000


def log_time_ms(record):
    return round(datetime.fromisoformat(record["timestamp"]).timestamp() * 1000)


class BothWays(ClientCase):
    def test_kcat_reads_what_http_appends(self):
        self.api.append(self.name, {"user": "ada"}, Cairn_Key="k", Cairn_Header_colour="red")
        for content_type, body in (("text/plain", "café".encode()), ("application/octet-stream", b"\xff\0")):
            answer = self.api.http.request("POST", path(self.name, "/records"), {"Content-Type": content_type}, body)
            self.assertEqual(answer.status, 201, answer)
        self.assertEqual(self.kcat("-C", "-t", self.name, "-e", "-f", r"%o|%K|%k|%h|%s\n").splitlines(),
                         [b'0|1|k|colour=red|{"user": "ada"}', b"1|-1|||caf\xc3\xa9", b"2|-1|||\xff\0"])
        self.assertEqual([message.timestamp()[1] for message in self.rd.read(self.name, 3)],
                         [log_time_ms(record) for record in self.records(self.name)])

    def test_http_reads_what_kcat_produces_to_a_new_topic(self):
        self.kcat("-P", "-t", self.name, "-K", "|", "-H", "colour=red", data=b'a|{"n":1}\nb|12\nc|{oops\nd|\xff\n')
        records = self.records(self.name)
        self.assertEqual([(record["key"], record["headers"]) for record in records],
                         [(key, {"colour": "red"}) for key in "abcd"])
        self.assertEqual([record["value"] for record in records[:3]], [{"n": 1}, "12", "{oops"])
        self.assertEqual(base64.b64decode(records[3]["value_base64"]), b"\xff")

    def test_a_waiting_consumer_gets_an_append(self):
        self.api.append(self.name, 1)
        consumer = self.rd.consumer(enable_partition_eof=True)
        consumer.assign([TopicPartition(self.name, 0, confluent_kafka.OFFSET_END)])
        self.assertEqual(consumer.poll(LIMIT_S).error().code(), KafkaError._PARTITION_EOF)
        self.api.append(self.name, 2)
        message = consumer.poll(LIMIT_S)
        self.assertEqual((message.offset(), message.value()), (1, b"2"))

    def test_consumers_get_the_codec_of_the_topic(self):
        values = [b"%d " % number * 100 for number in range(500)]
        for number, codec in enumerate(("producer", *CODECS)):
            with self.subTest(codec), Connection(self.node.kafka_address) as raw:
                topic = f"{self.name}-{codec}"
                self.rd.create(topic, settings={"compression.type": codec})
                self.rd.produce(topic, [{"value": value} for value in values])
                self.assertEqual([message.value() for message in self.rd.read(topic, len(values))], values)
                consumer = self.python(kafka.KafkaConsumer, topic, auto_offset_reset="earliest")
                self.assertEqual([record.value for record in take(consumer, len(values))], values)
                self.assertEqual(raw.fetch(topic).records[22] & 7, number)

    def test_a_codec_below_its_cluster_version_has_no_effect_and_the_doctor_says_so(self):
        with Broker(self.dir / "held", ["--max-cluster-version", "15"]).start() as node, \
                Connection(node.kafka_address) as raw:
            held = Rdkafka(self, node.bootstrap)
            held.create(self.name, settings={"compression.type": "gzip"})
            held.produce(self.name, [{"value": bytes(5000)}])
            self.assertEqual(raw.fetch(self.name).records[22] & 7, 0)
            self.assertIn(b"has compression.type=gzip", cairn("--server", node.url, "doctor").stdout)

    def test_names_with_a_slash_or_a_leading_underscore(self):
        nested, reserved = f"{self.name}/ada", f"_{self.name}"
        self.api.append(nested, 1)
        self.assertEqual(self.kcat("-C", "-t", nested, "-c", 1), b"1\n")
        self.kcat("-P", "-t", reserved, data=b"x\n")
        self.assertEqual(self.api.values(f"kafka:{reserved}"), ["x"])
        listed = [topic["topic"] for topic in json.loads(self.kcat("-L", "-J"))["topics"]]
        self.assertEqual([name for name in listed if self.name in name], [reserved])


class Producing(ClientCase):
    def payloads(self):
        """Several blocks of each codec, which compress well."""
        chooser = random.Random(1)
        return [chooser.randbytes(20) * chooser.randrange(1, 100) for _ in range(200)]

    def test_each_codec_of_librdkafka(self):
        values = self.payloads()
        for codec in CODECS:
            with self.subTest(codec):
                topic, statistics = f"{self.name}-{codec}", []
                producer = confluent_kafka.Producer(self.rd.config(
                    compression_type=codec, statistics_interval_ms=50, stats_cb=statistics.append))
                producer.list_topics(topic, timeout=LIMIT_S)
                for value in values:
                    producer.produce(topic, value)
                self.assertEqual(producer.flush(LIMIT_S), 0)
                self.assertEqual([message.value() for message in self.rd.read(topic, len(values))], values)
                # librdkafka silently stops compressing if it dislikes the versions that a broker offers.
                while not statistics or json.loads(statistics[-1])["txmsgs"] < len(values):
                    producer.poll(LIMIT_S)
                self.assertLess(json.loads(statistics[-1])["tx_bytes"], sum(map(len, values)) / 2)

    def test_each_codec_of_kafka_python(self):
        values = self.payloads()
        for codec in (None, *CODECS):
            with self.subTest(codec):
                topic = f"{self.name}-{codec}"
                producer = self.python(kafka.KafkaProducer, compression_type=codec)
                sent = [producer.send(topic, value) for value in values]
                self.assertEqual([future.get(LIMIT_S).offset for future in sent], list(range(len(values))))
                consumer = self.python(kafka.KafkaConsumer, topic, auto_offset_reset="earliest")
                self.assertEqual([record.value for record in take(consumer, len(values))], values)

    def test_each_level_of_acks(self):
        for count, acks in enumerate(("all", 1, 0), 1):
            # The connection stays open: a client that closes it may discard what it has not sent.
            producer = confluent_kafka.Producer(self.rd.config(acks=acks))
            producer.list_topics(self.name, timeout=LIMIT_S)
            for number in range(3):
                producer.produce(self.name, f"{acks}/{number}")
                self.assertEqual(producer.flush(LIMIT_S), 0)
            wait_until(lambda end=3 * count: len(self.records(self.name)) == end, 0 if acks else LIMIT_S, acks)
        self.assertEqual(self.api.values(self.name), [f"{acks}/{n}" for acks in ("all", 1, 0) for n in range(3)])

    def test_an_idempotent_producer_with_many_batches_in_flight(self):
        reports = self.rd.produce(self.name, numbered(2000), enable_idempotence=True, batch_num_messages=20)
        self.assertEqual([report.offset() for report in reports], list(range(2000)))
        self.assertEqual(self.api.values(self.name), [str(number) for number in range(2000)])

    def test_keys_choose_partitions_and_partitions_are_streams(self):
        self.rd.create(self.name, 3)
        reports = self.rd.produce(self.name, [{"key": f"k{n % 10}", "value": f"v{n}"} for n in range(60)])
        for partition, stream in enumerate((self.name, f"{self.name}~1", f"{self.name}~2")):
            values = [report.value() for report in reports if report.partition() == partition]
            self.assertGreater(len(values), 0)
            self.assertEqual([value.encode() for value in self.api.values(stream)], values)
            self.assertEqual([message.value() for message in self.rd.read(self.name, len(values), partition)], values)

    def test_a_record_over_the_limit_is_refused(self):
        self.rd.create(self.name, settings={"max.message.bytes": "1000"})
        (report,) = self.rd.deliver(self.name, [{"value": bytes(2000)}])
        self.assertEqual(report.error().code(), KafkaError.MSG_SIZE_TOO_LARGE)
        self.assertEqual(self.records(self.name), [])

    def test_a_record_larger_than_a_fetch_still_arrives(self):
        values = [b"a", random.Random(2).randbytes(900_000), b"b"]
        self.rd.produce(self.name, [{"value": value} for value in values])
        consumer = self.python(kafka.KafkaConsumer, self.name, auto_offset_reset="earliest",
                               max_partition_fetch_bytes=1000)
        self.assertEqual([record.value for record in take(consumer, 3)], values)

    def test_transactions_fail_at_once_in_an_older_cluster(self):
        older = self.enterContext(Broker(self.dir / "n1", ["--max-cluster-version", "8"])).start()
        producer = confluent_kafka.Producer(self.rd.config(bootstrap_servers=older.bootstrap,
                                                           transactional_id=self.name, log_level=0))
        # A client that retried would end with a timeout.
        error = self.assert_refused("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", producer.init_transactions, LIMIT_S)
        self.assertTrue(error.fatal())
        self.assertRegex(error.str(), "(?i)transactions")


class Exactly(ClientCase):
    def test_null_and_empty_keys_and_values(self):
        pairs = [(key, value) for key in (None, b"", b"\xff\0") for value in (None, b"", b'{ "a" :1 }\n', b"\xfe")]
        self.rd.produce(self.name, [{"key": key, "value": value} for key, value in pairs])
        self.assertEqual([(message.key(), message.value()) for message in self.rd.read(self.name, len(pairs))], pairs)
        self.assertEqual([record.get("tombstone", False) for record in self.records(self.name)],
                         [value is None for _, value in pairs])

    def test_headers_keep_their_order_repeats_and_nulls(self):
        lists = [[("b", b"1"), ("a", b"2"), ("b", b"3")], [("null", None), ("empty", b"")],
                 [("", b"x"), ("Größe: ?", b"\xff\0")], [(f"h{n}", b"v") for n in range(300)]]
        self.rd.produce(self.name, [{"value": b"v", "headers": headers} for headers in lists])
        self.assertEqual([message.headers() for message in self.rd.read(self.name, len(lists))], lists)
        consumer = self.python(kafka.KafkaConsumer, self.name, auto_offset_reset="earliest")
        self.assertEqual([record.headers for record in take(consumer, len(lists))], lists)
        self.assertEqual([len(record["header_list"]) for record in self.records(self.name)[:2]], [3, 2])

    def test_timestamps_in_any_order(self):
        times = [1_700_000_000_123, 1, 4_102_444_800_000, 1_700_000_000_122, 2**53 + 1]
        self.rd.produce(self.name, [{"value": b"v", "timestamp": at} for at in times])
        self.assertEqual([message.timestamp() for message in self.rd.read(self.name, len(times))],
                         [(confluent_kafka.TIMESTAMP_CREATE_TIME, at) for at in times])

    def test_log_append_time_replaces_the_time_of_the_producer(self):
        self.rd.create(self.name, settings={"message.timestamp.type": "LogAppendTime"})
        reports = [self.rd.produce(self.name, [{"value": b"v", "timestamp": 5}])[0] for _ in range(2)]
        expected = [(confluent_kafka.TIMESTAMP_LOG_APPEND_TIME, log_time_ms(one)) for one in self.records(self.name)]
        self.assertEqual([report.timestamp() for report in reports], expected)
        self.assertEqual([message.timestamp() for message in self.rd.read(self.name, 2)], expected)


class Offsets(ClientCase):
    def test_a_time_finds_the_first_record_at_or_after_it(self):
        start = int(time.time() * 1000) - HOUR_MS
        self.rd.produce(self.name, [{"value": b"v", "timestamp": start + delta} for delta in (10, 30, 20, 40)])
        consumer = self.python(kafka.KafkaConsumer)
        partition = kafka.TopicPartition(self.name, 0)
        for delta, expected in ((0, (0, start + 10)), (10, (0, start + 10)), (11, (1, start + 30)),
                                (20, (1, start + 30)), (31, (3, start + 40)), (41, None), (2 * HOUR_MS, None)):
            self.assertEqual(consumer.offsets_for_times({partition: start + delta})[partition], expected, delta)
        self.assertEqual(self.kcat("-C", "-t", self.name, "-o", f"s@{start + 25}", "-c", 3, "-f", "%o "), b"1 2 3 ")

    def test_a_time_finds_a_record_of_http(self):
        self.api.append(self.name, 0)
        first = log_time_ms(self.records(self.name)[0])
        wait_until(lambda: log_time_ms(self.api.append(self.name, 1)) > first, LIMIT_S, "a later record")
        last = self.records(self.name)[-1]
        (found,) = self.rd.consumer().offsets_for_times([TopicPartition(self.name, 0, first + 1)], LIMIT_S)
        self.assertEqual(found.offset, last["offset"])

    def test_a_consumer_starts_inside_a_batch_or_from_the_end(self):
        self.rd.produce(self.name, numbered(10))
        self.assertEqual(self.rd.consumer().get_watermark_offsets(TopicPartition(self.name, 0), LIMIT_S), (0, 10))
        self.assertEqual(self.kcat("-C", "-t", self.name, "-o", 4, "-c", 2), b"4\n5\n")
        self.assertEqual(self.kcat("-C", "-t", self.name, "-o", -2, "-e"), b"8\n9\n")

    def test_an_offset_beyond_the_end_is_out_of_range(self):
        self.rd.produce(self.name, numbered(2))
        self.assertEqual(self.kcat("-C", "-t", self.name, "-o", 3, "-X", "auto.offset.reset=earliest", "-c", 2),
                         b"0\n1\n")


if __name__ == "__main__":
    main()
