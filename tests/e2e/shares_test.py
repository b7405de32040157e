#!/usr/bin/env python3
"""With authentication, a subject can use nearly all of a limit, but not use it up for the others."""

import json
import socket

from harness.case import main, wait_until
from harness.http import Response
from harness.identity import key
from harness.rpc import RpcCase, api, grpc
from harness.secure import SecureCase

JSON = {"Content-Type": "application/json"}
EVENTS = {"Accept": "text/event-stream"}
RECORDS = "/v1/streams/default/records"


def read_response(client):
    status, headers = client.read_head()
    return Response(status, headers, client.read_body(status, headers))


class Shares(SecureCase, RpcCase):
    def begin(self, *args):
        for name in ("hog", "other"):
            self.certs.run("certs", "client", name)
            self.certs.add_to_policy(*(f"p, {name}, **, {action}" for action in ("append", "read", "manage")))
        self.node = self.start(*args)

    def http(self, name):
        return self.enterContext(self.node.client(60, name))

    def rpc(self, name):
        files = ["ca.crt", f"{name}.key", f"{name}.crt"]
        return self.connect(self.node,
                            grpc.ssl_channel_credentials(*((self.certs.dir / f).read_bytes() for f in files)))

    def assert_share(self, response, share):
        self.assertEqual((response.status, response.json().get("outcome")), (429, "rejected"), response)
        self.assertIn("retry-after", response.headers)
        self.assertIn(f"share of the {share}", response.json()["detail"])

    def assert_rpc_share(self, share, call, *arguments, **options):
        facts = self.refused("RESOURCE_EXHAUSTED", call, *arguments, **options)
        self.assertIn(f"share of the {share}", facts["detail"])

    def test_a_request_without_records_takes_no_keys(self):
        self.begin()
        conditions = [{"stream": f"s{n}", "expected_offset": 0} for n in range(100)]
        hog = self.http("hog")
        for n, (first, status) in enumerate(((0, 201), (7, 412))):
            body = {"appends": [{"stream": "default", "expected_offset": first, "records": []},
                                *({**one, "records": []} for one in conditions)]}
            answer = hog.request("POST", "/v1/append", {**JSON, **key(f"k{n}")}, json.dumps(body).encode())
            self.assertEqual(answer.status, status, answer)
        conditions[0]["idempotency_key"] = "rpc"
        self.rpc("hog").cairn.AppendMany(api.AppendManyRequest(appends=conditions), 60)
        self.assertEqual(hog.request("POST", RECORDS, {**JSON, **key("stores")}, b"1").status, 201)
        self.node.wait_metric('cairn_log_idempotency_keys{log="default"}', 1)

    def test_a_subject_that_may_only_read_takes_no_producers(self):
        self.certs.run("certs", "client", "reader")
        self.certs.add_to_policy("p, reader, **, read")
        self.begin()
        body = json.dumps({"appends": [{"stream": "default", "expected_offset": 0, "records": []}]}).encode()
        for n, name in enumerate(("reader", "reader", "hog")):
            producer = {"Cairn-Producer-Id": f"p{n}", "Cairn-Producer-Epoch": "0", "Cairn-Producer-Seq": "0"}
            self.assertEqual(self.http(name).request("POST", "/v1/append", {**JSON, **producer}, body).status, 201)
        self.node.wait_metric('cairn_log_producers{log="default"}', 1)

    def test_connections(self):
        self.begin("--max-connections", "20")
        held = [self.http("hog") for _ in range(18)]
        self.assertEqual([one.get(RECORDS).status for one in held], [200] * 18)
        self.assert_share(self.http("hog").request("POST", RECORDS, JSON, b"1"), "connections")
        self.assert_rpc_share("connections", self.rpc("hog").read)
        for _ in range(40):  # connections that never say whose they are
            self.enterContext(socket.create_connection(self.node.http_address, 60))
        other = self.http("other")
        self.assertEqual(other.request("POST", RECORDS, JSON, b"1").status, 201)
        self.assertEqual([one.get(RECORDS).status for one in held], [200] * 18)
        other.close()
        held.pop().close()
        wait_until(lambda: self.node.get(RECORDS, name="hog").status == 200, 60, "the place of a closed connection")

    def test_waiting_readers(self):
        self.begin("--waiting-readers-max", "10")
        held = [self.http("hog") for _ in range(9)]
        self.assertEqual([one.stream(RECORDS, EVENTS)[0] for one in held], [200] * 9)
        hog = self.http("hog")
        for target in (RECORDS + "?wait_ms=50", "/v1/log/records?wait_ms=50&prefix=none",
                       "/v1/stream/default?offset=now&live=long-poll", "/v1/stream/default?offset=now&live=sse"):
            self.assert_share(hog.get(target), "waiting readers")
        self.assert_rpc_share("waiting readers", self.rpc("hog").read, wait_ms=50)
        self.assertEqual(hog.get(RECORDS).status, 200)
        other = self.http("other")
        self.assertEqual(other.stream(RECORDS, EVENTS)[0], 200)
        for value in (b'"first"', b'"second"'):  # nobody is cut off between two records
            self.assertEqual(hog.request("POST", RECORDS, JSON, value).status, 201)
            for one in (*held, other):
                self.assertTrue(any(value in chunk for chunk in one.chunks()))
        for one in (other, held.pop()):
            one.close()
        wait_until(lambda: hog.get(RECORDS + "?wait_ms=50").status == 200, 60, "the place of a reader that left")

    def test_request_memory(self):
        self.begin()
        size = 16 * 2**20
        head = (f"POST {RECORDS} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
                f"Content-Length: {size}\r\n\r\n").encode()
        held = [self.http("hog") for _ in range(29)]  # 28.8 of them are 90% of 512 MiB
        for one in held:
            one.connect()
            one.socket.sendall(head + bytes(size - 1))
        self.assert_share(read_response(held.pop()), "bytes of request memory")
        record = b'"' + b"x" * (2**20 - 2) + b'"'
        self.assert_rpc_share("bytes of request memory", self.rpc("hog").append, *[record] * 15)
        self.assertEqual(self.rpc("other").append(*[record] * 15, timeout=60).count, 15)

    def test_the_write_queue(self):
        self.begin("--queued-appends-max", "10")
        hog = self.http("hog")
        hog.connect()
        hog.socket.sendall(f"POST {RECORDS} HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\n"
                           "Content-Length: 1\r\n\r\n1".encode() * 10)
        self.assertEqual([read_response(hog).status for _ in range(9)], [201] * 9)
        self.assert_share(read_response(hog), "appends in the write queue")
        self.assertEqual(hog.request("POST", RECORDS, JSON, b"1").status, 201)

    def test_streams_also_after_a_restart(self):
        self.begin()
        self.assertLess(self.http("admin").request("PUT", "/v1/limits", JSON, b'{"streams_max":21}').status, 300)
        hog = self.http("hog")
        self.assertEqual([hog.request("PUT", f"/v1/streams/s{n}", {}, b"").status for n in range(18)], [201] * 18)
        self.node.stop()
        self.node.start()
        hog = self.http("hog")
        for method, target, body in (("PUT", "/v1/streams/new", b""), ("POST", "/v1/streams/new/records", b"1"),
                                     ("PUT", "/v1/stream/new", b"")):
            self.assert_share(hog.request(method, target, JSON, body), "streams")
        self.assert_rpc_share("streams", self.rpc("hog").append, b"1", stream="new")
        self.assertEqual(hog.request("DELETE", "/v1/streams/s0").status, 204)
        self.assertEqual(hog.request("PUT", "/v1/streams/new", {}, b"").status, 201)
        self.assertEqual(self.http("other").request("PUT", "/v1/streams/own", {}, b"").status, 201)

    def test_the_cursors_of_a_stream(self):
        self.begin()
        hog, body = self.rpc("hog"), b'{"offset":0}'
        for first in range(0, 9000, 250):
            calls = [hog.cairn.SetCursor.future(api.Cursor(stream="default", name=f"c{n}"), 60)
                     for n in range(first, first + 250)]
            self.assertEqual([call.exception() for call in calls], [None] * 250)
        target = "/v1/streams/default/cursors/"
        self.assert_share(self.http("hog").request("PUT", target + "new", JSON, body), "cursors of this stream")
        self.assertLess(self.http("hog").request("PUT", target + "c0", JSON, body).status, 300)
        self.assertLess(self.http("other").request("PUT", target + "own", JSON, body).status, 300)


if __name__ == "__main__":
    main()
