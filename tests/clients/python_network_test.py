"""The Python client behind proxies that misbehave, and with very many calls at once."""

from python_support import LIMIT_S, Background, NodeCase, within_limit

import asyncio
import gzip
import itertools
import json
import threading
from dataclasses import replace
from unittest import mock

import cairn
from harness.case import long, main, wait_until
from python_proxy import ProxyCase, Reply, together


def problem(status, code):
    return {"status": status, "code": code, "detail": code, "outcome": "rejected"}


def from_node(status, document):
    return Reply(status, {"Cairn-Node": "n9"}, json.dumps(document).encode())


class BehindProxies(ProxyCase):
    def test_one_503_or_504_drops_all_idle_connections(self):
        async def run(client, reply):
            meeting = threading.Barrier(5, timeout=LIMIT_S)
            await client.create_stream(self.name)
            self.proxy.answer = lambda request: meeting.wait() * 0 or request.forward()
            await asyncio.gather(*(client.stream(self.name) for _ in range(5)))
            old = list(self.proxy.connections)
            self.proxy.answer = lambda request: reply if request in old else request.forward()
            self.proxy.seen.clear()
            await asyncio.gather(*(client.append(self.name, n) for n in range(2)))
            self.recover()
        refused = {"results": [problem(503, "unavailable")] * 2}
        for reply in (from_node(503, problem(503, "unavailable")), Reply(504, {}), from_node(200, refused)):
            self.use(lambda client, reply=reply: run(client, reply))
            self.assertLessEqual(len(self.proxy.seen), 3)

    def test_followers_and_workers_outlast_any_reply_that_is_not_a_nodes(self):
        client = self.enterContext(cairn.Client(self.proxy.url, retry_for=0))
        client.append(self.name, 0)
        client.create_subscription(self.name, stream=self.name)
        follower, worked, stop = client.follow(self.name, cursor="c"), [], threading.Event()
        self.addCleanup(stop.set)
        next(follower)
        worker = Background(client.work, self.name, lambda job: worked.append(job.value), stop=stop)
        wait_until(lambda: self.client.subscription(self.name).done, LIMIT_S, "the first job")
        ours = {"Cairn-Node": "n1"}
        replies = [*(Reply(status, {}) for status in (200, 302, 400, 403, 404, 421, 500, 521)), Reply(404, ours, b"{}"),
                   *(Reply(200, ours, content) for content in (b"", b"[]", b'{"records":[{"offset":1'))]
        left = {method: list(replies) for method in ("GET", "PUT", "POST")}
        self.proxy.answer = lambda request: (left[request.command] or [request.forward()]).pop()
        with mock.patch("cairn._link.uniform", return_value=0), mock.patch("cairn._worker._OUTAGE_PAUSE_S", 0):
            following = Background(next, follower)
            self.client.append(self.name, 1)
            self.assertEqual(following.result().value, 1)
            wait_until(lambda: not left["POST"] and 1 in worked or not worker.is_alive(), LIMIT_S, "the second job")
        stop.set()
        worker.result()
        self.assertEqual((left, self.client.cursor(self.name, "c")), ({"GET": [], "PUT": [], "POST": []}, 1))

    def test_the_move_of_a_followers_cursor_may_be_in_doubt_for_any_time(self):
        self.client.append(self.name, 0)
        follower = self.enterContext(cairn.Client(self.proxy.url)).follow(self.name, cursor="c")
        next(follower)
        self.client.append(self.name, 1)
        statuses = [502, 502]
        self.proxy.interfere = lambda *_: statuses and statuses.pop()
        with mock.patch("cairn._request._DOUBT_S_MAX", 0):
            self.assertEqual(within_limit(next, follower).value, 1)

    def test_a_redirect_is_shown_and_a_limit_of_size_is_final(self):
        self.proxy.answer = lambda _: Reply(301, {"location": "https://log.example/"})
        with self.assertRaisesRegex(cairn.Unavailable, "redirect to 'https://log.example/'"):
            self.use(lambda client: client.stream("default"), retry_for=10 * LIMIT_S)
        self.proxy.answer = lambda request: Reply(413, {}) if request.body else request.forward()
        with self.assertRaisesRegex(cairn.TooLarge, "proxy") as caught:
            self.use(lambda client: client.append(self.name, 1), retry_for=10 * LIMIT_S)
        self.assertEqual(caught.exception.outcome, "rejected")

    def test_headers_may_be_many_large_and_in_any_case(self):
        def answer(request):
            reply = request.forward()
            headers = {name.upper(): value for name, value in reply.headers.items()}
            added = {"content-encoding": "GZIP", "Set-Cookie": "x" * 40_000, **{f"X-{n}": "1" for n in range(200)}}
            return replace(reply, headers={**added, **headers}, content=gzip.compress(reply.content))
        self.proxy.answer = answer
        receipt = self.use(lambda client: client.append(self.name, "x" * 900_000), retry_for=0)
        self.assertEqual(self.use(lambda client: client.get(self.name, 0), retry_for=0).stream_id, receipt.stream_id)

    def test_a_slow_connection_gets_the_whole_timeout_unless_another_address_is_untried(self):
        async def run(servers):
            loop = asyncio.get_running_loop()
            connect = loop.create_connection

            async def slowly(*arguments, **options):
                await asyncio.sleep(0.2)
                return await connect(*arguments, **options)
            loop.create_connection = slowly
            async with cairn.AsyncClient(servers, retry_for=0) as client:
                await client.stream("default")
        with mock.patch("cairn._http._HASTY_CONNECT_S", 0.01):
            within_limit(asyncio.run, run([self.proxy.url, self.node.url]))
        self.assertEqual(self.proxy.seen, [])

    def test_retries_share_requests(self):
        busy = {"results": [problem(429, "overloaded")] * 1000}
        for reply in (from_node(200, busy), Reply(429, {}), Reply(502, {})):
            replies = [reply]
            self.proxy.answer = lambda request, replies=replies: (request.body and replies or [request.forward()]).pop()
            with mock.patch("cairn._link.uniform", return_value=1):
                receipts = self.use(lambda client: asyncio.gather(*(client.append(self.name, n) for n in range(1000))))
            self.assertEqual(len({one.offset for one in receipts}), 1000)
            self.assertGreater(self.paths()["bulk"], 1)

    def test_appends_that_get_429_again_and_again_travel_in_smaller_requests(self):
        def answer(request):
            count = request.body.count(b"idempotency_key")
            busy = {"results": [problem(429, "overloaded")] * count}
            return from_node(200, busy) if count > 10 else request.forward()
        self.proxy.answer = answer
        with mock.patch("cairn._link.uniform", return_value=1):
            self.use(lambda client: asyncio.gather(*(client.append(self.name, n) for n in range(300))))
        self.assertLessEqual(sum(body.count(b"idempotency_key") for _, body, _ in self.proxy.seen), 4 * 300)

    def test_a_404_for_all_routes_does_not_end_the_sharing(self):
        async def run(client):
            await client.create_stream(self.name)
            self.fail_with(404)
            await together(client.append(self.name, n) for n in range(4))
            self.recover()
            self.proxy.seen.clear()
            await together(client.append(self.name, n) for n in range(4))
        self.use(run, retry_for=0)
        self.assertEqual(self.paths(), {"bulk": 1})


