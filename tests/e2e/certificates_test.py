#!/usr/bin/env python3
"""Certificates from other CAs: an intermediate without its root, a public one for clients, files in any form."""

import contextlib
import json
import re
import socket
import ssl
import textwrap

from harness.case import main, wait_until
from harness.node import address_of, cairn
from harness.provider import Pair
from harness.rpc import RpcCase, grpc
from harness.secure import Https, SecureCase, SecureNode, openssl


def serial_of(pair):
    return openssl("x509", "-in", pair.cert, "-noout", "-serial").decode().strip().removeprefix("serial=")


class CertificateCase(SecureCase, RpcCase):
    def start_with(self, own, ca, *args):
        """A node with a certificate that `cairn certs` has not made."""
        node = self.enterContext(SecureNode(self.certs, own.cert.stem, [
            "--tls-ca", str(ca.cert), "--tls-cert", str(own.cert), "--tls-key", str(own.key), *args]))
        context = ssl.create_default_context(cafile=ca.cert)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        node.client = lambda timeout_s: Https(node.http_address, context, timeout_s)
        return node.start()

    def run_as(self, node, ca, who, *words):
        where = ["--node", node.ports["peer"]] if words[0] == "console" else ["--server", node.ports["http"]]
        return cairn(*words, *where, "--retry", "0", "--ca", ca, "--cert", who[0], "--key", who[1])


class Intermediates(CertificateCase):
    def test_an_intermediate_alone_is_trusted_and_its_sibling_is_not(self):
        root = Pair(self.dir, "root")
        ours, sibling = Pair(self.dir, "ours", root), Pair(self.dir, "sibling", root)
        admin = Pair(self.dir, "admin", ours, "DNS:admin")
        stranger = Pair(self.dir, "stranger", sibling, "DNS:admin").with_chain(sibling, root)
        nodes = []
        for name in ("n1", "n2"):
            own = Pair(self.dir, name, ours, f"URI:cairn://cairn/node/{name},IP:127.0.0.1").with_chain(ours, root)
            nodes.append(self.start_with(own, ours, *(["--join", nodes[0].ports["peer"]] if nodes else [])))
        for words in (["read"], ["console", "-c", "members"]):
            done = self.run_as(nodes[1], ours.cert, (admin.cert, admin.key), *words)
            self.assertEqual(done.returncode, 0, done)
        self.assertRegex(self.run_as(nodes[1], ours.cert, (admin.cert, admin.key), "doctor").stdout, b"of n1 expires")
        client = self.connect(nodes[1], grpc.ssl_channel_credentials(
            root.cert.read_bytes(), admin.key.read_bytes(), admin.cert.read_bytes()))
        self.assertEqual(client.append(b"1").offset, 0)
        for words in (["read"], ["console", "-c", "members"]):  # the client trusts the node, but not the reverse
            self.assertNotEqual(self.run_as(nodes[0], root.cert, (stranger.cert, stranger.key), *words).returncode, 0)
        self.assertIn(b"not trusted", self.run_as(nodes[0], sibling.cert, (admin.cert, admin.key), "read").stderr)


