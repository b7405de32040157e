#!/usr/bin/env python3
"""workers_test.py [--minutes M] [--seed S]

Worker processes share two subscriptions, and commit a result with each ack. Meanwhile workers and leaders are killed
and paused. At the end, every record must have exactly one result or dead letter, in order for each stream.
"""

import argparse
import itertools
import json
import random
import signal
import subprocess
import sys
import threading
import time
import uuid

from harness.case import Case, choose_seed, wait_until
from harness.cluster import Cluster
from harness.cluster_case import main, say
from harness.http import Http, NotSent, Unknown
from harness.streams import Streams
from harness.subscriptions import Subscription

STREAMS = 40
WORKERS = 4
PATIENCE_S = 180
SHORT_MINUTES = 0.25  # a longer run takes a random seed
options = argparse.Namespace(minutes=SHORT_MINUTES, seed=None, worker=None)


def is_poison(value):
    return value % 97 == 13


class Caller:
    """Repeats a request on one node after another, until one gives a final answer."""

    def __init__(self, addresses, rng):
        self.addresses, self.rng = addresses, rng
        self.http = None

    def post(self, target, body):
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
        while True:
            self.http = self.http or Http(self.rng.choice(self.addresses), 5)
            try:
                response = self.http.request("POST", target, headers, json.dumps(body).encode())
                if response.status not in (429, 503, 504):
                    assert response.status in (200, 201, 409), response
                    return response.json()
            except (NotSent, Unknown):
                pass
            self.http.close()
            self.http = None
            time.sleep(0.05)


def work(addresses, seed):
    rng = random.Random(seed)
    caller = Caller(addresses, rng)
    while True:
        name = rng.choice(("ordered", "queue"))
        wanted = {"leases": rng.randint(1, 8), "records": rng.randint(1, 8), "wait_ms": 200}
        for lease in caller.post(f"/v1/subscriptions/{name}/pull", wanted)["leases"]:
            good = list(itertools.takewhile(lambda record: not is_poison(record["value"]), lease["records"]))
            body = {"acks": [{"lease": lease["lease"]}]}
            if len(good) < len(lease["records"]):
                body["acks"][0].update(action="dead", next_offset=lease["records"][len(good)]["offset"])
            elif rng.random() < 0.05:
                body["acks"][0].update(action="retry")
                good = []
            if good:
                results = [{"value": record["value"]} for record in good]
                body["appends"] = [{"stream": f"{name}/{lease['stream']}", "records": results}]
            caller.post(f"/v1/subscriptions/{name}/ack", body)


class Workers(Case):
    def start_worker(self):
        addresses = json.dumps([node.http_address for node in self.cluster])
        worker = subprocess.Popen([sys.executable, "-B", __file__, "--worker", addresses, "--seed",
                                   str(self.rng.getrandbits(32))])
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        return worker

    def produce(self, addresses, rng):
        caller, values = Caller(addresses, rng), itertools.count()
        while not self.stopped.wait(0.05):
            added = {f"in/{n}": [next(values) for _ in range(rng.randint(1, 3))] for n in rng.sample(range(STREAMS), 3)}
            answer = caller.post("/v1/append", {"appends": [
                {"stream": stream, "records": [{"value": value} for value in new]} for stream, new in added.items()]})
            assert "appends" in answer, answer
            for stream, new in added.items():
                self.produced.setdefault(stream, []).extend(new)
        caller.http.close()

    def hurt_worker(self, workers, fault):
        victim = workers.pop(self.rng.randrange(len(workers)))
        self.assertIsNone(victim.poll(), "a worker has ended by itself")
        if fault == "kill worker":
            victim.kill()
            victim.wait()
            victim = self.start_worker()
        else:  # for longer than its leases last
            victim.send_signal(signal.SIGSTOP)
            time.sleep(1.5)
            victim.send_signal(signal.SIGCONT)
        workers.append(victim)

    def hurt_leader(self, fault):
        leader = self.cluster.wait_leader()
        (leader.kill if fault == "kill leader" else leader.pause)()
        self.cluster.wait_leader(but=leader)
        time.sleep(self.rng.random())
        (leader.start if fault == "kill leader" else leader.resume)()

    def test_every_result_is_stored_once_and_in_order(self):
        seed = choose_seed(options.seed, soak=options.minutes > SHORT_MINUTES)
        say(f"  workers: seed {seed}, {options.minutes} minutes")
        self.rng, self.produced, self.stopped = random.Random(seed), {}, threading.Event()
        self.cluster = self.enterContext(Cluster(self.dir, args=["--segment-bytes", "1MiB"])).start()
        for name, order in (("ordered", "stream"), ("queue", "none")):
            Subscription(self.cluster["n1"], name).create(prefix="in/", order=order, lease_ms=1000, max_attempts=1000,
                                                          retry_ms=20, retry_max_ms=200, dead_letter=f"{name}/dead")
        workers = [self.start_worker() for _ in range(WORKERS)]
        producer = threading.Thread(target=self.produce, daemon=True,
                                    args=([node.http_address for node in self.cluster], random.Random(seed + 1)))
        producer.start()
        self.addCleanup(self.stopped.set)
        begun, deck, done = time.monotonic(), [], {}
        while deck or time.monotonic() - begun < options.minutes * 60:
            deck = deck or self.rng.sample(["kill worker", "pause worker", "kill leader", "pause leader"], 4)
            fault = deck.pop()
            time.sleep(self.rng.random())
            self.hurt_leader(fault) if fault.endswith("leader") else self.hurt_worker(workers, fault)
            done[fault] = done.get(fault, 0) + 1
        self.assertTrue(producer.is_alive())
        wait_until(lambda: any(map(is_poison, itertools.chain(*list(self.produced.values())))), PATIENCE_S, "a poison")
        self.stopped.set()
        producer.join(PATIENCE_S)
        self.assertFalse(producer.is_alive())
        self.check(self.cluster.wait_leader())
        self.assertEqual([worker.poll() for worker in workers], [None] * WORKERS)
        say(f"  workers: CLEAN, {sum(map(len, self.produced.values()))} records, faults {done}")

    def check(self, node):
        api = Streams(node, PATIENCE_S)
        for name in ("ordered", "queue"):
            subscription = Subscription(node, name)
            wait_until(lambda one=subscription: one.describe()["lag_records"] == 0, PATIENCE_S, subscription.describe)
        self.assertEqual(api.log_by_stream("in/"), self.produced)
        poison = sorted(value for values in self.produced.values() for value in values if is_poison(value))
        for name, arrange in (("ordered", list), ("queue", sorted)):
            results = api.log_by_stream(f"{name}/")
            self.assertEqual(sorted(results.pop(f"{name}/dead")), poison)
            expected = {f"{name}/{stream}": good for stream, values in self.produced.items()
                        if (good := [value for value in values if not is_poison(value)])}
            self.assertEqual({stream: arrange(values) for stream, values in results.items()}, expected)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=options.minutes)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--worker", help=argparse.SUPPRESS)
    options, rest = parser.parse_known_args()
    sys.argv[1:] = rest
    if options.worker:
        work([tuple(address) for address in json.loads(options.worker)], options.seed)
    main()
