#!/usr/bin/env python3
"""Webhooks on one node. Every URL is that of a receiver of this test."""

import base64
import json
import os
import ssl
import subprocess
import threading
import unittest

from harness.case import REPOSITORY, Case, long, main, wait_until
from harness.node import Node, cairn, have
from harness.provider import Pair
from harness.receiver import PATIENCE_S, Receiver, Request, in_turn, wait_subscription
from harness.secure import SecureCase, bearer
from harness.streams import Streams, path

VERIFIER = REPOSITORY / "tests/webhooks"
KEY = "5f1d7c0e9b3a48d2a6c4e8f01b7d3952"


class WebhookCase(Case):
    def start(self, *args, allow="127.0.0.1", key=KEY, env=None):
        self.key_file = self.dir / "key"
        if key:
            self.key_file.write_text(key + "\n")
            args = (*args, "--webhook-key-file", str(self.key_file))
        args = (*args, "--webhook-allow", allow) if allow else args
        self.node = self.enterContext(Node(self.dir / "n1", args=args, env=env)).start()
        self.api = Streams(self.node)

    def restart(self, *args, **options):
        self.assertEqual(self.node.stop(), 0)
        self.start(*args, **options)

    def receiver(self, *answers):
        return self.enterContext(Receiver(in_turn(*answers))).start()

    def subscribe(self, receiver, name="s", status=201, webhook=None, **settings):
        settings = {"prefix": f"{name}/", "retry_ms": 10, "webhook": {"url": receiver.url, **(webhook or {})},
                    **settings}
        return self.api.call("PUT", f"/v1/subscriptions/{name}", settings, status)

    def change(self, status=200, **settings):
        return self.api.call("PATCH", "/v1/subscriptions/s", settings, status)

    def wait(self, name="s", **counts):
        return wait_subscription(self.api, name, lambda about: counts.items() <= about.items())

    def wait_error(self, part):
        return wait_subscription(self.api, "s", lambda about: part in (about.get("last_error") or ""))


