#!/usr/bin/env python3
"""Durable Streams on one node: cases that the public conformance suite does not cover."""

import base64
import json
import random
import time

from harness.case import Case, long, main, wait_until
from harness.node import Node, cairn
from harness.secure import SecureCase, bearer
from harness.streams import Streams, path

JSON, TEXT, BYTES = "application/json", "text/plain", "application/octet-stream"


def data_of(events):
    """The data of each data event, as a browser would read it."""
    blocks = [block.split(b"\n") for block in events.split(b"\n\n")]
    return [b"\n".join(line[5:].removeprefix(b" ") for line in lines[1:])
            for lines in blocks if lines[0] == b"event: data"]


class Protocol(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1"))
        self.node.start()
        self.api = Streams(self.node)

    def call(self, method, name, status, body=None, kind=None, **fields):
        headers = {"Stream-" + field.replace("_", "-"): value for field, value in fields.items()}
        if kind:
            headers["Content-Type"] = kind
        response = self.api.http.request(method, "/v1/stream/" + name, headers, body)
        self.assertEqual(response.status, status, response)
        response.end = response.headers.get("stream-next-offset")
        return response

    def follow(self, name):
        client = self.enterContext(self.node.client())
        self.assertEqual(client.stream(f"/v1/stream/{name}?offset=now&live=sse")[0], 200)
        return client.chunks()

    def test_both_apis_show_the_same_stream_also_after_a_crash(self):
        name, values = "a/b/c/d/e/f/g/h/i", ['a,"]\\', [1, {"b": "}"}], None]
        self.call("PUT", name, 201, json.dumps(values, indent=1).encode(), JSON)
        self.api.append(name, [4])
        self.assertEqual(self.api.append(name, 5, 409, Content_Type=TEXT)["code"], "content-type-mismatch")
        self.call("POST", name, 204, Closed="TRUE")
        self.node.kill()
        self.node.start()
        self.api = Streams(self.node)
        refused = self.api.append(name, 5, 409)
        self.assertEqual((refused["code"], refused["outcome"]), ("stream-closed", "rejected"))
        self.assertEqual(self.api.values(name), [*values, [4]])
        self.assertEqual(self.call("GET", name.replace("/", "%2F"), 200).json(), [*values, [4]])
        self.assertLessEqual({"content_type": JSON, "closed": True}.items(), self.api.get(path(name)).items())

    def test_a_large_append_stays_one_for_readers_forks_and_retention_also_after_a_restore(self):
        values = [f"{number:1000}" for number in range(600)]
        body, start = json.dumps(values).encode(), self.call("PUT", "s", 201, kind=JSON).end
        ends = [self.call("POST", "s", 204, body, JSON).end for _ in range(2)]
        for words in (["backup"], ["restore", "--as", "r"]):
            cairn("-s", self.node.url, *words, self.dir / "backup", "--prefix", "s", check=True)
        self.call("POST", "s", 204, Closed="true")
        events = self.call("GET", f"s?offset={start}&live=sse", 200).body
        self.assertEqual([json.loads(data) for data in data_of(events)], [values, values])
        self.assertIn(ends[0].encode(), events)
        for name in "sr":
            fork = {"Forked_From": f"/v1/stream/{name}", "Fork_Offset": "-1"}
            self.call("PUT", f"fork-{name}", 400, Fork_Sub_Offset="601", **fork)
            self.call("PUT", f"fork-{name}", 201, Fork_Sub_Offset="600", **fork)
            self.assertEqual(self.call("GET", f"fork-{name}", 200).json(), values)
            self.api.call("PATCH", path(name), {"retention_bytes": 1000}, 200)
            self.assertEqual(self.api.values(name), values)

    def test_a_stream_without_a_type_is_read_as_record_objects(self):
        self.api.append_many({"s": [7, 8]})
        self.assertEqual(self.call("GET", "s", 200).json(), self.api.get(path("s", "/records"))["records"])
        self.call("POST", "s", 409, b"1", JSON)
        self.call("PUT", "fork", 409, Forked_From="/v1/stream/s")

    def test_offsets_survive_forks_but_not_trims_or_deletion(self):
        ends = [self.call("PUT", "s", 201, kind=TEXT).end]
        ends += [self.call("POST", "s", 204, text, TEXT).end for text in (b"a", b"b", b"c")]
        self.api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        self.assertEqual(self.call("PUT", "f", 201, Forked_From="/v1/stream/s", Fork_Offset=ends[2]).end, ends[2])
        self.call("POST", "f", 204, b"x", TEXT)
        self.assertEqual([self.call("GET", f"f?offset={at}", 200).body for at in (-1, ends[2])], [b"bx", b"x"])
        for target in (f"s?offset={ends[0]}", f"f?offset={ends[0]}", f"f?offset={ends[3]}"):
            self.call("GET", target, 410)
        for name in "fs":
            self.call("DELETE", name, 204)
        self.call("PUT", "s", 201, b"new", TEXT)
        self.call("GET", f"s?offset={ends[1]}", 410)

    def test_large_bodies_arrive_whole_in_pages_events_and_forks(self):
        numbers = list(range(90_000))
        for name, kind, body, decode in [("b", BYTES, random.Random(1).randbytes(3_000_001), base64.b64decode),
                                         ("t", TEXT, " €€\n\n  x".encode() * 200_000, bytes),
                                         ("j", JSON, json.dumps(numbers, separators=",:").encode(), bytes)]:
            self.call("PUT", name, 201, body, kind, Closed="true")
            self.call("PUT", name + "2", 201, Forked_From="/v1/stream/" + name)
            self.assertTrue(self.call("GET", name + "2", 200).body == body, name)
            events = self.call("GET", name + "?offset=-1&live=sse", 200).body
            self.assertTrue(b"".join(map(decode, data_of(events))) == body, name)
        self.assertEqual("".join(self.api.values("t")).count("€"), 400_000)

    def test_pages_forks_and_messages_have_limits(self):
        self.call("PUT", "s", 201, bytes(10 << 20))
        self.call("POST", "s", 204, bytes(10 << 20), BYTES, Closed="true")
        first = self.call("GET", "s", 200)
        self.assertFalse({"stream-up-to-date", "stream-closed"} & first.headers.keys())
        rest = self.call("GET", f"s?offset={first.end}", 200)
        self.assertEqual((len(first.body + rest.body), rest.headers["stream-closed"]), (20 << 20, "true"))
        for _ in range(5):  # more than fit in memory together
            self.call("PUT", "f", 413, Forked_From="/v1/stream/s")
        self.call("PUT", "f", 413, json.dumps([1, "x" * (1 << 20)]).encode(), JSON)
        self.call("HEAD", "f", 404)

    def test_a_waiting_reader_keeps_a_stream_alive(self):
        self.call("PUT", "read", 201, TTL=3)
        self.follow("read")
        self.call("PUT", "idle", 201, TTL=4)
        wait_until(lambda: self.api.call("GET", path("idle")).status == 404, 30, "the idle stream expires")
        self.call("HEAD", "read", 200)

    @long
    def test_a_pause_of_the_leader_does_not_use_up_a_ttl(self):
        self.call("PUT", "s", 201, TTL=2)
        self.node.pause()
        end = time.monotonic() + 4
        wait_until(lambda: time.monotonic() > end, 30, "the TTL and its grace period pass")
        self.node.resume()
        for n in range(3):  # an expiry would be committed before these
            self.api.append("other", n)
        self.call("GET", "s", 200)
        wait_until(lambda: self.api.call("GET", path("s")).status == 404, 30, "the stream expires")

    def test_a_fork_takes_the_offsets_of_its_ancestors_and_of_no_other_stream(self):
        stale = self.call("PUT", "c", 201, b"[0]", JSON).end
        self.call("DELETE", "c", 204)
        self.call("GET", f"c?offset={stale}", 404)
        inherited = self.call("PUT", "a", 201, b"[1]", JSON).end
        self.call("PUT", "b", 201, b"[2]", JSON, Forked_From="/v1/stream/a")
        self.call("PUT", "c", 201, b"[3]", JSON, Forked_From="/v1/stream/b")
        for source in "ba":
            self.assertEqual(self.call("GET", f"c?offset={inherited}", 200).json(), [2, 3])
            self.call("GET", f"c?offset={stale}", 410)
            self.call("DELETE", source, 204)
        self.call("PUT", "d", 409, Forked_From="/v1/stream/c", Fork_Offset=stale)

    def test_many_small_records_enlarge_neither_a_page_nor_a_fork(self):
        self.call("PUT", "s", 201, kind=JSON)
        for messages in [["x" * 1_000_000] * 10] * 2 + [[1] * 100_000]:
            self.call("POST", "s", 204, json.dumps(messages).encode(), JSON)
        self.assertLess(len(self.call("GET", "s", 200).body), 16 << 20)
        self.api.call("POST", path("s", "/trim"), {"before_offset": 19}, 200)
        self.call("PUT", "f", 413, Forked_From="/v1/stream/s")

    def test_a_delete_with_a_condition_is_refused(self):
        self.call("PUT", "s", 201)
        self.assertEqual(self.api.http.request("DELETE", "/v1/stream/s", {"Cairn-Expected-Offset": 7}).status, 400)
        self.call("HEAD", "s", 200)

    def test_both_apis_show_when_a_stream_will_be_deleted(self):
        self.call("PUT", "s", 201, TTL=3600)
        for expire_ms, shown in {0: "3600", 600_000: "600", 86_400_000: "3600"}.items():
            self.api.call("PATCH", path("s"), {"expire_ms": expire_ms}, 200)
            self.assertEqual(self.call("HEAD", "s", 200).headers["stream-ttl"], shown)
            self.assertEqual(self.api.get(path("s"))["ttl_ms"], 3_600_000)
        self.call("PUT", "t", 201, Expires_At="2200-01-01T01:00:00+01:00")
        self.assertEqual(self.api.get(path("t"))["expires"], "2200-01-01T00:00:00.000Z")

    def test_a_refused_origin_is_logged(self):
        self.assertEqual(self.api.http.request("GET", "/v1/stream/s", {"Origin": "http://a.test"}).status, 403)
        wait_until(lambda: "origin-not-allowed" in self.node.output(), 30, "the line")

    def test_events_end_properly_when_the_stream_or_the_node_goes(self):
        for end in (lambda: self.call("DELETE", "s", 204), lambda: self.assertEqual(self.node.stop(), 0)):
            self.call("PUT", "s", 201)
            chunks = self.follow("s")
            end()
            self.assertNotIn(b"streamClosed", b"".join(chunks))

    def test_a_stream_cannot_run_as_a_page_of_the_node(self):
        self.call("PUT", "s", 201, b"<script>alert(1)</script>", "text/html")
        self.assertIn("sandbox", self.call("GET", "s", 200).headers["content-security-policy"])


class Permissions(SecureCase):
    def test_a_fork_needs_to_read_its_source_and_responses_are_private(self):
        self.certs.add_to_policy("p, a, a/**, manage", "p, a, a/open, read")
        client, token = self.enterContext(self.start().client(name=None)), bearer(self.certs.token("a"))
        for source, status in {"/v1/stream/a/secret": 403, "/v1/stream/a/open": 201}.items():
            self.assertRegex(client.request("PUT", source, token).headers["location"], "^https://")
            fork = client.request("PUT", "/v1/stream/a/fork", {**token, "Stream-Forked-From": source})
            self.assertEqual(fork.status, status)
        self.assertIn("private", client.get("/v1/stream/a/open", token).headers["cache-control"])

    def test_a_reader_cannot_hold_a_name_and_a_manager_cannot_append(self):
        self.certs.add_to_policy("p, a, a/**, manage", "p, a, news, read", "p, b, news, manage")
        client = self.enterContext(self.start().client(name=None))
        a, b = (bearer(self.certs.token(subject)) for subject in "ab")
        self.assertEqual(client.request("PUT", "/v1/stream/news", b, b"data").status, 403)
        self.assertEqual(client.request("PUT", "/v1/stream/news", b).status, 201)
        fork = client.request("PUT", "/v1/stream/a/fork", {**a, "Stream-Forked-From": "/v1/stream/news"})
        self.assertEqual(fork.status, 403)


if __name__ == "__main__":
    main()
