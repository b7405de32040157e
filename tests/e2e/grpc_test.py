#!/usr/bin/env python3
"""gRPC on one node, with generated clients."""

import itertools
import queue
import socket

from harness.case import main
from harness.node import Node
from harness.rpc import Raw, RpcCase, api, header_block, health, log, prefixed, produced, reflection, request

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

RECORDS = "/v1/streams/default/records"
MIB = 1024 * 1024
TEXT, BYTES = 1, 2


def values(page):
    return [one.record.value for one in page.records]


class Proglog(RpcCase):
    def test_records_come_back_over_grpc_and_http(self):
        stub = self.start().log
        for offset, value in enumerate([b"hello", b"", bytes(range(256)) * 4096]):
            self.assertEqual(stub.Produce(produced(value)).offset, offset)
            record = stub.Consume(log.ConsumeRequest(offset=offset)).record
            self.assertEqual((record.value, record.offset, record.term > 0), (value, offset, True))
            with self.node.client() as http:
                self.assertEqual(http.get(f"{RECORDS}/{offset}", {"Accept": "application/octet-stream"}).body, value)
        self.refused("INVALID_ARGUMENT", stub.Produce, log.ProduceRequest())
        for offset in (3, 2**64 - 1):
            facts = self.refused("OUT_OF_RANGE", stub.Consume, log.ConsumeRequest(offset=offset))
            self.assertEqual((facts["code"], facts["offset"], facts["next_offset"]),
                             ("offset-not-written", str(offset), "3"))

    def test_metadata_names_the_stream(self):
        stub = self.start().log
        stub.Produce(produced(b"x"), metadata=[("cairn-stream", "default")])
        facts = self.refused("NOT_FOUND", stub.Consume, log.ConsumeRequest(), metadata=[("cairn-stream", "other")])
        self.assertEqual(facts["stream"], "other")
        for wrong in (("cairn-stream", "a/../b"), ("cairn-expected-offset", "0")):
            self.refused("INVALID_ARGUMENT", stub.Produce, produced(b"x"), metadata=[wrong])

    def test_compat_mode_answers_404_only_for_proglog(self):
        client = self.start("--grpc-compat=proglog")
        with Raw(self.node) as raw:
            raw.send(request(1, header_block("/log.v1.Log/Consume"), prefixed(b"")))
            self.assertEqual(raw.status(), 404)
        self.refused("OUT_OF_RANGE", client.read, offset=5)

    def test_streams_keep_order_and_wait_for_future_offsets(self):
        stub = self.start().log
        sent = [b"%d " % i * 200 for i in range(2000)]  # several windows
        readers = {start: stub.ConsumeStream(log.ConsumeRequest(offset=start), 60) for start in (0, 1990)}
        for reader in readers.values():
            reader.initial_metadata()
        self.assertEqual([one.offset for one in stub.ProduceStream(map(produced, sent), 60)], list(range(2000)))
        for start, reader in readers.items():
            got = [(one.record.offset, one.record.value) for one in itertools.islice(reader, 2000 - start)]
            self.assertEqual(got, list(enumerate(sent))[start:])

    def test_a_stream_stores_nothing_after_a_refused_record(self):
        client = self.start("--max-record-bytes", "10")
        body = b"".join(prefixed(produced(value).SerializeToString()) for value in (b"a", b"b", b"x" * 11, b"c"))
        with Raw(self.node) as raw:
            raw.send(request(1, header_block("/log.v1.Log/ProduceStream"), body))
            self.assertEqual(raw.status(), 8)
        self.assertEqual(values(client.read()), [b"a", b"b"])

    def test_stopping_ends_open_streams(self):
        client = self.start()
        outbox = queue.Queue()
        self.addCleanup(outbox.put, None)
        writer = client.log.ProduceStream(iter(outbox.get, None), 30)
        reader = client.log.ConsumeStream(log.ConsumeRequest(), 30)
        watch = client.health.Watch(health.HealthCheckRequest(), 30)
        self.assertEqual(next(watch).status, health.HealthCheckResponse.SERVING)
        for offset in range(2):
            outbox.put(produced(b"x"))
            self.assertEqual((next(writer).offset, next(reader).record.offset), (offset, offset))
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(self.refused("UNAVAILABLE", next, writer)["outcome"], "rejected")
        self.assertEqual(self.refused("UNAVAILABLE", next, reader)["code"], "unavailable")
        self.assertEqual(next(watch).status, health.HealthCheckResponse.NOT_SERVING)


