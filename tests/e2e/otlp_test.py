#!/usr/bin/env python3
"""The trace exporter and a scripted collector: headers, TLS, retries and partial success."""

import collections
import gzip
import http.server
import json
import os
import re
import ssl
import threading

from harness.case import Case, main, wait_until
from harness.node import Node, sample_value
from harness.secure import Certs

Request = collections.namedtuple("Request", "headers body")
JSON = {"Content-Type": "application/json"}
DISCONNECT, HANG = "disconnect", "hang"
SPANS = 2  # of an append that fails


class Collector(http.server.BaseHTTPRequestHandler):
    """Gives the answers of its script, and then 200."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server.requests.append(Request(self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        answer = self.server.script.pop(0) if self.server.script else (200, JSON, b'{"partialSuccess":{}}')
        if answer == HANG:
            self.rfile.read()
        if answer in (DISCONNECT, HANG):
            self.close_connection = True
            return
        status, headers, body = answer
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def partial(**members):
    return 200, JSON, json.dumps({"partialSuccess": members}).encode()


class Exporter(Case):
    def setUp(self):
        super().setUp()
        self.collector = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector, False))
        self.collector.server_bind()  # it refuses connections until it listens
        self.script, self.requests = self.collector.script, self.collector.requests = [], []
        self.address = f"127.0.0.1:{self.collector.server_address[1]}"
        self.traces = self.nodes = 0

    def listen(self):
        self.collector.server_activate()
        threading.Thread(target=self.collector.serve_forever, args=[0.05]).start()
        self.addCleanup(self.collector.shutdown)

    def start(self, scheme="http", **variables):
        env = {name: "" for name in os.environ if name.startswith("OTEL_")}
        env |= {f"OTEL_EXPORTER_OTLP_{name}": str(value) for name, value in variables.items()}
        flags = ["--trace-endpoint", f"{scheme}://{self.address}"] if scheme else []
        self.nodes += 1
        node = Node(self.dir / f"n{self.nodes}", args=flags, env=env)
        self.node = self.enterContext(node).start()

    def append(self):
        """It fails, so that the number of its spans does not depend on the leader's speed."""
        self.traces += 1
        headers = {**JSON, "Cairn-Expected-Offset": "7", "traceparent": f"00-{self.traces:032x}-{1:016x}-01"}
        with self.node.client() as client:
            self.assertEqual(client.request("POST", "/v1/streams/default/records", headers, b"1").status, 412)

    def counts(self):
        with self.node.client() as client:
            page = client.get("/metrics").body.decode()
        return collections.Counter({word: sample_value(page, f'cairn_traces_total{{result="{word}"}}') or 0
                                    for word in ("exported", "partial", "failed")})

    def outcome(self, *script):
        """What becomes of one trace, and how many requests that takes."""
        before, requests = self.counts(), len(self.requests)
        self.script += script
        self.append()
        [word] = wait_until(lambda: self.counts() - before, 60, self.node.output)
        return word, len(self.requests) - requests

    def logged(self, pattern):
        return wait_until(lambda: re.search(pattern, self.node.output()), 60, self.node.output)

    def test_variables_alone_export_nothing(self):
        self.listen()
        self.start(None, ENDPOINT=f"http://{self.address}", TRACES_ENDPOINT=f"http://{self.address}", HEADERS="a=1")
        self.append()
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(self.requests, [])

    def test_headers_are_sent_and_never_logged(self):
        self.listen()
        self.start(HEADERS="other=1",
                   TRACES_HEADERS="Authorization=Bearer%20SECRET+1==, x-team = a%2Cb,X-Key: SECRET2\n")
        self.assertEqual(self.outcome((401, JSON, b'{"message":"unknown key SECRET+1=="}')), ("failed", 1))
        headers = self.requests[0].headers
        self.assertEqual([headers[name] for name in ("Authorization", "x-team", "other", "Content-Type")],
                         ["Bearer SECRET+1==", "a,b", None, "application/json"])
        self.assertRegex(headers["User-Agent"], r"^Cairn-OTLP-Exporter-Cpp/\d+\.\d+\.\d+$")
        self.logged("entry 3 of OTEL_EXPORTER_OTLP_TRACES_HEADERS")
        self.logged("401 .unknown key")
        self.assertNotIn("SECRET", self.node.output())

    def test_gzip_and_a_user_agent_of_ones_own(self):
        self.listen()
        self.start(COMPRESSION="gzip", HEADERS="user-agent=ours")
        self.assertEqual(self.outcome(), ("exported", 1))
        headers, body = self.requests[0]
        self.assertEqual((headers["Content-Encoding"], headers.get_all("User-Agent")), ("gzip", ["ours"]))
        self.assertEqual(len(json.loads(gzip.decompress(body))["resourceSpans"][0]["scopeSpans"][0]["spans"]), SPANS)

    def test_tls_with_a_private_ca_and_a_client_certificate(self):
        certs = Certs(self.dir / "certs")
        certs.issue("collector", "IP:127.0.0.1")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certs.dir / "ca.crt")
        context.load_cert_chain(certs.dir / "collector.crt", certs.dir / "collector.key")
        context.verify_mode = ssl.CERT_REQUIRED
        self.collector.socket = context.wrap_socket(self.collector.socket, server_side=True)
        self.listen()
        client = {"CLIENT_CERTIFICATE": certs.dir / "admin.crt", "CLIENT_KEY": certs.dir / "admin.key"}
        self.start("https", **client)
        self.assertEqual(self.outcome(), ("failed", 0))
        self.start("https", CERTIFICATE=certs.dir / "ca.crt", **client)
        self.assertEqual(self.outcome(), ("exported", 1))

    def test_four_statuses_are_retried_and_no_other(self):
        self.listen()
        self.start()
        for status in (429, 502, 503, 504):
            self.assertEqual(self.outcome((status, {}, b"")), ("exported", 2), status)
            self.assertEqual(self.requests[-2].body, self.requests[-1].body)
        for status in (307, 400, 408, 500):
            headers = {"Retry-After": "0", "Location": f"http://{self.address}/elsewhere"}
            self.assertEqual(self.outcome((status, headers, b"")), ("failed", 1), status)

    def test_connections_that_are_refused_or_closed_are_retried(self):
        self.start()
        self.script.append(DISCONNECT)
        self.append()
        self.logged("retry_ms=")
        self.listen()
        wait_until(lambda: self.counts()["exported"], 60, self.node.output)
        self.assertEqual([request.body for request in self.requests], 2 * [self.requests[0].body])

    def test_a_request_that_takes_too_long_is_retried(self):
        self.listen()
        self.start(TIMEOUT=1000)
        word, requests = self.outcome(HANG)
        self.assertEqual(word, "exported")
        self.assertGreaterEqual(requests, 2)

    def test_delays_grow_and_retry_after_holds_even_at_a_stop(self):
        self.listen()
        self.start()
        date = {"Date": "Sun, 06 Nov 1994 08:00:00 GMT", "Retry-After": "Sun, 06 Nov 1994 09:00:00 GMT"}
        self.script += [(503, {"Retry-After": "0"}, b""), (503, {"Retry-After": "soon"}, b""), (429, date, b"")]
        self.append()
        self.logged("retry_ms=3600000")
        first, second, _ = map(int, re.findall(r"retry_ms=(\d+)", self.node.output()))
        self.assertTrue(250 <= first <= 500 <= second <= 1000, (first, second))
        self.append()
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(len(self.requests), 3)

    def test_a_partial_success_is_counted_and_logged_as_text_but_not_retried(self):
        self.listen()
        self.start()
        protobuf = 200, {"Content-Type": "application/x-protobuf"}, b"\x0a\x0a\x08\x01\x12\x06binary"
        for answer, word, rejected, logged in (
                (partial(rejectedSpans="1", errorMessage="too {old}\n\x1b[2J"), "partial", 1,
                 r"1 of 2 .*too \{old\}\?\?"),
                (protobuf, "partial", 2, "1 of 2 .*binary"),
                (partial(rejectedSpans=1000), "failed", 2 + SPANS, "1000 of 2"),
                (partial(errorMessage="deprecated"), "exported", 2 + SPANS, "accepted all .*deprecated")):
            self.assertEqual(self.outcome(answer), (word, 1))
            self.node.wait_metric("cairn_trace_spans_rejected_total", rejected)
            self.logged(logged)


if __name__ == "__main__":
    main()
