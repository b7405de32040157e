#!/usr/bin/env python3
"""The exact answers to Produce, Fetch, ListOffsets and the calls about topics."""

from harness.case import main
from harness.kafka import wire
from harness.kafka.batch import (CODECS, GZIP, MIB, SNAPPY, TIME_MS, Record, batch, encode_all, records_of, snappy,
                                 wrap, xerial)
from harness.kafka.case import WireCase
from harness.kafka.wire import API_VERSIONS, EARLIEST, FETCH, FETCH_BY_ID, LATEST, METADATA, PRODUCE, Error, one, only
from harness.streams import Streams

OUT_OF_ORDER = Error.OUT_OF_ORDER_SEQUENCE_NUMBER


def offsets_in(partition):
    assert partition.error == Error.NONE, partition
    return [record.offset for record in records_of(partition.records)]


class Produce(WireCase):
    partitions = 3

    def test_records_come_back_exactly(self):
        headers = ((b"a", b"1"), (b"a", None), (b"", b""), ("größe: \n".encode(), b"\xff\0"), (b"a", b"1"))
        records = [Record(None), Record(b"", b""), Record(b"\xff\0", b"\xfe"), Record(b"null", headers=headers),
                   Record(b' {"a": 1.0} '), Record(b'{"a":\n1}'), Record(b"[broken"), Record(b"\xef\xbb\xbf{}"),
                   Record(b"[" * 5000 + b"]" * 5000), Record(b"many", headers=((b"h", b"v"),) * 1000),
                   *(Record(b"time", time=time) for time in (0, TIME_MS - 1, TIME_MS + 1, 1))]
        self.store(batch(*records))
        self.assertEqual(self.kafka.records(self.name), [each._replace(offset=n) for n, each in enumerate(records)])
        self.assertEqual(len(Streams(self.node).get(f"/v1/streams/{self.name}/records")["records"]), len(records))

    def test_every_codec_and_both_framings_of_snappy_are_read(self):
        for codec in CODECS:
            self.store(batch(b"one", b"two", attributes=codec))
        data = encode_all([Record(b"one"), Record(b"two")])
        self.store(wrap(xerial([snappy(data[:5]), snappy(data[5:])]), 2, SNAPPY))
        self.assertEqual(self.kafka.values(self.name), [b"one", b"two"] * (len(CODECS) + 1))

    def test_partitions_fail_separately(self):
        partitions = [{"index": index, "records": records} for index, records in (
            (0, batch(b"a")), (1, batch(b"b")[:-1] + b"\1"), (2, batch(b"c")), (3, batch(b"d")), (-1, batch(b"e")))]
        response = self.kafka.call(PRODUCE, topics=[{"name": self.name, "partitions": partitions}])
        unknown = (Error.UNKNOWN_TOPIC_OR_PARTITION, -1)
        self.assertEqual({each.index: (each.error, each.offset) for each in response.topics[0].partitions},
                         {0: (0, 0), 1: (Error.CORRUPT_MESSAGE, -1), 2: (0, 0), 3: unknown, -1: unknown})
        self.assertEqual([self.kafka.values(self.name, index) for index in range(3)], [[b"a"], [], [b"c"]])

    def test_produce_creates_no_topic(self):
        topic = f"{self.name}.absent"
        self.assertEqual(self.kafka.produce(topic, batch(b"a")), (Error.UNKNOWN_TOPIC_OR_PARTITION, -1))
        self.assertEqual(self.kafka.describe(topic).error, Error.UNKNOWN_TOPIC_OR_PARTITION)

    def test_the_stream_of_a_partition_is_no_topic(self):
        self.assertIn(self.kafka.produce(f"{self.name}~1", batch(b"a")),
                      [(Error.UNKNOWN_TOPIC_OR_PARTITION, -1), (Error.INVALID_TOPIC, -1)])
        self.assertEqual(self.kafka.values(self.name, 1), [])

    def test_acks_must_be_0_1_or_all(self):
        for acks in (2, -2):
            self.assert_refused(batch(b"a"), Error.INVALID_REQUIRED_ACKS, acks=acks)
        self.assertEqual(self.kafka.produce(self.name, batch(b"a"), acks=1), (Error.NONE, 0))

    def test_acks_0_gets_no_response(self):
        self.kafka.send(PRODUCE, acks=0, topics=one(self.name, records=batch(b"silent")))
        self.assertEqual(self.store(batch(b"answered")), 1)

    def test_an_error_with_acks_0_closes_the_connection(self):
        for topics in (one(f"{self.name}.absent", records=batch(b"a")), one(self.name, records=wrap(b"", 0))):
            kafka = self.connect()
            kafka.send(PRODUCE, acks=0, topics=topics)
            self.assertTrue(kafka.is_closed())

    def test_a_record_over_the_limit_refuses_its_batch(self):
        self.assert_refused(batch(b"a", bytes(MIB + 1), attributes=GZIP), Error.MESSAGE_TOO_LARGE)
        topic = f"{self.name}.small"
        self.assertEqual(self.kafka.create(topic, 2, {"max.message.bytes": "1000"}), Error.NONE)
        self.assertEqual(self.kafka.produce(topic, batch(bytes(1001)), 1), (Error.MESSAGE_TOO_LARGE, -1))
        self.assertEqual(self.kafka.produce(topic, batch(bytes(900)), 1), (Error.NONE, 0))

    def test_a_compacted_topic_needs_keys(self):
        topic = f"{self.name}.compact"
        self.assertEqual(self.kafka.create(topic, 2, {"cleanup.policy": "compact"}), Error.NONE)
        for index in range(2):
            self.assertEqual(self.kafka.produce(topic, batch(Record(b"a", b"k"), b"b"), index),
                             (Error.INVALID_RECORD, -1))
            self.assertEqual(self.kafka.produce(topic, batch(Record(None, b"")), index), (Error.NONE, 0))

    def test_log_append_time_replaces_the_time_of_the_producer(self):
        topic = f"{self.name}.stamped"
        self.assertEqual(self.kafka.create(topic, 1, {"message.timestamp.type": "LogAppendTime"}), Error.NONE)
        stamped, plain = (only(self.kafka.call(PRODUCE, topics=one(name, records=batch(Record(b"a", time=5)))))
                          for name in (topic, self.name))
        self.assertGreater(stamped.append_time, TIME_MS)
        self.assertEqual((self.kafka.records(topic)[0].time, plain.append_time), (stamped.append_time, -1))

    def test_responses_keep_the_order_of_the_requests(self):
        self.kafka.send(FETCH, topics=one(self.name, 1), max_wait_ms=100)
        for number in range(20):
            self.kafka.send(PRODUCE, topics=one(self.name, records=batch(b"%d" % number)))
            self.kafka.send(PRODUCE, topics=one(self.name, records=wrap(b"", 0)))
            self.kafka.send(wire.LIST_OFFSETS, topics=one(self.name, time=LATEST))
            self.kafka.send(API_VERSIONS)
        self.assertEqual(offsets_in(only(self.kafka.receive(FETCH, 2))), [])
        for number in range(20):
            stored, refused, end, _ = (self.kafka.receive(api, 3 + 4 * number + n)
                                       for n, api in enumerate((PRODUCE, PRODUCE, wire.LIST_OFFSETS, API_VERSIONS)))
            self.assertEqual([only(each).offset for each in (stored, refused, end)], [number, -1, number + 1])


