#!/usr/bin/env python3
"""A node reads little more than Fetch and ListOffsets deliver."""

from harness.case import main
from harness.kafka.batch import GZIP, MIB, TIME_MS, batch
from harness.kafka.case import WireCase
from harness.kafka.drain import bytes_read_by, drain
from harness.kafka.wire import FETCH, Error

RECORD_BYTES = 60_000
LARGE = batch(bytes(RECORD_BYTES), attributes=GZIP)


class ReadCost(WireCase):
    partitions = 12

    def cost_of(self, work):
        """Returns the bytes read and the result. It takes the best of three, as the node also reads by itself."""
        def once():
            before = bytes_read_by(self.node.process.pid)
            result = work()
            return bytes_read_by(self.node.process.pid) - before, result
        self.node.wait_idle()
        return min(once() for _ in range(3))

    def test_records_that_do_not_fit_are_not_read(self):
        for index in range(self.partitions):
            self.store(LARGE, index)
        for limits in ((MIB, 150_000), (MIB, 100_000), (MIB, 1), (10_000, MIB)):
            with self.subTest(limits=limits):
                read, delivered = self.cost_of(
                    lambda limits=limits: sum(drain(self.kafka, self.name, self.partitions, *limits)))
                self.assertLess(read, 1.5 * delivered)

    def test_a_small_record_is_served_beside_those_that_do_not_fit(self):
        for index in range(self.partitions):
            self.store(LARGE if index > 0 else batch(b"small"), index)
        topics = [{"name": self.name, "partitions": [{"index": index} for index in range(self.partitions)]}]
        for _ in range(self.partitions):
            small, *large = self.kafka.call(FETCH, topics=topics, max_bytes=100_000).topics[0].partitions
            self.assertIn(b"small", small.records)
            self.assertEqual(sorted((each.error, bool(each.records)) for each in large),
                             [(Error.NONE, False)] * (len(large) - 1) + [(Error.NONE, True)])

    def test_a_record_over_the_limit_is_served_after_a_partition_that_fails(self):
        self.store(LARGE, 1)
        topics = [{"name": self.name, "partitions": [{"index": 0, "offset": 5}, {"index": 1, "max_bytes": 1}]}]
        for _ in range(2):  # each is read first once
            failed, served = self.kafka.call(FETCH, topics=topics).topics[0].partitions
            self.assertEqual(failed.error, Error.OFFSET_OUT_OF_RANGE)
            self.assertGreater(len(served.records), RECORD_BYTES)

    def test_a_search_by_time_reads_no_later_batch(self):
        for _ in range(4):
            self.store(LARGE)
        read, found = self.cost_of(lambda: self.kafka.offset_at(self.name, TIME_MS))
        self.assertEqual(found, (Error.NONE, 0))
        self.assertLess(read, 2 * RECORD_BYTES)


if __name__ == "__main__":
    main()
