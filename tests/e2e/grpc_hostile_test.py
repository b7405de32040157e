#!/usr/bin/env python3
"""Hostile gRPC clients get their answer, cost bounded memory, and do not disturb a good client."""

import gzip
import itertools
import random
import socket
import struct

from harness.case import long, main, wait_until
from harness.node import address_of
from harness.rpc import (CONTINUATION, DATA, END_HEADERS, GOAWAY, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE,
                         Raw, RpcCase, api, frame, header_block, prefixed, produced, request)

MIB = 1024 * 1024
PRODUCE = header_block("/log.v1.Log/Produce")
APPEND = header_block("/cairn.v1.Cairn/Append")
FOLLOW = header_block("/log.v1.Log/ConsumeStream")
RECORD = prefixed(produced(b"1").SerializeToString())
INVALID_ARGUMENT, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, UNIMPLEMENTED = 3, 4, 8, 12
REFUSED_STREAM, CANCEL, ENHANCE_YOUR_CALM = (struct.pack(">I", code) for code in (7, 8, 11))


class Hostile(RpcCase):
    def setUp(self):
        super().setUp()
        self.good = self.start("--max-connections", "50")
        self.good.read()
        self.memory_max = self.node.rss_bytes() + 32 * MIB

    def tearDown(self):
        self.assertEqual(len(self.good.read(offset=self.good.append(b"1").offset, limit=1).records), 1)
        self.assertLess(int(self.node.status_field("VmHWM").split()[0]) * 1024, self.memory_max)
        self.assertLess(len(self.node.output().splitlines()), 50)
        self.assertEqual(self.node.stop(), 0)

    @long
    def test_an_invalid_header_does_not_end_other_calls_later(self):
        with Raw(self.node) as raw:
            longer_than_the_header_timeout = header_block("/log.v1.Log/ConsumeStream", ("grpc-timeout", "11S"))
            raw.send(request(1, longer_than_the_header_timeout, prefixed(b"")) +
                     request(3, header_block("/log.v1.Log/Produce", ("note", "trailing space ")), RECORD))
            self.assertEqual(raw.status(), DEADLINE_EXCEEDED)

    def test_bad_calls_get_a_status_and_store_nothing(self):
        cases = [(PRODUCE, struct.pack(">BI", 0, 16 * MIB + 1), RESOURCE_EXHAUSTED),
                 (PRODUCE, struct.pack(">BI", 0, 2**31), RESOURCE_EXHAUSTED),
                 (header_block("/log.v1.Log/Produce", ("grpc-encoding", "gzip")),
                  b"\1" + prefixed(gzip.compress(bytes(10 * MIB)))[1:], UNIMPLEMENTED),
                 (header_block("/log.v1.Log/Nothing"), RECORD, UNIMPLEMENTED),
                 (header_block("/log.v1.Log/Produce", ("big", "x" * 9216)), RECORD, RESOURCE_EXHAUSTED),
                 (header_block("/log.v1.Log/Produce", ("grpc-timeout", "-1S")), RECORD, INVALID_ARGUMENT),
                 (header_block("/log.v1.Log/Produce", ("grpc-timeout", "1n")), RECORD, DEADLINE_EXCEEDED),
                 (header_block("/log.v1.Log/ConsumeStream", ("grpc-timeout", "20m")), prefixed(b""), DEADLINE_EXCEEDED),
                 (APPEND, prefixed(RECORD[5:] + b"\x78\1"), INVALID_ARGUMENT),  # an unknown field
                 (APPEND, prefixed(RECORD[5:] + b"\x12\1\xff"), INVALID_ARGUMENT)]  # invalid UTF-8
        cases += [(block, body, INVALID_ARGUMENT) for block in (PRODUCE, APPEND) for body in (
            b"", RECORD[:3], RECORD[:-1], RECORD * 2, prefixed(RECORD[5:-1]), prefixed(b"\x0a\x80\x80\x80\x80\x08"),
            prefixed(RECORD[5:] + b"\x7b" * 101 + b"\x7c" * 101))]
        with Raw(self.node) as raw:
            for number, (block, body, status) in enumerate(cases):
                raw.send(request(2 * number + 1, block, body))
                self.assertEqual(raw.status(), status, number)
        self.assertEqual(self.good.read().end_offset, 0)

    def test_millions_of_empty_records_need_little_memory(self):
        self.memory_max += 48 * MIB
        self.refused("RESOURCE_EXHAUSTED", self.good.channel.unary_unary("/cairn.v1.Cairn/Append"),
                     b"\x0a\x02\x20\x02" * (4 * MIB))

    def test_floods_end_in_goaway(self):
        floods = {"reset": b"".join(request(i, PRODUCE, RECORD) + frame(RST_STREAM, 0, i, CANCEL)
                                    for i in range(1, 200_000, 2)),
                  "provoked reset": b"".join(frame(HEADERS, END_HEADERS, i, b"\x83") for i in range(1, 20_000, 2)),
                  "continuation": frame(HEADERS, 0, 1, PRODUCE) + frame(CONTINUATION, 0, 1) * 100_000,
                  "ping": frame(PING, payload=bytes(8)) * 500,
                  "settings": frame(SETTINGS) * 100_000}
        for name, flood in floods.items():
            with self.subTest(name), Raw(self.node) as raw:
                raw.send(flood)
                self.assertIn(GOAWAY, [kind for kind, _, _ in raw.frames()])

    def test_calls_of_a_connection_are_capped(self):
        with Raw(self.node) as raw:
            raw.send(b"".join(request(i, FOLLOW, prefixed(b"")) for i in range(1, 20_000, 2)))
            answers = (payload for kind, _, payload in raw.frames() if kind in (HEADERS, RST_STREAM))
            self.assertEqual(list(itertools.islice(answers, 10_000)).count(REFUSED_STREAM), 10_000 - 256)

    def test_readers_without_a_window_are_ended_when_memory_runs_out(self):
        self.memory_max += 128 * MIB
        self.good.log.Produce(produced(bytes(MIB)))
        with Raw(self.node, window=0) as raw:
            raw.send(b"".join(request(i, FOLLOW, prefixed(b"")) for i in range(1, 500, 2)))
            for _ in range(150):
                self.assertEqual(raw.next(RST_STREAM), ENHANCE_YOUR_CALM)
            for client in (self.connect(self.node), self.connect(self.node)):  # one for each thread
                self.assertEqual(len(client.read().records[0].record.value), MIB)

    def test_a_writer_that_reads_no_answers_is_paused(self):
        with Raw(self.node, window=0) as raw:
            raw.send(request(1, header_block("/log.v1.Log/ProduceStream"), RECORD, flags=0))
            raw.next(HEADERS)
            raw.send(frame(DATA, 0, 1, RECORD * 1000) * 5 + frame(PING, payload=bytes(8)))
            raw.next(PING)
            self.assertEqual(self.good.append(b"1").offset, 1)
            raw.send(frame(WINDOW_UPDATE, 0, 1, struct.pack(">I", 65535)))
            wait_until(lambda: self.good.read().end_offset == 5002, 30, "the rest is stored")

    def test_silent_connections_are_capped_and_closed(self):
        crowd = [self.enterContext(socket.create_connection(address_of(self.node.ports, "grpc"), 30))
                 for _ in range(80)]
        self.assertIn(sum(bool(one.recv(1000)) for one in crowd), range(45, 50))
        with self.node.client() as http:
            self.assertEqual(http.get("/readyz").status, 200)
        self.assertFalse(any(one.recv(1000) for one in crowd))

    def test_damaged_calls_never_store_a_record_that_http_cannot_show(self):
        chance = random.Random(1)
        whole = api.AppendRequest(records=[{"value": b'{"a":[1]}', "key": b"k", "headers": [{"name": "h"}]},
                                           {"value": b"text", "kind": 1}]).SerializeToString()
        with Raw(self.node) as raw:
            for stream in range(1, 4000, 2):
                damaged = bytearray(whole)
                for _ in range(chance.randint(1, 3)):
                    damaged[chance.randrange(len(whole))] = chance.randrange(256)
                raw.send(request(stream, chance.choice([APPEND, PRODUCE]), prefixed(damaged)))
                self.assertIn(raw.status(), (0, INVALID_ARGUMENT))
        with self.node.client() as http:
            shown = http.get("/v1/streams/default/records?limit=10000").json()["records"]
        self.assertEqual(len(shown), self.good.read().end_offset)


if __name__ == "__main__":
    main()
