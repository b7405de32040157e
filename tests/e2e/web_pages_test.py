#!/usr/bin/env python3
"""Requests with the headers that browsers send: which origins and host names a node accepts."""

import json

from harness.case import Case, main
from harness.http import Http
from harness.node import Node
from harness.workload import RECORDS

APP = "https://app.example:8443"
TEXT = {"Content-Type": "text/plain"}


class WebPages(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(
            Node(self.dir / "n1", args=["--cors-origin", APP, "--cors-origin", "http://localhost:5173",
                                        "--allowed-hosts", "log.example"]).start())

    def ask(self, method, target, headers=None, body=None, host=None):
        with Http(self.node.http_address) as client:
            if host is not None:
                client.host = host
            return client.request(method, target, headers, body)

    def stored(self):
        return self.ask("GET", "/v1/streams/default").json()["next_offset"]

    def test_a_page_of_another_origin_stores_and_sees_nothing(self):
        proglog = json.dumps({"record": {"value": "eA=="}}).encode()
        for headers in ({"Origin": "http://evil.example"}, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"}):
            with self.subTest(headers=headers):
                for method, target, body in (("POST", RECORDS, b"x"), ("POST", "/", proglog), ("GET", RECORDS, None)):
                    answer = self.ask(method, target, {**TEXT, **headers}, body)
                    self.assertEqual((answer.status, answer.json()["code"]), (403, "origin-not-allowed"))
                    self.assertNotIn("access-control-allow-origin", answer.headers)
        self.assertEqual(self.stored(), 0)

    def test_a_page_that_is_allowed_works_as_usual(self):
        asked = self.ask("OPTIONS", RECORDS, {"Origin": APP, "Access-Control-Request-Method": "POST",
                                              "Access-Control-Request-Headers": "content-type"})
        self.assertEqual((asked.status, asked.headers["access-control-allow-headers"]), (204, "content-type"))
        for origin in (APP, "http://localhost:5173", self.node.url, self.node.url.replace("127.0.0.1", "localhost")):
            with self.subTest(origin=origin):
                answer = self.ask("POST", RECORDS, {**TEXT, "Origin": origin}, b"x")
                self.assertEqual(answer.status, 201)
                if origin != self.node.url:
                    self.assertEqual(answer.headers["access-control-allow-origin"], origin)
                    self.assertIn("Location", answer.headers["access-control-expose-headers"])

    def test_a_name_that_is_not_the_nodes_is_refused(self):
        for host in ("evil.example", f"evil.example:{self.node.http_address[1]}", "127.0.0.1.evil.example"):
            with self.subTest(host=host):
                answer = self.ask("POST", RECORDS, {**TEXT, "Origin": f"http://{host}"}, b"x", host=host)
                self.assertEqual((answer.status, answer.json()["code"]), (403, "host-not-allowed"))
                self.assertEqual(self.ask("GET", RECORDS, host=host).status, 403)
        self.assertEqual(self.stored(), 0)
        for host in ("localhost", "log.example:443", "[::1]", "10.0.0.7:8080"):
            self.assertEqual(self.ask("GET", RECORDS, host=host).status, 200, host)


if __name__ == "__main__":
    main()
