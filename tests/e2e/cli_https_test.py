#!/usr/bin/env python3
"""The command line, and so the client library, with a node that has TLS and authentication."""

import json
import socket
import subprocess

from harness.case import bin_dir, main, wait_until
from harness.http import Http
from harness.node import cairn, clean_environment
from harness.secure import SecureCase, bearer, openssl

STREAM = "/v1/streams/default"


class Credentials(SecureCase):
    def setUp(self):
        super().setUp()
        self.node = self.start()
        self.node.keep_address()

    def spawn(self, *arguments, **variables):
        environment = {**clean_environment(), "CAIRN_SERVER": self.node.http, "CAIRN_CA": "ca.crt", **variables}
        process = self.enterContext(subprocess.Popen(
            [bin_dir() / "cairn", "-q", *arguments], cwd=self.certs.dir, env=environment, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        return process

    def test_large_bodies_with_a_certificate_and_a_token_but_not_without(self):
        text = "".join(json.dumps(str(n) * 900_000) + "\n" for n in range(10)).encode()
        (self.certs.dir / "input").write_bytes(text)
        append = ("append", "--batch-bytes", "16000000", "input")
        self.assertEqual(self.spawn(*append).wait(60), 1)
        self.assertEqual(self.spawn(*append, CAIRN_CERT="admin.crt", CAIRN_KEY="n1.key").wait(60), 2)
        self.assertEqual(self.spawn(*append, CAIRN_CERT="admin.crt", CAIRN_KEY="admin.key").wait(60), 0)
        reader = self.spawn("read", "--format", "raw", CAIRN_TOKEN=self.certs.token("admin"))
        self.assertTrue(reader.communicate(timeout=60)[0] == text)

    def test_a_writer_outlives_its_token_and_its_connection(self):
        file = self.certs.dir / "token"
        old = self.certs.token("admin")
        file.write_text(old + "\n")
        writer = self.spawn("append", CAIRN_TOKEN_FILE="token")
        writer.stdin.write(b"1\n")
        writer.stdin.flush()
        wait_until(lambda: self.node.get(STREAM, bearer(old)).json()["next_offset"] == 1, 30, "the first record")
        self.assertEqual(self.node.stop(), 0)
        self.node.args += ["--auth-audience", "other"]
        self.node.start()
        self.assertEqual(self.node.get(STREAM, bearer(old)).status, 401)
        file.write_text(self.certs.token("admin", "--audience", "other"))
        writer.communicate(b"2\n", timeout=60)
        self.assertEqual(writer.returncode, 0)
        self.assertEqual(self.node.get(STREAM, name="admin").json()["next_offset"], 2)

    def test_a_writer_outlives_its_certificate(self):
        self.certs.add_to_policy("g, app, group:admins")
        self.certs.run("certs", "client", "app")
        wait_until(lambda: self.node.get(STREAM, name="app").status == 200, 30, "the policy")
        self.certs.run("certs", "client", "app", "--renew", "--expires", "8s")
        old = self.enterContext(self.node.client(name="app"))
        writer = self.spawn("append", CAIRN_CERT="app.crt", CAIRN_KEY="app.key")
        writer.stdin.write(b"1\n")
        writer.stdin.flush()
        wait_until(lambda: old.get(STREAM).json().get("next_offset") == 1, 30, "the first record")
        self.certs.run("certs", "client", "app", "--renew")
        wait_until(lambda: old.get(STREAM).status == 401, 30, "the end of the old certificate")
        writer.communicate(b"2\n", timeout=60)
        self.assertEqual(writer.returncode, 0)

    def test_a_token_travels_in_plain_text_only_on_request(self):
        for scheme in ("", "http://"):
            with socket.create_server(("127.0.0.1", 0)) as server:
                server.settimeout(30)
                self.spawn("-s", "%s%s:%d" % (scheme, *server.getsockname()), "read", CAIRN_CA="", CAIRN_TOKEN="secret")
                with server.accept()[0] as connection:
                    self.assertEqual(b"secret" in connection.recv(9999), bool(scheme))

    def test_plain_http_is_told_about_https(self):
        with Http(self.node.http_address) as plain:
            self.assertEqual(plain.get(STREAM).json()["code"], "https-required")
        self.assertIn(b"--ca", cairn("-s", self.node.http, "read").stderr)

    def test_a_renewed_certificate_keeps_its_hosts(self):
        self.certs.run("certs", "node", "n1", "::1", "--renew")
        self.certs.run("certs", "node", "n1", "--renew")
        text = openssl("x509", "-in", self.certs.dir / "n1.crt", "-noout", "-ext", "subjectAltName").decode()
        self.assertEqual([text.count(host) for host in ("localhost", "127.0.0.1", "0:0:1")], [1, 1, 1])


if __name__ == "__main__":
    main()