class Deliveries(WebhookCase):
    def setUp(self):
        super().setUp()
        self.start()

    @unittest.skipUnless(have("node") and (VERIFIER / "node_modules").exists(), "run scripts/test")
    def test_the_standard_library_accepts_each_signature_and_no_other(self):
        receiver = self.receiver()
        secret, other = (self.subscribe(receiver, name)["secret"] for name in ("s", "other"))
        records = [{"value": {"a": "é\n\U0001f600"}, "key": "k", "headers": {"h": "v"}}, {"value_base64": "AP8="}]
        self.api.call("POST", "/v1/append", {"appends": [{"stream": "s/1", "records": records}]}, 201)
        first, second = receiver.wait(2)
        cases = [(secret, first, first.body), (secret, second, second.body), (other, first, first.body),
                 (secret, first, second.body)]
        text = json.dumps([{"secret": s, "headers": one.headers, "body": body.decode()} for s, one, body in cases])
        printed = subprocess.run(["node", VERIFIER / "verify.mjs"], input=text.encode(), stdout=subprocess.PIPE,
                                 check=True).stdout
        stored = self.api.get(path("s/1", "/records?from=0"))["records"]
        self.assertEqual(json.loads(printed), [{"subscription": "s", "stream": "s/1", "attempt": 1, **record}
                                               for record in stored] + ["WebhookVerificationError"] * 2)
        self.assertEqual(first.headers["content-type"], "application/json")
        self.assertEqual(first.port, second.port)

    def test_failures_keep_the_id_and_end_as_a_dead_letter(self):
        elsewhere = self.receiver()
        receiver = self.receiver(None, 500, (307, {"Location": elsewhere.url}), (200, {"X": "x" * 70_000}), 404)
        about = self.subscribe(receiver, max_attempts=5, dead_letter="dead")
        self.api.append_many({"s/1": ["poison", "next"]})
        self.wait(dead=1, done=1)
        self.assertEqual(receiver.seen(), [("s/1", 0, n) for n in range(1, 6)] + [("s/1", 1, 1)])
        self.assertEqual(len({one.id for one in receiver.requests[:5]}), 1)
        self.assertRegex(receiver.requests[5].id, rf"^{about['id']}_\d+_1$")
        [letter] = self.api.get(path("dead", "/records?from=0"))["records"]
        self.assertEqual(letter["value"], "poison")
        self.assertIn("404", letter["headers"]["dead-error"])
        self.assertEqual(elsewhere.requests, [])
        for result, count in (("retry", 5), ("done", 1), ("unavailable", 0)):
            self.node.wait_metric(f'cairn_webhook_requests_total{{result="{result}"}}', count)

    def test_an_outage_uses_no_attempt(self):
        receiver = self.enterContext(Receiver(in_turn(429, 502, 503, 504)))
        self.subscribe(receiver, max_attempts=1, retry_max_ms=10)
        self.api.append("s/1", 1)
        self.wait_error(receiver.host)
        receiver.start()
        self.wait(done=1, parked=0)
        self.assertEqual(receiver.seen(), [("s/1", 0, 1)] * 5)

    def test_a_record_that_always_looks_like_an_outage_holds_up_only_its_stream(self):
        receiver = self.enterContext(Receiver(lambda got: 504 if got.json["stream"] == "s/bad" else 204)).start()
        self.subscribe(receiver, retry_max_ms=10)
        self.api.append("s/bad", 1)
        receiver.wait(3)
        self.api.append_many({f"s/{n}": [n] for n in range(5)})
        self.wait(done=5, lag_records=1)

    def test_records_that_are_always_refused_are_given_up_but_none_during_an_outage(self):
        picky = self.enterContext(Receiver(lambda got: got.json["value"])).start()
        down = self.enterContext(Receiver(lambda _: 502)).start()
        self.subscribe(picky, max_attempts=2, dead_letter="dead")
        self.subscribe(picky, "queue", max_attempts=2, order="none", webhook={"concurrency": 1})
        self.subscribe(down, "down", prefix="s/", max_attempts=1)
        bad = [429, 502, 503, 504] * 2
        self.api.append_many({f"s/{n}": [status] for n, status in enumerate(bad)})
        wait_until(lambda: len({one.id for one in picky.requests}) == 8, PATIENCE_S, picky.seen)
        self.api.append_many({"s/good": [200] * 20, "queue/1": bad + [200] * 20})
        self.assertIn("the receiver answered", self.wait(done=20, dead=8)["last_error"])
        self.wait("queue", done=20, parked=8)
        down.answer = in_turn()
        self.api.call("PATCH", "/v1/subscriptions/down", {"retry_ms": 11}, 200)  # ends its backoff
        self.wait("down", done=28)
        self.assertEqual({attempt for _, _, attempt in down.seen()}, {1})

    def test_retry_after_delays_a_record_or_the_whole_subscription(self):
        receiver = self.receiver((500, {"Retry-After": 3600}), (429, {"Retry-After": 3600}))
        self.subscribe(receiver)
        self.api.append("s/1", 1)
        self.wait(delayed=1)
        self.api.append("s/2", 2)
        self.wait_error("429")
        self.api.append("s/3", 3)
        # Without Retry-After, the first subscription would retry as often as this one.
        self.subscribe(self.receiver(503, 503, 503), "clock", prefix="s/3")
        self.wait("clock", done=1)
        self.assertEqual(receiver.seen(), [("s/1", 0, 1), ("s/2", 0, 1)])
        self.change(retry_ms=11)  # ends the wait of the subscription, but not that of the record
        self.wait(done=2, delayed=1)

    def test_410_pauses_until_a_change(self):
        gone, new = self.receiver(410), self.receiver()
        secret = self.subscribe(gone, max_attempts=1)["secret"]
        self.api.append("s/1", 1)
        self.assertTrue(self.wait_error("410")["settings"]["paused"])
        self.assertEqual(self.change(paused=False, webhook={"url": new.url})["secret"], secret)
        self.wait(done=1)
        self.change(webhook={"url": gone.url})
        self.api.append("s/1", 2)
        self.wait(done=2)
        self.assertEqual((gone.seen(), new.seen()), ([("s/1", 0, 1), ("s/1", 1, 1)], [("s/1", 0, 1)]))

    def test_a_hang_is_a_retry_and_the_body_of_an_answer_does_not_matter(self):
        sent = []

        def gigabyte(request):
            request.out.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1073741824\r\n\r\n")
            for _ in range(1024):
                sent.append(request.out.write(bytes(1 << 20)))

        def endless(request):
            request.out.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
            request.hang()

        self.subscribe(self.receiver(gigabyte, endless), "large", max_attempts=1, webhook={"timeout_ms": 300_000})
        silent = self.enterContext(Receiver(Request.hang)).start()
        self.subscribe(silent, max_attempts=2, webhook={"timeout_ms": 1000})
        self.api.append_many({"large/1": [1, 2], "s/1": [1]})
        self.wait("large", done=2)
        self.assertLess(sum(sent), 64 << 20)
        self.assertIn("timed out", self.wait(parked=1)["last_error"])

    def test_a_request_outlasts_its_lease(self):
        answer = threading.Event()
        receiver = self.receiver(lambda _: answer.wait(PATIENCE_S) and 204)
        self.subscribe(receiver, lease_ms=3000, max_attempts=1, webhook={"timeout_ms": 300_000})
        self.api.append("s/1", 1)
        receiver.wait(1)
        self.api.call("PUT", "/v1/subscriptions/clock", {"prefix": "s/", "lease_ms": 3000, "max_attempts": 1}, 201)
        self.api.call("POST", "/v1/subscriptions/clock/pull", {"wait_ms": 20_000}, 200)
        self.wait("clock", parked=1)  # its lease began later
        answer.set()
        self.wait(done=1)
        self.assertEqual(receiver.seen(), [("s/1", 0, 1)])

    def test_streams_keep_their_order_through_failures(self):
        accepted = {}

        def answer(request):
            if request.json["attempt"] == 1 and request.json["value"] % 4 == 0:
                return 500
            accepted.setdefault(request.json["stream"], []).append(request.json["value"])
            return 200

        self.subscribe(self.enterContext(Receiver(answer)).start())
        values = {f"s/{n}": list(range(n, n + 10)) for n in range(20)}
        self.api.append_many(values)
        self.wait(done=200)
        self.assertEqual(accepted, values)

    def test_a_silent_receiver_gets_its_concurrency_and_holds_up_nothing(self):
        silent = self.enterContext(Receiver(Request.hang)).start()
        self.subscribe(silent, order="none", max_attempts=1, lease_ms=600_000,
                       webhook={"concurrency": 5, "timeout_ms": 300_000})
        self.api.append_many({"s/1": list(range(20))})
        silent.wait(5)
        self.subscribe(self.receiver(), "quick", prefix="s/")
        self.wait("quick", done=20)
        self.assertEqual(len(silent.requests), 5)
        silent.answer = in_turn()
        self.restart()  # gives the leases back
        self.wait(done=20, parked=0)

    def test_a_stop_during_pulls_leaves_no_lease_behind(self):
        receiver = self.receiver()
        names = [f"s{n}" for n in range(8)]
        self.api.append_many({"a": list(range(50))})
        for name in names:
            self.subscribe(receiver, name, prefix="a", max_attempts=1, lease_ms=600_000)
        for count in (20, 100, 200):
            receiver.wait(count)
            self.restart()
        for name in names:
            self.wait(name, done=50)

    @long
    def test_large_records_wait_for_memory_and_hold_up_no_other_subscription(self):
        answer = threading.Event()
        slow = self.enterContext(Receiver(lambda _: answer.wait(PATIENCE_S) and 204)).start()
        self.subscribe(slow, order="none", max_attempts=1, webhook={"concurrency": 256, "timeout_ms": 300_000})
        for _ in range(72):
            self.api.append("s/1", "x" * 1_000_000)
        slow.wait(68)  # one subscription gets 64 MiB
        self.subscribe(self.receiver(), "quick")
        self.api.append("quick/1", 1)
        self.wait("quick", done=1)
        self.assertEqual(len(slow.requests), 68)
        answer.set()
        self.wait(done=72)

    def test_removing_the_webhook_ends_its_requests(self):
        receiver = self.receiver(Request.hang)
        self.subscribe(receiver, lease_ms=600_000, webhook={"timeout_ms": 300_000})
        self.api.append("s/1", 1)
        receiver.wait(1)
        self.api.call("POST", "/v1/subscriptions/s/pull", {}, 409)
        self.api.call("PATCH", "/v1/subscriptions/s", {"webhook": None}, 200)
        self.wait(leased=0)
        [lease] = self.api.call("POST", "/v1/subscriptions/s/pull", {}, 200)["leases"]
        self.assertEqual(lease["attempt"], 1)

    def test_a_new_key_signs_beside_the_old_one_and_neither_is_stored(self):
        receiver = self.receiver()
        old = self.subscribe(receiver)["secret"]
        (self.dir / "next").write_text(f"short-new-key\n{KEY}\n")
        (self.dir / "next").rename(self.key_file)
        new = wait_until(lambda: (secret := self.subscribe(receiver, status=200)["secret"]) != old and secret,
                         PATIENCE_S, "a new secret")
        self.api.append("s/1", 1)
        [request] = receiver.wait(1)
        self.assertEqual(request.headers["webhook-signature"].split(" "), [request.signature(s) for s in (new, old)])
        self.assertNotIn("whsec_", json.dumps(self.wait(done=1)))
        self.assertEqual(self.node.stop(), 0)
        self.assertIn("less than 24 bytes", self.node.output())
        stored = b"".join(file.read_bytes() for file in (self.node.log, *self.node.directory.rglob("*"))
                          if file.is_file())
        self.assertIn(receiver.url.encode(), stored)
        encoded = [secret.removeprefix("whsec_").encode() for secret in (old, new)]
        for secret in (KEY.encode(), b"short-new-key", *encoded, *map(base64.b64decode, encoded)):
            self.assertFalse(secret in stored)


