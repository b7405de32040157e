"""Concurrent appends and acks of the Python client share requests, and each call keeps its own result."""

from python_support import LIMIT_S, SMALL, Background, values

import asyncio
import contextvars
import itertools
import json
import random
import threading
from unittest import mock

import cairn
from harness.access import Access, GuardedCluster
from harness.case import long, main, wait_until
from harness.secure import SecureCase
from python_proxy import ProxyCase, together


def meeting_of(count):
    """A function that `count` tasks await. They all go on in the same turn of the loop."""
    arrivals, complete = itertools.count(1), asyncio.Event()

    async def arrive():
        if next(arrivals) == count:
            asyncio.get_running_loop().call_soon(complete.set)
        await complete.wait()
    return arrive


class Sharing(ProxyCase):
    def append_four(self, client):
        return together(client.append(self.name, n) for n in range(4))

    def test_each_call_gets_its_own_result(self):
        self.client.append(self.name, "first", idempotency_key=self.name)
        results = self.use(lambda client: together([
            client.append(self.name, "first", idempotency_key=self.name),
            client.append(self.name, "second"),
            client.append_batch(self.name + "/none", [], expected_offset=0),
            client.append(self.name, "late", expected_offset=0, idempotency_key="late", retry_conflicts=True),
            client.append("bad name", 1)]))
        self.assertEqual(self.paths(), {"cluster": 1, "bulk": 1})
        self.assertEqual([(one.offset, one.count) for one in results[:3]], [(0, 1), (1, 1), (0, 0)])
        self.assertEqual([(type(one), one.outcome) for one in results[3:]],
                         [(cairn.ConditionFailed, "rejected"), (cairn.InvalidRequest, "rejected")])
        self.assertEqual(self.client.append(self.name, "third", idempotency_key="late").offset, 2)

    def test_any_key_means_the_same_alone(self):
        keys = ['"quoted"', 'a"b', "a\\b", "a,b"]
        shared = self.use(lambda client: together(client.append(self.name, 1, idempotency_key=key) for key in keys))
        self.assertEqual([self.client.append(self.name, 1, idempotency_key=key) for key in keys], shared)

    def test_a_decision_knows_that_it_was_repeated(self):
        all_here = meeting_of(2)

        async def decide(_):
            await all_here()
            return [1]
        found = self.use(lambda client: together(client.decide(self.name, decide, idempotency_key="d") for _ in "ab"))
        self.assertCountEqual(found, [cairn.Decision(0, False), cairn.Decision(0, True)])
        self.assertEqual(self.paths()["bulk"], 1)

    def test_lone_and_large_appends_travel_alone_and_all_do_without_the_option(self):
        self.use(lambda client: together(client.append(self.name, "x" * size) for size in (1, 20_000, 20_000)))
        self.assertEqual(self.paths(), {"cluster": 1, "append": 3})
        self.use(self.append_four, share_requests=False)
        self.assertEqual((self.paths()["bulk"], self.paths()["append"]), (0, 4))

    def test_requests_keep_to_the_limits(self):
        for parts in ([cairn.Append(self.name, "x" * 15_000)], [cairn.Append(f"many/{n}", n) for n in range(60)]):
            self.use(lambda client, parts=parts: asyncio.gather(*(client.append_atomic(parts) for _ in range(20))))
            self.assertEqual(self.paths(), {"cluster": 1, "bulk": 2})

    def test_only_calls_with_the_same_token_share(self):
        user = contextvars.ContextVar("user", default="")

        async def append(client, name):
            user.set(name)
            await client.append(self.name, name)
        self.use(lambda client: together(append(client, name) for name in ["ada", "bob"] * 3), token=user.get)
        self.assertCountEqual([(token, body.count(b'"ada"'), body.count(b'"bob"'))
                               for _, body, token in self.proxy.seen if body],
                              [("Bearer ada", 3, 0), ("Bearer bob", 0, 3)])

    def test_a_refusal_of_the_route_is_no_error_and_is_remembered_for_a_while(self):
        async def twice(client):
            return await self.append_four(client) + await self.append_four(client)
        for status, pause_s, tries in ((403, 3600, 1), (413, 3600, 1), (404, 0, 2)):
            self.proxy.interfere = lambda path, _, status=status: path == "/v1/bulk" and status
            with self.assertNoLogs("cairn"), mock.patch("cairn._sender._BULK_PAUSE_S", pause_s):
                self.assertEqual(len({one.offset for one in self.use(twice, retry_for=0)}), 8)
            self.assertEqual(self.paths(), {"cluster": 1, "bulk": tries, "append": 8})

    def test_a_value_that_the_node_cannot_parse_does_not_stop_the_sharing(self):
        bad = cairn.Append(self.name, 0)
        bad.encoded[0] = b'{"value":%b}' % (b"[" * 1001 + b"]" * 1001)  # too deep for json in Python 3.11

        async def run(client):
            first = await together([client.append_atomic([bad]), client.append(self.name, 1)])
            return first + await self.append_four(client)
        self.assertEqual(list(map(type, self.use(run))), [cairn.InvalidRequest] + [cairn.Receipt] * 5)
        self.assertEqual(self.paths()["bulk"], 2)

    def test_after_a_502_each_call_is_in_doubt_and_is_repeated_alone(self):
        self.proxy.interfere = lambda path, _: path == "/v1/bulk" and 502
        for n, error in enumerate(self.use(self.append_four, retry_for=0)):
            self.assertIsInstance(error, cairn.OutcomeUnknown)
            self.assertEqual(self.client.append(self.name, n, idempotency_key=error.idempotency_key).offset, n)
        self.assertEqual([one.offset for one in self.use(self.append_four)], [4, 5, 6, 7])
        self.assertEqual(self.paths(), {"cluster": 1, "bulk": 1, "append": 4})

    def test_a_lone_surrogate_fails_only_its_own_call(self):
        results = self.use(lambda client: together(client.append(self.name, one) for one in (0, "\ud83d", 1)))
        self.assertEqual(list(map(type, results)), [cairn.Receipt, UnicodeEncodeError, cairn.Receipt])
        self.assertEqual(self.paths(), {"cluster": 1, "bulk": 1})

    def stall_appends(self, bulk_status):
        """Until the returned event is set."""
        go_on = threading.Event()
        self.addCleanup(go_on.set)
        self.proxy.interfere = lambda path, body: (
            bulk_status if path == "/v1/bulk" else b"stalls" in body and not go_on.wait(LIMIT_S))
        return go_on

    def test_appends_that_fall_back_or_are_retried_use_100_connections_and_hold_up_no_read(self):
        async def run(client, status):
            go_on = self.stall_appends(status)
            calls = together(client.append(self.name, "stalls") for _ in range(130))
            await asyncio.to_thread(wait_until, lambda: len(self.proxy.seen) >= 102, LIMIT_S, "the appends")
            await client.stream("default")
            sent = self.paths()["append"]
            go_on.set()
            return sent, len({one.offset for one in await calls})
        for status in (404, 502):
            self.assertEqual(self.use(lambda client, status=status: run(client, status), timeout=LIMIT_S), (100, 130))

    def test_appends_that_wait_behind_a_silent_node_fail_unsent(self):
        self.stall_appends(404)
        with mock.patch.dict("cairn._sender._LANE_ROOM", append=1):
            errors = self.use(lambda client: together(client.append(self.name, "stalls") for _ in range(3)),
                              timeout=3, retry_for=0)
        self.assertEqual([one.outcome for one in errors], ["unknown", "rejected", "rejected"])

    def test_neither_a_cancelled_call_nor_a_stalled_request_holds_up_others(self):
        arrived, go_on = threading.Event(), threading.Event()
        self.addCleanup(go_on.set)
        self.proxy.interfere = lambda _, body: b"stalls" in body and (arrived.set() or not go_on.wait(LIMIT_S))

        async def run(client):
            await client.create_stream(self.name)
            calls = [asyncio.create_task(client.append(self.name, one)) for one in ("queued", "sent", "stalls")]
            await asyncio.sleep(0)
            calls[0].cancel()
            await asyncio.to_thread(arrived.wait, LIMIT_S)
            calls[1].cancel()
            await self.append_four(client)
            go_on.set()
            await calls[2]
        self.use(run)
        self.assertEqual(values(self.client.read(self.name)), [0, 1, 2, 3, "sent", "stalls"])

    def work_on_eight(self, handler):
        """Returns the number of acks in each request."""
        self.client.append_atomic(cairn.Append(f"{self.name}/{n}", n) for n in range(8))
        self.client.create_subscription(self.name, prefix=self.name, lease_ms=600_000)
        all_here, stop = meeting_of(8), asyncio.Event()

        async def handle(job):
            handler(job)
            await all_here()
            stop.set()
        self.use(lambda client: client.work(self.name, handle, stop=stop))
        return [len(json.loads(body)["acks"]) for path, body, _ in self.proxy.seen if path.endswith("/ack")]

    def test_acks_travel_together_and_only_the_lost_lease_is_reported(self):
        with self.assertLogs("cairn") as logs:
            self.assertEqual(self.work_on_eight(lambda job: job.value or self.client.delete_stream(job.stream)), [8])
        self.assertEqual([f"{self.name}/0 from offset 0 had ended" in line for line in logs.output], [True])
        self.assertEqual(self.client.subscription(self.name).done, 7)

    def test_a_bad_ack_takes_no_other_along(self):
        def ack_of(lease):
            return cairn.Ack(lease, next_offset=99 if lease.stream.endswith("/0") else None)
        with mock.patch("cairn._worker.Ack", ack_of):
            self.assertEqual(self.work_on_eight(lambda job: None), [8] + [1] * 8)
        self.assertEqual(self.client.subscription(self.name).done, 7)


