#!/usr/bin/env python3
"""More load than the disk can take."""

import socket
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from urllib.parse import urlsplit

from harness.case import Case, main, wait_until
from harness.cluster import Cluster
from harness.faults import leaders
from harness.faults.disks import Shims
from harness.http import NotSent, Unknown

WRITERS = 24
LARGE = bytes(300_000)


class Overload(Case):
    def setUp(self):
        super().setUp()
        self.shims = Shims(self.dir)
        self.cluster = self.enterContext(Cluster(self.dir, 1, environment=self.shims.environment)).start()
        self.node = self.cluster["n1"]
        self.shims.say(self.node, "slow .store 400")
        self.pool = self.enterContext(ThreadPoolExecutor(WRITERS))

    def append(self, body, patience_s=120):
        try:
            with self.node.client(patience_s) as client:
                return client.request("POST", "/v1/streams/s/records", {"Content-Type": "application/octet-stream"},
                                      body).status
        except (NotSent, Unknown):
            return None

    def test_a_burst_of_patient_clients_only_waits(self):
        self.assertEqual(set(self.pool.map(self.append, [LARGE] * 2 * WRITERS)), {201})

    def test_patient_clients_are_not_refused_after_a_loader_was_killed(self):
        """The loader's connections all close at once, with appends of different ages."""
        address = urlsplit(self.node.url)
        request = (f"POST /v1/streams/s/records HTTP/1.1\r\nHost: {address.netloc}\r\n"
                   f"Content-Type: application/octet-stream\r\nContent-Length: {len(LARGE)}\r\n\r\n").encode() + LARGE
        with ExitStack() as loader:
            for _ in range(2):
                for _ in range(WRITERS):
                    loader.enter_context(socket.create_connection((address.hostname, address.port))).sendall(request)
                time.sleep(0.6)
        self.assertEqual(Counter(self.pool.map(self.append, [LARGE] * WRITERS)), {201: WRITERS})

    def overload(self):
        """Starts impatient writers, and waits until they are refused. They go on until the test ends."""
        answers, ending = Counter(), threading.Event()
        self.addCleanup(ending.set)

        def retry():
            while not ending.wait(0.05):
                answers[self.append(LARGE, 0.6)] += 1
        for _ in range(WRITERS):
            self.pool.submit(retry)
        wait_until(lambda: answers[429] > WRITERS, 120, lambda: f"refusals; {answers}")

    def test_a_node_that_has_handed_over_its_leadership_refuses_a_standing_queue(self):
        self.shims.say(self.node, "")
        self.cluster.make().start()
        self.cluster.wait_voters(["n1", "n2"])
        leaders.transfer(self.cluster)
        for node in self.cluster:
            self.shims.say(node, "slow .store 200")
        self.overload()
        self.assertIn("faster than the cluster can store", self.refusal())

    def test_a_standing_queue_is_refused_but_not_a_small_writer(self):
        self.overload()
        self.assertIn("faster than the cluster can store", self.refusal())
        self.assertEqual([self.append(b"small") for _ in range(3)], [201] * 3)
        wait_until(lambda: "The client at 127.0.0.1 sends the most" in str(self.node.ask("/v1/explain")), 60,
                   "the heaviest client in the explanation")

    def refusal(self):
        def refused():
            with self.node.client(120) as client:
                answer = client.request("POST", "/v1/streams/s/records",
                                        {"Content-Type": "application/octet-stream"}, LARGE)
            return answer.status == 429 and answer.body.decode()
        return wait_until(refused, 120, "a refusal")


if __name__ == "__main__":
    main()
