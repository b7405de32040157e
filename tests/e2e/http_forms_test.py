#!/usr/bin/env python3
"""What people and programs send without having read the manual: CloudEvents, and guessed paths and parameters."""

from harness.case import Case, main
from harness.node import Node
from harness.streams import Streams

RECORDS = "/v1/streams/s/records"
EVENT = {"ce-specversion": "1.0", "ce-type": "order.paid", "ce-id": "7", "ce-source": "/shop"}
JSON = {"Content-Type": "application/json"}


class Forms(Case):
    def setUp(self):
        super().setUp()
        self.api = Streams(self.enterContext(Node(self.dir / "n1")).start())

    def stored(self, headers, body):
        answer = self.api.http.request("POST", RECORDS, headers, body)
        self.assertEqual(answer.status, 201, answer)
        return self.api.get(answer.headers["location"])

    def test_a_cloud_event_keeps_its_attributes(self):
        record = self.stored({**EVENT, **JSON}, b'{"a":1}')
        self.assertEqual((record["headers"], record["value"]), (EVENT, {"a": 1}))
        self.assertEqual(len(self.api.get(f"{RECORDS}?where=header.ce-type=order.paid")["records"]), 1)
        for sent, meant in (("Euro%20%e2%82%AC", "Euro €"), (r'"a \"b\" %2541"', 'a "b" %41'), ("100%", "100%")):
            self.assertEqual(self.stored({"Ce-Subject": sent}, b"1")["headers"], {"ce-subject": meant})
        self.assertEqual(self.stored({"ce-id": "7", "Cairn-Header-ce-id": "8"}, b"1")["headers"], {"ce-id": "8"})
        # Its data may be of any type, or missing.
        record = self.stored({**EVENT, "Content-Type": "application/xml"}, b"<a/>")
        self.assertEqual((record["headers"], record["value_base64"]),
                         ({**EVENT, "content-type": "application/xml"}, "PGEvPg=="))
        self.assertEqual(self.stored(EVENT, b"")["headers"], EVENT)
        self.assertEqual(self.stored({**EVENT, **JSON}, b"")["value_base64"], "")
        # In structured mode, the body has them.
        self.assertNotIn("headers", self.stored({**EVENT, "Content-Type": "application/cloudevents+json"}, b"{}"))
        # What is no valid event is stored all the same.
        self.assertEqual(self.stored({"ce-id": "%C0%A0"}, b"1")["headers"], {"ce-id": "%C0%A0"})
        self.assertEqual(self.stored({"ce-id": "1", "CE-ID": "2"}, b"1")["headers"], {"ce-id": "1,2"})
        self.assertNotIn("headers", self.stored({**EVENT, "Content-Type": "application/x-ndjson"}, b"1\n2"))

    def test_a_guess_is_accepted_or_told_the_right_form(self):
        self.api.append_many({"s": list(range(7))})
        self.assertEqual([one["value"] for one in self.api.get(f"{RECORDS}?offset=5")["records"]], [5, 6])
        self.assertIn("/readyz", self.api.get("/healthz")["detail"])
        for request, status, advice in (
                (f"GET {RECORDS}?offset=5&from=1", 400, "from=OFFSET"), (f"GET {RECORDS}?offset=-1", 400, "from="),
                ("GET /v1/log/records?offset=5", 400, "from=POSITION"), (f"GET {RECORDS}?since=1h", 400, "from_time"),
                (f"GET {RECORDS}?wait=5", 400, "mean wait_ms"), (f"GET {RECORDS}?wait_ms=5s", 400, "milliseconds"),
                (f"GET {RECORDS}?from=2026-01-01T00:00:00Z", 400, "from_time"), (f"GET {RECORDS}?zzz", 400, "limit"),
                (f"GET {RECORDS}?follow=true", 400, "text/event-stream"), (f"GET {RECORDS}/last", 400, "from=-1"),
                ("GET /v1/log/records?topic=t", 400, "prefix=TOPIC~"), ("GET /v1/streams?prefx=a", 400, "mean prefix"),
                ("GET /v1/streams?offset=100", 400, "after"), ("GET /v1/streams/s?from=0", 400, "/records"),
                (f"POST {RECORDS}?key=a", 400, "Cairn-Key"), ("GET /livez?a", 400, "takes none"),
                ("GET /health", 404, "/readyz"), ("GET /v1/topics/t", 404, "prefix=TOPIC~"),
                ("GET /v1/nodes", 404, "/v1/cluster"), ("POST /v1/subscriptions/a/nack", 404, "retry"),
                ("POST /v1/streams", 405, "PUT /v1/streams/"), (f"DELETE {RECORDS}/0", 405, "/trim"),
                ("GET /v1/cluster/members", 405, "GET /v1/cluster ")):
            with self.subTest(request):
                method, target = request.split()
                self.assertIn(advice, self.api.call(method, target, {} if method == "POST" else None, status)["detail"])
        self.assertIn("Idempotency-Key,", self.api.append("s", 1, 400, Cairn_Idempotency="k")["detail"])
        self.assertIn("expected_offset", self.api.append_many({"s": [1]}, 400, Cairn_Expected_Offset="0")["detail"])


if __name__ == "__main__":
    main()
