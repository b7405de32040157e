#!/usr/bin/env python3
"""POST /v1/bulk: each item behaves like a POST /v1/append of its own."""

import base64
import concurrent.futures
import gzip
import json
import socket
import struct

from harness.access import Access, GuardedCluster
from harness.case import Case, main, wait_until
from harness.cluster import Cluster
from harness.node import STEADY_LEADER, Node
from harness.secure import SecureCase
from harness.streams import Streams, path

BULK = "/v1/bulk"
JSON = {"Content-Type": "application/json"}
MEMORY = "cairn_request_memory_bytes"


def part(stream, *values, **conditions):
    return {"stream": stream, "records": [{"value": value} for value in values], **conditions}


def item(*parts, **fields):
    return {"appends": parts, **fields}


def numbered(stream, count):
    return [item(part(stream, n), idempotency_key=f"k{n}") for n in range(count)]


def body_of(items):
    return json.dumps({"requests": items}).encode()


def bulk(api, items, query=""):
    return api.call("POST", BULK + query, {"requests": items}, 200)["results"]


def statuses(results):
    return [one["status"] for one in results]


def send_without_waiting(client, items):
    body = body_of(items)
    head = f"POST {BULK}?timeout_ms=60000 HTTP/1.1\r\nHost: {client.host}\r\nContent-Length: {len(body)}\r\n\r\n"
    client.connect()
    client.socket.sendall(head.encode() + body)


class OneNode(Case):
    def start(self, *args):
        self.node = self.enterContext(Node(self.dir / "n1", args=args)).start()
        return Streams(self.node)

    def test_an_item_fails_alone_and_with_the_answer_of_the_single_route(self):
        api = self.start()
        api.call("PUT", path("small"), {"max_record_bytes": 10}, 201)
        api.call("PATCH", "/v1/quotas", {"prefix": "full/", "bytes_max": 0}, 200)
        api.wait_for_quotas()
        half_valid = {"stream": "never", "records": [{"value": 1}, {"value_base64": "?"}]}
        failing = [(412, item(part("never", 1), part("small", 1, expected_offset=7))),
                   (412, item(part("small", 1, expected_stream_id=0))), (409, item(part("full/a", 1))),
                   (413, item(part("small", "x" * 20))), (400, item(part("no name", 1))),
                   (400, item(part("small", 1), half_valid)), (400, item(part("never", 1), part("never", 2))),
                   (400, item(part("never", 1), producer="p")), (400, item()), (400, {}), (400, {"appends": 1})]
        results = bulk(api, [one for n, (_, bad) in enumerate(failing) for one in (bad, item(part("s", n)))])
        self.node.wait_metric('cairn_log_append_failures_total{log="default",code="expected-offset-missed"}', 2)
        self.node.wait_metric('cairn_http_requests_total{method="POST",route="/v1/bulk",status="200"}', 1)
        for (status, bad), got in zip(failing, results[::2], strict=True):
            self.assertEqual(got, api.call("POST", "/v1/append", bad, status) | {"request_id": got["request_id"]})
        self.assertEqual([one["appends"][0]["offset"] for one in results[1::2]], list(range(len(failing))))
        self.assertEqual(api.log_by_stream(), {"s": list(range(len(failing)))})

    def test_a_key_means_the_same_on_every_route(self):
        api = self.start()
        for value, key in enumerate(("plain", '"quoted"')):
            first, again = bulk(api, [item(part("s", value), idempotency_key=key)] * 2)
            self.assertEqual((first["replayed"], again), (False, first | {"replayed": True}))
            self.assertEqual([api.append("s", value, Idempotency_Key=key)], first["appends"])
            self.assertEqual(api.append_many({"s": [value]}, Idempotency_Key=key)["appends"], first["appends"])
        receipt = api.append("s", 2, Idempotency_Key="alone")
        same, other = bulk(api, [item(part("s", value), idempotency_key="alone") for value in (2, 3)])
        self.assertEqual(same, {"status": 201, "replayed": True, "appends": [receipt]})
        self.assertEqual((other["code"], other["key_used"], other["offset"]), ("key-reused", "stored", 2))
        for retries, status in ((False, 412), (True, 201)):
            attempts = [item(part("s", 3, expected_offset=end), idempotency_key=str(retries), retry_conflicts=retries)
                        for end in (0, 3)]
            self.assertEqual(statuses(bulk(api, attempts)), [412, status])
        for refused in bulk(api, [item(part("s", 4), idempotency_key=key) for key in ("", "a b", "k" * 256, 1, None)]):
            self.assertEqual(refused["status"], 400)
            self.assertIn("idempotency_key", refused["detail"])
        self.assertEqual(api.values("s"), [0, 1, 2, 3])

    def test_a_malformed_or_oversized_request_runs_no_item(self):
        api, good = self.start(), item(part("s", 1))
        two, wide = body_of([good, item(part("s", "BAD"))]), item(*(part(f"w/{n}", 1) for n in range(500)))
        malformed = [b"", b"{}", b"[]", two[:-1], two[:-2], two + b"{}", two.replace(b'"BAD"', b"nope"),
                     two.replace(b'"BAD"', b"[}"), *map(body_of, ([], [good, 1], [good] * 1001, [good, wide, wide]))]
        headers = ("Idempotency-Key", "X-Idempotency-Key", "Cairn-Retry-Conflicts", "Cairn-Producer-Id",
                   "Cairn-Expected-Offset", "If-Match")
        for status, more, body in (*((400, {}, body) for body in malformed),
                                   *((400, {name: "0"}, two) for name in headers),
                                   (415, {"Content-Type": "text/plain"}, two),
                                   (413, {}, body_of([item(part("s", *[1] * 50_001))] * 2)),
                                   (413, {"Content-Encoding": "gzip"}, gzip.compress(two + b" " * 2**24))):
            got = api.http.request("POST", BULK, JSON | more, body)
            self.assertEqual((got.status, got.json().get("outcome")), (status, "rejected"), (more, body[:200]))
        self.assertEqual(api.log_by_stream(), {})
        largest = json.dumps({"requests": numbered("s", 1000)}, indent=1).encode()
        got = api.http.request("POST", BULK, JSON | {"Content-Encoding": "gzip"}, gzip.compress(largest))
        self.assertEqual(statuses(got.json()["results"]), [201] * 1000)
        self.assertEqual(api.values("s"), list(range(1000)))

    def test_a_full_queue_refuses_only_the_items_that_do_not_fit(self):
        api = self.start("--queued-appends-max", "8")
        results = bulk(api, numbered("s", 20))
        self.assertEqual({(one["status"], one.get("outcome"), "retry_after_ms" in one) for one in results},
                         {(201, None, False), (429, "rejected", True)})
        self.assertEqual(api.values("s"), [n for n, one in enumerate(results) if one["status"] == 201])
        wait_until(lambda: "an item of POST /v1/bulk was answered with 429" in self.node.output(), 60, self.node.output)

    def test_only_allowed_web_pages_may_use_it(self):
        api, origin = self.start("--cors-origin", "https://app.example"), "https://app.example"
        api.call("OPTIONS", BULK, None, 204, Origin=origin, Access_Control_Request_Method="POST")
        got = api.call("POST", BULK, {"requests": numbered("s", 1)}, Origin=origin)
        self.assertEqual((got.status, got.headers["access-control-allow-origin"]), (200, origin))
        api.call("POST", BULK, {"requests": numbered("s", 2)}, 403, Origin="https://other.example")
        self.assertEqual(api.values("s"), [0])

    def test_a_flag_turns_it_off(self):
        api = self.start("--bulk=false")
        refused = api.call("POST", BULK, {"requests": numbered("s", 1)}, 404)
        self.assertEqual(refused["outcome"], "rejected")
        self.assertIn("--bulk=false", refused["detail"])
        self.assertEqual(api.append_many({"s": [1]})["appends"][0]["offset"], 0)


