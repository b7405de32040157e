#!/usr/bin/env python3
"""Ordinary mistakes with variables, ports and paths get a message with the cause and the next step."""

import re
import socket

from harness.case import main, wait_until
from harness.http import Http
from harness.kafka.brokers import Broker, BrokerCase, SecureBroker
from harness.node import Node, address_of, cairn
from harness.secure import Certs
from harness.streams import Streams

OTHER_PORTS = ("Kafka", "gRPC", "peer")


def wait_logged(node, pattern):
    wait_until(lambda: re.search(pattern, node.output()), 60, lambda: f"{pattern} in {node.output()}")


class Mistakes(BrokerCase):
    @classmethod
    def make_node(cls, folder):
        return Broker(folder / "n1", env={
            "CAIRN_RETENTON_BYTES": "1GiB", "CAIRN_COLOUR": "private", "CAIRN_SERVER": "x", "CAIRN_WORK_KEY": "x",
            "CAIRN_PORT": "tcp://x", "CAIRN_PEERS_SERVICE_HOST": "x", "CAIRN_PORT_8080_TCP_ADDR": "x"})

    def test_the_node_warns_of_variables_that_nothing_reads(self):
        wait_logged(self.node, "Kafka at")
        self.assertEqual(sorted(re.findall(r"warning .*unknown variable (.*)", self.node.output())),
                         ["CAIRN_COLOUR: see --help", "CAIRN_RETENTON_BYTES: did you mean CAIRN_RETENTION_BYTES?"])

    def test_the_command_line_warns_of_a_misspelling_of_each_of_its_variables(self):
        helps = b"".join(cairn(*words.split(), "--help").stdout
                         for words in ("", "read", "console", "certs", "certs init", "auth can"))
        known = set(re.findall(r"CAIRN_\w+", helps.decode()))
        self.assertIn("CAIRN_STREAM", known)
        swapped = {name[:-2] + name[-1] + name[-2]: name for name in known}
        done = cairn("-s", self.node.url, "read", env=dict.fromkeys([*swapped, "CAIRN_NODE_ID", "CAIRN_ZONE"], "x"))
        warned = re.findall(r"warning: .*unknown variable (\w+): (?:did you mean )?(\w+)", done.stderr.decode())
        self.assertEqual((done.returncode, dict(warned)), (0, swapped))

    def test_every_other_port_tells_an_http_client_where_to_go(self):
        secure = self.enterContext(SecureBroker(Certs(self.dir / "certs"))).start()
        for node, url in ((self.node, self.node.url), (secure, secure.url.replace("http", "https"))):
            for port in OTHER_PORTS:
                with self.subTest(url=url, port=port), Http(address_of(node.ports, port.lower())) as client:
                    got = client.get("/v1/streams")
                    self.assertEqual((got.status, got.json()["code"]), (400, "wrong-port"))
                    self.assertRegex(got.json()["detail"], f"the {port} port.* {url}$")

    def test_the_command_line_says_so_and_tries_the_next_address(self):
        for port in OTHER_PORTS:
            wrong = self.node.ports[port.lower()]
            self.assertIn(f"the {port} port, not the node's HTTP port", cairn("-s", wrong, "read").stderr.decode())
            self.assertEqual(cairn("-s", f"{wrong},{self.node.url}", "read").returncode, 0)

    def test_the_log_names_tls_on_a_plain_port(self):
        node = self.enterContext(Broker(self.dir / "n1")).start()  # the shared node may suppress similar lines
        for port in ("http", *OTHER_PORTS):
            with socket.create_connection(address_of(node.ports, port.lower()), 60) as client:
                client.sendall(b"\x16\x03\x01\x02\0\x01" + bytes(511))
                client.recv(1)
        wait_logged(node, r"(?s)(the client uses TLS, but this port does not.*){4}")

    def test_joining_at_a_port_for_clients_warns_and_the_node_still_stops_in_order(self):
        for port in ("http", "grpc", "kafka"):
            with self.subTest(port), Node(self.dir / port, "n2", ["--join", self.node.ports[port]]) as node:
                node.spawn([word for word in node.command() if word != "--bootstrap"])
                wait_logged(node, "warning .*an HTTP port.*--peer")
                self.assertEqual(node.stop(), 0)
                self.assertRegex(node.output(), r"(?s)is stopping.*: stopped")
                self.assertNotIn("certificates", node.output())

    def test_an_unknown_parameter_gets_a_list_of_those_that_work(self):
        for path, accept, wanted in (("streams/default", "application/json", {"where", "limit", "wait_ms"}),
                                     ("log", "application/json", {"where", "last", "limit", "wait_ms"}),
                                     ("streams/default", "text/event-stream", {"where"})):
            with self.subTest(path=path, accept=accept), self.node.client() as client:
                detail = client.get(f"/v1/{path}/records?zzzzzz=1", {"Accept": accept}).json()["detail"]
                self.assertEqual(set(re.findall(r"\w+", detail)) & {"where", "last", "limit", "wait_ms"}, wanted)

    def test_a_refused_kafka_property_gets_the_allowed_values(self):
        for line, advice in (("ssl.endpoint.identification.algorithm=", "none"), ("security.protocol=TLS", "SASL_SSL"),
                             ('security.protocol="SSL"', "quotes")):
            (self.dir / "properties").write_text(line)
            done = cairn("-s", self.node.url, "kafka", "import", "--from", self.node.ports["kafka"],
                         "--config", self.dir / "properties")
            self.assertEqual(done.returncode, 2)
            self.assertIn(advice, done.stderr.decode())

    def test_a_wrong_path_names_the_right_one(self):
        api, records = Streams(self.node), "/v1/streams/a/records"
        for wrong, right in (("/streams/a/records", records), ("/api" + records, records), (records + "/", records),
                             ("/v1/straems/a/records", records), ("/v1/metrics", "/metrics"),
                             ("/v1/subscription/a", "/v1/subscriptions/a"), ("/v1/log/record", "/v1/log/records")):
            self.assertIn(f"did you mean {right}?", api.get(wrong, 404)["detail"])
        self.assertIn("/openapi.json", api.get("/nothing/like/it", 404)["detail"])
        for method, body in (("POST", 1), ("GET", None)):
            self.assertRegex(api.call(method, "/v1/stream/a/records", body, 404)["detail"], f"^did you mean {records}")


if __name__ == "__main__":
    main()
