"""The clients of bank_soak_test.py, and the audit of their books.

Transfer N of a teller is one transaction: N in the topics `debits` and `credits`, two balances in a compacted topic,
and the offset N + 1 for the teller's group. A clerk books its transfers as atomic appends over HTTP.
"""

import contextlib
import threading
import traceback

from harness.http import NotSent, Unknown
from harness.kafka.batch import Record
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Closed, Connection
from harness.streams import Streams, path

TELLERS, CLERK = ("ada", "bob", "eve"), "clerk"
ACCOUNTS = 50  # of each teller
TOPICS = {"debits": {}, "credits": {}, "balances": {"cleanup.policy": "compact", "max.compaction.lag.ms": "4000"}}
BOOKS = ("book/debits", "book/credits")


def changes_of(balances, teller, number):
    source, target = (f"{teller}:{account % ACCOUNTS}" for account in (number, 7 * number + 1))
    return {source: balances.get(source, 0) - number, target: balances.get(target, 0) + number}


def balances_after(teller, count):
    balances = {}
    for number in range(count):
        balances |= changes_of(balances, teller, number)
    return balances


def audit(node, has_offsets=True, has_keys=True):
    """Checks that the node's books are those after whole transfers, and returns how many each client has made."""
    api = Streams(node, 120)
    debits, credits = api.values("debits"), api.values("credits")
    counts, balances = {}, {}
    for teller in TELLERS:
        own = [[value for value in values if value.startswith(teller)] for values in (debits, credits)]
        counts[teller] = len(own[0])
        assert own == [[f"{teller}:{number}" for number in range(counts[teller])]] * 2, \
            f"{node.node_id}: {teller} has {[(len(one), one[-3:]) for one in own]}"
        balances |= balances_after(teller, counts[teller])
        if has_offsets:
            offset = api.get(path("debits", f"/cursors/{teller}"))["offset"]
            assert offset == counts[teller], f"{node.node_id}: {teller} has offset {offset} after {counts}"
    assert len(debits) == len(credits) == sum(counts.values()), f"{node.node_id} shows aborted transfers"
    records = list(api.pages(path("balances", "/records?limit=10000"), "offset", 0))
    assert all(one["value"] != "aborted" for one in records), f"{node.node_id} shows aborted balances"
    found = {one["key"]: int(one["value"]) for one in records}
    assert found == balances or not has_keys, f"{node.node_id} differs in {sorted(found.items() ^ balances.items())}"
    books = [api.values(name) for name in BOOKS]
    assert books == [list(range(len(books[0])))] * 2, f"{node.node_id} has books of {list(map(len, books))} records"
    return {**counts, CLERK: len(books[0])}


class Client(threading.Thread):
    """Works with whichever node leads. `done` counts its acknowledged transfers."""

    def __init__(self, name, done, cluster, rng):
        super().__init__(name=name, daemon=True)
        self.done, self.cluster, self.rng = done, cluster, rng
        self.stopping, self.problem = threading.Event(), None

    def run(self):
        try:
            is_settled = False
            while not is_settled:
                with contextlib.suppress(Closed, OSError, NotSent, Unknown):
                    is_settled = self.work(self.cluster.wait_leader())
                self.stopping.wait(0.2)
        except Exception:  # the test's thread reports it
            self.problem = traceback.format_exc()

    def resume_at(self, count):
        assert count - self.done in (0, 1), f"{self.name} finds {count} transfers after {self.done}"
        self.done = count

    def goes_on(self):
        return not self.stopping.wait(self.rng.random() / 20)


class Teller(Client):
    def work(self, leader):
        """True: it was told to stop, and nothing is open."""
        with Connection(leader.kafka_address) as kafka:
            producer = Transactor(kafka, self.name)
            if producer.init():
                return False
            error, offset = kafka.committed(self.name, "debits")
            if error:
                return False
            self.resume_at(offset)
            balances = balances_after(self.name, self.done)
            while self.goes_on():
                changes, is_meant = changes_of(balances, self.name, self.done), self.rng.random() < 0.8
                if any(self.steps(producer, changes, is_meant)):
                    return False
                if is_meant:
                    balances |= changes
                    self.done += 1
        return True

    def steps(self, producer, changes, is_meant):
        def value(meant):
            return str(meant).encode() if is_meant else b"aborted"
        for topic in ("debits", "credits"):
            yield producer.write(topic, value(f"{self.name}:{self.done}"))
            self.goes_on()  # so that some transaction is nearly always open
        yield producer.write("balances", *(Record(value(balance), key.encode()) for key, balance in changes.items()))
        yield producer.add_group(self.name)
        yield producer.send_offset("debits", self.done + (1 if is_meant else 1000), group=self.name)
        yield producer.commit() if is_meant else producer.abort()


class Clerk(Client):
    def work(self, leader):
        api = Streams(leader)
        while True:
            appends = [{"stream": name, "expected_offset": self.done, "records": [{"value": self.done}]}
                       for name in BOOKS]
            response = api.call("POST", "/v1/append", {"appends": appends})
            if response.status not in (201, 412):
                return False
            self.resume_at(self.done + 1 if response.status == 201 else response.json()["next_offset"])
            if not self.goes_on():
                return True