class PublicCertificate(CertificateCase):
    def setUp(self):
        super().setUp()
        self.root = Pair(self.dir, "public-root")
        self.issuer = Pair(self.dir, "public-issuer", self.root)
        self.public = self.issue()
        self.flags = ["--tls-public-cert", str(self.public.cert), "--tls-public-key", str(self.public.key)]
        self.admin = self.certs.dir / "admin.crt", self.certs.dir / "admin.key"

    def issue(self, key="rsa:2048", days=30):
        names = "DNS:*.log.example,DNS:localhost"
        return Pair(self.dir, "public", self.issuer, names, key, days).with_chain(self.issuer)

    def shown(self, node, port, name, version=ssl.TLSVersion.TLSv1_3):
        """The serial number of the certificate that a client gets which asks for `name`."""
        context = self.certs.context("admin")
        context.load_verify_locations(self.root.cert)
        context.check_hostname, context.maximum_version = False, version
        with (contextlib.suppress(ssl.SSLCertVerificationError),
              socket.create_connection(address_of(node.ports, port), 30) as plain,
              context.wrap_socket(plain, server_hostname=name) as tls):
            return tls.getpeercert()["serialNumber"]
        return "not trusted"

    def test_only_clients_that_ask_for_its_names_get_it(self):
        node, serial = self.start(*self.flags), serial_of(self.public)
        for port in ("http", "grpc", "peer"):
            for name in ("a.log.example", "localhost", "other.example", None):
                for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                    self.assertEqual(self.shown(node, port, name, version) == serial,
                                     port != "peer" and name in ("a.log.example", "localhost"), (port, name))
        # Both certificates name localhost.
        named = "localhost:" + str(node.http_address[1])
        for ca in (self.root.cert, self.certs.dir / "ca.crt"):
            done = cairn("read", "--server", named, "--ca", ca, "--cert", self.admin[0], "--key", self.admin[1])
            self.assertEqual(done.returncode, 0, done)
        stranger = Pair(self.dir, "stranger", self.issuer, "DNS:admin").with_chain(self.issuer)
        self.assertIn(b"does not trust", cairn("read", "--server", named, "--retry", "0", "--ca", self.root.cert,
                                               "--cert", stranger.cert, "--key", stranger.key).stderr)
        self.assertIn(b"public certificate of n1",
                      self.run_as(node, self.certs.dir / "ca.crt", self.admin, "doctor").stdout)

    def test_a_client_that_trusts_only_the_public_ca_reaches_the_other_members(self):
        first = self.start(*self.flags)
        second = self.start(*self.flags, "--join", first.ports["peer"], node_id="n2")
        env = {"SSL_CERT_FILE": str(self.root.cert), "CAIRN_TOKEN": self.certs.token("admin")}

        def appends_at_the_leader():  # which advertises an IP address
            done = cairn("append", "--server", f"localhost:{second.http_address[1]}", env=env, input=b"1\n" * 20_000)
            self.assertEqual(done.returncode, 0, done)
            metrics = first.get("/metrics", name="admin").body
            return re.search(rb'cairn_http_requests_total\{.*"201".* [1-9]', metrics)
        wait_until(appends_at_the_leader, 60, first.output)

    def test_an_expired_one_does_not_keep_the_node_from_starting(self):
        self.issue("ec", days=0)
        node = self.start(*self.flags)
        wait_until(lambda: "public.crt: it has expired" in node.output(), 30, node.output)
        serial = serial_of(self.issue("ec"))
        wait_until(lambda: self.shown(node, "http", "localhost") == serial, 30, node.output)

    def test_it_is_renewed_and_a_bad_one_is_refused(self):
        node, first = self.start(*self.flags), serial_of(self.public)
        self.issue("ec", days=0)
        wait_until(lambda: "public.crt: it has expired" in node.output(), 30, node.output)
        self.assertEqual(self.shown(node, "http", "localhost"), first)
        serial = serial_of(self.issue("ec"))
        wait_until(lambda: self.shown(node, "grpc", "localhost") == serial, 30, node.output)
        self.certs.run("certs", "node", "n1", "--renew")
        node.wait_logged(audit="reloaded", reload="certificates")
        self.assertEqual(self.shown(node, "http", "localhost"), serial)
        for args, cause in ((self.flags[:2], "give both"), ([*self.flags[:3], str(self.root.key)], "not the key of")):
            with SecureNode(self.certs, "n2", args) as other:
                self.assertEqual(other.spawn().wait(60), 2)
                self.assertIn(cause, other.output())


class SavedFiles(CertificateCase):
    def test_nodes_and_clients_read_them_as_people_save_them(self):
        root = Pair(self.dir, "root")
        issuer = Pair(self.dir, "issuer", root)
        admin = Pair(self.dir, "admin", issuer, "DNS:admin").with_chain(issuer)
        own = Pair(self.dir, "n1", issuer, "URI:cairn://cairn/node/n1,IP:127.0.0.1")
        own.cert.write_bytes((issuer.cert.read_text().strip() + own.cert.read_text()).encode("utf-16"))
        own.key.write_bytes(b"\xef\xbb\xbf" + openssl("ec", "-in", own.key).replace(b"\n", b"\r\n"))
        node, files = self.start_with(own, root), [self.dir / name for name in ("a", "b", "c")]
        texts = [path.read_text() for path in (root.cert, admin.cert, admin.key)]
        forms = {"a mark and CRLF": lambda text: ("\ufeff" + text.replace("\n", "\r\n")).encode(),
                 "UTF-16": lambda text: text.encode("utf-16"), "CR": lambda text: text.replace("\n", "\r").encode(),
                 "indented": lambda text: textwrap.indent(text, "    ").encode(),
                 "one line": lambda text: text.replace("\n", " ").encode(),
                 "JSON": lambda text: json.dumps(text).encode(),
                 "with notes": lambda text: b"Bag Attributes\n    friendlyName: f\xfcr\n" + text.encode() + b"\n\nend"}
        for name, form in forms.items():
            for path, text in zip(files, texts, strict=True):
                path.write_bytes(form(text))
            done = self.run_as(node, files[0], files[1:], "read")
            self.assertEqual(done.returncode, 0, (name, done))
        files[0].write_bytes(openssl("x509", "-in", root.cert, "-outform", "DER"))
        files[1].write_text(texts[2] + texts[1])
        self.assertEqual(self.run_as(node, files[0], (files[1], files[1]), "read").returncode, 0)
        locked = openssl("pkey", "-in", admin.key, "-aes128", "-passout", "pass:1234").decode()
        for at, text, cause in ((0, "# " + texts[0], "expected certificates"), (1, texts[1][:-40], "2 is damaged"),
                                (2, locked, "password")):
            for path, good in zip(files, texts, strict=True):
                path.write_text(text if path == files[at] else good)
            self.assertIn(cause, self.run_as(node, files[0], files[1:], "read").stderr.decode())


if __name__ == "__main__":
    main()