class Headers(WebhookCase):
    def setUp(self):
        super().setUp()
        self.start()
        self.hook = self.receiver()

    def sent(self):
        """The user's headers in the request for a new record."""
        count = len(self.hook.requests) + 1
        self.api.append("s/1", 1)
        self.wait(done=count)
        return {name: value for name, value in self.hook.requests[-1].headers.items() if name.startswith("x-")}

    def test_they_are_sent_and_replaced_but_never_shown_or_stored(self):
        made = self.subscribe(self.hook, webhook={"headers": {"X-Token": "hidden-1", "X-Empty": ""}})
        self.assertEqual(made["settings"]["webhook"], {"url": self.hook.url, "concurrency": 16, "timeout_ms": 15000,
                                                       "header_names": ["x-empty", "x-token"]})
        self.subscribe(self.hook, status=200, webhook={"headers": {"x-empty": "", "x-token": "hidden-1"}})
        self.subscribe(self.hook, status=409, webhook={"headers": {"x-empty": "", "x-token": "hidden-2"}})
        self.subscribe(self.hook, status=409)
        self.assertIn("webhook.headers", self.change(400, webhook={"url": self.hook.url + "2"})["detail"])
        self.change(webhook={"url": self.hook.url, "concurrency": 2})
        self.assertEqual(self.sent(), {"x-token": "hidden-1", "x-empty": ""})
        done = cairn("--server", self.node.url, "subscriptions", "set", "s", "--webhook-headers", "-", "--json",
                     input="X-Other: hidden-3\r\n".encode("utf-16"), check=True)
        self.assertEqual(json.loads(done.stdout)["settings"]["webhook"]["header_names"], ["x-other"])
        self.assertEqual(self.sent(), {"x-other": "hidden-3"})
        self.assertEqual(self.change(webhook={"headers": None})["settings"]["webhook"]["header_names"], [])
        self.assertEqual(self.sent(), {})
        self.assertEqual(self.node.stop(), 0)
        for file in (self.node.log, *self.node.directory.rglob("*")):
            self.assertFalse(file.is_file() and b"hidden-" in file.read_bytes(), file)

    def test_bad_ones_are_refused_without_their_values(self):
        names = ("Host", "expect", "Content-Type", "webhook-id", "Connection", "TE", "", "A: hidden")
        values = ("hidden\r\nB: c", "hidden\0", "hidden\x85", "hidden" * 1366, ["hidden"], None)
        for headers in (*({name: "hidden"} for name in names), *({"a": value} for value in values), "hidden",
                        {"A": "hidden", "a": "hidden"}, {f"h{n}": "hidden" for n in range(17)}):
            detail = self.subscribe(self.hook, status=400, webhook={"headers": headers})["detail"]
            self.assertTrue("webhook.headers" in detail and "hidden" not in detail, detail)
        for internal in ({"sealed_headers": "x"}, {"header_names": ["a"]}):
            self.subscribe(self.hook, status=400, webhook=internal)
        largest = {f"x-{n:02}": "v" * 508 for n in range(16)}
        self.subscribe(self.hook, webhook={"headers": largest})
        self.assertEqual(self.sent(), largest)

    def test_nothing_is_sent_without_the_key_that_encrypted_them(self):
        webhook = {"headers": {"x-token": "t"}}
        self.subscribe(self.hook, webhook=webhook)
        self.restart(key=f"new\n{KEY}")
        self.subscribe(self.hook, status=200, webhook=webhook)
        self.assertEqual(self.sent(), webhook["headers"])
        self.restart(key="new")
        self.api.append("s/1", 2)
        self.wait_error("set them again")
        self.change(webhook={"headers": {"x-token": "u"}})
        self.assertEqual(self.hook.wait(2)[1].headers["x-token"], "u")


