"""Clients that know only the old nodes follow a cluster that replaces them all."""

from harness.kafka.clients import LIMIT_S

from harness.case import Case, long, main, wait_until
from harness.kafka.brokers import BrokerCluster
from harness.node import STEADY_LEADER
from harness.streams import Streams
from kafka import KafkaProducer


class Move(Case):
    def begin(self, size):
        self.cluster = self.enterContext(BrokerCluster(self.dir, size, STEADY_LEADER)).start()
        leader = self.cluster.wait_leader()
        # The producers are connected to the leader. If it left first, they would ask the other old nodes.
        self.old = sorted(self.cluster, key=lambda node: node is leader)
        Streams(leader).append("t", "first")

    def start_producers(self):
        self.producers = [KafkaProducer(bootstrap_servers=[node.bootstrap for node in self.old]) for _ in range(12)]
        for producer in self.producers:
            self.addCleanup(producer.close, timeout=1)
            producer.send("t", b"before").get(LIMIT_S)

    def leave(self, node):
        self.cluster.remove(node.node_id)
        node.kill()

    def check_producers_follow(self, new):
        """The last old node stays until the producers have asked it, which they would not do for five minutes."""
        def knowing():
            ports = [{broker.port for broker in producer._metadata.brokers()} for producer in self.producers]
            return sum(new.kafka_address[1] in known for known in ports)

        Streams(new).call("POST", "/v1/log/leader", {"node": new.node_id}, 200)
        for node in self.old[:-1]:
            self.leave(node)
        wait_until(lambda: knowing() == len(self.producers), LIMIT_S / 4, knowing)
        self.leave(self.old[-1])
        for producer in self.producers:
            producer.send("t", b"after").get(LIMIT_S)
        self.assertEqual(Streams(new).values("t"), ["first"] + ["before"] * 12 + ["after"] * 12)

    def check_move_to_standbys(self, size):
        self.begin(size)
        new = [self.cluster.make_standby().spawn() for _ in range(size)]
        for node in new:
            node.wait_listening()
            wait_until(lambda node=node: node.ask("/readyz?check=in-sync"), LIMIT_S, self.cluster.said)
        self.start_producers()
        for count, node in enumerate(new, 1):
            node.stop()
            node.args.remove("--standby")
            node.start()
            self.cluster.wait_voters([each.node_id for each in self.old + new[:count]])
        self.check_producers_follow(new[0])

    def test_idle_producers_follow_to_a_standby(self):
        self.check_move_to_standbys(1)

    @long
    def test_idle_producers_follow_to_a_second_site(self):
        self.check_move_to_standbys(3)

    @long
    def test_idle_producers_follow_when_the_nodes_are_replaced(self):
        self.begin(3)
        self.start_producers()
        new = [self.cluster.make().start() for _ in range(3)]
        self.cluster.wait_voters(self.cluster.nodes)
        self.check_producers_follow(new[0])


if __name__ == "__main__":
    main()
