#!/usr/bin/env python3
"""The configuration follows the Kafka addresses with which members start, and `cairn doctor` checks them."""

import json
import socket

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import Node, cairn


def listeners(*advertised):
    """Nothing connects to the advertised addresses."""
    return [word for one in advertised for word in ("--kafka", "127.0.0.1:0", "--kafka-advertise", one)]


def addresses_at(node):
    with node.client() as http:
        return {member["id"]: member["kafka"] for member in http.get("/v1/cluster").json()["members"]}


def doctor_on(node):
    found = json.loads(cairn("doctor", "-s", node.url, "-o", "json").stdout)["findings"]
    return [(one["severity"], one["text"]) for one in found if one["topic"] == "kafka"]


def wait_finding(node, severity, start):
    wait_until(lambda: [(how, text[:len(start)]) for how, text in doctor_on(node)] == [(severity, start)], 60,
               lambda: doctor_on(node))


class Addresses(Case):
    def test_a_single_node_follows_its_flags(self):
        with Node(self.dir / "n1") as node:
            for args in ([], ["--kafka", "127.0.0.1:0"], ["--kafka", "127.0.0.1:0"], []):
                node.args = [*args]
                node.start()
                self.assertEqual("kafka" in node.ports, bool(args))
                wanted = {"n1": [node.ports["kafka"]] if args else []}
                wait_until(lambda wanted=wanted: addresses_at(node) == wanted, 60, node.output)
                self.assertEqual([severity for severity, _ in doctor_on(node)], ["good"] if args else [])
                self.assertEqual(node.stop(), 0)

    def test_a_taken_port_is_named(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = taken.getsockname()[1]
            with Node(self.dir / "n1", args=["--kafka", f"127.0.0.1:0,127.0.0.1:{port}"]) as node:
                self.assertEqual(node.spawn().wait(60), 1)
                self.assertIn(f"(--kafka): cannot listen on 127.0.0.1 port {port}", node.output())

    def test_members_gain_change_and_lose_their_addresses(self):
        cluster = self.enterContext(Cluster(self.dir, 3))
        wanted = {"n1": ["a.test:1"], "n2": ["b.test:1"], "n3": []}

        def restart(node, *advertised):
            self.assertEqual(node.stop(), 0)
            node.args, wanted[node.node_id] = [*listeners(*advertised)], list(advertised)
            node.start()
            wait_until(lambda: all(addresses_at(one) == wanted for one in cluster), 60, cluster.said)

        for node in cluster:
            node.args = [*listeners(*wanted[node.node_id])]
        n1, n2, n3 = cluster.start()
        wait_finding(n1, "note", "The Kafka port is missing on n3.")
        restart(n3, "b.test:1")
        wait_finding(n3, "bad", "Kafka clients are told the same address for n2 and n3: b.test:1.")
        restart(n2, "c.test:1", "[::1]:2")
        wait_finding(n2, "note", "A Kafka listener is missing on n1 and n3.")
        restart(cluster.wait_leader())


if __name__ == "__main__":
    main()
