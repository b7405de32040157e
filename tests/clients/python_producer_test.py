"""The producers of the Python client: their order, bad records, outages, and programs that keep them for long."""

from python_support import LIMIT_S, Background, values, within_limit

import asyncio
import gc
import traceback
import weakref
from unittest import mock
from uuid import UUID

import cairn
from cairn._background import now
from harness.case import main, wait_until
from python_proxy import ProxyCase, Reply


class Producing(ProxyCase):
    def stored(self):
        return values(self.client.read_log(self.name))

    def producer(self, retry_for=0, **options):
        """One that has stored a first record through the proxy."""
        producer = cairn.Client(self.proxy.url, retry_for=retry_for).producer(**options)
        producer.send(self.name, "first")
        producer.flush()
        return producer

    def test_callers_that_wait_for_room_keep_their_order_and_may_leave(self):
        async def run():
            async with cairn.AsyncClient(self.node.url) as client, client.producer(queue_bytes=500) as producer:
                calls = [asyncio.create_task(producer.send(self.name, n)) for n in range(200)]
                await asyncio.sleep(0)
                calls[-1].cancel()
                # New callers come in every turn, so also just when a batch has made room.
                while producer.stored < 150 and len(calls) < 5000:
                    method = producer.send if len(calls) % 7 else producer.append
                    calls.append(asyncio.create_task(method(self.name, len(calls))))
                    await asyncio.sleep(0)
                await asyncio.wait(calls)
            return len(calls)
        count = within_limit(asyncio.run, run())
        self.assertEqual(self.stored(), [n for n in range(count) if n != 199])

    def test_send_refuses_what_a_node_would_and_nothing_else(self):
        names = ["", "a b", "_a", "a//b", "/a", "a/", "a/./b", "a/..", "é", "a\n", "a" * 513, "a~0", "a~10000", "a~",
                 "a" * 512, "a/_b", "a/...", "a:@+=.-"]
        keys = [1, 1.5, True, ["k"], {"k": 1}, "", UUID(int=1)]
        headers = [{"a": 1}, {"a": None}, {"a": ["b"]}, {"a b": ""}, {"": ""}, {"é": ""}, {"a" * 129: ""}, {"a\n": ""},
                   {"a": "", "A": ""}, {"a" * 128: "é\n", "!#$%&'*+-.^_`|~": ""},
                   *({f"h{n}": "" for n in range(count)} for count in (64, 65))]
        cases = [*((name, 0, {}) for name in names), *((self.name, 0, {"key": key}) for key in keys),
                 *((self.name, 0, {"headers": one}) for one in headers), (self.name, cairn.Message(0, 5), {}),
                 (self.name, cairn.Tombstone(None), {}), (self.name, cairn.Tombstone(5), {})]

        def is_refused(call, error, *arguments, **options):
            try:
                call(*arguments, **options)
            except error:
                return True
            return False
        for name, value, fields in cases:
            with self.subTest(name=name, value=value, fields=fields):
                producer = self.client.producer()
                self.assertEqual(is_refused(producer.send, (TypeError, ValueError), name, value, **fields),
                                 is_refused(self.client.append, cairn.InvalidRequest, name, value, **fields))
                producer.close()

    def test_a_large_record_or_a_missing_partition_fails_only_its_own_send(self):
        with self.client.producer() as producer:
            producer.send(self.name, 0)
            self.assertRaises(cairn.NotFound, producer.send, self.name + "~1", 0)
            for size in (2 << 20, 17 << 20):
                self.assertRaises(cairn.TooLarge, producer.send, self.name, "x" * size)
            producer.send(self.name, "x" * 1_020_000)
        self.assertEqual((producer.stored, self.stored()), (2, [0, "x" * 1_020_000]))

    def test_it_stores_all_before_a_refused_record_and_then_keeps_nothing(self):
        class Marked(dict):
            pass
        self.client.create_stream(self.name, max_record_bytes=20)
        producer = self.client.producer(linger_ms=600_000)
        for n in range(100):
            producer.send(self.name, "x" * 50 if n == 70 else n)
        self.assertRaises(cairn.ProducerFailed, producer.flush)
        value, depths = Marked(), set()
        for _ in range(3):
            try:
                producer.send(self.name, value)
            except cairn.ProducerFailed as error:
                depths.add(len(traceback.extract_tb(error.__traceback__)))
        value = weakref.ref(value)
        gc.collect()
        self.assertEqual((len(depths), value()), (1, None))
        with self.assertRaises(cairn.ProducerFailed) as caught:
            producer.close()
        error = caught.exception
        self.assertEqual((error.stored, error.unknown, error.has_stopped, self.stored()), (70, 0, True, [*range(70)]))
        self.assertIsInstance(error.__cause__, cairn.TooLarge)

    def test_batches_shrink_to_the_limit_of_a_proxy(self):
        self.proxy.interfere = lambda _, body: len(body) > 10_000 and 413
        with self.producer(linger_ms=10) as producer:
            for n in range(3000):
                producer.send(self.name, n)
        self.assertEqual(self.stored(), ["first", *range(3000)])

    def test_batches_grow_again_after_a_refusal_of_a_node(self):
        producer = self.producer(linger_ms=600_000)
        problem = b'{"code":"quota-exceeded","outcome":"rejected","request_id":"1"}'
        self.proxy.answer = lambda _: self.recover() or Reply(409, {"Cairn-Node": "n1"}, problem)
        for count in (2, 300):
            for n in range(count):
                producer.send(self.name, n)
            producer.flush()
        self.assertLess(self.paths()["append"], 20)

    def test_it_outlasts_an_outage_in_which_send_blocks_and_flush_fails(self):
        producer = self.producer(queue_bytes=50)
        self.fail_with(502)
        sending = Background(lambda: [producer.send(self.name, n) for n in range(100)])
        wait_until(lambda: self.paths()["append"] > 3 and producer._inner()._blocked, LIMIT_S, "a full queue")
        with self.assertRaisesRegex(cairn.ProducerFailed, "keeps trying") as caught:
            within_limit(producer.flush)
        with self.assertRaisesRegex(cairn.Unavailable, "queue is full") as unsent:
            within_limit(producer.append, self.name, "finds no room")
        self.assertEqual(unsent.exception.outcome, "rejected")
        self.assertEqual((caught.exception.has_stopped, caught.exception.outcome), (False, "unknown"))
        self.assertTrue(sending.is_alive())
        self.recover()
        sending.result()
        producer.close()
        self.assertEqual(self.stored(), ["first", *range(100)])

    def test_it_outlasts_a_short_time_in_which_another_cluster_answers(self):
        producer = self.producer(retry_for=LIMIT_S)
        self.proxy.answer = lambda _: self.recover() or Reply(421, {"Cairn-Node": "other"})
        self.assertEqual(within_limit(producer.append, self.name, "second"), 1)

    def test_close_gives_up_after_its_time_and_says_what_may_be_stored(self):
        for status, unknown in ((404, 0), (502, 1)):
            producer = self.producer(batch_records=1)
            self.fail_with(status)
            for n in range(3):
                producer.send(self.name, n)
            with self.assertRaises(cairn.ProducerFailed) as caught:
                within_limit(producer.close)
            self.recover()
            error = caught.exception
            self.assertEqual((error.stored, error.unknown, error.has_stopped), (1, unknown, True))

    def outlive_key(self, arrives, meanwhile=lambda: None):
        """The first request of a batch gets 502. By the next, its key may be forgotten."""
        producer, ahead = self.producer(retry_for=LIMIT_S), []

        def later():
            return now() + sum(ahead)

        def answer(request):
            self.recover()
            if arrives:
                request.forward()
            meanwhile()
            ahead.append(600)
            return Reply(502, {})
        self.proxy.answer = answer
        with mock.patch("cairn._request.now", later), mock.patch("cairn._batch.now", later), producer:
            return within_limit(producer.append, self.name + "/second", "second")

    def test_a_batch_that_outlives_its_key_is_looked_up(self):
        self.assertEqual([self.outlive_key(arrives) for arrives in (True, False)], [0, 1])
        self.assertEqual(self.stored(), ["first", "second"] * 2)

    def test_it_is_not_sent_again_if_the_key_before_it_is_forgotten_too(self):
        with self.assertRaisesRegex(cairn.ProducerFailed, "unknown: 1.*expired"):
            self.outlive_key(False, lambda: self.client.delete_stream(self.name))
        self.assertEqual(self.stored(), [])

    def test_it_goes_on_in_the_next_event_loop(self):
        client = cairn.AsyncClient(self.node.url)
        producer = client.producer(queue_bytes=1)
        with self.assertLogs("cairn") as logs:
            for n in range(3):
                asyncio.run(producer.send(self.name, n))
        self.assertIn("close the producer first", logs.output[0])
        stopped = asyncio.new_event_loop()
        stopped.run_until_complete(producer.send(self.name, 3))
        self.assertEqual(asyncio.run(producer.append(self.name, 4)), 4)
        stopped.run_until_complete(producer.send(self.name, 5))
        stopped.run_until_complete(client.close())
        stopped.close()
        self.assertEqual(self.stored(), [*range(6)])

    def test_a_client_keeps_no_idle_producer(self):
        async def run(client):
            producer = client.producer()
            await producer.append(self.name, 1)
            producer = weakref.ref(producer)
            await client.stream(self.name)
            gc.collect()
            return producer()
        self.assertIsNone(self.use(run))

    def test_it_works_after_a_fork_in_a_signal_handler_and_in_a_log_handler(self):
        self.run_program("""
            import logging, os, signal, socket, sys, cairn
            producer = cairn.Client().producer(linger_ms=600_000)
            producer.send(NAME, "parent")
            if os.fork() == 0:
                class Forward(logging.Handler):
                    def emit(self, record):
                        producer.send(NAME, record.getMessage())
                logging.basicConfig(level=logging.DEBUG, handlers=[Forward()])
                logging.debug("child")
                class Owner:
                    def __del__(self, producer=producer):
                        producer.close()
                owner = Owner()
                sys.exit()
            assert os.wait()[1] == 0

            flushes = []
            def flush(*_):
                flushes.append(producer.flush())
                signal.setitimer(signal.ITIMER_REAL, 0.001 if len(flushes) < 30 else 0)
            signal.signal(signal.SIGALRM, flush)
            flush()
            while len(flushes) < 30:
                producer.send("signals", 0)

            # The client's warning about the outage must not wait for the handler, which waits for the client.
            closed = socket.socket()
            closed.bind(("127.0.0.1", 0))
            answers = [""] * 4
            token = lambda: answers.pop() if answers else os._exit(0)
            stuck = cairn.Client("http://127.0.0.1:%d" % closed.getsockname()[1], token=token).producer(queue_bytes=1)
            class ToStream(logging.Handler):
                def emit(self, record):
                    for _ in range(3):
                        stuck.send(NAME, 0)
            logging.getLogger().addHandler(ToStream())
            logging.error("blocks")""")
        self.assertEqual(self.stored(), ["child", "parent"])


main()
