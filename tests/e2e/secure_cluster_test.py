"""TLS between nodes, and the console's link."""

import os
import shutil
import socket
import ssl
import struct

from harness.case import main, wait_until
from harness.node import address_of, cairn
from harness.secure import Certs, SecureCase, SecureNode

RECORDS = "/v1/streams/default/records"
BYTES = "application/octet-stream"
HELLO, WELCOME, REFUSAL = 1, 2, 3  # net/peer/hello.hpp
BAD_HELLO, POLICY, TLS = 3, 12, 16


def frame(kind, node_id, observer=False, lane=0, session=1, cluster_id=""):
    body = struct.pack("<BQQI", lane, 1, session, observer)
    for text in (node_id, "data", cluster_id, "", ""):
        body += struct.pack("<H", len(text)) + text.encode()
    return b"CAIRNPR\n" + struct.pack("<HBBI", 1, kind, 0, len(body)) + body


def verdict(connection):
    """Returns "welcome", the number of a refusal, or None if no frame comes."""
    data = connection.recv(8192)
    return {WELCOME: "welcome", REFUSAL: data[16]}[data[10]] if data.startswith(b"CAIRNPR") else None


class SecureCluster(SecureCase):
    def greet(self, node, context, *hello, **more):
        connection = self.enterContext(socket.create_connection(address_of(node.ports, "peer"), 10))
        try:
            if context:
                connection = self.enterContext(context.wrap_socket(connection, server_hostname="localhost"))
            connection.sendall(frame(HELLO, *hello, **more))
            return verdict(connection)
        except OSError:
            return None

    def test_a_flood_does_not_push_out_a_peer_that_is_far_away(self):
        self.certs.run("certs", "node", "n2", "localhost")
        address = address_of(self.start().ports, "peer")
        peer = self.enterContext(self.certs.context("n2").wrap_socket(socket.create_connection(address, 10),
                                                                      server_hostname="localhost"))
        flood = [self.enterContext(socket.create_connection(address, 10)) for _ in range(70)]
        self.assertEqual(flood[0].recv(1), b"")
        peer.sendall(frame(HELLO, "n2"))
        self.assertEqual(verdict(peer), "welcome")

    def test_a_peer_is_only_who_its_certificate_says(self):
        self.certs.add_to_policy("p, viewer, **, observe")
        node, other, context = self.start(), Certs(self.dir / "other"), self.certs.context
        other.run("certs", "node", "n2", "localhost")
        self.certs.issue("n2", "URI:cairn://cairn/node/n8,URI:cairn://cairn/node/n2")
        self.certs.issue("expired", "URI:cairn://cairn/node/n2", days=0)
        self.certs.issue("elsewhere", "URI:cairn://other/node/n2")
        self.certs.issue("viewer", "DNS:viewer")
        for stranger in (None, context(), context("expired"), context(other.dir / "n2")):
            self.assertIsNone(self.greet(node, stranger, "n2"))
        for name, claimed in (("n2", "n3"), ("elsewhere", "n2"), ("admin", "admin")):
            self.assertEqual(self.greet(node, context(name), claimed), TLS, name)
        self.assertEqual(self.greet(node, context("n2"), "n2"), "welcome")
        self.assertEqual(self.greet(node, context("admin"), "n2", lane=1), TLS)
        self.assertEqual(self.greet(node, context("admin"), "n3", observer=True), TLS)
        self.assertEqual(self.greet(node, context("elsewhere"), "console-1", observer=True), POLICY)
        self.assertEqual(self.greet(node, context("admin"), "console-1", observer=True), "welcome")
        self.assertEqual(self.greet(node, context("viewer"), "console-1", observer=True, lane=1), BAD_HELLO)

    def test_a_node_does_not_join_an_impostor(self):
        self.certs.issue("web", "DNS:n1,IP:127.0.0.1")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certs.dir / "web.crt", self.certs.dir / "web.key")
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(10)
        self.enterContext(SecureNode(self.certs, "n2", ["--join", "%s:%d" % listener.getsockname()])).spawn()
        with context.wrap_socket(listener.accept()[0], server_side=True) as connection:
            session, = struct.unpack_from("<Q", connection.recv(8192), 25)
            connection.sendall(frame(WELCOME, "n1", session=session, cluster_id="c"))
            self.assertEqual(verdict(connection), TLS)

    def test_large_records_replicate_across_a_change_of_the_ca(self):
        n1 = self.start()
        n2 = self.start("--join", n1.ports["peer"], node_id="n2")
        values = [os.urandom(1_000_000) for _ in range(20)]
        with n2.client() as client:
            for value in values:
                self.assertEqual(client.request("POST", RECORDS, {"Content-Type": BYTES}, value).status, 201)
        new = Certs(self.dir / "new")
        with open(self.certs.dir / "ca.crt", "a") as trusted:
            trusted.write((new.dir / "ca.crt").read_text())
        shutil.copy(new.dir / "ca.key", self.certs.dir)
        n3 = self.start("--join", n1.ports["peer"], node_id="n3")
        wait_until(lambda: n3.get(f"{RECORDS}/19", name="admin").status == 200, 30, n3.output)
        for offset, value in enumerate(values):
            self.assertTrue(n3.get(f"{RECORDS}/{offset}", {"Accept": BYTES}, "admin").body == value)
        self.assertEqual([node.stop() for node in (n3, n2)], [0, 0])

    def test_the_console_and_the_command_line_obey_the_policy(self):
        self.certs.add_to_policy("p, viewer, **, observe", "p, writer, default, append")
        node = self.start()

        def run(name, *words, **more):
            files = self.certs.dir
            return cairn("--server", node.ports["http"], "--ca", files / "ca.crt", "--cert", files / f"{name}.crt",
                         "--key", files / f"{name}.key", *words, **more).returncode
        for name, codes in {"viewer": (0, 1, 1), "writer": (1, 1, 0), "admin": (0, 0, 0)}.items():
            self.certs.run("certs", "client", name, "--renew")
            self.assertEqual((run(name, "console", "-c", "raft"), run(name, "console", "-c", "trace"),
                              run(name, "append", "-", input=b"1\n")), codes, name)
        node.wait_logged(audit="refused", protocol="console", subject="writer", action="observe")
        node.wait_logged(audit="refused", protocol="console", subject="viewer", action="admin")
        node.wait_logged(audit="allowed", protocol="console", subject="admin", request="trace")
        self.assertEqual(cairn("console", "--node", node.ports["peer"], "-c", "raft").returncode, 3)


if __name__ == "__main__":
    main()
