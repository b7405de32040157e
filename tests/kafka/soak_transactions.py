"""The transactional clients of soak_test.py.

Transaction N appends N to both partitions of a journal, changes a compacted table, and commits the offset N + 1 for a
group. Only that offset tells a new producer where to go on, so a transaction that is not atomic shows in the journal.
"""

import contextlib

from soak_clients import PATIENCE_S, Client, confluent_kafka

from harness.case import wait_until
from harness.kafka.wire import Connection
from harness.streams import Streams, path

JOURNAL, TABLE = "journal", "table"
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "3000", "delete.retention.ms": "5000"}
TIMEOUT_S = 5


def prepare_transactions(cluster):
    def done():
        with Connection(cluster.wait_leader().kafka_address) as kafka:
            kafka.create(JOURNAL, 2)
            kafka.create(TABLE, 1, COMPACTED)
            return not kafka.describe(TABLE).error and not kafka.commit(JOURNAL, 0, group=JOURNAL)
    wait_until(done, PATIENCE_S, "the topics of the transactions")


def changes_of(number):
    """The keys move on, so most deletions are final."""
    return {f"k{number // 20 + number % 5}": None if number % 3 == 0 else f"v{number:01000}", "last": f"n{number}"}


def existing(table):
    return {key: value for key, value in table.items() if value is not None}


def check_table(node):
    """Returns the table's description, or None if the read may have missed a deletion."""
    api, target = Streams(node, PATIENCE_S), path(TABLE, "?consistency=linearizable")
    about = api.get(target)
    records = list(api.pages(path(TABLE, "/records?limit=10000"), "offset", 0))
    if api.get(target)["purged_offset"] != about["purged_offset"]:
        return None
    compacted = [one["key"] for one in records if one["offset"] < about["compacted_offset"]]
    assert len(compacted) == len(set(compacted)), f"{node.node_id} has a key twice: {about}"
    found = existing({one["key"]: None if one.get("tombstone") else one["value"] for one in records})
    wanted = existing({key: value for number in range(int(found["last"][1:]) + 1)
                       for key, value in changes_of(number).items()})
    assert found == wanted, f"{node.node_id} differs in {dict(found.items() ^ wanted.items()).keys()}: {about}"
    return about


class Transactor(Client):
    """Commits, aborts, and leaves transactions to their timeout or to its successor."""

    committed = given_up = 0

    def on_error(self, error):
        """A timeout fences it, which librdkafka calls fatal."""

    def work(self):
        group = confluent_kafka.Consumer(self.settings | {"group.id": JOURNAL})
        is_done = False
        while not is_done:
            with contextlib.suppress(confluent_kafka.KafkaException):
                is_done = self.live_once(group)
        group.close()

    def live_once(self, group):
        """True: it was told to stop, and nothing is open."""
        producer = confluent_kafka.Producer(self.settings | {
            "transactional.id": JOURNAL, "transaction.timeout.ms": 1000 * TIMEOUT_S, "linger.ms": 0, "log_level": 0})
        producer.init_transactions(2 * TIMEOUT_S)
        (found,) = group.committed([confluent_kafka.TopicPartition(JOURNAL, 0)], TIMEOUT_S)
        if found.error:
            return False
        assert found.offset - self.committed in (0, 1), f"offset {found.offset} after {self.committed} commits"
        self.committed = found.offset
        while not self.stopping.wait(0.03):
            (fate,) = self.rng.choices(("commit", "abort", "fence", "timeout"), (800, 190, 9, 1))
            self.write(producer, group, fate == "commit")
            if fate == "commit":
                producer.commit_transaction(2 * TIMEOUT_S)
                self.committed += 1
                continue
            producer.flush(TIMEOUT_S)
            self.given_up += 1
            if fate != "abort":
                self.stopping.wait(2 * TIMEOUT_S if fate == "timeout" else 0)
                return False
            producer.abort_transaction(2 * TIMEOUT_S)
        return True

    def write(self, producer, group, is_meant):
        producer.begin_transaction()
        for index in range(2):
            producer.produce(JOURNAL, f"n{self.committed}" if is_meant else "aborted", partition=index)
        for key, value in changes_of(self.committed if is_meant else self.rng.randint(0, self.committed)).items():
            producer.produce(TABLE, value if is_meant else "aborted", key)
        offset = confluent_kafka.TopicPartition(JOURNAL, 0, self.committed + (1 if is_meant else 1000))
        producer.send_offsets_to_transaction([offset], group.consumer_group_metadata(), TIMEOUT_S)


class Auditor(Client):
    """Follows the journal with read_committed."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.counts = [0, 0]

    def work(self):
        consumer = confluent_kafka.Consumer(self.settings | {
            "group.id": "auditor", "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True})
        consumer.assign([confluent_kafka.TopicPartition(JOURNAL, index, 0) for index in range(2)])
        while not self.stopping.is_set():
            if (message := consumer.poll(0.1)) is None:
                continue
            assert message.error() is None, message.error()
            assert message.value() == b"n%d" % self.counts[message.partition()], \
                f"{message.value()} at offset {message.offset()} of partition {message.partition()} after {self.counts}"
            self.counts[message.partition()] += 1
        consumer.close()