class Cairn(RpcCase):
    def test_a_batch_keeps_keys_headers_and_kinds(self):
        client = self.start()
        sent = [{"value": b'{"a": 1}', "key": b"k", "headers": [{"name": "Via", "value": b"grpc"}]},
                {"value": "\u00e4".encode(), "kind": TEXT}, {"value": b"\xff", "kind": BYTES, "key": b""}]
        receipt = client.append(*sent)
        self.assertEqual((receipt.stream, receipt.offset, receipt.count, receipt.durable_on), ("default", 0, 3, 1))
        page = client.read()
        self.assertEqual([one.record for one in page.records], list(api.AppendRequest(records=sent).records))
        self.assertEqual({one.timestamp_ms for one in page.records}, {receipt.timestamp_ms})
        with self.node.client() as http:
            first = http.get(RECORDS + "/0").json()
        self.assertEqual((first["value"], first["key"], first["headers"]), ({"a": 1}, "k", {"Via": "grpc"}))
        stream = client.cairn.GetStream(api.GetStreamRequest())
        self.assertEqual((stream.stream, stream.next_offset), ("default", 3))
        self.assertEqual([one.stream for one in client.cairn.ListStreams(api.ListStreamsRequest()).streams],
                         ["default"])

    def test_an_append_cannot_store_what_only_kafka_has(self):
        client = self.start()
        for field, record in (("tombstone", {"kind": BYTES, "tombstone": True}),
                              ("is_null", {"value": b"1", "headers": [{"name": "a", "is_null": True}]})):
            self.assertIn(field, self.refused("INVALID_ARGUMENT", client.append, record)["detail"])
        client.append({"value": b"1", "producer_time_ms": 5})
        stored, = client.read().records
        self.assertEqual((stored.record.value, stored.record.HasField("producer_time_ms")), (b"1", False))

    def test_streams_and_cursors(self):
        cairn = self.start().cairn
        cairn.SetDefaults(api.SettingsRequest(stream="a/", settings={"expire_ms": 900_000}))
        create = api.SettingsRequest(stream="a/1", settings={"retention_records": 5})
        self.assertEqual([cairn.CreateStream(create).changed for _ in range(2)], [True, False])
        cairn.UpdateStream(api.SettingsRequest(stream="a/1", settings={"max_record_bytes": 3}))
        many = api.AppendManyRequest(appends=[{"stream": "a/1", "records": [{"value": b"1"}] * 3},
                                              {"stream": "b", "expected_offset": 0, "records": [{"value": b"2"}]}])
        self.assertEqual([one.count for one in cairn.AppendMany(many).appends], [3, 1])
        self.assertEqual(self.refused("ABORTED", cairn.AppendMany, many)["stream"], "b")
        many.appends[0].records[0].value = b"1234"
        self.refused("RESOURCE_EXHAUSTED", cairn.AppendMany, many)
        cairn.TrimStream(api.TrimStreamRequest(stream="a/1", before_offset=1))
        stream, = cairn.ListStreams(api.ListStreamsRequest(prefix="a/")).streams
        self.assertEqual((stream.lowest_offset, stream.next_offset, stream.settings.expire_ms), (1, 3, 900_000))
        cursor = api.Cursor(stream="a/1", name="c", offset=2)
        cairn.SetCursor(cursor)
        page = cairn.Read(api.ReadRequest(stream="a/1", cursor="c"))
        self.assertEqual([one.offset for one in page.records], [cairn.GetCursors(cursor).cursors[0].offset])
        cairn.DeleteCursor(cursor)
        self.refused("NOT_FOUND", cairn.GetCursors, cursor)
        cairn.DeleteStream(api.GetStreamRequest(stream="a/1"))
        self.refused("OUT_OF_RANGE", cairn.Read, api.ReadRequest(stream="a/1", stream_id=page.stream_id))

    def test_no_condition_is_ignored(self):
        client = self.start()
        cairn = client.cairn
        own = client.append(b"1", stream="s", expected_stream_id=0).stream_id
        cairn.SetCursor(api.Cursor(stream="s", name="c", offset=1, expected_stream_id=own))
        for wrong in ({"expected_offset": 0}, {"expected_stream_id": own + 1}):
            self.assertEqual(self.refused("ABORTED", client.append, b"2", stream="s", **wrong)["stream_id"], str(own))
            self.refused("ABORTED", cairn.AppendMany, api.AppendManyRequest(appends=[{"stream": "s", **wrong}]))
            self.refused("ABORTED", cairn.TrimStream, api.TrimStreamRequest(stream="s", before_offset=1, **wrong))
            self.refused("ABORTED", cairn.DeleteStream, api.GetStreamRequest(stream="s", **wrong))
        for wrong in ({"expected": 0}, {"expected_stream_id": own + 1}):
            for call in (cairn.SetCursor, cairn.DeleteCursor):
                self.refused("ABORTED", call, api.Cursor(stream="s", name="c", **wrong))
        for key in ("if-match", "if-none-match", "if-unmodified-since", "cairn-expected-offset", "expected-stream-id"):
            self.refused("INVALID_ARGUMENT", cairn.DeleteStream, api.GetStreamRequest(stream="s"), 30, [(key, "7")])
        self.assertEqual(values(client.read(stream="s")), [b"1"])
        cairn.DeleteCursor(api.Cursor(stream="s", name="c", expected=1))
        cairn.DeleteStream(api.GetStreamRequest(stream="s", expected_offset=1, expected_stream_id=own))

    def test_what_http_refuses_is_refused(self):
        client = self.start()
        for record in (b"{", b"", b"1 2", b"[" * 1001 + b"]" * 1001, {"value": b"\xff", "kind": TEXT},
                       {"value": b"1", "headers": [{"name": "a b"}]},
                       {"value": b"1", "headers": [{"name": "a"}, {"name": "A"}]},
                       {"value": b"1", "headers": [{"name": f"h{i}"} for i in range(65)]},
                       {"kind": BYTES, "content_type": "text/html"},
                       {"kind": BYTES, "content_type": "application/json"},
                       {"kind": TEXT, "content_type": 'text/plain; a="\r\nSet-Cookie: b"'}):
            facts = self.refused("INVALID_ARGUMENT", client.append, b"1", record)
            self.assertEqual((facts["outcome"], facts["detail"][:10]), ("rejected", "records[1]"))
        self.refused("INVALID_ARGUMENT", client.append)
        for fields in ({"stream": "_system"}, {"idempotency_key": ""}, {"producer": {"id": "p", "seq": 2**63}}):
            self.refused("INVALID_ARGUMENT", client.append, b"1", **fields)
        self.refused("RESOURCE_EXHAUSTED", client.append, {"value": b"x" * MIB, "key": b"k", "kind": BYTES})
        self.refused("RESOURCE_EXHAUSTED", client.append, *[b"1"] * 100_001)
        self.assertEqual(client.append(*[{"value": b"x" * MIB, "kind": BYTES}] * 15).offset, 0)

    def test_conditions_and_identities_hold_across_both_ports(self):
        client = self.start()
        with self.node.client() as http:
            http.request("POST", RECORDS, {"Content-Type": "application/json", "Idempotency-Key": "k"}, b"1")
        again = client.append(b"1", idempotency_key="k")
        self.assertEqual((again.offset, again.replayed), (0, True))
        self.assertEqual(self.refused("FAILED_PRECONDITION", client.append, b"2", idempotency_key="k")["code"],
                         "key-reused")
        self.assertEqual(self.refused("ABORTED", client.append, b"2", expected_offset=0)["next_offset"], "1")
        for _ in range(2):
            self.assertEqual(client.append(b"2", producer={"id": "p"}).offset, 1)
        facts = self.refused("FAILED_PRECONDITION", client.append, b"3", producer={"id": "p", "seq": 5})
        self.assertEqual((facts["code"], facts["expected_seq"]), ("sequence-gap", "1"))
        self.assertEqual(values(client.read()), [b"1", b"2"])
        loop = {"idempotency_key": "loop", "retry_conflicts": True}
        self.refused("ABORTED", client.append, b"3", expected_offset=0, **loop)
        parts = [api.AppendRequest(stream="default", expected_offset=0, records=[{"value": b"3"}], **loop)]
        self.refused("ABORTED", client.cairn.AppendMany, api.AppendManyRequest(appends=parts))
        self.assertEqual(client.append(b"4", expected_offset=2, **loop).offset, 2)
        facts = self.refused("FAILED_PRECONDITION", client.append, b"5", expected_offset=3, **loop)
        self.assertEqual((facts["key_used"], facts["offset"]), ("stored", "2"))

    def test_reads_start_and_end_where_they_are_told(self):
        client = self.start()
        time_ms = client.append(*[b"%d" % i for i in range(150)]).timestamp_ms
        for fields, offsets in (({}, range(100)), ({"offset": 7, "limit": 3}, range(7, 10)),
                                ({"offset": 9, "max_bytes": 1}, range(9, 10)), ({"time_ms": time_ms}, range(100)),
                                ({"time_ms": time_ms + 1}, range(150, 150)),
                                ({"latest": True, "wait_ms": 10}, range(150, 150))):
            page = client.read(**fields)
            self.assertEqual(([one.offset for one in page.records], values(page), page.next_offset, page.end_offset),
                             (list(offsets), [b"%d" % i for i in offsets], offsets.stop, 150), fields)
        for fields in ({"limit": 10_001}, {"max_bytes": 16 * MIB + 1}, {"wait_ms": 60_001}):
            self.refused("INVALID_ARGUMENT", client.read, **fields)
        waiting = client.cairn.Read.future(api.ReadRequest(offset=150, wait_ms=30_000))
        tail = client.cairn.Tail(api.ReadRequest(latest=True, limit=2), 30)
        self.assertEqual(next(tail).next_offset, 150)
        client.append(b"1", b"2", b"3")
        self.assertEqual([values(page) for page in (waiting.result(), next(tail), next(tail))],
                         [[b"1", b"2", b"3"], [b"1", b"2"], [b"3"]])

    def test_reflection_is_enough_to_make_a_call(self):
        channel = self.start().channel
        for offset, version in enumerate(("v1", "v1alpha")):
            def ask(**question):
                method = channel.stream_stream(f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo")
                [answer] = method(iter([reflection.ServerReflectionRequest(**question).SerializeToString()]), 30)
                return reflection.ServerReflectionResponse.FromString(answer)
            pool = descriptor_pool.DescriptorPool()
            for service in ask(list_services="").list_services_response.service:
                files = ask(file_containing_symbol=service.name).file_descriptor_response.file_descriptor_proto
                for file in reversed(files):
                    pool.Add(descriptor_pb2.FileDescriptorProto.FromString(file))
                for method in pool.FindServiceByName(service.name).methods:  # each one exists
                    self.refused("INVALID_ARGUMENT", channel.unary_unary(f"/{service.name}/{method.name}"), b"\xff")
            for details in ("google.rpc.ErrorInfo", "google.rpc.LocalizedMessage"):
                self.assertTrue(ask(file_containing_symbol=details).HasField("file_descriptor_response"))
            self.assertEqual(pool.FindMethodByName("cairn.v1.Consumers.GetSubscription").output_type.file.name,
                             "proto/cairn/v1/subscription.proto")
            message = message_factory.MessageFactory(pool).GetPrototype
            append = pool.FindMethodByName("cairn.v1.Cairn.Append")
            answer = channel.unary_unary("/cairn.v1.Cairn/Append")(
                message(append.input_type)(records=[{"value": b"1"}]).SerializeToString())
            self.assertEqual(message(append.output_type).FromString(answer).offset, offset)
            self.assertEqual(ask(file_containing_symbol="cairn.v1.InspectRequest").error_response.error_code, 5)

    def test_a_port_in_use_stops_the_start(self):
        with socket.create_server(("127.0.0.1", 0)) as taken, Node(self.dir / "n1") as node:
            command = node.command()
            command[command.index("--grpc") + 1] = "%s:%d" % taken.getsockname()
            self.assertEqual(node.spawn(command).wait(30), 1)
            self.assertIn("--grpc", node.output())


if __name__ == "__main__":
    main()
