"""Thousands of streams that are created, filled, trimmed and deleted while faults happen. Each has one writer, which
repeats a request until it knows the outcome. So it knows exactly what its streams must contain."""

import random
import threading

from .case import wait_until
from .http import NotSent, Unknown
from .streams import Streams, path

KEPT_RECORDS = 3


class StreamLoad:
    def __init__(self, cluster, seed, writers=2, streams=2000):
        self.cluster = cluster
        self.ending = threading.Event()
        self.stopped = threading.Event()
        self.expected = {}  # stream -> (lowest offset, all values)
        self.errors = []
        self.requests = 0
        for prefix, settings in (("soak/few/", {"retention_records": KEPT_RECORDS}),
                                 ("junk/", {"retention_ms": 2000, "retention_records": 2, "expire_ms": 20_000})):
            self.insist(random.Random(seed), "PUT", "/v1/defaults", {"prefix": prefix, "settings": settings})
        self.threads = [threading.Thread(target=self.run, args=(random.Random(f"{seed}/{n}"), n, streams), daemon=True)
                        for n in range(writers)]
        for thread in self.threads:
            thread.start()

    def insist(self, rng, method, target, body=None, **headers):
        while not self.stopped.wait(0.05):
            nodes = [node for node in self.cluster.live() if node.ports]
            try:
                response = Streams(rng.choice(nodes), 5).call(method, target, body, **headers)
            except (NotSent, Unknown, IndexError, TypeError):  # the node has just gone
                continue
            if response.status not in (429, 503, 504):
                self.requests += 1
                return response
        raise InterruptedError

    def run(self, rng, writer, count):
        # A name is never used again: a delete that timed out may still arrive.
        def fresh():
            return f"soak/{rng.choice(['few', 'all'])}/{rng.getrandbits(64):x}"
        names = [fresh() for _ in range(count)]
        try:
            while not self.ending.is_set():
                self.append(rng, writer, rng.sample(names, 8))
                slot = rng.randrange(count)
                if names[slot] in self.expected and self.manage(rng, names[slot]):
                    names[slot] = fresh()
        except Exception as error:  # noqa: BLE001 (reported by conclude)
            self.errors.append(error)

    def append(self, rng, writer, names):
        value = f"{rng.getrandbits(64):x}"
        appends = [{"stream": name, "expected_offset": len(self.expected.get(name, (0, []))[1]),
                    "records": [{"value": value}]} for name in names]
        junk = [{"stream": name, "records": [{"value": "x" * size}]}
                for name, size in ((f"writer/{writer}", 1), (f"junk/{rng.randrange(500)}", 10_000))]
        response = self.insist(rng, "POST", "/v1/append", {"appends": junk + appends}, Idempotency_Key=value)
        assert response.status == 201, response
        for name in names:
            lowest, values = self.expected.get(name, (0, []))
            values = values + [value]
            self.expected[name] = (max(lowest, len(values) - KEPT_RECORDS if "/few/" in name else 0), values)

    def manage(self, rng, name):
        """True if the stream is gone."""
        lowest, values = self.expected[name]
        page = self.insist(rng, "GET", path(name, "/records?consistency=linearizable&limit=1"))
        assert page.status == 200 and [r["value"] for r in page.json()["records"]] == values[lowest:][:1], (name, page)
        if rng.random() < 0.7:
            before = rng.randint(0, len(values))
            assert self.insist(rng, "POST", path(name, "/trim"), {"before_offset": before}).status == 200
            self.expected[name] = (max(lowest, before), values)
            return False
        assert self.insist(rng, "DELETE", path(name)).status in (204, 404)
        del self.expected[name]
        return True

    def stop(self):
        self.stopped.set()

    def conclude(self):
        self.ending.set()
        wait_until(lambda: not any(thread.is_alive() for thread in self.threads), 300, "the last requests")
        if self.errors:
            raise self.errors[0]
        expected = {name: values[lowest:] for name, (lowest, values) in self.expected.items() if values[lowest:]}
        for node in self.cluster:
            wait_until(lambda: node.ask("/v1/streams?limit=1&consistency=linearizable"), 60, self.cluster.said)
            found = Streams(node).log_by_stream("soak/")
            wrong = [name for name in {*found, *expected} if found.get(name) != expected.get(name)]
            assert not wrong, f"{node.node_id} differs in {len(wrong)} streams, such as {wrong[0]}"
        said = "".join(node.log.read_text(errors="replace") for node in self.cluster)
        return (f"{len(self.expected)} streams are right on every node after {self.requests} requests; the logs show "
                f"{said.count('cleaned positions')} cleanings and {said.count('copied the streams')} copies")
