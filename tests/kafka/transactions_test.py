"""The transactions of librdkafka, and real consumers at gaps."""

from harness.kafka.clients import LIMIT_S, ClientCase, numbered, take, wait_shared

import time

import confluent_kafka
import kafka
from confluent_kafka import KafkaError, TopicPartition
from harness.case import main, wait_until


class Transactions(ClientCase):
    def setUp(self):
        super().setUp()
        self.rd.create(self.name)
        self.writer = self.producer()

    def producer(self):
        made = confluent_kafka.Producer(self.rd.config(transactional_id=self.name, transaction_timeout_ms=900_000,
                                                       log_level=0))
        made.list_topics(self.name, timeout=LIMIT_S)
        made.init_transactions(LIMIT_S)
        return made

    def begin(self, *values):
        self.writer.begin_transaction()
        for value in values:
            self.writer.produce(self.name, value)
        self.assertEqual(self.writer.flush(LIMIT_S), 0)

    def reader(self, **settings):
        made = self.rd.consumer(enable_auto_commit=False, enable_partition_eof=True, check_crcs=True,
                                fetch_wait_max_ms=20, **settings)
        made.assign([TopicPartition(self.name, 0, 0)])
        return made

    def read_to(self, reader, end):
        """The records before the reader is told that the partition ends there."""
        found = {}
        while not (message := reader.poll(LIMIT_S)).error() or message.offset() < end:
            if message.error():
                self.assertEqual(message.error().code(), KafkaError._PARTITION_EOF)
            else:
                found[message.offset()] = message.value()
        self.assertEqual((message.error().code(), message.offset()), (KafkaError._PARTITION_EOF, end))
        return found

    def test_consumers_get_what_is_committed_and_pass_what_is_aborted(self):
        live = self.reader()
        self.begin(b"a")
        self.assertEqual(self.read_to(live, 0), {})
        self.assertEqual(self.read_to(self.reader(isolation_level="read_uncommitted"), 1), {0: b"a"})
        self.writer.commit_transaction(LIMIT_S)
        self.assertEqual(self.read_to(live, 1), {0: b"a"})
        # librdkafka would fail at the eleventh empty batch.
        for end in range(3, 27, 2):
            self.begin(b"no", b"no")
            self.writer.abort_transaction(LIMIT_S)
            self.assertEqual(self.read_to(live, end), {})
        self.assertEqual(live.position([TopicPartition(self.name, 0)])[0].offset, 25)

        old, partition = self.python(kafka.KafkaConsumer, fetch_max_wait_ms=20), kafka.TopicPartition(self.name, 0)
        old.assign([partition])
        old.seek(partition, 0)
        self.assertEqual(take(old, 1)[0].value, b"a")

        def is_at_the_end():
            self.assertEqual(old.poll(20), {})
            return old.position(partition) == 25
        wait_until(is_at_the_end, LIMIT_S, lambda: old.position(partition))

    def test_a_successor_fences_a_copier_and_goes_on_from_its_last_commit(self):
        source = f"{self.name}.source"
        self.rd.produce(source, numbered(2))
        consumer = self.rd.consumer(self.name, enable_auto_commit=False, auto_offset_reset="earliest")
        consumer.subscribe([source])

        def copy(message):
            self.begin(message.value())
            self.writer.send_offsets_to_transaction([TopicPartition(source, 0, message.offset() + 1)],
                                                    consumer.consumer_group_metadata(), LIMIT_S)

        def committed():
            return consumer.committed([TopicPartition(source, 0)], LIMIT_S)[0].offset
        first, second = consumer.consume(2, LIMIT_S)
        copy(first)
        self.writer.commit_transaction(LIMIT_S)
        copy(second)
        fenced, self.writer = self.writer, self.producer()
        self.assertTrue(self.assert_refused("_FENCED", fenced.commit_transaction, LIMIT_S).fatal())
        self.assertEqual(committed(), 1)
        copy(second)
        self.writer.commit_transaction(LIMIT_S)
        self.assertEqual((committed(), self.read_to(self.reader(), 3)), (2, {0: b"0", 2: b"1"}))
        self.assertEqual(self.api.values(self.name), ["0", "1"])

    def test_a_consumer_waits_for_a_pending_offset_through_a_rebalance(self):
        source = f"{self.name}.source"
        self.rd.create(source, 2)
        self.rd.produce(source, [record | {"partition": i} for record in numbered(3) for i in (0, 1)])
        self.begin()
        self.writer.send_offsets_to_transaction([TopicPartition(source, i, 2) for i in (0, 1)],
                                                self.rd.consumer(self.name).consumer_group_metadata(), LIMIT_S)
        members = []
        for each in (2, 1):
            members.append(self.rd.member(self.name, [source], client_software_name="renamed",
                                          client_software_version="1"))
            wait_shared(members, each)
        time.sleep(1.5)  # longer than librdkafka's pause before it repeats the overtaken request
        self.writer.commit_transaction(LIMIT_S)
        wait_until(lambda: all(member.messages for member in members), LIMIT_S, lambda: members)
        self.assertEqual([member.values() for member in members], [[b"2"], [b"2"]])


if __name__ == "__main__":
    main()