class Failover(SecureCase):
    async def write(self, client, number):
        """One task. Its plain stream gets cancelled appends too, and the other one only those with conditions."""
        rng, offset = random.Random(number), 0
        for step in itertools.takewhile(lambda _: not self.enough.is_set(), itertools.count()):
            value, kind = f"{number}-{step}", rng.choice(["plain", "right", "cancel", "wrong", "secret", "full"])
            stream = {"secret": "secret", "full": "app/full/s", "right": f"app/exact/{number}",
                      "wrong": f"app/exact/{number}"}.get(kind, f"app/plain/{number % 8}")
            expected = {"right": offset, "wrong": offset + 10**6}.get(kind)
            call = asyncio.create_task(client.append(stream, value, expected_offset=expected, idempotency_key=value))
            if kind == "cancel":
                asyncio.get_running_loop().call_later(rng.choice([0, 0.001, 0.01]), call.cancel)
            [result] = await together([call])
            if kind == "cancel" and call.cancelled():
                self.cancelled.add(value)
            elif kind == "full" and isinstance(result, cairn.Receipt):  # a restarted node has not measured it yet
                self.acknowledged[value] = (stream, result.offset)
            elif status := {"wrong": 412, "secret": 403, "full": 409}.get(kind):
                self.assertEqual((result.status, result.idempotency_key), (status, value), result)
                self.refusals.add(type(result))
                if kind == "wrong":
                    self.assertEqual((result.stream, result.next_offset, result.outcome), (stream, offset, "rejected"))
            else:
                self.assertEqual(call.result().stream, stream)
                self.acknowledged[value] = (stream, result.offset)
                offset += kind == "right"

    def run_through(self, kills):
        self.certs.add_to_policy("p, app, app/**, append")
        cluster = self.enterContext(GuardedCluster(self.dir, self.certs, args=SMALL)).start()
        servers, token = [node.url for node in (cluster.wait_leader(), *cluster.followers())], self.certs.token("app")
        admin = self.enterContext(cairn.Client(servers, token=self.certs.token("admin"), retry_for=LIMIT_S))
        Access(cluster.wait_leader()).wait_usable().call(
            "PATCH", "/v1/quotas", {"prefix": "app/full/", "bytes_max": 0}, 200)
        for node in cluster:
            wait_until(lambda node=node: [one["bytes"] for one in node.ask("/v1/quotas", LIMIT_S)["quotas"]] == [0],
                       LIMIT_S, "a measurement")
        self.enough, self.acknowledged, self.cancelled, self.refusals = threading.Event(), {}, set(), set()
        self.addCleanup(self.enough.set)

        async def write_all():
            async with cairn.AsyncClient(servers, token=token, retry_for=LIMIT_S) as client:
                await asyncio.gather(*(self.write(client, number) for number in range(64)))
        writers = Background(asyncio.run, write_all())
        shared = 'cairn_http_requests_total{method="POST",route="/v1/bulk",status="200"}'
        wait_until(lambda: any(node.metric(shared) for node in cluster), LIMIT_S, "a shared request")

        def wait_for_progress():
            wanted = len(self.acknowledged) + 200
            wait_until(lambda: len(self.acknowledged) >= wanted or not (writers.is_alive() or writers.result()),
                       LIMIT_S, cluster.said)
        for _ in range(kills):
            wait_for_progress()
            leader = cluster.wait_leader()
            leader.kill()
            cluster.wait_leader(but=leader)
            cluster.restart(leader)
        wait_for_progress()
        self.enough.set()
        writers.result()

        records = list(admin.read_log("app/"))
        self.assertEqual(len(records), len(set(values(records))))
        self.assertEqual({one.value: (one.stream, one.offset) for one in records if one.value not in self.cancelled},
                         self.acknowledged)
        self.assertRaises(cairn.NotFound, admin.stream, "secret")
        self.assertLessEqual({cairn.ConditionFailed, cairn.Forbidden, cairn.QuotaExceeded}, self.refusals)
        self.assertTrue(self.cancelled)
        self.note(f"{len(self.acknowledged)} acknowledged, {len(self.cancelled)} cancelled")

    def test_64_tasks_get_their_own_results_through_2_kills(self):
        self.run_through(2)

    @long
    def test_64_tasks_get_their_own_results_through_20_kills(self):
        self.run_through(20)


main()
