"""Nodes and clusters with a Kafka port."""

import os
import tempfile
from pathlib import Path

from ..case import Case
from ..cluster import Cluster, Member, free_ports
from ..node import Node, address_of
from ..secure import SecureNode

ANY_PORT = ["--kafka", "127.0.0.1:0"]
SMALL = ["--prefill-bytes", "1MiB"]


class KafkaPort:
    """The address of a node that has started."""

    @property
    def kafka_address(self):
        return address_of(self.ports, "kafka")

    @property
    def bootstrap(self):
        return "%s:%d" % self.kafka_address


class Broker(KafkaPort, Node):
    def __init__(self, directory, args=(), **options):
        super().__init__(directory, args=[*ANY_PORT, *SMALL, *args], **options)


class SecureBroker(KafkaPort, SecureNode):
    def __init__(self, certs, args=(), node_id="n1"):
        super().__init__(certs, node_id, [*ANY_PORT, *args])


class BrokerMember(KafkaPort, Member):
    """Keeps its port while it is down, because clients keep dialling it."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        # Off loopback, it has a network namespace of its own.
        port = free_ports(self.host, 1)[0] if self.host.startswith("127.") else 19092
        self.args += ["--kafka", f"{self.host}:{port}"]


class BrokerCluster(Cluster):
    def __init__(self, folder, size=3, args=(), **options):
        super().__init__(folder, size, [*SMALL, *args], **options)

    def make(self, make_member=BrokerMember, **options):
        return super().make(make_member, **options)

    @property
    def bootstrap(self):
        return ",".join(node.bootstrap for node in self)


class BrokerCase(Case):
    """The tests of a class share `self.node`. Each uses names that begin with `self.name`."""

    args = ()

    @classmethod
    def make_node(cls, folder):
        return Broker(folder / "n1", cls.args)

    @classmethod
    def setUpClass(cls):
        base = os.environ.get("CAIRN_E2E_DIR")
        if base:
            os.makedirs(base, exist_ok=True)
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=base)))
        cls.node = cls.enterClassContext(cls.make_node(folder)).start()

    def setUp(self):
        super().setUp()
        self.name = self.dir.name
        self.assertTrue(self.node.alive(), self.node.output())