class SeveralNodes(Case):
    def test_items_keep_their_order_through_a_follower_and_a_standby(self):
        cluster = self.enterContext(Cluster(self.dir, 2, STEADY_LEADER)).start()
        for node in (cluster.followers()[0], cluster.make_standby().start()):
            client = self.enterContext(node.client(60))
            items = [item(part(node.node_id, n, expected_offset=n)) for n in range(64)]
            for half in (items[:32], items[32:]):
                send_without_waiting(client, half)
            client.socket.shutdown(socket.SHUT_WR)  # a client that has stopped sending still gets its answers
            results = [one for _ in range(2) for one in json.loads(client.read_body(*client.read_head()))["results"]]
            self.assertEqual(statuses(results), [201] * 64)
            self.assertEqual(Streams(node).values(node.node_id), list(range(64)))

    def test_items_can_be_repeated_after_a_disconnect_or_a_timeout(self):
        cluster = self.enterContext(Cluster(self.dir, 2, STEADY_LEADER)).start()
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        api, items = Streams(leader), numbered("s", 40)
        follower.pause()
        with leader.client() as client:
            send_without_waiting(client, items[:20])
            leader.wait_metric(MEMORY, lambda held: held > 0)
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # sends a reset
        leader.wait_metric(MEMORY, 0)
        late = bulk(api, items[20:], "?timeout_ms=100")
        follower.resume()
        self.assertLessEqual({(one["status"], one["outcome"]) for one in late}, {(503, "rejected"), (504, "unknown")})
        wait_until(lambda: statuses(bulk(api, items)) == [201] * 40, 60, "all items are stored")
        self.assertCountEqual(api.values("s"), range(40))


class Permissions(SecureCase):
    def test_each_item_is_checked_and_audited_and_keys_are_private(self):
        self.certs.add_to_policy("p, a, mine, append")
        node = self.start()
        api = Access(node, self.certs.token("a"))
        results = bulk(api, [item(part("theirs", 0)), *numbered("mine", 2), item(part("mine", expected_offset=2))])
        self.assertEqual([(one["status"], one.get("action")) for one in results],
                         [(403, "append"), (201, None), (201, None), (403, "read")])
        node.wait_logged(audit="refused", subject="a", stream="theirs", request=f"POST {BULK}")
        self.assertEqual(api.append("mine", 1, Idempotency_Key="k1")["offset"], 1)
        self.assertFalse(bulk(Streams(node), numbered("mine", 1))[0]["replayed"])
        self.assertEqual(Streams(node).log_by_stream(), {"mine": [0, 1, 0]})

    def test_a_revocation_does_not_hide_the_results_of_running_items(self):
        self.certs.add_to_policy("p, a, s, append", "p, a, default, read")
        issued = self.certs.token("a")
        cluster = self.enterContext(GuardedCluster(self.dir, self.certs, 2, STEADY_LEADER)).start()
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        follower.pause()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(bulk, Access(leader, issued), numbered("s", 20), "?timeout_ms=50000")
            leader.wait_metric(MEMORY, lambda held: held > 0)
            claims = json.loads(base64.urlsafe_b64decode(issued.split(".")[1] + "=="))
            self.certs.add_to_policy(f"r, {claims['jti']}")
            # A waiting reader is refused by the periodic check that must pass over the bulk request.
            Access(leader, issued).get(path("default", "/records?wait_ms=50000"), 401)
            follower.resume()
            results = running.result()
        self.assertEqual(len(results), 20)
        self.assertLessEqual(set(statuses(results)), {201, 503, 504})


if __name__ == "__main__":
    main()
