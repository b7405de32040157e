#!/usr/bin/env python3
"""A producer that is quiet keeps its sequence and its fence, however busy the others are."""

import json
from datetime import datetime, timedelta

from harness.case import long
from harness.cluster_case import Case, main, wait_until
from harness.faults.clocks import Clocks
from harness.identity import append_as, is_replay, producer
from harness.node import Node
from harness.workload import RECORDS

DURABLE = "/v1/stream/durable"
TEXT = {"Content-Type": "text/plain"}


class QuietProducer(Case):
    def setUp(self):
        super().setUp()
        self.clocks = Clocks(self.dir)
        self.node = self.enterContext(Node(self.dir / "n1", env=self.clocks.environment("n1"))).start()
        self.assertEqual(self.native(2, 0).status, 201)
        with self.node.client() as client:
            self.assertEqual(client.request("PUT", DURABLE, TEXT, b"").status, 201)
        self.assertEqual(self.durable(2, 0).status, 200)

    def native(self, epoch, seq):
        return append_as(self.node, producer("quiet", epoch, seq), "once")

    def durable(self, epoch, seq):
        headers = {**TEXT, "Producer-Id": "quiet", "Producer-Epoch": str(epoch), "Producer-Seq": str(seq)}
        with self.node.client() as client:
            return client.request("POST", DURABLE, headers, b"once")

    def log_time(self):
        return datetime.fromisoformat(append_as(self.node, {}, "tick").json()["timestamp"])

    def pass_ten_minutes_and_restart(self):
        due = self.log_time() + timedelta(minutes=10)
        self.clocks.set(self.node, "+11m")
        wait_until(lambda: self.log_time() > due, 60, "the log's time")
        self.node.stop()
        self.node.start()

    def assert_fenced_and_in_sequence(self):
        self.assertEqual(self.native(1, 0).json().get("code"), "producer-fenced")
        self.assertEqual(self.native(2, 2).json().get("expected_seq"), 1)
        self.assertEqual(self.native(2, 1).status, 201)
        self.assertEqual([self.durable(*numbers).status for numbers in ((2, 0), (1, 0), (2, 2), (2, 1))],
                         [204, 403, 409, 200])

    def test_next_to_producers_that_append_to_many_streams(self):
        conditions = [{"stream": f"s{n}", "expected_offset": 0, "records": []} for n in range(999)]
        body = json.dumps({"appends": [{"stream": "busy", "records": [{"value": 1}]}, *conditions]}).encode()
        with self.node.client() as client:
            for n in range(66 * 5):
                headers = {"Content-Type": "application/json", **producer(f"busy{n // 5}", 0, n % 5)}
                self.assertEqual(client.request("POST", "/v1/append", headers, body).status, 201)
        self.pass_ten_minutes_and_restart()
        self.assertTrue(is_replay(self.native(2, 0)))
        self.assert_fenced_and_in_sequence()

    @long
    def test_next_to_more_producers_than_keep_their_receipts(self):
        request = (f"POST {RECORDS} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nCairn-Producer-Id: {{}}\r\n"
                   "Content-Type: text/plain\r\nCairn-Producer-Epoch: 0\r\nCairn-Producer-Seq: 0\r\n\r\n1")
        clients = [self.enterContext(self.node.client()) for _ in range(64)]
        for turn in range(65):
            for n, client in enumerate(clients):
                client.connect()
                client.socket.sendall("".join(request.format(f"{turn}.{n}.{i}") for i in range(16)).encode())
            for client in clients * 16:
                status, headers = client.read_head()
                self.assertEqual(status, 201, client.read_body(status, headers))
        self.pass_ten_minutes_and_restart()
        again = self.native(2, 0).json()
        self.assertEqual((again.get("code"), again.get("outcome")), ("sequence-too-old", "unknown"), again)
        self.assert_fenced_and_in_sequence()


if __name__ == "__main__":
    main()
