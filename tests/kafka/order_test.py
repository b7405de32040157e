"""The appends of one connection keep their order while the leader changes, in every protocol and on every node."""

import itertools
import json
import os
import threading
import unittest
from collections import deque
from pathlib import Path

from harness.kafka.clients import LIMIT_S, Rdkafka

import confluent_kafka
import grpc
from harness import rpc
from harness.case import Case, main, wait_until
from harness.faults import leaders
from harness.http import NotSent, Unknown
from harness.kafka.batch import batch
from harness.kafka.brokers import BrokerCluster
from harness.kafka.wire import PRODUCE, Closed, Connection, Error, one, only
from harness.node import STEADY_LEADER

OLD_BIN_DIR = os.environ.get("CAIRN_OLD_BIN_DIR")
IN_FLIGHT = 16
PAUSE_S = 0.002  # between two appends, so that they do not all travel together


class Writer(threading.Thread):
    """Appends [connection, number] to its own stream without waiting for answers, and never retries."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.stream = f"{type(self).__name__}-{node.node_id}"
        self.ending = threading.Event()
        self.acknowledged, self.errors = [], []

    def run(self):
        for connection in itertools.count():
            try:
                self.write(self.values(connection))
            except (OSError, NotSent, Unknown, Closed, grpc.RpcError) as error:
                self.errors.append(error)
            if self.ending.wait(0.1):
                return

    def values(self, connection):
        for number in itertools.count():
            if self.ending.wait(PAUSE_S):
                return
            yield json.dumps([connection, number]).encode()

    def note(self, value, error):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.append(value)

    def pipeline(self, values, send):
        """`send` returns a function that reads the answer, and gives its error or None."""
        unanswered = deque()
        for value in values:
            unanswered.append((value, send(value)))
            if len(unanswered) == IN_FLIGHT:
                oldest, receive = unanswered.popleft()
                self.note(oldest, receive())
        for value, receive in unanswered:
            self.note(value, receive())


class HttpWriter(Writer):
    def __init__(self, node):
        super().__init__(node)
        self.http = node.client(LIMIT_S)

    def write(self, values):
        with self.http:
            self.http.connect()
            self.pipeline(values, self.send)

    def send(self, value):
        head = (f"POST /v1/streams/{self.stream}/records HTTP/1.1\r\nHost: {self.http.host}\r\n"
                f"Content-Type: application/octet-stream\r\nContent-Length: {len(value)}\r\n\r\n")
        self.http.socket.sendall(head.encode() + value)
        return self.receive

    def receive(self):
        status, headers = self.http.read_head()
        body = self.http.read_body(status, headers)
        return None if status == 201 else (status, body)


class KafkaWriter(Writer):
    """Stays with its node, whereas a real client moves to the leader."""

    def __init__(self, node):
        super().__init__(node)
        self.address = node.kafka_address

    def write(self, values):
        with Connection(self.address) as kafka:
            def send(value):
                receive = kafka.send(PRODUCE, topics=one(self.stream, records=batch(value)))
                return lambda: only(receive()).error
            self.pipeline(values, send)


class GrpcWriter(Writer):
    def __init__(self, node):
        super().__init__(node)
        self.ports = node.ports  # the node has none while it restarts

    def write(self, values):
        unanswered = deque()

        def requests():
            for value in values:
                unanswered.append(value)
                yield rpc.produced(value)
        client = rpc.Client(self)
        with client.channel:
            for _ in client.log.ProduceStream(requests(), metadata=[("cairn-stream", self.stream)]):
                self.note(unanswered.popleft(), None)


class RdkafkaWriter(Writer):
    """At its defaults: it has no idempotence, and does retry."""

    def write(self, values):
        producer = confluent_kafka.Producer(Rdkafka(None, self.node.bootstrap).config())
        for value in values:
            producer.produce(self.stream, value, on_delivery=lambda error, sent: self.note(sent.value(), error))
            producer.poll(0)
        producer.flush(LIMIT_S)


def writers_at(nodes):
    return [kind(node) for node in nodes for kind in (HttpWriter, GrpcWriter, KafkaWriter)]


class Order(Case):
    def wait_progress(self, writers):
        for writer, count in [(writer, len(writer.acknowledged)) for writer in writers]:
            wait_until(lambda writer=writer, count=count: len(writer.acknowledged) > count + IN_FLIGHT, LIMIT_S,
                       lambda writer=writer: f"appends of {writer.stream}: {writer.errors[-3:]}")

    def assert_order_through(self, cluster, writers, changes):
        with Connection(cluster.wait_leader().kafka_address) as kafka:
            for writer in writers:
                wait_until(lambda writer=writer: kafka.create(writer.stream) == Error.NONE, LIMIT_S, cluster.said)
        leaders.wait_followed(cluster)
        for writer in writers:
            self.addCleanup(writer.ending.set)
            writer.start()
        self.wait_progress(writers)
        for change in changes:
            change(cluster)
            self.wait_progress(writers)
        for writer in writers:
            writer.ending.set()
        for writer in writers:
            writer.join()
        leaders.wait_followed(cluster)
        kafka = self.enterContext(Connection(cluster.wait_leader().kafka_address))
        for writer in writers:
            with self.subTest(writer.stream):
                stored = kafka.values(writer.stream)
                self.assertEqual(set(writer.acknowledged) - set(stored), set())
                by_connection = sorted(map(json.loads, stored), key=lambda value: value[0])
                self.assertEqual([(a, b) for a, b in itertools.pairwise(by_connection) if a >= b], [])

    def test_transfers_neither_reorder_nor_fail_an_append(self):
        cluster = self.enterContext(BrokerCluster(self.dir, args=STEADY_LEADER)).start()
        writers = [*writers_at(cluster), RdkafkaWriter(cluster["n1"])]
        self.assert_order_through(cluster, writers, [leaders.transfer] * 9)
        self.assertEqual([error for writer in writers for error in writer.errors], [])

    def test_a_leader_that_stops_is_killed_or_falls_silent_reorders_nothing(self):
        cluster = self.enterContext(BrokerCluster(self.dir)).start()
        self.assert_order_through(cluster, writers_at(cluster), [leaders.stop, leaders.kill, leaders.silence])

    @unittest.skipUnless(OLD_BIN_DIR, "needs the programs of an older release")
    def test_a_node_keeps_the_order_beside_older_nodes(self):
        cluster = self.enterContext(BrokerCluster(self.dir, 0))
        for _ in range(2):
            cluster.make(cairnd=Path(OLD_BIN_DIR) / "cairnd")
        newer = cluster.make()
        cluster.start()
        self.assert_order_through(cluster, writers_at([newer]), [leaders.transfer] * 9 + [leaders.stop, leaders.kill])


if __name__ == "__main__":
    main()