class Sequences(WireCase):
    partitions = 2

    def setUp(self):
        super().setUp()
        granted = self.kafka.call(wire.INIT_PRODUCER_ID)
        self.assertEqual((granted.error, granted.epoch), (Error.NONE, 0))
        self.assertGreaterEqual(granted.id, 0)
        self.producer = granted.id

    def numbered(self, sequence, count=1, epoch=0, value=b"v"):
        return batch(*[value] * count, producer=self.producer, epoch=epoch, sequence=sequence)

    def assert_end(self, offset):
        self.assertEqual(self.kafka.offset_at(self.name, LATEST), (Error.NONE, offset))

    def test_a_producer_goes_on_in_a_topic_that_was_created_again(self):
        self.assertEqual(self.store(self.numbered(0, 2)), 0)
        self.kafka.call(wire.DELETE_TOPICS, names=[self.name])
        self.assertEqual(self.kafka.create(self.name), Error.NONE)
        self.assertEqual([self.store(self.numbered(2, 2)) for _ in range(2)], [0, 0])
        self.assert_end(2)

    def test_a_batch_behind_a_refused_one_is_retried_whatever_came_before(self):
        damaged = self.numbered(1)[:-1] + b"\xff"
        answers = [self.kafka.send(PRODUCE, topics=one(self.name, records=records))
                   for records in (self.numbered(0), damaged, self.numbered(2))]
        self.assertEqual([only(answer()).error for answer in answers], [Error.NONE] + [Error.CORRUPT_MESSAGE] * 2)
        self.assertEqual([self.store(self.numbered(number)) for number in (1, 2)], [1, 2])

    def test_a_retry_of_the_last_five_batches_gets_their_offsets(self):
        for number in range(6):
            self.assertEqual(self.store(self.numbered(2 * number, 2)), 2 * number)
        self.kafka = self.connect()
        for number in (5, 1, 3, 2, 4):
            self.assertEqual(self.store(self.numbered(2 * number, 2, value=b"the body is ignored")), 2 * number)
        self.assert_refused(self.numbered(0, 2), OUT_OF_ORDER)
        self.assertEqual(self.kafka.values(self.name), [b"v"] * 12)

    def test_a_gap_or_an_overlap_is_refused(self):
        self.store(self.numbered(0, 3))
        for sequence, count in ((4, 1), (2, 2), (0, 2), (0, 4), (1, 2)):
            with self.subTest(sequence=sequence, count=count):
                self.assert_refused(self.numbered(sequence, count), OUT_OF_ORDER)
        self.assertEqual(self.store(self.numbered(3)), 3)

    def test_each_partition_has_its_own_sequence(self):
        self.store(self.numbered(0, 3))
        self.assertEqual(self.store(self.numbered(0, 2), 1), 0)
        self.assertEqual(self.store(self.numbered(2), 1), 2)

    def test_the_sequence_wraps_inside_a_batch(self):
        self.store(batch(b"first"))
        for _ in range(2):
            self.assertEqual(self.store(self.numbered(2**31 - 2, 4)), 1)
        self.assert_refused(self.numbered(0), OUT_OF_ORDER)
        self.assertEqual(self.store(self.numbered(2)), 5)

    def test_the_sequence_wraps_between_batches(self):
        self.store(batch(b"first"))
        self.store(self.numbered(2**31 - 2, 2))
        self.assertEqual(self.store(self.numbered(0)), 3)

    def test_a_new_epoch_starts_at_0_and_fences_the_old(self):
        self.store(self.numbered(0, 2))
        for sequence in (1, 2):
            self.assert_refused(self.numbered(sequence, epoch=1), OUT_OF_ORDER)
        self.assertEqual(self.store(self.numbered(0, 2, epoch=1)), 2)
        self.assert_refused(self.numbered(2), Error.INVALID_PRODUCER_EPOCH)
        self.assert_refused(self.numbered(0, 2), Error.INVALID_PRODUCER_EPOCH)
        self.assert_end(4)

    def test_an_unknown_producer_starts_at_0_only_in_a_partition_without_records(self):
        self.assert_refused(self.numbered(7), OUT_OF_ORDER)
        self.store(batch(b"first"))
        self.assertEqual(self.store(self.numbered(7)), 1)

    def test_batches_sent_without_waiting_are_stored_in_order_and_once(self):
        sequences = [0, 0, 1, 2, 1, 2, *range(3, 50)]
        answers = [self.kafka.send(PRODUCE, topics=one(self.name, records=self.numbered(n))) for n in sequences]
        self.assertEqual([only(answer()).offset for answer in answers], sequences)
        self.assert_end(50)

    def test_a_refused_batch_uses_no_sequence(self):
        self.store(self.numbered(0))
        self.assert_refused(self.numbered(1, value=bytes(MIB + 1)), Error.MESSAGE_TOO_LARGE)
        self.assertEqual(self.store(self.numbered(1)), 1)

    def test_a_topic_created_again_has_no_receipts(self):
        self.store(batch(b"first"))
        self.store(self.numbered(0))
        self.kafka.call(wire.DELETE_TOPICS, names=[self.name])
        self.assertEqual(self.kafka.create(self.name), Error.NONE)
        self.assertEqual(self.store(self.numbered(0)), 0)
        self.assert_end(1)