class Settings(WebhookCase):
    def test_only_listed_hosts_get_records_and_a_leader_says_why_not(self):
        listed, other = self.receiver(), self.receiver()
        self.start(allow=listed.host)
        self.assertIn("--webhook-allow", self.subscribe(other, status=400)["detail"])
        with_password = {"url": f"http://u:p@{listed.host}"}
        self.assertIn("password", self.subscribe(listed, status=400, webhook=with_password)["detail"])
        self.subscribe(listed)
        self.change(400, webhook={"url": other.url})
        self.restart(allow=None)
        self.subscribe(listed, "t", 400)
        self.api.append("s/1", 1)
        self.wait_error("without --webhook-allow")
        self.restart(allow=other.host)
        self.wait_error(f"is not listed in --webhook-allow for port {listed.server_port}")
        self.node.wait_metric("cairn_webhook_subscriptions_refused", 1)
        self.assertEqual(listed.requests, [])
        self.restart("--webhook-allow", listed.host, allow=other.host)
        self.wait(done=1)
        self.assertEqual((listed.seen(), other.requests), ([("s/1", 0, 1)], []))

    def test_a_single_node_keeps_its_own_key(self):
        receiver = self.receiver()
        self.start(key=None)
        secret = self.subscribe(receiver)["secret"]
        self.assertEqual(os.stat(self.node.directory / "webhook.key").st_mode & 0o777, 0o600)
        self.restart(key=None, allow=None, env={"CAIRN_WEBHOOK_ALLOW": "127.0.0.0/8"})
        self.api.append("s/1", 1)
        [request] = receiver.wait(1)
        self.assertEqual(request.headers["webhook-signature"], request.signature(secret))

    def test_https_needs_a_trusted_certificate(self):
        ca = Pair(self.dir, "ca")
        own = Pair(self.dir, "receiver", ca, "IP:127.0.0.1")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(own.cert, own.key)
        receiver = self.enterContext(Receiver(context=context)).start()
        self.start()
        self.subscribe(receiver, max_attempts=1)
        self.api.append("s/1", 1)
        self.wait_error("certificate")
        self.assertEqual(receiver.requests, [])
        self.restart("--webhook-ca", str(ca.cert))
        self.wait(done=1)

    def test_settings_that_cannot_work_stop_the_start(self):
        (self.dir / "empty").write_text("\n")
        for flag, value in (("--webhook-allow", "https://127.0.0.1/"), ("--webhook-key-file", self.dir / "empty"),
                            ("--webhook-key-file", self.dir / "missing"), ("--webhook-ca", self.dir / "empty")):
            node = self.enterContext(Node(self.dir / "n1", args=("--webhook-allow", "127.0.0.1", flag, str(value))))
            self.assertEqual(node.spawn().wait(PATIENCE_S), 2)
            self.assertIn(str(value), node.output())


