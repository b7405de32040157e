"""The clients of soak_test.py, each a thread. They check what they see at once, against a shared ledger."""

import importlib.util
import os
import sys
import threading
import time
import traceback

from harness.case import SKIPPED, wait_until
from harness.kafka import wire
from harness.kafka.wire import Closed, Connection, Error

DEBIAN_PYTHON = "/usr/bin/python3"  # another Python does not see Debian's packages
if importlib.util.find_spec("confluent_kafka") is None:
    if sys.executable != DEBIAN_PYTHON and os.path.exists(DEBIAN_PYTHON):
        os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, "-B", *sys.argv])
    print("skipped: python3-confluent-kafka is missing; scripts/test installs it")
    sys.exit(SKIPPED)

import confluent_kafka

TOPIC = GROUP = "soak"
PARTITIONS = 4
PATIENCE_S = 180


def prepare(cluster):
    """Creates the topic and commits 0. From then on, "no commit" and "out of range" are always wrong."""
    def done():
        with Connection(cluster.wait_leader().kafka_address) as kafka:
            kafka.create(TOPIC, PARTITIONS)
            return not any(kafka.commit(TOPIC, 0, index, group=GROUP) for index in range(PARTITIONS))
    wait_until(done, PATIENCE_S, "the topic and its commits")


class Ledger:
    """For each partition, what the clients know. Changed under `lock`."""

    def __init__(self):
        self.lock = threading.Lock()
        self.ends = [0] * PARTITIONS  # of the acknowledged records
        self.committed = [0] * PARTITIONS  # the highest that was acknowledged or read
        self.seen = [[] for _ in range(PARTITIONS)]  # the values that the group got, by offset
        self.assignments = self.looks = 0
        self.problems = []

    def __str__(self):
        return f"acknowledged {self.ends}, seen {list(map(len, self.seen))}, committed {self.committed}"

    def lift(self, marks, index, offset):
        with self.lock:
            marks[index] = max(marks[index], offset)


class Client(threading.Thread):
    def __init__(self, addresses, ledger, rng):
        super().__init__(daemon=True)
        self.addresses, self.ledger, self.rng = addresses, ledger, rng
        self.stopping = threading.Event()
        self.settings = {"bootstrap.servers": ",".join("%s:%d" % address for address in addresses), "log_level": 2,
                         "error_cb": self.on_error, "reconnect.backoff.max.ms": 500}

    def on_error(self, error):
        assert not error.fatal(), error

    def run(self):
        try:
            self.work()
        except Exception:
            self.ledger.problems.append(traceback.format_exc())


class Producer(Client):
    """Sends about 100 records a second, in several batches at a time, and never gives one up."""

    def __init__(self, addresses, ledger, rng, name, codec):
        super().__init__(addresses, ledger, rng)
        self.name = name
        self.settings |= {"enable.idempotence": True, "message.timeout.ms": 0, "compression.type": codec,
                          "batch.num.messages": 10, "linger.ms": 0}
        self.sent = [0] * PARTITIONS
        self.receipts = []

    def value(self, index, number):
        return f"{self.name} {index} {number:0100}"

    def on_delivery(self, error, message):
        assert error is None, error
        self.receipts.append((message.partition(), message.offset(), message.value().decode()))
        self.ledger.lift(self.ledger.ends, message.partition(), (message.offset() or 0) + 1)

    def work(self):
        producer = confluent_kafka.Producer(self.settings)
        while not self.stopping.wait(0.03):
            index = self.rng.randrange(PARTITIONS)
            for _ in range(self.rng.randint(1, 5)):
                producer.produce(TOPIC, self.value(index, self.sent[index]), partition=index,
                                 on_delivery=self.on_delivery)
                self.sent[index] += 1
            producer.poll(0)
        assert producer.flush(PATIENCE_S) == 0, "records are left unacknowledged"


class Consumer(Client):
    def work(self):
        self.on_revoke()
        consumer = confluent_kafka.Consumer(self.settings | {
            "group.id": GROUP, "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True,
            "session.timeout.ms": 10_000, "heartbeat.interval.ms": 300})
        # librdkafka reports an unknown topic if it starts to join with no metadata and no usable broker.
        while not self.stopping.is_set() and not self.knows_topic(consumer):
            pass
        consumer.subscribe([TOPIC], on_assign=self.on_assign, on_revoke=self.on_revoke)
        due = 0
        while not self.stopping.is_set():
            if (message := consumer.poll(0.1)) is not None:
                self.take(message)
            if self.uncommitted and time.monotonic() > due:
                self.commit(consumer)
                due = time.monotonic() + 0.1
        consumer.close()

    @staticmethod
    def knows_topic(consumer):
        try:
            error = consumer.list_topics(TOPIC, timeout=1).topics[TOPIC].error
        except confluent_kafka.KafkaException:
            return False
        assert error is None or error.code() == confluent_kafka.KafkaError.LEADER_NOT_AVAILABLE, error
        return error is None

    def on_assign(self, *_):
        with self.ledger.lock:
            self.floors = list(self.ledger.committed)
            self.ledger.assignments += 1

    def on_revoke(self, *_):
        self.positions, self.uncommitted = {}, {}

    def take(self, message):
        assert message.error() is None, message.error()
        index, offset, value = message.partition(), message.offset(), message.value().decode()
        where = f"offset {offset} of partition {index}"
        assert offset >= self.floors[index], f"{where} came again after the commit of {self.floors[index]}"
        assert offset == self.positions.get(index, offset), f"{where} came instead of {self.positions[index]}"
        self.positions[index] = self.uncommitted[index] = offset + 1
        with self.ledger.lock:
            seen = self.ledger.seen[index]
            assert offset <= len(seen), f"the group skipped from {len(seen)} to {where}"
            if offset == len(seen):
                seen.append(value)
            assert seen[offset] == value, f"{where} has changed"

    def commit(self, consumer):
        offsets = [confluent_kafka.TopicPartition(TOPIC, index, offset) for index, offset in self.uncommitted.items()]
        try:
            results = consumer.commit(offsets=offsets, asynchronous=False)
        except confluent_kafka.KafkaException:
            return  # the next one repeats it
        for result in results:
            if result.error is None:
                self.ledger.lift(self.ledger.committed, result.partition, self.uncommitted.pop(result.partition))


class Watcher(Client):
    """Asks any node for the group's offsets, also a deposed leader."""

    def work(self):
        while not self.stopping.wait(0.1):
            address, floors = self.rng.choice(self.addresses), list(self.ledger.committed)
            try:
                with Connection(address) as kafka:
                    kafka.socket.settimeout(1)
                    response = kafka.call(wire.OFFSET_FETCH, group=GROUP,
                                          topics=[{"name": TOPIC, "partitions": range(PARTITIONS)}])
            except (OSError, Closed):
                continue
            for each in [] if response.error else response.topics[0].partitions:
                if each.error == Error.NONE:
                    assert floors[each.index] <= each.offset <= len(self.ledger.seen[each.index]), \
                        f"{address} answered {each} after the commit of {floors[each.index]}"
                    self.ledger.lift(self.ledger.committed, each.index, each.offset)
                    self.ledger.looks += 1
