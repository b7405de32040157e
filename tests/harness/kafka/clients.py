"""Debian's Kafka clients, at their default settings unless a test says otherwise.

The import starts the test again with Debian's Python.
"""

import importlib.util
import json
import logging
import os
import shutil
import subprocess
import sys
import threading

from ..case import SKIPPED, wait_until
from .brokers import BrokerCase
from ..streams import Streams, path

DEBIAN_PYTHON = "/usr/bin/python3"  # another Python does not see Debian's packages
MODULES = ("confluent_kafka", "kafka", "lz4", "snappy", "zstandard")

if sys.executable != DEBIAN_PYTHON and os.path.exists(DEBIAN_PYTHON):
    os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, "-B", *sys.argv])
if not (shutil.which("kcat") and all(map(importlib.util.find_spec, MODULES))):
    print("skipped 'kcat or a Kafka client for Python is missing: scripts/test installs them'")
    sys.exit(SKIPPED)

import confluent_kafka
import kafka
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

LIMIT_S = 120
ENVIRONMENT = {"PATH": os.environ["PATH"]}  # without HOME, kcat reads no configuration file
logging.getLogger("kafka").setLevel(logging.CRITICAL)


def run_kcat(bootstrap, *arguments, data=b""):
    return subprocess.run(["kcat", "-b", bootstrap, *map(str, arguments)], input=data, capture_output=True,
                          env=ENVIRONMENT, timeout=LIMIT_S)


def results(futures):
    """The results of a call of librdkafka's admin client, in the order of the request."""
    return [future.result(LIMIT_S) for future in futures.values()]


def numbered(count, start=0):
    return [{"value": b"%d" % number} for number in range(start, start + count)]


class Rdkafka:
    """librdkafka through confluent-kafka. Test cases close its consumers."""

    def __init__(self, case, bootstrap, **settings):
        self.case = case
        self.settings = {"bootstrap_servers": bootstrap, "log_level": 2, **settings}
        self._admin = None

    def config(self, **settings):
        """Keywords have `_` in the place of librdkafka's dots. Callbacks and `log_level` have it anyway."""
        return {name if name.endswith(("_cb", "log_level")) else name.replace("_", "."): value
                for name, value in {**self.settings, **settings}.items()}

    @property
    def admin(self):
        if self._admin is None:
            self._admin = AdminClient(self.config())
            self.case.addCleanup(setattr, self, "_admin", None)
        return self._admin

    def create(self, topic, partitions=1, settings=None):
        results(self.admin.create_topics([NewTopic(topic, partitions, 3, config=settings or {})]))

    def deliver(self, topic, records, **settings):
        """Produces with a new producer. Returns a message for each record, with its offset or its error."""
        producer, reports = confluent_kafka.Producer(self.config(**settings)), []
        # Otherwise the first record may wait a second for the topic's metadata.
        producer.list_topics(topic, timeout=LIMIT_S)
        for record in records:
            producer.produce(topic, on_delivery=lambda _, message: reports.append(message), **record)
        self.case.assertEqual(producer.flush(LIMIT_S), 0)
        return reports

    def produce(self, topic, records, **settings):
        reports = self.deliver(topic, records, **settings)
        self.case.assertEqual([report.error() for report in reports], [None] * len(records))
        return reports

    def consumer(self, group="unused", **settings):
        consumer = confluent_kafka.Consumer(self.config(group_id=group, **settings))
        self.case.addCleanup(consumer.close)
        return consumer

    def read(self, topic, count, partition=0, offset=confluent_kafka.OFFSET_BEGINNING):
        consumer = self.consumer(enable_auto_commit=False, check_crcs=True)
        consumer.assign([TopicPartition(topic, partition, offset)])
        messages = consumer.consume(count, LIMIT_S)
        self.case.assertEqual([message.error() for message in messages], [None] * count)
        consumer.close()
        return messages

    def member(self, group, topics, **settings):
        member = GroupMember(self.config(group_id=group, auto_offset_reset="earliest", **settings), topics)
        self.case.addCleanup(member.close)
        return member

    def member_ids(self, group):
        """The state and the members of a group."""
        (found,) = self.admin.list_groups(group, timeout=LIMIT_S)
        return found.state, sorted(member.id for member in found.members)


