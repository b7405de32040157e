"""The Python client against one node: appends, reads, cursors, streams, lost answers and TLS."""

from python_support import LIMIT_S, SMALL, Background, NodeCase, Relay, environment, values, within_limit

import asyncio
import dataclasses
import http.server
import os
import pickle
import random
import socket
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import mock
from uuid import UUID

import cairn
from cairn import Append, Message
from cairn._access import Access
from harness.case import main, wait_until
from harness.node import Node
from harness.secure import Certs, SecureCase


def random_value(rng, depth=0):
    makers = [lambda: rng.randrange(-2**90, 2**90), rng.random, lambda: rng.choice([None, True, False]),
              lambda: "".join(rng.choices('a"\\\n\0%é\u2028😀', k=rng.randrange(6))),
              lambda: [random_value(rng, depth + 1) for _ in range(rng.randrange(3))],
              lambda: {str(n): random_value(rng, depth + 1) for n in range(rng.randrange(3))}]
    return rng.choice(makers if depth < 3 else makers[:4])()


class Appending(NodeCase):
    def post(self, body, headers):
        with self.node.client() as http:
            self.assertEqual(http.request("POST", f"/v1/streams/{self.name}/records", headers, body).status, 201)

    def test_values_keys_and_headers_come_back_unchanged(self):
        rng = random.Random(1)
        sent = [random_value(rng) for _ in range(300)] + [b"", bytes(range(256)), "", 2**64 + 1, 10**400]
        self.assertEqual(self.client.append_batch(self.name, sent).next_offset, len(sent))
        self.assertEqual(repr(values(self.client.read(self.name))), repr(sent))
        receipt = self.client.append(self.name, None, key="ключ", headers={"From": "é\n"})
        self.client.append_batch(self.name, [Message(b"x", key="")])
        first, second = self.client.read(self.name, -2)
        self.assertEqual((first.offset, first.timestamp, first.value, first.key, first.headers),
                         (receipt.offset, receipt.timestamp, None, "ключ", {"From": "é\n"}))
        self.assertEqual((second.value, second.key, second.headers), (b"x", "", {}))

    def test_common_types_are_stored_as_plain_json_at_any_depth(self):
        line = dataclasses.make_dataclass("Line", ["price", "more"], slots=True)
        noon = datetime(2026, 1, 2, 12, tzinfo=timezone(timedelta(hours=1)))
        self.client.append(self.name, line(Decimal("1.10"), [line(noon, UUID(int=1))]), headers={"due": noon})
        self.client.append(self.name, [line(1, {noon.date(): noon.date()})])
        first, second = self.client.read(self.name)
        inner = {"price": "2026-01-02T12:00:00+01:00", "more": str(UUID(int=1))}
        self.assertEqual(first.value, {"price": "1.10", "more": [inner]})
        self.assertEqual(first.headers, {"due": "2026-01-02T11:00:00Z"})
        self.assertEqual(second.value, [{"price": 1, "more": {"2026-01-02": "2026-01-02"}}])
        for mistake in (line, [Message(1)], first, {"in": b"bytes"}):
            self.assertRaises(TypeError, self.client.append, self.name, mistake)

    def test_no_record_of_another_client_stops_a_reader(self):
        self.post(b"text", {"Content-Type": "text/plain"})
        self.post(b"9" * 5000, {"Content-Type": "application/json"})
        self.post(b"[" * 1000 + b"]" * 1000, {"Content-Type": "application/json"})
        text, long, deep = values(self.client.read(self.name))
        self.assertEqual((text, long), ("text", Decimal("9" * 5000)))
        for _ in range(999):
            [deep] = deep
        self.assertEqual(deep, [])

    def test_names_stay_names(self):
        for name in (f"{self.name}/records", f"{self.name}/a+b=c@d:e/cursors/x"):
            self.client.append(name, name)
            self.assertEqual(values(self.client.read(name, cursor="a/b+c")), [name])
            self.assertEqual(self.client.cursors(name), {"a/b+c": 1})
            self.assertEqual(values(self.client.read_log(name)), [name])
        self.assertRaisesRegex(ValueError, "invalid name", self.client.delete_cursor, name, "..")
        self.assertRaisesRegex(cairn.InvalidRequest, "name", self.client.delete_stream, name + "?x#")
        self.assertEqual(self.client.stream(name).next_offset, 1)

    def test_conditions_hold_for_all_streams_or_none(self):
        a, b = self.name + "/a", self.name + "/b"
        receipts = self.client.append_atomic([Append(a, 1, 2, expected_offset=0), Append(b, [3])])
        self.assertEqual([(one.stream, one.offset, one.count) for one in receipts], [(a, 0, 2), (b, 0, 1)])
        with self.assertRaises(cairn.ConditionFailed) as caught:
            self.client.append_atomic([Append(a, 4), Append(b, expected_offset=0)])
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((error.status, error.code, error.stream, error.next_offset, error.outcome),
                         (412, "expected-offset-missed", b, 1, "rejected"))
        self.assertEqual(values(self.client.read_log(self.name)), [1, 2, [3]])

    def test_a_stream_id_guards_appends_trims_and_deletions(self):
        client, name = self.client, self.name
        old = client.append(name, "ada").stream_id
        client.delete_stream(name, expected_stream_id=old, expected_offset=1)
        new = client.append(name, "bob", expected_stream_id=0).stream_id
        for wrong in ({"expected_stream_id": old}, {"expected_offset": 0}):
            self.assertRaises(cairn.ConditionFailed, client.append, name, "ada", **wrong)
            self.assertRaises(cairn.ConditionFailed, client.trim_stream, name, 1, **wrong)
            self.assertRaises(cairn.ConditionFailed, client.delete_stream, name, **wrong)
        self.assertEqual(values(client.read(name, stream_id=new)), ["bob"])

    def test_own_key_stores_once(self):
        first, second = (self.client.append(self.name, 1, idempotency_key="k") for _ in range(2))
        self.assertEqual(first, second)
        self.assertRaises(cairn.Conflict, self.client.append, self.name, 2, idempotency_key="k")

    def test_bad_arguments_store_nothing(self):
        append = self.client.append
        self.assertRaises(ValueError, append, self.name, float("nan"))
        self.assertRaises(TypeError, append, self.name, {1, 2})
        self.assertRaisesRegex(ValueError, "idempotency key", append, self.name, 1, idempotency_key="a\nb")
        self.assertRaisesRegex(TypeError, "use append", self.client.append_batch, self.name, "abc")
        for size in (2 << 20, 17 << 20):
            with self.assertRaises(cairn.TooLarge) as caught:
                append(self.name, "x" * size)
            self.assertEqual(caught.exception.outcome, "rejected")
        self.assertRaises(cairn.NotFound, self.client.stream, self.name)
        for server in ("", "a:0", "a:70000", "ftp://a", "http://a/path?x", "a:1,,b:2"):
            self.assertRaisesRegex(ValueError, "invalid server", cairn.Client, server)

    def test_a_url_keeps_its_path_and_the_port_of_its_scheme(self):
        urls = {"a": "http://a:8080", "http://a/": "http://a:80", "HTTPS://a/Log/": "https://a:443/Log",
                "[::1]:5/x/y": "http://[::1]:5/x/y"}
        self.assertEqual(Access(list(urls), None, None, None, None, None).urls, list(urls.values()))
        with cairn.Client(self.node.url + "/cairn/") as client:  # the node itself serves nothing there
            self.assertRaisesRegex(cairn.Error, "/cairn/v1/", client.append, self.name, 1)

    def test_a_batch_may_come_from_a_read(self):
        self.client.append_batch(self.name, range(3))
        within_limit(self.client.append_batch, self.name, (one.value for one in self.client.read(self.name)))
        self.assertEqual(values(self.client.read(self.name)), [0, 1, 2] * 2)

    def test_producer_keeps_the_order_of_each_thread_and_stream(self):
        def send(thread):
            for n in range(1200):
                producer.send(f"{self.name}/{n % 1100}", [thread, n], headers={"pad": "x" * 1000})
        with mock.patch("cairn._producer._QUEUE_BYTES_MAX", 1 << 20), self.client.producer() as producer:
            for thread in [Background(send, thread) for thread in range(2)]:
                thread.result()
        self.assertEqual(producer.stored, 2400)
        self.assertRaisesRegex(cairn.Error, "closed", producer.send, self.name, 1)
        found = {}
        for record in self.client.read_log(self.name):
            found.setdefault((record.value[0], record.stream), []).append(record.value[1])
        self.assertEqual(found, {(thread, f"{self.name}/{n}"): list(range(n, 1200, 1100))
                                 for thread in range(2) for n in range(1100)})
        self.assertEqual(len(list(self.client.streams(self.name))), 1100)

    def test_a_fork_and_an_exit_neither_lose_nor_repeat_records(self):
        program = f"""if True:
            import os, sys, cairn
            client = cairn.Client()
            client.append({self.name!r}, "before")
            producer = client.producer()
            for n in range(100):
                producer.send({self.name!r}, n)
            if os.fork() == 0:
                with client:
                    client.append({self.name!r}, "child")
                sys.exit()
            assert os.wait()[1] == 0
            producer.send({self.name!r}, "last")"""
        server = "localhost:%d" % self.node.http_address[1]
        subprocess.run([sys.executable, "-c", program], env=environment(server), check=True, timeout=LIMIT_S)
        self.assertCountEqual(values(self.client.read(self.name)), ["before", "child", "last", *range(100)])

    def test_both_clients_have_the_same_calls(self):
        for one, other in ((cairn.Client, cairn.AsyncClient), (cairn.Producer, cairn.AsyncProducer)):
            self.assertEqual(*({name for name in dir(kind) if name[0] != "_"} - {"stored"} for kind in (one, other)))


