"""The base of the tests of `cairn kafka`. A second Cairn stands in for Kafka."""

import socket
import socketserver
import subprocess
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler

from .clients import LIMIT_S, Rdkafka, results

from confluent_kafka import OFFSET_BEGINNING, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG, ConfigResource

from ..case import Case, bin_dir, wait_until
from ..node import cairn, clean_environment
from ..streams import Streams
from . import wire
from .batch import Record, batch
from .brokers import Broker
from .wire import Connection, Error, one, only

COMPACT = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "min.cleanable.dirty.ratio": "0.0"}


def now_ms():
    return int(time.time() * 1000)


class Side:
    """One of the two clusters, seen only through Kafka's protocol."""

    def __init__(self, case, node):
        self.case, self.node = case, node
        self.rd = Rdkafka(case, node.bootstrap, log_level=0)
        self.wire = case.enterContext(Connection(node.kafka_address))

    def create(self, topic, partitions=1, settings=None):
        self.case.assertEqual(self.wire.create(topic, partitions, settings), Error.NONE)
        wait_until(lambda: all(self.wire.offset_at(topic, wire.LATEST, each) == (0, 0) for each in range(partitions)),
                   LIMIT_S, topic)

    def add_partition(self, topic, number):
        self.wire.call(wire.CREATE_PARTITIONS, topics=[{"name": topic, "count": number + 1}])
        wait_until(lambda: self.bounds(topic, number) == [0, 0], LIMIT_S, "the new partition")

    def delete(self, topic):
        self.wire.call(wire.DELETE_TOPICS, names=[topic])
        wait_until(lambda: self.wire.describe(topic).error, LIMIT_S, topic)

    def put(self, topic, *records, partition=0, **options):
        """A record may be a number, which is its value, or a key and a value."""
        def whole(record):
            if isinstance(record, Record):
                return record
            key, value = record if isinstance(record, tuple) else (None, b"%d" % record)
            return Record(value, key, time=now_ms())
        self.case.assertEqual(self.wire.produce(topic, batch(*map(whole, records), **options), partition)[0], 0)

    def begin(self, topic, *numbers):
        """Returns the producer of an open transaction."""
        producer = Producer(self.rd.config(transactional_id="test", transaction_timeout_ms=600_000))
        producer.init_transactions(LIMIT_S)
        producer.list_topics(topic, timeout=LIMIT_S)
        producer.begin_transaction()
        for number in numbers:
            producer.produce(topic, b"%d" % number, partition=0)
        self.case.assertEqual(producer.flush(LIMIT_S), 0)
        return producer

    def trim(self, topic, offset, partition=0):
        answer = self.wire.call(wire.DELETE_RECORDS, topics=one(topic, partition, offset=offset))
        self.case.assertEqual(only(answer).error, Error.NONE)

    def commit(self, group, topic, offset, partition=0, text=""):
        self.wire.call(wire.FIND_COORDINATOR, key=group)
        wait_until(lambda: self.wire.commit(topic, offset, partition, text, group=group) == Error.NONE, LIMIT_S, group)

    def committed(self, group, topic, partition=0):
        topics = [{"name": topic, "partitions": [partition]}]
        found = only(self.wire.call(wire.OFFSET_FETCH, group=group, topics=topics))
        return found.offset, found.text

    def bounds(self, topic, partition=0):
        return [self.wire.offset_at(topic, which, partition)[1] for which in (wire.EARLIEST, wire.LATEST)]

    def records(self, topic, partition=0, offset=OFFSET_BEGINNING):
        consumer = self.rd.consumer(enable_auto_commit=False, enable_partition_eof=True, fetch_wait_max_ms=10,
                                    auto_offset_reset="error")
        consumer.assign([TopicPartition(topic, partition, self.bounds(topic, partition)[0] if offset < 0 else offset)])
        found = []
        while not (got := consumer.poll(LIMIT_S)).error():
            found.append(Record(got.value(), got.key(), got.headers(), got.timestamp(), got.offset()))
        self.case.assertEqual(got.error().code(), KafkaError._PARTITION_EOF)
        consumer.close()
        return found

    def numbers(self, topic, partition=0, group=None):
        """The values, or those that the group has not read."""
        offset = self.committed(group, topic, partition)[0] if group else OFFSET_BEGINNING
        self.case.assertNotEqual(offset, -1)
        return [int(record.value) for record in self.records(topic, partition, offset)]

    def settings(self, topic, only_own=False):
        (found,) = results(self.rd.admin.describe_configs([ConfigResource("topic", topic)]))
        return {name: entry.value for name, entry in found.items()
                if not only_own or entry.source == CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG}

    def configure(self, topic, settings):
        results(self.rd.admin.alter_configs([ConfigResource("topic", topic, settings)]))
        wait_until(lambda: settings.items() <= self.settings(topic).items(), LIMIT_S, "the new settings")

    def wait_gone(self, topic, offset):
        """Until compaction has removed that record."""
        wait_until(lambda: offset not in [record.offset for record in self.records(topic)], LIMIT_S, "compaction")