class GroupMember(threading.Thread):
    """A consumer that polls on its own thread, and notes what it gets."""

    def __init__(self, config, topics):
        super().__init__(daemon=True)
        self.messages, self.errors, self.statistics = [], [], {}
        self.changes = []  # ("assign" or "revoke", {(topic, partition)})
        self.owned = frozenset()
        self._closing = threading.Event()
        self.consumer = confluent_kafka.Consumer({**config, "error_cb": self._note_error, "stats_cb": self._note})
        self.consumer.subscribe(topics, on_assign=lambda _, partitions: self._change("assign", partitions),
                                on_revoke=lambda _, partitions: self._change("revoke", partitions))
        self.start()

    def _note(self, text):
        self.statistics = json.loads(text)

    def _note_error(self, error):
        if error.fatal():
            self.errors.append(error)

    def _change(self, kind, partitions):
        named = {(partition.topic, partition.partition) for partition in partitions}
        self.changes.append((kind, named))
        self.owned = self.owned | named if kind == "assign" else self.owned - named

    def run(self):
        while not self._closing.is_set():
            try:
                message = self.consumer.poll(0.05)
            except KafkaException as failure:
                self.errors.append(failure.args[0])
                continue
            if message is not None and message.error():
                self.errors.append(message.error())
            elif message is not None:
                self.messages.append(message)
        self.consumer.close()

    def abandon(self):
        """As close(), but does not wait: librdkafka 2.0 can hang in its cleanup once a topic was created again."""
        self._closing.set()

    def close(self):
        """Commits, and leaves the group unless the member is static."""
        self._closing.set()
        self.join(LIMIT_S)
        assert not self.is_alive(), "the consumer did not close"

    def values(self):
        return [message.value() for message in list(self.messages)]

    def __repr__(self):
        return f"<{len(self.messages)} messages, changes {self.changes}, errors {self.errors}>"


def wait_shared(members, each):
    wait_until(lambda: all(len(member.owned) == each for member in members) and
               len(frozenset().union(*(member.owned for member in members))) == each * len(members),
               LIMIT_S, lambda: f"{each} partitions for each of {members}")


def wait_consumed(members, count):
    wait_until(lambda: sum(len(member.messages) for member in members) >= count, LIMIT_S,
               lambda: f"{count} messages in {members}")


def take(consumer, count):
    """The next records of a consumer of kafka-python."""
    records = []

    def enough():
        for batch in consumer.poll(100, max_records=count - len(records)).values():
            records.extend(batch)
        return len(records) == count
    wait_until(enough, LIMIT_S, lambda: f"{count} records, not {len(records)}")
    return records


class ClientCase(BrokerCase):
    """A shared node with clients: `self.rd`, `self.api` for HTTP, kcat, and kafka-python."""

    def setUp(self):
        super().setUp()
        self.api = Streams(self.node)
        self.rd = Rdkafka(self, self.node.bootstrap)

    def kcat(self, *arguments, data=b""):
        done = run_kcat(self.node.bootstrap, *arguments, data=data)
        self.assertEqual(done.returncode, 0, done.stderr.decode(errors="replace"))
        return done.stdout

    def python(self, kind, *arguments, **settings):
        client = kind(*arguments, bootstrap_servers=self.node.bootstrap, **settings)
        self.addCleanup(client.close, **({"timeout": 1} if kind is kafka.KafkaProducer else {}))
        return client

    def records(self, stream):
        return list(self.api.pages(path(stream, "/records?limit=10000"), "offset", "earliest"))

    def assert_refused(self, name, call, *arguments):
        """librdkafka fails with the error of this name, which is returned."""
        with self.assertRaises(KafkaException) as caught:
            call(*arguments)
        error = caught.exception.args[0]
        self.assertEqual(error.code(), getattr(KafkaError, name), error)
        return error
