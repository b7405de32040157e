"""What Debian's librdkafka lacks: this one drops unlisted brokers, and has the new group protocol."""

import subprocess
from pathlib import Path

from harness.buckets import fetched
from harness.case import Case, main, wait_until
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.wire import METADATA, PATIENCE_S, Connection, Error
from harness.streams import Streams

NAMES = ("a", "b", "c")
LIMIT_S = 180  # a program that hangs does so for ten minutes
NEW_CONSUMER = """
import sys, confluent_kafka
consumer = confluent_kafka.Consumer({"bootstrap.servers": sys.argv[1], "group.id": "g", "group.protocol": "consumer"})
consumer.subscribe(["a"])
print(consumer.poll(60).error())
consumer.close()
"""


class NewGroupProtocol(Case):
    def test_a_consumer_gets_a_fatal_error(self):
        python = fetched("librdkafka", "conda", "bin", "python")
        node = self.enterContext(Broker(self.dir / "node")).start()
        done = subprocess.run([python, "-I", "-c", NEW_CONSUMER, node.bootstrap], capture_output=True, text=True,
                              timeout=LIMIT_S, check=False)
        self.assertRegex(done.stdout, "FATAL.*ConsumerGroupHeartbeat.*not supported", done.stderr)
        self.assertEqual(done.returncode, 0, done.stderr)


class Failover(Case):
    """Exactly-once programs go on without their coordinator."""

    def setUp(self):
        super().setUp()
        python = fetched("librdkafka", "conda", "bin", "python")
        self.cluster = self.enterContext(BrokerCluster(self.dir)).start()
        self.leader = self.cluster.wait_leader()
        kafka = self.connect(self.leader)
        wait_until(lambda: {kafka.create(name) for name in NAMES} == {Error.TOPIC_ALREADY_EXISTS}, PATIENCE_S, "topics")
        self.copiers, self.count = [], 0
        for name in NAMES:
            with (self.dir / name).open("w") as output:
                command = [python, "-I", Path(__file__).with_name("copier.py"), self.cluster.bootstrap, name]
                copier = self.enterContext(subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=output))
            self.addCleanup(copier.kill)
            self.copiers.append(copier)
        self.order(1)
        self.wait_copied()

    def connect(self, node):
        return self.enterContext(Connection(node.kafka_address))

    def order(self, count):
        for _ in range(count):
            self.count += 1
            for copier in self.copiers:
                copier.stdin.write(b"%d\n" % self.count)

    def wait_copied(self):
        def counts():
            return [len((self.dir / name).read_text().split()) for name in NAMES]
        wait_until(lambda: set(counts()) == {self.count}, LIMIT_S, counts)

    def check_goes_on(self):
        self.order(3)
        self.wait_copied()
        leader = self.cluster.wait_leader(but=self.leader)
        for name in NAMES:
            self.assertEqual(Streams(leader).values(name), [str(number + 1) for number in range(self.count)])
            self.assertEqual(self.connect(leader).committed(name, name), (Error.NONE, self.count))

    def test_the_leader_dies_under_busy_programs(self):
        self.order(20)
        self.leader.kill()
        self.check_goes_on()

    def test_the_programs_are_idle_until_the_leader_is_no_longer_listed(self):
        self.leader.kill()
        others = [self.connect(node) for node in self.cluster.live()]
        wait_until(lambda: all(len(kafka.call(METADATA).brokers) == 2 for kafka in others), LIMIT_S, "two brokers")
        for copier in self.copiers:
            copier.stdin.write(b"refresh\n")
        self.check_goes_on()

    def test_the_leader_is_removed(self):
        self.cluster.remove(self.leader.node_id)
        self.leader.kill()
        self.check_goes_on()

    def test_the_leader_falls_silent(self):
        self.leader.pause()
        self.check_goes_on()


if __name__ == "__main__":
    main()
