#!/usr/bin/env python3
"""Many clients send a request and do not read, or send nothing. The node's memory stays bounded, the log has enough
descriptors, and clients that do read get every byte and are never refused."""

import resource
import socket
import threading
import time

from harness.case import Case, main, wait_until
from harness.http import EventStream, Http
from harness.node import Node
from harness.workload import RECORDS

MIB = 1 << 20
RECORD_BYTES = 1_000_000
PAGES = 300  # clients that ask for a page of 16 MiB
FOLLOWERS = 1500  # clients that follow the log
MEMORY_MAX = 200 * MIB
FILES = 256  # a descriptor limit that is too low for all clients
CROWD = 600


def more_descriptors():
    """This process holds the other end of each connection."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 1 << 16) if hard > 0 else 1 << 16, hard))


def ask(address, target, accept="application/json"):
    """Opens a connection and sends a request, without reading the response."""
    client = Http(address, 30)
    client.socket = socket.socket()
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.socket.settimeout(30)
    client.socket.connect(address)
    client.socket.sendall(f"GET {target} HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n".encode())
    return client


def value_of(number):
    return f"{number}/" + chr(ord("a") + number % 26) * RECORD_BYTES


class Neighbour(threading.Thread):
    """Appends and reads small records in a loop. Each request must succeed."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.stop, self.error, self.times = node, threading.Event(), None, []

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.join(60)

    def run(self):
        try:
            with self.node.client() as client:
                while not self.stop.wait(0.002):
                    self.once(client)
        except Exception as error:  # tidy-ok: shown by the test
            self.error = error

    def once(self, client):
        begun = time.monotonic()
        receipt = client.request("POST", RECORDS, {"Content-Type": "text/plain"}, b"small")
        if receipt.status != 201:
            raise AssertionError(receipt)
        offset = receipt.json()["offset"]
        page = client.get(f"{RECORDS}?from={offset}&limit=1")
        if page.status != 200 or page.json()["records"][0]["value"] != "small":
            raise AssertionError(page)
        self.times.append(time.monotonic() - begun)


class IdleReaders(Case):
    def setUp(self):
        super().setUp()
        more_descriptors()

    def crowd(self, node, size, target, accept="application/json"):
        clients = []
        self.addCleanup(lambda: [client.close() for client in clients])
        for _ in range(size):
            clients.append(ask(node.http_address, target, accept))
        return clients

    def fill(self, node, count):
        with node.client() as client:
            for number in range(count):
                self.assertEqual(client.request("POST", RECORDS, {"Content-Type": "text/plain"},
                                                value_of(number).encode()).status, 201)

    def peak_bytes(self, node):
        return int(node.status_field("VmHWM").split()[0]) * 1024

    def report(self, node, neighbour):
        self.assertIsNone(neighbour.error)
        self.assertGreater(len(neighbour.times), 0)
        times = sorted(neighbour.times)
        self.note(f"at most {self.peak_bytes(node) / MIB:.0f} MiB; {len(times)} appends and reads of a neighbour, "
                  f"median {times[len(times) // 2] * 1000:.1f} ms, slowest {times[-1] * 1000:.0f} ms")

    def test_clients_that_do_not_read_their_pages_take_little_memory(self):
        with Node(self.dir / "n1").start() as node:
            self.fill(node, 20)
            target = f"{RECORDS}?limit=20&max_bytes=16777216"
            with Neighbour(node) as neighbour:
                idle = self.crowd(node, PAGES, target)
                with node.client() as client:  # it does read
                    page = client.get(target)
                    self.assertEqual(page.status, 200)
                    for number, record in enumerate(page.json()["records"]):
                        self.assertEqual(record["value"], value_of(number))
                    self.assertEqual(page.json()["next_offset"], number + 1)
            self.report(node, neighbour)
            self.assertLess(self.peak_bytes(node), MEMORY_MAX)
            # Clients that start reading now get everything, even if the node has dropped its buffers.
            expected = page.body.split(b'"end_offset"')[0]
            for late in idle[::60]:
                self.assertEqual(late.read_body(*late.read_head()).split(b'"end_offset"')[0], expected)
            for line in idle:
                line.close()
            self.assertEqual(node.stop(), 0, node.output())

    def test_stalled_event_streams_share_their_buffers(self):
        with Node(self.dir / "n1").start() as node:
            idle = self.crowd(node, FOLLOWERS, f"{RECORDS}?from=earliest", "text/event-stream")
            seen = []
            with EventStream(node.http_address, f"{RECORDS}?from=earliest", 60) as good:
                with Neighbour(node) as neighbour:
                    self.fill(node, 3)
                    for record in good.records():
                        if len(record["value"]) > 100:
                            seen.append(record["value"])
                        if len(seen) == 3:
                            break
            self.assertEqual(seen, [value_of(number) for number in range(3)])
            self.report(node, neighbour)
            self.assertLess(self.peak_bytes(node), MEMORY_MAX)
            late, data = idle[7], b""  # it begins to read now
            self.assertEqual(late.read_head()[0], 200)
            for piece in late.chunks():
                data += piece
                if value_of(2).encode() in data:
                    break
            self.assertIn(value_of(0).encode(), data)
            for line in idle:
                line.close()
            self.assertEqual(node.stop(), 0, node.output())

    def test_idle_clients_leave_the_log_its_descriptors(self):
        node = Node(self.dir / "n1", args=["--segment-bytes", "65536"])
        node.spawn(["sh", "-c", f'ulimit -n {FILES}; exec "$@"', "sh", *node.command()])
        with node:
            node.wait_ready()
            with node.client() as client:
                self.assertEqual(client.get("/livez").status, 200)
                crowd = self.crowd(node, CROWD, f"{RECORDS}?from=latest", "text/event-stream")
                refused = sum(line.read_head()[0] == 503 for line in crowd)
                self.note(f"{refused} of {CROWD} refused, {len(node.descriptors())} descriptors of {FILES}")
                self.assertGreater(refused, CROWD - FILES)
                for number in range(60):  # these soon need new files
                    receipt = client.request("POST", RECORDS, {"Content-Type": "text/plain"}, b"x" * 20000)
                    self.assertEqual(receipt.status, 201, receipt)
                for target in ("/livez", "/readyz", "/metrics"):  # operators still get in
                    with node.client() as operator:
                        self.assertEqual(operator.get(target).status, 200, target)
            for line in crowd:
                line.close()
            wait_until(lambda: self.accepts(node), 20, "a new client is served")
            self.assertEqual(node.stop(), 0, node.output())

    def accepts(self, node):
        with node.client() as client:
            return client.get(f"{RECORDS}?limit=1").status == 200


if __name__ == "__main__":
    main()