class WithAuthentication(SecureCase):
    def test_the_node_needs_no_permission_to_deliver(self):
        receiver = self.enterContext(Receiver()).start()
        api = Streams(self.start("--webhook-allow", receiver.host))
        api.call("PUT", "/v1/subscriptions/s", {"stream": "a", "webhook": {"url": receiver.url}}, 201)
        api.append("a", 1)
        wait_subscription(api, "s", lambda about: about["done"] == 1)

    @long
    def test_the_large_records_of_one_tenant_hold_up_no_other(self):
        def answer(request):
            request.body = request.json = None
            return request.hang() if request.path.endswith("silent") else 204

        receiver = self.enterContext(Receiver(answer)).start()
        self.certs.add_to_policy("p, greedy, a, manage", "p, greedy, a, read")
        node = self.start("--webhook-allow", receiver.host, "--max-record-bytes", "16MiB")
        api, token = Streams(node), bearer(self.certs.token("greedy"))
        silent = {"stream": "a", "webhook": {"url": receiver.url + "/silent", "timeout_ms": 300_000}}
        for n in range(20):
            api.call("PUT", f"/v1/subscriptions/a{n}", silent, 201, **token)
        api.append("a", "x" * 15_000_000)
        [record] = api.get("/v1/log/records?prefix=a&from=0")["records"]
        for n in range(20):  # each has had its turn
            wait_subscription(api, f"a{n}", lambda about: about["position"] > record["position"])
        api.call("PUT", "/v1/subscriptions/s", {"stream": "a", "webhook": {"url": receiver.url}}, 201)
        wait_subscription(api, "s", lambda about: about["done"] == 1)


if __name__ == "__main__":
    main()