class ManyCalls(NodeCase):
    def test_reads_and_followers_need_few_descriptors_and_give_them_back(self):
        self.client.append(self.name, "first")
        self.run_program("""
            import asyncio, os, resource, cairn
            resource.setrlimit(resource.RLIMIT_NOFILE, (340, 340))
            cairn._http._IDLE_S_MAX = 0.5
            async def main():
                client, before = cairn.AsyncClient(retry_for=0), len(os.listdir("/proc/self/fd"))
                await client.create_subscription(NAME, stream=NAME + "/jobs")
                followers = [client.follow(NAME) for _ in range(400)]
                await asyncio.gather(*map(anext, followers))
                waiting = asyncio.gather(*map(anext, followers))
                pull = asyncio.create_task(client.pull(NAME, wait_ms=60_000))
                await asyncio.gather(*(client.get(NAME, 0) for _ in range(1500)))
                await client.append(NAME + "/jobs", 1)
                assert len(await pull) == 1
                await client.append(NAME, "second")
                assert {one.value for one in await waiting} == {"second"}
                while len(os.listdir("/proc/self/fd")) > before:
                    await asyncio.sleep(0.05)
            asyncio.run(main())""")

    @long
    def test_a_burst_of_appends_gets_no_429(self):
        async def run():
            async with cairn.AsyncClient(self.node.url, retry_for=0) as client:
                return await asyncio.gather(*(client.append(self.name, n) for n in range(120_000)))
        self.assertEqual(len({one.offset for one in within_limit(asyncio.run, run())}), 120_000)

    def test_calls_wait_for_a_connection_as_long_as_others_get_answers(self):
        clock = itertools.count(0, 1)  # each answer takes a second
        with mock.patch("cairn._lane.now", clock.__next__), mock.patch.dict("cairn._sender._LANE_ROOM", read=1):
            async def run():
                async with cairn.AsyncClient(self.node.url, retry_for=0) as client:
                    await asyncio.gather(*(client.stream("default") for _ in range(50)))
            within_limit(asyncio.run, run())


main()
