"""HTTPS: certificates, their renewal, hostile handshakes, and nodes that would be open to everyone."""

import contextlib
import os
import resource
import shutil
import socket
import ssl
import subprocess
import time

from harness.case import main
from harness.http import Http, NotSent, Unknown
from harness.node import Node, cairn
from harness.secure import Certs, Https, SecureCase, bearer

RECORDS = "/v1/streams/default/records"
BYTES = "application/octet-stream"
EXPIRY = 'cairn_tls_expiry_timestamp_seconds{certificate="node"}'


class Tls(SecureCase):
    def test_large_and_pipelined_requests_with_both_versions(self):
        node = self.start()
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context, value = self.certs.context("admin"), os.urandom(900_000)
            context.minimum_version = context.maximum_version = version
            with Https(node.http_address, context) as client:
                place = client.request("POST", RECORDS, {"Content-Type": BYTES}, value).headers["location"]
                request = f"GET {place} HTTP/1.1\r\nHost: localhost\r\nAccept: {BYTES}\r\nX: {'x' * 700}\r\n\r\n"
                client.socket.sendall(request.encode() * 40)
                self.assertEqual(node.get("/readyz").status, 200)  # while the first client does not read
                for _ in range(40):
                    self.assertTrue(client.read_body(*client.read_head()) == value)
                self.assertFalse(client.socket.session.has_ticket)  # so there is no early data

    def test_bad_handshakes_fail(self):
        node = self.start("--tls-client-certs", "required")
        self.certs.issue("expired", "DNS:admin", days=0)
        for name in (None, "expired", Certs(self.dir / "other").dir / "admin"):
            self.assertRaises((NotSent, Unknown), node.get, "/livez", name=name)
        self.assertEqual(Http(node.http_address).get("/livez").status, 400)
        for version in ("-tls1", "-tls1_1"):
            done = subprocess.run(["openssl", "s_client", version, "-cipher", "ALL:@SECLEVEL=0", node.ports["http"]],
                                  input=b"", capture_output=True, timeout=30)
            self.assertIn(b"alert protocol version", done.stderr)
        node.wait_metric('cairn_http_refused_total{reason="tls-handshake"}', 6)

    def test_the_alternative_name_wins_over_the_common_name(self):
        node = self.start()
        self.certs.issue("admin", "URI:spiffe://example/app,DNS:admin")
        self.assertEqual(node.get(RECORDS, name="admin").json()["subject"], "spiffe://example/app")

    def test_client_certificates_can_be_turned_off(self):
        node = self.start("--tls-client-certs", "off")
        self.assertEqual(node.get(RECORDS, name="admin").status, 401)
        self.assertEqual(node.get(RECORDS, bearer(self.certs.token("admin"))).status, 200)

    def test_a_new_certificate_is_used_and_a_bad_pair_is_not(self):
        node = self.start()
        old = self.enterContext(node.client())
        old.connect()
        shutil.copy(self.certs.dir / "admin.key", self.certs.dir / "n1.key")
        node.wait_refusing("certificates")
        self.certs.run("certs", "node", "n1", "127.0.0.1", "--renew", "--expires", "1d")
        expiry = node.wait_metric(EXPIRY, lambda at: at < time.time() + 90_000)
        with node.client() as new:
            new.connect()
            self.assertEqual(ssl.cert_time_to_seconds(new.socket.getpeercert()["notAfter"]), expiry)
        node.wait_refusing("certificates", False)
        self.assertEqual(old.get(RECORDS).status, 200)

    def test_unfinished_handshakes_are_closed_and_others_served(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        node, out = self.start(), ssl.MemoryBIO()
        self.assertRaises(ssl.SSLWantReadError, self.certs.context().wrap_bio(ssl.MemoryBIO(), out).do_handshake)
        hello = out.read()
        crowd = [self.enterContext(socket.create_connection(node.http_address, 9)) for _ in range(1000)]
        for i, one in enumerate(crowd):
            one.sendall((b"", hello[:20], hello)[i % 3])
        self.assertEqual(node.get(RECORDS, name="admin").status, 200)
        for one in crowd:
            with contextlib.suppress(ConnectionResetError):  # a busy node closes it before reading the hello
                while one.recv(4096):
                    pass

    def test_a_handshake_does_not_time_out_while_it_waits_for_the_node(self):
        node, context = self.start(), self.certs.context("admin")
        clients = [self.enterContext(context.wrap_socket(socket.create_connection(node.http_address, 30),
                                                         server_hostname="localhost", do_handshake_on_connect=False))
                   for _ in range(20)]
        self.assertEqual(node.get(RECORDS, name="admin").status, 200)  # so the node has accepted the others
        node.pause()
        for one in clients:
            one.setblocking(False)
            self.assertRaises(ssl.SSLWantReadError, one.do_handshake)  # sends the hello
        time.sleep(5.5)  # longer than the timeout of a handshake
        node.resume()
        for one in clients:
            one.settimeout(30)
            one.do_handshake()
            one.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        self.assertEqual({one.recv(12) for one in clients}, {b"HTTP/1.1 200"})

    def test_a_node_does_not_start_unprotected_or_with_wrong_files(self):
        self.certs.run("certs", "node", "n1", "localhost")
        self.certs.issue("expired", "URI:cairn://cairn/node/n1", days=0)
        self.certs.issue("n2", "URI:cairn://cairn/node/n2")

        def tls(name, ca=self.certs):
            return [f"--tls-ca={ca.dir}/ca.crt", f"--tls-cert={self.certs.dir}/{name}.crt",
                    f"--tls-key={self.certs.dir}/{name}.key"]
        auth = [f"--auth-policy={self.certs.dir}/policy.csv", f"--auth-jwks={self.certs.dir}/jwks.json"]
        for args, named in (([], "--insecure"), (["--insecure=false"], "--insecure"), (tls("n1"), "--insecure"),
                            (auth, "--insecure"), (tls("n1")[1:], "--tls-ca"), (tls("n2") + auth, "n2.crt"),
                            (tls("expired") + auth, "expired.crt"), (tls("none") + auth, "none.crt"),
                            (tls("n1", Certs(self.dir / "other")) + auth, "other/ca.crt")):
            with Node(self.dir / "n1", args=args) as node:
                node.http = "0.0.0.0:0"
                self.assertEqual(node.spawn().wait(60), 2, args)
                self.assertIn(named, node.output())
        with Node(self.dir / "n1", args=tls("n1") + auth) as node:
            node.http = "0.0.0.0:0"
            node.spawn().wait_listening()

    def test_certs_keeps_keys_private_and_overwrites_nothing(self):
        before = {path: path.read_bytes() for path in self.certs.dir.iterdir()}
        self.assertEqual({path.stat().st_mode & 0o777 for path in before if path.suffix == ".key"}, {0o600})
        for words, code in {"init": 1, "client admin": 1, "client ca --renew": 2, "client ../x": 2, "node n1": 2,
                            "node n1 a,URI:cairn://cairn/node/n2": 2, "client x --expires 90": 2}.items():
            self.assertEqual(cairn("certs", *words.split(), "--dir", self.certs.dir).returncode, code, words)
        self.assertEqual({path: path.read_bytes() for path in self.certs.dir.iterdir()}, before)


if __name__ == "__main__":
    main()