class Reading(NodeCase):
    def test_reads_cross_pages_and_end_where_the_stream_ended(self):
        self.client.append_batch(self.name, range(2500))
        for reader in (self.client.read(self.name), self.client.read_log(self.name)):
            end = self.client.stream(self.name).next_offset
            first = next(reader)
            self.client.append(self.name, end)
            self.assertEqual(values([first, *reader]), list(range(end)))
        self.assertEqual(values(self.client.read(self.name, 900, limit=1200)), list(range(900, 2100)))
        self.assertEqual(values(self.client.read(self.name, "latest")), [])
        self.assertEqual(values(self.client.read(self.name, limit=0)), [])

    def test_last_has_all_pages_and_the_place_to_go_on_from(self):
        self.client.append_atomic(Append(f"{self.name}/{n}", "old", n) for n in reversed(range(5)))
        with mock.patch("cairn._reading._PAGE_ITEMS", 2):
            last = self.client.last(self.name)
        self.assertEqual(values(last.records), list(range(5)))
        self.client.append(self.name + "/0", "new")
        self.assertEqual(values(self.client.read_log(self.name, last.next_position)), ["new"])

    def test_a_watch_shows_deletions(self):
        self.client.append(self.name, 1)
        last = self.client.last(self.name)
        self.client.delete_stream(self.name)
        self.assertEqual(next(self.client.follow_log(self.name, last.next_position, events=True)).event, "deleted")

    def test_a_redrive_warns_about_missing_records(self):
        self.client.append(self.name, 1)
        self.client.create_subscription(self.name, stream=self.name, max_attempts=1, dead_letter=self.name + "/dead")
        self.client.work(self.name, lambda job: 1 // 0, until_idle=True)
        self.client.delete_stream(self.name)
        with self.assertLogs("cairn") as logs:
            self.assertEqual(self.client.redrive(self.name).missing, 1)
        self.assertIn("cairn subscriptions requeue", logs.output[0])

    def test_a_reader_behind_the_retention_is_warned(self):
        flags = ["--segment-ms", "1s", "--retention-ms", "1s", "--retention-check-ms", "100"]
        node = self.enterContext(Node(self.dir / "short", args=flags)).start()
        client = self.enterContext(cairn.Client(node.url))
        client.set_log_cursor("slow", client.append("a", 1).position)
        wait_until(lambda: client.append("a", 2) and client.log_cursor("slow").expired_before, LIMIT_S, "retention")
        with self.assertLogs("cairn") as logs:
            list(client.read_log(cursor="slow"))
        self.assertIn("expired before position", logs.output[0])

    def test_reads_start_at_a_time(self):
        receipt = self.client.append(self.name, 1)
        self.assertEqual(values(self.client.read(self.name, receipt.timestamp)), [1])
        self.assertEqual(values(self.client.read(self.name, receipt.timestamp + timedelta(milliseconds=1))), [])
        soon = datetime.now(timezone.utc) + timedelta(milliseconds=300)
        reader = Background(next, self.client.follow(self.name, soon))
        wait_until(lambda: self.client.append(self.name, 2) and not reader.is_alive(), LIMIT_S, "a record")
        self.assertEqual(reader.result(), next(one for one in self.client.read(self.name) if one.timestamp >= soon))

    def test_follow_waits_for_the_stream_and_never_enters_its_successor(self):
        reader = self.client.follow(self.name, cursor="c")
        waiting = Background(next, reader)
        self.client.append(self.name, "old")
        self.assertEqual(waiting.result().stream_id, self.client.stream(self.name).stream_id)
        plain = self.client.follow(self.name)
        next(plain)
        self.client.delete_stream(self.name)
        self.assertRaises(cairn.StreamDeleted, within_limit, next, plain)
        self.client.append_batch(self.name, ["new", "new"])
        self.assertRaises(cairn.StreamDeleted, within_limit, next, plain)
        self.assertRaises(cairn.ConditionFailed, within_limit, next, reader)
        self.assertEqual(self.client.cursors(self.name), {})

    def test_errors_have_the_bounds_and_events_are_optional(self):
        self.client.append_batch(self.name, range(3))
        self.client.trim_stream(self.name, 2)
        for start, kind in ((0, cairn.OffsetTrimmed), (4, cairn.OffsetNotWritten)):
            with self.assertRaises(kind) as caught:
                list(self.client.read(self.name, start))
            error = caught.exception
            self.assertEqual((error.lowest_offset, error.next_offset, error.outcome), (2, 3, None))
        self.assertEqual(values(self.client.read_log(self.name)), [2])
        self.assertEqual([(one.event, one.offset) for one in self.client.read_log(self.name, events=True)],
                         [(None, 2), ("trimmed", 2)])
        self.assertRaises(cairn.NotFound, list, self.client.read(self.name + "x"))

    def test_cursors_pass_only_what_the_loop_has_finished(self):
        self.client.append_batch(self.name, range(1500))
        for read in (self.client.read, self.client.read_log):
            self.assertEqual(values(read(self.name, cursor=self.name, limit=10)), list(range(10)))
            left = read(self.name, cursor=self.name)
            self.assertEqual([next(left).value for _ in range(1001)], list(range(10, 1011)))
            self.assertEqual(values(read(self.name, cursor=self.name)), list(range(1010, 1500)))
            self.assertEqual(values(read(self.name, cursor=self.name)), [])
        self.assertRaises(cairn.ConditionFailed, self.client.set_cursor, self.name, self.name, 0, expected=1)
        self.assertRaisesRegex(ValueError, "has the prefix", list, self.client.read_log("other", cursor=self.name))
        self.client.append(self.name + "/x", "mine")
        self.client.append("other", "not mine")
        self.assertEqual(values(self.client.read_log(cursor=self.name)), ["mine"])
        self.assertIn((self.name, self.name), [(one.name, one.prefix) for one in self.client.log_cursors()])
        self.client.delete_log_cursor(self.name)
        self.client.delete_cursor(self.name, self.name)
        self.assertRaises(cairn.NotFound, self.client.log_cursor, self.name)
        self.assertRaises(cairn.NotFound, self.client.cursor, self.name, self.name)

    def test_a_second_reader_of_a_cursor_is_noticed(self):
        self.client.append(self.name, 1)
        self.client.set_cursor(self.name, "c", 0)
        slow = self.client.read(self.name, cursor="c")
        next(slow)
        self.assertEqual(values(self.client.read(self.name, cursor="c")), [1])
        self.assertRaises(cairn.ConditionFailed, next, slow)

    def test_async_follow_goes_on_after_a_timeout(self):
        async def run():
            async with cairn.AsyncClient(self.node.url) as client:
                reader = client.follow_log(self.name)
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(anext(reader), 0.1)
                await client.producer().send(self.name, 1)
                self.assertEqual((await anext(reader)).value, 1)
                await client.producer().send(self.name, 2)  # closing the client flushes it
        within_limit(asyncio.run, run())
        self.assertEqual(values(self.client.read(self.name)), [1, 2])

    def test_close_ends_a_waiting_reader(self):
        self.client.append(self.name, 1)
        reader = self.client.follow(self.name)
        next(reader)
        waiting = Background(next, reader)
        self.client.close()
        self.assertRaisesRegex(cairn.Error, "closed", waiting.result)

    def test_stream_settings(self):
        for _ in range(2):
            self.client.create_stream(self.name, retention_records=5, expire_ms=10**9)
        self.assertRaises(cairn.Conflict, self.client.create_stream, self.name, retention_records=6)
        self.client.update_stream(self.name, expire_ms=0, retention_bytes=999)
        settings = self.client.stream(self.name).settings
        self.assertEqual((settings.retention_records, settings.expire_ms, settings.retention_bytes), (5, 0, 999))


class Failures(NodeCase):
    def setUp(self):
        super().setUp()
        self.relay = Relay(self, self.node)
        self.lossy = self.enterContext(cairn.Client(self.relay.url))

    def test_an_append_whose_answer_is_lost_is_stored_once(self):
        self.relay.lose(b"POST")
        self.assertEqual(self.lossy.append(self.name, 1, expected_offset=0).offset, 0)
        self.relay.lose(b"POST")
        self.assertRaises(cairn.ConditionFailed, self.lossy.append, self.name, 2, expected_offset=0)
        self.assertEqual((self.relay.lost, values(self.client.read(self.name))), (2, [1]))

    def test_an_append_in_doubt_says_so_and_can_be_settled(self):
        self.relay.lose(b"POST", then=lambda: setattr(self.relay, "refusing", True))
        with cairn.Client(self.relay.url, retry_for=0.2) as client, self.assertRaises(cairn.OutcomeUnknown) as caught:
            client.append(self.name, 1)
        self.assertEqual(caught.exception.outcome, "unknown")
        self.client.append(self.name, 1, idempotency_key=caught.exception.idempotency_key)
        self.assertEqual(values(self.client.read(self.name)), [1])

    def test_a_refusal_after_a_lost_answer_is_not_called_rejected(self):
        self.relay.lose(b"POST", then=lambda: self.client.update_stream(self.name, max_record_bytes=20))
        self.assertRaises(cairn.OutcomeUnknown, self.lossy.append, self.name, "x" * 100)
        self.assertEqual(values(self.client.read(self.name)), ["x" * 100])

    def test_a_deletion_is_not_repeated(self):
        self.client.append(self.name, "old")
        self.relay.lose(b"DELETE", then=lambda: self.client.append(self.name, "new"))
        self.assertRaises(cairn.OutcomeUnknown, self.lossy.delete_stream, self.name)
        self.assertEqual(values(self.client.read(self.name)), ["new"])

    def test_a_cursor_and_an_ack_recognise_their_own_first_attempt(self):
        self.client.append(self.name, 1)
        self.client.set_cursor(self.name, "c", 0)
        self.client.set_log_cursor(self.name, 0)
        self.client.create_subscription(self.name, stream=self.name)
        self.relay.lose(b"PUT")
        self.lossy.set_cursor(self.name, "c", 1, expected=0)
        self.relay.lose(b"PUT")
        self.lossy.set_log_cursor(self.name, 1, expected=0)
        leases = self.lossy.pull(self.name, wait_ms=60_000)
        self.relay.lose(b"/ack")
        self.assertEqual(self.lossy.ack_and_append(self.name, leases, [Append(self.name, 2)])[0].offset, 1)
        self.assertEqual((self.relay.lost, values(self.client.read(self.name))), (3, [1, 2]))

    def test_a_write_that_reached_no_node_is_rejected(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        address = "127.0.0.1:%d" % closed.getsockname()[1]
        with cairn.Client(address, retry_for=0) as client, self.assertRaisesRegex(cairn.Unavailable, address) as caught:
            client.append(self.name, 1)
        self.assertEqual(caught.exception.outcome, "rejected")
        with cairn.Client([address, self.node.url], retry_for=0) as client:
            self.assertEqual(client.append(self.name, 1).offset, 0)

    def test_records_go_to_no_other_server_and_no_other_cluster(self):
        seen = []

        class Stranger(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_):
                seen.append(self.command)
        stranger = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Stranger))
        Background(stranger.serve_forever, 0.01)
        self.addCleanup(stranger.shutdown)
        address = f"127.0.0.1:{stranger.server_port}"
        with cairn.Client(address) as client:
            self.assertRaisesRegex(cairn.Unavailable, "not from a Cairn node", client.append, self.name, 1)
        other = self.enterContext(Node(self.dir / "other", args=SMALL)).start()
        with cairn.Client([other.url, self.node.url], retry_for=0) as client:
            client.append(self.name, 1)
            other.kill()
            self.assertRaisesRegex(cairn.Error, "another cluster", client.append, self.name, 2)
        self.assertEqual(set(seen), {"GET"})
        self.assertRaises(cairn.NotFound, self.client.stream, self.name)


