#!/usr/bin/env python3
"""Searches by time, and the earliest offset of a topic at its retention.bytes."""

import random
import time

from harness.kafka.clients import LIMIT_S

from confluent_kafka import Producer
from harness.case import Case, long, main, wait_until
from harness.kafka import wire
from harness.kafka.batch import GZIP, TIME_MS, Record, batch
from harness.kafka.brokers import Broker
from harness.kafka.case import WireCase
from harness.kafka.wire import EARLIEST, LATEST, Api, Connection, Error, one, only
from harness.streams import Streams, path

HIGHEST, STEP_S, NONE = -3, 5, (-1, -1)
LIST_OFFSETS_7 = Api(2, 7, """
    replica:i32=-1 isolation:i8 topics:{name:str partitions:{index:i32 leader_epoch:i32=-1 time:i64}}""", """
    throttle:i32 topics:{name:str partitions:{index:i32 error:i16 time:i64 offset:i64 leader_epoch:i32}}""", True)


class Searching:
    def find(self, at, **fields):
        answer = only(self.kafka.call(LIST_OFFSETS_7, topics=one(self.name, time=at), **fields))
        self.assertEqual(answer.error, Error.NONE)
        return answer.offset, answer.time

    def assert_searches(self, times, **fields):
        """`times`: those of the visible records, by offset."""
        for at in {0, *times.values(), *(each + 1 for each in times.values() if each < 2**63 - 1)}:
            expected = next((each for each in times.items() if each[1] >= at), NONE)
            self.assertEqual(self.find(at, **fields), expected, at)
        self.assertEqual(self.find(HIGHEST, **fields), max(times.items(), key=lambda each: each[1], default=NONE))

    def write(self, *times, size=1):
        records = batch(*(Record(bytes(size), time=at) for at in times), attributes=GZIP)
        error, offset = self.kafka.produce(self.name, records)
        self.assertEqual(error, Error.NONE)
        return dict(enumerate(times, offset))


class Offsets(Searching, WireCase):
    def test_times_in_any_order_are_found_also_after_the_highest_is_trimmed(self):
        self.assert_searches({})
        chance, times = random.Random(1), {}
        for number in range(12):
            times |= self.write(*(TIME_MS + 10 * number + chance.randrange(40) for _ in range(3)))
        times |= self.write(2**63 - 1) | self.write(TIME_MS, 0, TIME_MS)
        for lowest in (0, 17, 37, 40):
            self.kafka.call(wire.DELETE_RECORDS, topics=one(self.name, offset=lowest))
            self.assert_searches({offset: at for offset, at in times.items() if offset >= lowest})
        self.assertEqual(self.kafka.offset_at(self.name, HIGHEST), (Error.UNSUPPORTED_VERSION, -1))

    def test_records_without_a_producers_time_have_that_of_the_log(self):
        self.assertEqual(self.kafka.create("stamped", 1, {"message.timestamp.type": "LogAppendTime"}), Error.NONE)
        for name in ("stamped", "made-over-http"):
            self.name = name
            for at in (TIME_MS, 4 * 10**12):
                Streams(self.node).append(name, 1)
                self.assert_searches({each.offset: each.time for each in self.kafka.records(name)})
                self.write(at)

    def test_open_records_are_found_only_uncommitted_and_aborted_ones_never(self):
        times = self.write(TIME_MS) | self.write(TIME_MS + 5000)
        producer = Producer({"bootstrap.servers": self.node.bootstrap, "transactional.id": self.name,
                             "transaction.timeout.ms": 600_000})
        producer.init_transactions(LIMIT_S)
        producer.begin_transaction()
        producer.produce(self.name, b"open", timestamp=TIME_MS + 90_000)
        self.assertEqual(producer.flush(LIMIT_S), 0)
        later = self.write(TIME_MS + 6000)
        self.assertEqual([self.find(LATEST, isolation=level)[0] for level in (0, 1)], [4, 2])
        self.assert_searches(times, isolation=1)
        self.assert_searches(times | {2: TIME_MS + 90_000} | later)
        producer.abort_transaction(LIMIT_S)
        for level in (0, 1):
            self.assert_searches(times | later, isolation=level)

    def overfill(self):
        self.name += ".capped"
        self.assertEqual(self.kafka.create(self.name, 1, {"retention.bytes": "2500"}), Error.NONE)
        for _ in range(10):
            self.write(TIME_MS, size=1000)

    def test_the_earliest_offset_outlasts_further_appends(self):
        self.overfill()
        started = time.time()
        earliest, _ = self.find(EARLIEST)
        self.write(*[TIME_MS] * 5, size=1000)
        error = self.kafka.fetch(self.name, earliest).error
        has_stalled = time.time() - started > STEP_S / 2
        self.assertIn(error, (Error.NONE, Error.OFFSET_OUT_OF_RANGE) if has_stalled else (Error.NONE,))

    @long
    def test_a_quiet_topic_comes_down_to_its_retention(self):
        self.overfill()
        api = Streams(self.node)
        wait_until(lambda: api.get(path(self.name))["lowest_offset"] == 7, LIMIT_S, "the last step")
        self.assertEqual((self.find(EARLIEST)[0], self.find(0)[0]), (7, 7))


class Mirrored(Searching, Case):
    name = "mirrored"

    def check(self, count):
        times = {}
        for flags in (["--max-cluster-version", "8"], [], []):
            with (Broker(self.dir / "n1", ["--segment-bytes", "4MiB", *flags]).start() as node,
                  Connection(node.kafka_address) as self.kafka):
                node.wait_metric("cairn_cluster_version", lambda version, old=flags: old or version > 8)
                self.kafka.create(self.name)
                for _ in range(5 if times else count):
                    times |= self.write(TIME_MS + len(times), size=1_000_000)
                last = len(times) - 1
                for offset in (1, count - 1, last - 4, last):
                    self.assertEqual(self.find(times[offset]), (offset, times[offset]))
                self.assertEqual((self.find(HIGHEST)[0], self.find(times[last] + 1)), (last, NONE))
                node.stop()

    def test_old_times_are_found_before_and_after_the_index_begins(self):
        self.check(20)

    @long
    def test_so_they_are_in_a_partition_that_is_too_large_to_read_for_each_search(self):
        self.check(300)


if __name__ == "__main__":
    main()