class Fetch(WireCase):
    partitions = 3

    def all_partitions(self, **fields):
        return [{"name": self.name, "partitions": [{"index": index, **fields} for index in range(self.partitions)]}]

    def trim(self, offset):
        answer = only(self.kafka.call(wire.DELETE_RECORDS, topics=one(self.name, offset=offset)))
        return answer.error, answer.lowest

    def test_it_starts_at_the_offset_and_tells_both_ends(self):
        self.store(batch(*[b"v"] * 10))
        self.assertEqual(self.trim(2), (Error.NONE, 2))
        response = self.kafka.call(FETCH, topics=one(self.name, offset=4), epoch=0)
        answer = only(response)
        self.assertEqual((response.error, response.session, answer.replica), (Error.NONE, 0, -1))
        self.assertEqual((answer.log_start, answer.high_watermark, answer.last_stable), (2, 10, 10))
        self.assertEqual(offsets_in(answer), list(range(4, 10)))
        self.assertEqual([self.kafka.offset_at(self.name, time) for time in (EARLIEST, LATEST)], [(0, 2), (0, 10)])

    def test_errors_come_without_a_wait_and_without_offsets(self):
        self.store(batch(b"a", b"b", b"c"))
        self.trim(1)
        cases = [(self.name, 0, offset, Error.OFFSET_OUT_OF_RANGE) for offset in (0, 4, -1, 2**63 - 1)]
        cases += [(topic, index, 0, Error.UNKNOWN_TOPIC_OR_PARTITION)
                  for topic, index in ((self.name, 3), (self.name, -1), (f"{self.name}.absent", 0))]
        for topic, index, offset, error in cases:
            with self.subTest(topic=topic, index=index, offset=offset):
                answer = self.kafka.fetch(topic, offset, index, max_wait_ms=600_000)
                self.assertEqual((answer.error, answer.high_watermark, answer.records), (error, -1, b""))
        self.assertEqual(self.kafka.offset_at(self.name, LATEST, 3), (Error.UNKNOWN_TOPIC_OR_PARTITION, -1))
        self.assertEqual(self.trim(4), (Error.OFFSET_OUT_OF_RANGE, -1))
        self.assertEqual(self.trim(-1), (Error.NONE, 3))

    def test_only_the_first_record_may_exceed_the_limits(self):
        for index in range(3):
            self.store(batch(bytes(1000), bytes(1000)), index)
        for total, each in ((1, MIB), (0, MIB), (MIB, 1), (MIB, 0)):
            with self.subTest(total=total, each=each):
                response = self.kafka.call(FETCH, topics=self.all_partitions(max_bytes=each), max_bytes=total)
                self.assertEqual(sorted(map(offsets_in, response.topics[0].partitions)), [[], [], [0]])

    def test_small_fetches_skip_nothing_and_starve_no_partition(self):
        sizes = [10, 3000, 10, 10, 900, 900, 900, 10] * 3
        for index in range(3):
            self.store(batch(*map(bytes, sizes)), index)
        topics, seen = self.all_partitions(offset=0), [[], [], []]
        for _ in range(3 * len(sizes)):
            answers = self.kafka.call(FETCH, topics=topics, max_bytes=2000).topics[0].partitions
            if sum(len(offsets_in(answer)) for answer in answers) > 1:
                self.assertLessEqual(sum(len(answer.records) for answer in answers), 2000)
            for answer in answers:
                seen[answer.index] += offsets_in(answer)
                topics[0]["partitions"][answer.index]["offset"] = len(seen[answer.index])
            self.assertTrue(all(seen) or max(map(len, seen)) < len(sizes), seen)
        self.assertEqual(seen, [list(range(len(sizes)))] * 3)

    def test_a_wait_ends_with_what_there_is(self):
        self.assertEqual(offsets_in(self.kafka.fetch(self.name, max_wait_ms=50)), [])
        self.assertEqual(offsets_in(self.kafka.fetch(self.name, max_wait_ms=600_000, min_bytes=0)), [])
        self.store(batch(b"a"))
        self.assertEqual(offsets_in(self.kafka.fetch(self.name, max_wait_ms=50, min_bytes=MIB)), [0])

    def test_a_record_in_any_partition_ends_the_wait(self):
        answer = self.connect().send(FETCH, topics=self.all_partitions(), max_wait_ms=600_000)
        self.kafka.fetch(self.name, max_wait_ms=50)  # lets the other begin to wait
        self.store(batch(b"a"), 2)
        self.assertEqual({each.index: offsets_in(each) for each in answer().topics[0].partitions},
                         {0: [], 1: [], 2: [0]})

    def test_it_waits_for_min_bytes_of_all_partitions_together(self):
        answer = self.connect().send(FETCH, topics=self.all_partitions(), max_wait_ms=600_000, min_bytes=2500)
        for index in range(3):
            self.kafka.fetch(self.name, partition=2, max_wait_ms=20)
            self.store(batch(bytes(1000)), index)
        self.assertEqual(list(map(offsets_in, answer().topics[0].partitions)), [[0]] * 3)

    def test_deleting_the_topic_ends_the_wait(self):
        answer = self.connect().send(FETCH, topics=one(self.name, 1), max_wait_ms=600_000)
        self.kafka.fetch(self.name, max_wait_ms=50)
        self.kafka.call(wire.DELETE_TOPICS, names=[self.name])
        self.assertIn(only(answer()).error, (Error.UNKNOWN_TOPIC_OR_PARTITION, Error.NOT_LEADER_OR_FOLLOWER))

    def test_a_time_finds_the_first_record_at_or_after_it(self):
        self.store(batch(*(Record(b"v", time=TIME_MS + delta) for delta in (10, 30, 20))))
        self.store(batch(*(Record(b"v", time=TIME_MS + delta) for delta in (5, 40))))
        for asked, offset, found in ((0, 0, 10), (10, 0, 10), (11, 1, 30), (20, 1, 30), (31, 4, 40)):
            answer = only(self.kafka.call(wire.LIST_OFFSETS, topics=one(self.name, time=TIME_MS + asked)))
            self.assertEqual((answer.error, answer.offset, answer.time), (Error.NONE, offset, TIME_MS + found))
        for time in (TIME_MS + 41, 2**63 - 1):
            self.assertEqual(self.kafka.offset_at(self.name, time), (Error.NONE, -1))

    def test_a_time_is_found_in_a_large_partition_whose_producer_is_far_ahead(self):
        ahead_ms = 4 * 10**12
        for number in range(6):
            self.store(batch(Record(bytes(900_000), time=ahead_ms + number)))
        self.assertEqual(self.kafka.offset_at(self.name, ahead_ms + 2), (Error.NONE, 2))


