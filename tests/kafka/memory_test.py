"""Nodes with 512 MiB survive what clients send to each port. RLIMIT_DATA ends a node that takes more."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

from harness import http, rpc
from harness.case import Case, long, main, wait_until
from harness.kafka import wire
from harness.kafka.batch import MIB, batch, records_of, zstd
from harness.kafka.brokers import Broker, BrokerCluster, BrokerMember
from harness.kafka.wire import Closed, Connection, Error, one, only

HELD = "cairn_request_memory_bytes"
RECORDS = "/v1/streams/t/records"
LARGE = ["--max-record-bytes", "16MiB"]
POLICY_VIOLATION = 44
DESCRIBE_GROUPS = wire.Api(15, 0, "groups:[str]", """
    groups:{error:i16 id:str state:str kind:str protocol:str
    members:{id:str client:str host:str metadata:bytes assignment:bytes}}""")


class Capped:
    mib = 512

    def command(self):
        return ["prlimit", f"--data={self.mib * MIB}", *super().command()]


class SmallBroker(Capped, Broker):
    pass


class SmallMember(Capped, BrokerMember):
    pass


class SmallCluster(BrokerCluster):
    def make(self, make_member=SmallMember, **options):
        return super().make(make_member, **options)


def post(node, kind, body):
    with node.client(120) as client:
        return client.request("POST", RECORDS + "?timeout_ms=60000", {"Content-Type": kind}, body).status


def largest_bodies():
    record = b'{"value":[' + b"1," * 500_000 + b"1]}"
    return [("application/json", b"[" + b"1," * (8 * MIB - 2) + b"10]"),
            ("application/vnd.cairn.records+json", b'{"records":[' + b",".join([record] * 16) + b"]}")]


class SmallNode(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(SmallBroker(self.dir / "n1", LARGE).start())
        self.crowd = self.enterContext(contextlib.ExitStack())
        self.kafka = self.connect()

    def tearDown(self):
        self.dismiss_crowd()
        self.assertEqual(post(self.node, "text/plain", b"x" * MIB), 201)

    def dismiss_crowd(self):
        self.crowd.close()
        self.node.wait_metric(HELD, 0)

    def connect(self, address=None):
        return self.crowd.enter_context(Connection(address or self.node.kafka_address))

    def start_upload(self, size, start, *lines):
        head = [f"POST {RECORDS} HTTP/1.1", "Host: localhost", f"Content-Length: {size}", *lines, "", ""]
        self.connect(self.node.http_address).write("\r\n".join(head).encode() + start)

    def ask_without_reading(self, count, request, address=None):
        clients = [self.connect(address) for _ in range(count)]
        for client in clients:
            client.write(request)
        for client in clients:
            client.socket.recv(1, socket.MSG_PEEK)
        return clients

    def test_unfinished_uploads_leave_room_for_small_appends_and_are_given_back(self):
        wait_until(lambda: "RLIMIT_DATA allows 512 MiB" in self.node.output(), 60, "the node logs its budgets")
        for _ in range(600):
            self.start_upload(1_000_000, bytes(999_999))
        self.assertEqual(post(self.node, "text/plain", b"small"), 201)
        self.dismiss_crowd()
        for kind, body in largest_bodies():
            self.assertEqual(post(self.node, kind, body), 201)

    def test_pulls_that_nobody_reads_count_as_json_and_leave_room_for_appends(self):
        for size in [16_000_000] * 4 + [500_000] * 20:
            self.assertEqual(post(self.node, "text/plain", b"\x01" * size), 201)
        with self.node.client(120) as client:
            client.request("PUT", "/v1/subscriptions/w", {}, b'{"prefix":"","order":"none"}')
        answers = set()
        for _ in range(48):
            link = self.crowd.enter_context(socket.create_connection(self.node.http_address, 120))
            link.sendall(b"POST /v1/subscriptions/w/pull HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")
            answers.add(link.recv(12)[9:])
        self.assertEqual(answers - {b"429"}, {b"200"})
        self.assertEqual(post(self.node, "text/plain", b"x" * (4 * MIB)), 201)

    def test_what_is_only_reserved_counts_too(self):
        for _ in range(5):
            self.start_upload(1000, zstd(b"x", window_log=27)[:-1], "Content-Encoding: zstd")
        for _ in range(600):
            self.start_upload(1_000_000, b"x")
        self.assertEqual(post(self.node, "text/plain", b"small"), 201)

    def test_large_offsets_are_answered_whole_or_refused(self):
        count, text = 10_000, "x" * 4096
        self.assertEqual(self.kafka.create("t", count), Error.NONE)
        self.kafka.wait_coordinating()
        for first in range(0, count, 2000):
            partitions = [{"index": index, "text": text} for index in range(first, first + 2000)]
            answer = self.kafka.call(wire.OFFSET_COMMIT, group="g", topics=[{"name": "t", "partitions": partitions}])
            self.assertEqual({each.error for each in answer.topics[0].partitions}, {Error.NONE})
        api = wire.OFFSET_FETCH
        clients = self.ask_without_reading(60, api.frame(api.body(group="g", topics=None)))
        self.assertEqual(self.kafka.committed("g", "t"), (Error.NONE, 0))
        answers = [client.receive(api) for client in clients]
        self.assertEqual({answer.error for answer in answers}, {Error.NONE, Error.COORDINATOR_LOAD_IN_PROGRESS})
        for answer in answers:
            self.assertTrue(answer.error or [each.text for each in answer.topics[0].partitions] == [text] * count)

        request = b"GET /v1/groups/g HTTP/1.1\r\nHost: localhost\r\n\r\n"
        clients = self.ask_without_reading(30, request, self.node.http_address)
        self.assertEqual({client.read(12)[9:] for client in clients}, {b"200", b"429"})
        self.dismiss_crowd()
        with self.node.client() as client:
            offsets = client.get("/v1/groups/g").json()["offsets"]
        self.assertTrue([each["text"] for each in offsets] == [text] * count)

    def test_descriptions_of_a_large_group_are_counted(self):
        self.kafka.wait_coordinating()
        joined = self.kafka.call(wire.JOIN_GROUP, group="g", instance="i", kind="k",
                                 protocols=[{"name": "p", "metadata": bytes(7 * MIB)}])
        synced = self.kafka.call(wire.SYNC_GROUP, group="g", generation=joined.generation, member=joined.member)
        self.assertEqual(synced.error, Error.NONE)
        self.ask_without_reading(100, DESCRIBE_GROUPS.frame(DESCRIBE_GROUPS.body(groups=["g"])))
        self.dismiss_crowd()
        names = ["g", *map(str, range(1000))]
        groups = self.connect().call(DESCRIBE_GROUPS, groups=names * 2).groups
        self.assertEqual([group.id for group in groups], names)
        self.assertEqual(len(groups[0].members[0].metadata), 7 * MIB)

    @long
    def test_empty_groups_keep_nothing_of_their_members(self):
        self.kafka.wait_coordinating()
        for group in map(str, range(150)):
            joined = self.kafka.call(wire.JOIN_GROUP, group=group, instance="i", kind="k",
                                     protocols=[{"name": "p", "metadata": bytes(4 * MIB)}])
            synced = self.kafka.call(wire.SYNC_GROUP, group=group, generation=joined.generation, member=joined.member)
            left = self.kafka.call(wire.LEAVE_GROUP, group=group, members=[{"id": joined.member}])
            self.assertEqual({joined.error, synced.error, left.error}, {Error.NONE})

    def test_members_keep_nothing_of_a_repeated_protocol(self):
        self.kafka.wait_coordinating()
        protocols = [{"name": "p"}, {"name": "p", "metadata": bytes(24 * MIB)}]
        for group in map(str, range(22)):
            joined = self.kafka.call(wire.JOIN_GROUP, group=group, instance="i", kind="k", protocols=protocols)
            self.assertEqual(joined.error, Error.NONE)

    def test_one_record_wakes_many_consumers(self):
        self.assertEqual(self.kafka.create("t"), Error.NONE)
        answers = [self.connect().send(wire.FETCH, topics=one("t"), max_wait_ms=60_000) for _ in range(150)]
        self.assertEqual(post(self.node, "text/plain", b"x" * 8 * MIB), 201)
        for answer in answers:
            with contextlib.suppress(Closed):
                self.assertEqual(only(answer()).error, Error.NONE)
        self.assertEqual(len(self.kafka.fetch("t").records) // MIB, 8)

    def test_a_long_name_is_not_copied_for_each_partition(self):
        topics = [{"name": letter * 32_000, "partitions": range(10_000)} for letter in "ab"]
        self.assertEqual(self.kafka.call(wire.OFFSET_FETCH, group="g", topics=topics).error, Error.NONE)

    def test_one_request_deletes_a_limited_number_of_partitions(self):
        for name, count in (("a", 10_000), ("b", 10_000), ("c", 1)):
            self.assertEqual(self.kafka.create(name, count), Error.NONE)
        for names, errors in (("abc", [0, 0, POLICY_VIOLATION]), ("c", [0])):
            answer = self.kafka.call(wire.DELETE_TOPICS, names=list(names))
            self.assertEqual([topic.error for topic in answer.topics], errors)

    @long
    def test_a_produce_request_of_100_mb_is_answered(self):
        self.assertEqual(self.kafka.create("t", 1000), Error.NONE)
        records = batch(bytes(100_000))
        partitions = [{"index": index, "records": records} for index in range(1000)]
        answer = self.kafka.call(wire.PRODUCE, topics=[{"name": "t", "partitions": partitions}])
        self.assertEqual({each.error for each in answer.topics[0].partitions}, {Error.NONE, Error.NOT_ENOUGH_REPLICAS})
        self.assertEqual(len(records_of(self.kafka.fetch("t").records)), 1)

    @long
    def test_large_grpc_messages_and_their_readers(self):
        client = rpc.Client(self.node)
        self.crowd.callback(client.channel.close)
        record = {"value": bytes(15 * MIB), "kind": 2}
        client.append(record, stream="t", timeout=60)
        request = rpc.api.AppendRequest(stream="t", records=[record])
        calls = [client.cairn.Append.future(request, 120) for _ in range(40)]
        self.assertLessEqual({call.code().name for call in calls}, {"OK", "RESOURCE_EXHAUSTED"})
        read = rpc.prefixed(rpc.api.ReadRequest(stream="t").SerializeToString())
        for _ in range(40):
            reader = self.crowd.enter_context(rpc.Raw(self.node))
            reader.send(rpc.request(1, rpc.header_block("/cairn.v1.Cairn/Read"), read))
        self.ask_without_reading(40, b"GET /v1/log/records HTTP/1.1\r\nHost: localhost\r\n\r\n", self.node.http_address)

    @long
    def test_producers_that_exceed_the_memory_take_turns(self):
        self.assertEqual(self.kafka.create("t"), Error.NONE)
        request = wire.PRODUCE.frame(wire.PRODUCE.body(topics=one("t", records=batch(bytes(1_000_000)))))

        def produce(client):
            client.write(request)
            return only(client.receive(wire.PRODUCE)).error

        with ThreadPoolExecutor(600) as pool:
            errors = set(pool.map(produce, [self.connect() for _ in range(600)]))
        self.assertEqual(errors - {Error.NOT_ENOUGH_REPLICAS}, {Error.NONE})


class OtherNodes(Case):
    def test_less_memory_gets_a_warning_and_a_flag_keeps_its_budget(self):
        node = self.enterContext(SmallBroker(self.dir / "n1", ["--queued-bytes-max", "64MiB"]))
        node.mib = 200
        self.assertEqual(post(node.start(), "text/plain", b"x" * MIB), 201)
        wait_until(lambda: "at least 512 MiB" in node.output(), 60, "the node warns")
        self.assertIn("64 MiB for the write queue", node.output())

    @long
    def test_a_cluster_takes_the_largest_bodies_on_all_nodes_at_once(self):
        cluster = self.enterContext(SmallCluster(self.dir, 3, LARGE)).start()

        def upload(work):
            with contextlib.suppress(http.NotSent, http.Unknown):  # refused before its end
                return post(*work)

        with ThreadPoolExecutor(36) as pool:
            statuses = list(pool.map(upload, [(node, *body) for body in largest_bodies() * 10 for node in cluster]))
        for node in cluster:
            self.assertTrue(node.alive(), node.output())
            node.wait_metric(HELD, 0)
        self.assertIn(201, statuses)


if __name__ == "__main__":
    main()