class Tunnel(socketserver.ThreadingTCPServer):
    """Forwards Kafka's requests to the address `target`. It replaces bytes of the responses as `edits` says."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, case):
        super().__init__(("127.0.0.1", 0), None)
        self.bootstrap = "%s:%d" % self.server_address
        self.target, self.edits, self.clients = None, {}, []
        threading.Thread(target=self.serve_forever, args=[0.05]).start()
        for cleanup in (self.server_close, self.disconnect, self.shutdown):
            case.addCleanup(cleanup)

    def finish_request(self, client, _):
        self.clients.append(client)
        with suppress(OSError, wire.Closed), Connection(self.target) as broker, client.makefile("rb") as file:
            while size := file.read(4):
                broker.write(size + file.read(int.from_bytes(size)))
                response = broker.read_frame()
                for old, new in self.edits.items():
                    response = response.replace(old, new)
                client.sendall(wire.sized(response))

    def disconnect(self):
        for client in self.clients.copy():
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)


class MoveCase(Case):
    def start_kafka(self):
        return self.enterContext(Broker(self.dir / "kafka")).start()

    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Broker(self.dir / "cairn")).start()
        self.kafka, self.cairn = Side(self, self.start_kafka()), Side(self, self.node)

    def command(self, *words, code=0):
        """Returns all that it prints."""
        done = cairn("-s", self.node.url, *words)
        printed = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, printed)
        return printed

    def move_in(self, *flags, code=0):
        return self.command("kafka", "import", "--from", self.kafka.node.bootstrap, *flags, code=code)

    def move_out(self, *flags, code=0):
        return self.command("kafka", "export", "--to", self.kafka.node.bootstrap, *flags, code=code)

    def finish_through(self, way, step):
        """Runs `kafka WAY --finish`, and returns its exit code and all that it prints.

        step(target, body) precedes each request to Cairn. It returns the body to send, or None to kill the command.
        """
        node = self.node

        class Relay(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def relay(self):
                body = step(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
                if body is None:
                    process.kill()
                    return
                kept = {name: value for name, value in self.headers.items() if name not in ("Host", "Content-Length")}
                with node.client(LIMIT_S) as client:
                    answer = client.request(self.command, self.path, kept, body or None)
                headers = {**answer.headers, "content-length": len(answer.body)}
                head = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if name != "transfer-encoding")
                self.wfile.write(f"HTTP/1.1 {answer.status} -\r\n{head}\r\n".encode() + answer.body)
            do_GET = do_POST = do_DELETE = relay

        with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
            words = [bin_dir() / "cairn", "-s", "http://%s:%d" % server.server_address, "kafka", way, "--finish",
                     "--from" if way == "import" else "--to", self.kafka.node.bootstrap]
            process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                       env=clean_environment())
            threading.Thread(target=server.serve_forever, args=[0.01]).start()
            try:
                printed, _ = process.communicate(timeout=2 * LIMIT_S)
            finally:
                process.kill()
                server.shutdown()
        return process.returncode, printed


class ImportCase(MoveCase):
    def assert_same(self, topic, partitions=1):
        for each in range(partitions):
            self.assertEqual(self.cairn.bounds(topic, each), self.kafka.bounds(topic, each))
            self.assertEqual(self.cairn.records(topic, each), self.kafka.records(topic, each))

    def assert_unfinished(self, topic):
        self.assertEqual(self.cairn.wire.produce(topic, batch(Record(b"x", b"k")))[0], 6)

    def streams(self):
        return [each["stream"] for each in Streams(self.node).get("/v1/streams")["streams"]]

    def begin(self, settings=None):
        self.kafka.create("t", 1, settings)
        self.kafka.put("t", (b"a", b"0"), (b"b", b"1"), (b"c", b"2"))
        self.move_in()


def odd_records():
    now = now_ms()
    return [Record(b'{\r\n "a": 1}\n', b"k", ((b"h", b"1"), (b"h", None), (b"", b""), (b"b", b"\xff")), now - 5000),
            Record(None, b"gone", time=now - 90_000), Record(b"", b"", time=now), Record(None, time=now),
            Record(b"\0\xff", b"\xfe", time=now + 600_000), Record("grüß".encode(), time=now)]