class Secure(SecureCase):
    def test_certificates_tokens_and_variables(self):
        node, folder = self.start(), self.certs.dir
        server, ca, token = "%s:%d" % node.http_address, folder / "ca.crt", self.certs.token("admin")

        def append(**options):
            with cairn.Client(**options) as client:
                return client.append("s", 1).offset
        self.assertEqual(append(servers=server, ca=ca, cert=folder / "admin.crt", key=folder / "admin.key"), 0)
        with mock.patch.dict(os.environ, CAIRN_SERVER=server, CAIRN_CA=str(ca), CAIRN_TOKEN=token):
            self.assertEqual(append(), 1)
            self.assertRaises(cairn.Unauthenticated, append, token="")
            with self.assertRaises(cairn.Forbidden) as caught:
                append(token=self.certs.token("nobody"))
            self.assertEqual((caught.exception.facts["subject"], caught.exception.outcome), ("nobody", "rejected"))
            with self.assertRaisesRegex(cairn.Unavailable, "certificate verify failed") as caught:
                append(ca=Certs(self.dir / "foreign").dir / "ca.crt")
            self.assertEqual(caught.exception.outcome, "rejected")
            self.assertRaisesRegex(ValueError, "policy.csv: expected PEM", append, ca=folder / "policy.csv")

            file = self.dir / "token"
            file.write_text("stale")
            with mock.patch.dict(os.environ, CAIRN_TOKEN_FILE=str(file)), cairn.Client() as client:
                self.assertRaises(cairn.Unauthenticated, client.append, "s", 1)
                file.write_bytes(f"\ufeff{token}\r\n".encode())
                self.assertEqual(client.append("s", 1).offset, 2)
            file.write_text(token, encoding="utf-16")
            self.assertEqual(append(token_file=file), 3)


if __name__ == "__main__":
    main()