class Topics(WireCase):
    partitions = 2

    def test_one_request_creates_a_bounded_number_of_partitions(self):
        topics = [{"name": f"{self.name}.{number}", "partitions": 10_000} for number in range(3)]
        answer = self.kafka.call(wire.CREATE_TOPICS, topics=topics, validate_only=True)
        self.assertEqual([topic.error for topic in answer.topics], [0, 0, 44])

    def test_a_topic_created_again_has_another_id(self):
        def by_id(topic_id):
            return (only(self.kafka.call(FETCH_BY_ID, topics=[{"id": topic_id, "partitions": [{"index": 1}]}])).error,
                    self.kafka.call(METADATA, topics=[{"id": topic_id}]).topics[0].error)
        old = self.kafka.describe(self.name).id
        self.store(batch(b"old"), 1)
        self.assertEqual(by_id(old), (Error.NONE,) * 2)
        self.assertEqual(self.kafka.call(wire.DELETE_TOPICS, names=[self.name]).topics[0].error, Error.NONE)
        self.assertEqual(by_id(old), (Error.UNKNOWN_TOPIC_ID,) * 2)
        self.assertEqual(self.kafka.create(self.name, 2), Error.NONE)
        new = self.kafka.describe(self.name).id
        self.assertEqual(self.kafka.values(self.name, 1), [])
        self.assertEqual(by_id(new), (Error.NONE,) * 2)
        of_another_cluster = bytes([new[0] ^ 1]) + new[1:]
        for wrong in (old, of_another_cluster):
            self.assertEqual(by_id(wrong), (Error.UNKNOWN_TOPIC_ID,) * 2)

    def test_create_names_what_is_wrong(self):
        new = f"{self.name}.new"
        self.assertEqual(self.kafka.create(self.name, 2), Error.TOPIC_ALREADY_EXISTS)
        for name in ("", ".", "..", "a b", "a~1", "x" * 250, "größe"):
            self.assertEqual(self.kafka.create(name), Error.INVALID_TOPIC, name)
        for count in (0, -2, 2**31 - 1):
            self.assertEqual(self.kafka.create(new, count), Error.INVALID_PARTITIONS, count)
        for settings in ({"no.such.setting": "1"}, {"retention.ms": "soon"}, {"cleanup.policy": "never"}):
            self.assertEqual(self.kafka.create(new, 1, settings), Error.INVALID_CONFIG, settings)
        self.assertEqual(self.kafka.create(new, validate_only=True), Error.NONE)
        self.assertEqual(self.kafka.create(self.name, validate_only=True), Error.TOPIC_ALREADY_EXISTS)
        self.assertEqual(self.kafka.call(wire.DELETE_TOPICS, names=[new]).topics[0].error,
                         Error.UNKNOWN_TOPIC_OR_PARTITION)

    def test_partitions_can_only_be_added(self):
        def grow(topic, count):
            return self.kafka.call(wire.CREATE_PARTITIONS, topics=[{"name": topic, "count": count}]).topics[0].error
        self.assertEqual([grow(self.name, count) for count in (-1, 1, 2, 2**31 - 1)], [Error.INVALID_PARTITIONS] * 4)
        self.assertEqual(grow(f"{self.name}.absent", 3), Error.UNKNOWN_TOPIC_OR_PARTITION)
        self.assertEqual(grow(self.name, 3), Error.NONE)
        self.assertEqual(self.store(batch(b"a"), 2), 0)

    def test_metadata_creates_a_topic_only_if_asked_to(self):
        new = f"{self.name}.new"
        self.assertEqual(self.kafka.describe(new).error, Error.UNKNOWN_TOPIC_OR_PARTITION)
        self.kafka.describe(new, create=True)
        self.assertEqual([each.leader_epoch for each in self.kafka.describe(new).partitions], [-1])
        self.assertEqual(self.kafka.describe("a b", create=True).error, Error.INVALID_TOPIC)

    def test_all_topics_are_those_with_names_that_kafka_allows(self):
        for name in (f"_{self.name}", f"{self.name}/ada"):
            self.assertEqual(self.kafka.create(name), Error.NONE)
            self.assertEqual(self.kafka.produce(name, batch(b"a")), (Error.NONE, 0))
        listed = [topic.name for topic in self.kafka.call(METADATA, topics=None).topics]
        self.assertEqual(sorted(name for name in listed if self.name in name), [self.name, f"_{self.name}"])
        self.assertEqual(self.kafka.call(METADATA, topics=[]).topics, [])


if __name__ == "__main__":
    main()
