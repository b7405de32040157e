#!/usr/bin/env python3
"""Bad requests and batches store nothing, cost bounded memory, and do not disturb a good client."""

import random
import select
import socket
import struct
from pathlib import Path

from harness.case import main
from harness.kafka import wire
from harness.kafka.batch import (CODECS, CONTROL, GZIP, LZ4, MIB, SNAPPY, TRANSACTIONAL, XERIAL_HEAD, ZSTD, Record,
                                 batch, encode, field, gzip, snappy, start_of_zeros, varint, wrap, xerial, zigzag, zstd)
from harness.kafka.case import WireCase
from harness.kafka.wire import API_VERSIONS, FETCH, METADATA, PRODUCE, PRODUCE_2, Error, header, one, only, sized

I32_MAX = 2**31 - 1
RECORD = encode(Record(b"value"))


class Hostile(WireCase):
    # A batch of 16 MiB exists a few times while it grows and is decoded.
    growth_mib_max = 96

    def setUp(self):
        super().setUp()
        Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5")  # resets VmHWM
        self.rss_before = self.node.rss_bytes()

    def tearDown(self):
        self.assertEqual(self.store(batch(b"good")), 0)
        self.assertEqual(self.kafka.values(self.name), [b"good"])
        peak = int(self.node.status_field("VmHWM").split()[0]) * 1024
        self.assertLess((peak - self.rss_before) // MIB, self.growth_mib_max)

    def assert_closes(self, data):
        with self.connect() as kafka:
            kafka.write(data)
            self.assertTrue(kafka.is_closed())


class Requests(Hostile):
    def test_an_impossible_size_closes_the_connection(self):
        for size in (-1, -2**31, 0, 1, 7, 200 * MIB, I32_MAX):
            with self.subTest(size):
                self.assert_closes(struct.pack(">i", size) + bytes(16))

    def test_another_protocol_closes_the_connection(self):
        for data in (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", b"\x16\x03\x01\x02\0\x01" + bytes(511)):
            with self.subTest(data[:8]):
                self.assert_closes(data)

    def test_announced_bytes_cost_nothing_until_they_come(self):
        for _ in range(100):
            self.connect().write(struct.pack(">i", 15 * MIB) + header(PRODUCE.key, PRODUCE.version))
        self.assertEqual(self.connect().call(API_VERSIONS).error, Error.NONE)

    def test_an_unknown_call_or_version_closes_the_connection(self):
        offered = {api.key: api for api in self.kafka.call(API_VERSIONS).apis}
        unknown = [(key, 0) for key in (-1, *range(80), 2**15 - 1) if key not in offered]
        del offered[API_VERSIONS.key]
        unknown += [(key, version) for key, api in offered.items() for version in (api.lowest - 1, api.highest + 1)]
        for key, version in unknown:
            with self.subTest(key=key, version=version):
                self.assert_closes(sized(header(key, version) + bytes(64)))

    def test_too_new_api_versions_is_answered_in_version_0(self):
        self.kafka.write(sized(header(API_VERSIONS.key, 99) + b"\0a body of the future"))
        response = self.kafka.receive(API_VERSIONS)
        self.assertEqual(response.error, Error.UNSUPPORTED_VERSION)
        (own,) = (api for api in response.apis if api.key == API_VERSIONS.key)
        self.assertIn(own, self.kafka.call(API_VERSIONS).apis)

    def test_produce_before_version_3_is_listed_and_refused(self):
        self.assertEqual([api.lowest for api in self.kafka.call(API_VERSIONS).apis if api.key == PRODUCE.key], [0])
        answer = only(self.kafka.call(PRODUCE_2, topics=one(self.name, records=batch(b"old"))))
        self.assertEqual((answer.error, answer.offset), (Error.UNSUPPORTED_VERSION, -1))

    def test_a_lying_count_or_length_closes_the_connection(self):
        start = PRODUCE.body()[:-4]
        topic = start + struct.pack(">i", 1) + PRODUCE.encode("str", self.name)
        cases = {"topics": PRODUCE.frame(start + struct.pack(">i", I32_MAX)),
                 "name": PRODUCE.frame(start + struct.pack(">ih", 1, 30000) + bytes(20)),
                 "negative length": PRODUCE.frame(start + struct.pack(">ihi", 1, -2, 0)),
                 "partitions": PRODUCE.frame(topic + struct.pack(">i", I32_MAX) + bytes(64)),
                 "records": PRODUCE.frame(topic + struct.pack(">iii", 1, 0, I32_MAX) + batch(b"a")),
                 "second partition": PRODUCE.frame(topic + struct.pack(">ii", 2, 0) + sized(batch(b"a"))),
                 "client id": sized(struct.pack(">hhih", API_VERSIONS.key, 0, 0, 100) + b"short"),
                 "compact count": METADATA.frame(varint(I32_MAX) + bytes(64)),
                 "endless varint": METADATA.frame(b"\xff" * 64),
                 "number of tags": METADATA.frame(METADATA.body()[:-1] + varint(I32_MAX)),
                 "size of a tag": METADATA.frame(METADATA.body()[:-1] + b"\x01\x07" + varint(I32_MAX))}
        for name, data in cases.items():
            with self.subTest(name):
                self.assert_closes(data)

    def test_a_true_count_of_millions_costs_bounded_memory(self):
        count = 2_000_000  # of six bytes each
        kafka = self.connect()
        kafka.write(PRODUCE.frame(PRODUCE.body()[:-4] + struct.pack(">i", count) + bytes(6 * count)))
        kafka.is_closed()  # an answer is as good

    def test_every_shortened_request_closes_the_connection(self):
        for api, body in ((PRODUCE, PRODUCE.body(topics=one("t", records=b"abc"))),
                          (wire.FETCH_BY_ID, wire.FETCH_BY_ID.body(topics=[{"partitions": [{}]}]))):
            whole = api.frame(body)[4:]
            for size in range(1, len(whole)):
                with self.subTest(key=api.key, size=size):
                    self.assert_closes(sized(whole[:size]))

    def test_a_request_that_never_ends_is_not_stored(self):
        kafka = self.connect()
        kafka.write(PRODUCE.frame(PRODUCE.body(topics=one(self.name, records=batch(b"a"))))[:-1])
        kafka.socket.shutdown(socket.SHUT_WR)
        self.assertTrue(kafka.is_closed())

    def test_unknown_tagged_fields_are_skipped(self):
        tags = b"\x02\x50\x03abc\x51\0"
        body = METADATA.body(topics=[{"name": self.name}])
        self.kafka.write(sized(header(METADATA.key, METADATA.version) + tags + body[:-1] + tags))
        self.assertEqual(self.kafka.receive(METADATA).topics[0].error, Error.NONE)

    def test_a_request_may_come_byte_by_byte(self):
        for byte in METADATA.frame(METADATA.body(topics=[{"name": self.name}])):
            self.kafka.write(bytes([byte]))
        self.assertEqual(self.kafka.receive(METADATA).topics[0].name, self.name)


class Batches(Hostile):
    def assert_all_refused(self, cases, *errors):
        for name, records in cases.items():
            with self.subTest(name):
                self.assertIn(self.kafka.produce(self.name, records), [(error, -1) for error in errors])

    def test_any_changed_byte_fails_the_checksum(self):
        good = batch(b"a", b"b")
        changed = {at: good[:at] + bytes([good[at] ^ 1]) + good[at + 1:] for at in range(17, len(good))}
        self.assert_all_refused(changed, Error.CORRUPT_MESSAGE)

    def test_a_wrong_batch_length_is_refused(self):
        good = batch(b"a")
        cases = {size: good[:8] + struct.pack(">i", size) + good[12:]
                 for size in (-1, 0, 48, len(good) - 13, len(good) - 11, I32_MAX)}
        cases |= {"null": None, "empty": b"", "half a header": good[:30]}
        self.assert_all_refused(cases, Error.CORRUPT_MESSAGE, Error.INVALID_RECORD)

    def test_a_bad_batch_with_a_right_checksum_is_not_worth_a_retry(self):
        self.assert_all_refused({
            "no records": wrap(b"", 0),
            "negative count": wrap(RECORD, -1),
            "count too high": wrap(RECORD, 2),
            "count of billions": wrap(RECORD, I32_MAX),
            "count too low": wrap(RECORD + encode(Record(b"b"), 1), 1),
            "last offset delta": wrap(RECORD, last_delta=5),
            "gap in the offsets": wrap(RECORD + encode(Record(b"b"), 2), 2),
            "repeated offset": wrap(RECORD * 2, 2),
            "control": batch(Record(bytes(6), bytes(4)), attributes=CONTROL),
            "transactional without a producer": batch(b"a", attributes=TRANSACTIONAL),
            "transactional without an id": batch(b"a", attributes=TRANSACTIONAL, producer=1, epoch=0, sequence=0),
            "producer without a sequence": batch(b"a", producer=1, epoch=0),
            "two batches": batch(b"a") + batch(b"b"),
            "format 1": batch(b"a", magic=1),
        }, Error.INVALID_RECORD)

    def test_a_bad_record_refuses_the_whole_batch(self):
        start = b"\0\0" + zigzag(1)
        records = {
            "length beyond the end": zigzag(I32_MAX) + start,
            "negative length": zigzag(-5) + start,
            "endless varint": b"\xff" * 20,
            "key beyond the end": field(start + zigzag(I32_MAX)),
            "negative value length": field(start + field(None) + zigzag(-2) + b"\0"),
            "billions of headers": field(start + field(None) + field(b"v") + zigzag(I32_MAX)),
            "negative number of headers": field(start + field(None) + field(b"v") + zigzag(-1)),
            "bytes after the headers": field(start + field(None) + field(b"v") + b"\0more"),
            "null header name": encode(Record(b"v", headers=[(None, b"v")]), 1),
            "header name not UTF-8": encode(Record(b"v", headers=[(b"\xff", b"v")]), 1)}
        self.assert_all_refused({name: wrap(RECORD + bad, 2) for name, bad in records.items()}, Error.INVALID_RECORD)

    def test_an_unknown_codec_is_refused(self):
        self.assert_refused(wrap(RECORD, attributes=5), Error.UNSUPPORTED_COMPRESSION_TYPE)

    def test_broken_compression_is_refused(self):
        noise = random.Random(1).randbytes(200)
        cases = {"xerial block beyond the end": wrap(XERIAL_HEAD + struct.pack(">i", I32_MAX), attributes=SNAPPY),
                 "negative xerial block": wrap(XERIAL_HEAD + struct.pack(">i", -4) + noise, attributes=SNAPPY),
                 "gzip's own checksum": wrap(gzip(RECORD)[:-8] + struct.pack("<II", 0, len(RECORD)), attributes=GZIP)}
        for codec in (GZIP, SNAPPY, LZ4, ZSTD):
            for name, payload in (("empty", b""), ("noise", b"\x50" + noise), ("cut", CODECS[codec](RECORD)[:-2])):
                cases[f"{name} in codec {codec}"] = wrap(payload, attributes=codec)
        self.assert_all_refused(cases, Error.CORRUPT_MESSAGE, Error.INVALID_RECORD)

    def test_decompression_stops_at_the_limit(self):
        cases = {codec: wrap(CODECS[codec](start_of_zeros(mib), mib), attributes=codec)
                 for codec, mib in ((GZIP, 256), (SNAPPY, 17), (LZ4, 200), (ZSTD, 1000))}
        cases["xerial"] = wrap(xerial([snappy(b"", 1)] * 17), attributes=SNAPPY)
        self.assert_all_refused(cases, Error.MESSAGE_TOO_LARGE)

    def test_a_codec_cannot_reserve_memory_by_announcing_it(self):
        self.assert_all_refused({"snappy": wrap(varint(2**32 - 1) + snappy(RECORD)[1:], attributes=SNAPPY),
                                 "zstd": wrap(zstd(start_of_zeros(1000), 1000, window_log=31), attributes=ZSTD)},
                                Error.MESSAGE_TOO_LARGE, Error.CORRUPT_MESSAGE, Error.INVALID_RECORD)

    def test_many_bombs_in_one_request_cost_the_memory_of_few(self):
        topic, count = f"{self.name}.wide", 30
        self.assertEqual(self.kafka.create(topic, count), Error.NONE)
        bomb = wrap(zstd(start_of_zeros(15), 15), attributes=ZSTD)  # only its record is too large
        partitions = [{"index": index, "records": bomb} for index in range(count)]
        answers = self.kafka.call(PRODUCE, topics=[{"name": topic, "partitions": partitions}]).topics[0].partitions
        # A request is decompressed up to 64 MiB. The client is told to send the rest again.
        self.assertEqual([(each.error, each.offset) for each in answers],
                         [(Error.MESSAGE_TOO_LARGE, -1)] * 5 + [(Error.NOT_ENOUGH_REPLICAS, -1)] * (count - 5))


class SlowReaders(Hostile):
    def flood(self, request):
        """Repeats a request and reads nothing, until the node stops reading too."""
        flooder, rest = self.connect().socket, b""
        flooder.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 64 << 10)
        for _ in range(2000):
            if not select.select([], [flooder], [], 0.3)[1]:
                return
            rest = rest or request * ((32 << 10) // len(request))
            rest = rest[flooder.send(rest):]
        self.fail("the node keeps reading")

    def test_a_client_that_never_reads_its_records_is_no_longer_read(self):
        topic = f"{self.name}.large"
        self.assertEqual(self.kafka.create(topic), Error.NONE)
        self.assertEqual(self.kafka.produce(topic, batch(bytes(900_000), attributes=GZIP)), (Error.NONE, 0))
        self.flood(FETCH.frame(FETCH.body(topics=one(topic))))

    def test_a_client_that_never_reads_its_receipts_is_no_longer_read(self):
        self.flood(PRODUCE.frame(PRODUCE.body(topics=one("x" * 200, records=batch(b"a")))))

    def test_requests_behind_a_waiting_fetch_are_not_collected(self):
        self.flood(FETCH.frame(FETCH.body(topics=one(self.name), max_wait_ms=60_000)))


if __name__ == "__main__":
    main()
