"""The base of tests with hand-made requests."""

from .brokers import BrokerCase
from .wire import Connection, Error


class WireCase(BrokerCase):
    """Each test has the connection `self.kafka` and the empty topic `self.name`, on a node that the class shares."""

    partitions = 1

    def setUp(self):
        super().setUp()
        self.kafka = self.connect()
        self.assertEqual(self.kafka.create(self.name, self.partitions), Error.NONE)

    def connect(self):
        return self.enterContext(Connection(self.node.kafka_address))

    def store(self, records, partition=0):
        """Returns the offset."""
        error, offset = self.kafka.produce(self.name, records, partition)
        self.assertEqual(error, Error.NONE)
        return offset

    def assert_refused(self, records, error, **fields):
        self.assertEqual(self.kafka.produce(self.name, records, **fields), (error, -1))
