#!/usr/bin/env python3
"""workers_test.py [--minutes M] [--seed S]

Worker processes share subscriptions, and commit a result with each ack. Meanwhile workers and leaders are killed
and paused. At the end, every record must have exactly one result or dead letter, in order for each stream.
Workers also delay records, and no result may come before its record's due time. The dead letters of `redriven` are
redriven until each record has its one result. `rewound` seeks back, and must then deliver all records again.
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
from datetime import UTC, datetime, timedelta

from harness.case import Case, choose_seed, wait_until
from harness.cluster import Cluster
from harness.cluster_case import main, say
from harness.http import Http, NotSent, Unknown
from harness.streams import Streams
from harness.subscriptions import Subscription

STREAMS = 40
WORKERS = 4
SOME = "in/1"  # the prefix of `redriven` and `rewound`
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

    def read(self, prefix, position):
        """Returns the records from there on, and the end of the log."""
        records = []
        while True:
            page = self.ask("GET", f"/v1/log/records?prefix={prefix}&from={position}&consistency=linearizable")
            records += page["records"]
            if (position := page["next_position"]) >= page["end_position"]:
                return records, position

    def post(self, target, body):
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
        return self.ask("POST", target, headers, json.dumps(body).encode())

    def ask(self, *request):
        while True:
            self.http = self.http or Http(self.rng.choice(self.addresses), 5)
            try:
                response = self.http.request(*request)
                if response.status not in (429, 503, 504):
                    assert response.status in (200, 201, 409), response
                    return response.json()
            except (NotSent, Unknown):
                pass
            self.http.close()
            self.http = None
            time.sleep(0.05)


class Rewinder:
    """Each seek goes back to where the log ended at the one before."""

    def __init__(self, caller):
        self.caller, self.position, self.owed, self.seeks = caller, 0, set(), 0

    def is_served(self):
        return self.owed <= {one["value"] for one in self.caller.read("rewound/", self.position)[0]}

    def seek(self):
        records, end = self.caller.read(SOME, self.position)
        by_time = records and self.seeks % 2
        start = {"from_time": records[0]["timestamp"]} if by_time else {"from_position": self.position}
        assert "settings" in self.caller.post("/v1/subscriptions/rewound/seek", start)
        self.position, self.owed, self.seeks = end, {one["value"] for one in records}, self.seeks + 1


def job(value):
    due = (datetime.now(UTC) + timedelta(milliseconds=value % 700)).isoformat(timespec="milliseconds")
    return {"value": value, "headers": {"due": due} if value % 11 == 0 else {}}


def work(addresses, seed):
    rng = random.Random(seed)
    caller = Caller(addresses, rng)
    while True:
        name = rng.choice(("ordered", "queue") * 2 + ("redriven", "rewound"))
        wanted = {"leases": rng.randint(1, 8), "records": rng.randint(1, 8), "wait_ms": 50}
        for lease in caller.post(f"/v1/subscriptions/{name}/pull", wanted)["leases"]:
            good = list(itertools.takewhile(lambda record: not is_poison(record["value"]), lease["records"]))
            if name in ("redriven", "rewound"):
                good = [] if name == "redriven" and rng.random() < 0.1 else lease["records"]
            body = {"acks": [{"lease": lease["lease"]}]}
            if len(good) < len(lease["records"]):
                body["acks"][0].update(action="dead", next_offset=lease["records"][len(good)]["offset"])
            elif rng.random() < 0.1:
                delay = {"action": "delay", "delay_ms": rng.randrange(300)}
                body["acks"][0].update(rng.choice(({"action": "retry"}, delay)))
                good = []
            if good:
                results = [{"value": record["value"], "headers": record.get("headers", {})} for record in good]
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
                {"stream": stream, "records": [job(value) for value in new]} for stream, new in added.items()]})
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
        for name, prefix in (("ordered", "in/"), ("queue", "in/"), ("redriven", SOME), ("rewound", SOME)):
            Subscription(self.cluster["n1"], name).create(
                prefix=prefix, order="none" if name == "queue" else "stream", lease_ms=1000, max_attempts=1000,
                retry_ms=20, retry_max_ms=200, dead_letter=f"{name}/dead", due_header="due")
        self.operator = Caller([node.http_address for node in self.cluster], random.Random(seed + 2))
        self.addCleanup(lambda: self.operator.http and self.operator.http.close())
        rewinder = Rewinder(self.operator)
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
            self.operator.post("/v1/subscriptions/redriven/redrive", {})
            if rewinder.is_served():
                rewinder.seek()
            self.hurt_leader(fault) if fault.endswith("leader") else self.hurt_worker(workers, fault)
            done[fault] = done.get(fault, 0) + 1
        self.assertTrue(producer.is_alive())
        wait_until(lambda: any(map(is_poison, itertools.chain(*list(self.produced.values())))), PATIENCE_S, "a poison")
        self.stopped.set()
        producer.join(PATIENCE_S)
        self.assertFalse(producer.is_alive())
        wait_until(rewinder.is_served, PATIENCE_S, "all records since the last seek")
        done.update(seeks=rewinder.seeks, redriven=self.check_redriven())
        self.check(self.cluster.wait_leader())
        self.assertEqual([worker.poll() for worker in workers], [None] * WORKERS)
        say(f"  workers: CLEAN, {sum(map(len, self.produced.values()))} records, faults {done}")

    def check_redriven(self):
        """Returns the number of dead letters."""
        def describe():
            return self.operator.ask("GET", "/v1/subscriptions/redriven?consistency=linearizable")

        def is_done():
            self.assertEqual(self.operator.post("/v1/subscriptions/redriven/redrive", {}).get("missing", 0), 0)
            return (about := describe())["done"] >= len(expected) and about["lag_records"] == 0

        expected = sorted(value for name, values in self.produced.items() if name.startswith(SOME) for value in values)
        wait_until(is_done, PATIENCE_S, describe)
        self.assertEqual(sorted(one["value"] for one in self.operator.read("redriven/in/", 0)[0]), expected)
        return describe()["dead"]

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
            timed = [one for one in self.operator.read(f"{name}/", 0)[0] if one["value"] % 11 == 0]
            self.assertEqual([one for one in timed if datetime.fromisoformat(one["timestamp"])
                              < datetime.fromisoformat(one["headers"]["due"])], [])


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
