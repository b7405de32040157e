"""What the Python client does to the program around it, and to its child processes."""

from python_support import LIMIT_S, Background, NodeCase, Relay, values

import asyncio
import contextvars
import importlib.util
import os
import socket
from unittest import mock

import cairn
from harness.case import long, main, wait_until


class Exit(NodeCase):
    def test_open_producers_store_their_records_in_every_kind_of_process(self):
        done = self.run_program("""
            import atexit, multiprocessing, sys, threading
            def send(what):
                cairn.Client().producer().send(NAME, what)
            if __name__ == "__main__":
                atexit.register(send, "after our own exit handler")
            import cairn
            early = cairn.Client().producer()

            def child(method):
                send(method)
                if method != "fork":
                    early.send(NAME, "early " + method)
                threading.Thread(target=lambda: (threading.main_thread().join(), send("late " + method))).start()

            if __name__ == "__main__":
                send("first")  # is still connecting during the fork
                for method in ("fork", "forkserver"):
                    process = multiprocessing.get_context(method).Process(target=child, args=[method])
                    process.start()
                    process.join()
                send("last")""")
        self.assertCountEqual(values(self.client.read(self.name)), [
            "first", "fork", "late fork", "forkserver", "early forkserver", "late forkserver", "last",
            "after our own exit handler"], done.stderr)

    def test_records_that_are_lost_at_exit_are_reported(self):
        done = self.run_program("""
            import asyncio, logging, cairn
            asyncio.run(cairn.AsyncClient().producer().send(NAME, 1))
            logging.disable()
            cairn.Client().create_stream(NAME, max_record_bytes=1)
            cairn.Client().producer().send(NAME, "too large")""")
        self.assertRegex(done.stderr, "(?s)close the producer first.*not closed may have lost records.*at most")


class Program(NodeCase):
    def setUp(self):
        super().setUp()
        self.client.append(self.name, 1)
        self.client.create_subscription(self.name, stream=self.name, max_attempts=1, lease_ms=600_000)

    def test_its_state_and_its_signals_stay_its_own(self):
        with self.node.client() as http:
            http.request("POST", f"/v1/streams/{self.name}/records", {"Content-Type": "application/json"},
                         b'{"a]":[1.5,null,' * 499 + b'"x"' + b"]}" * 499)
        done = self.run_program("""
            import logging, os, random, signal, socket, sys, cairn
            sys.setrecursionlimit = None
            seed = random.getstate()
            closed = socket.socket()
            closed.bind(("127.0.0.1", 0))
            try:
                cairn.Client("127.0.0.1:%d" % closed.getsockname()[1], retry_for=0.2).append(NAME, 1)
            except cairn.Unavailable:
                assert random.getstate() == seed

            logging.basicConfig(level=logging.INFO, stream=sys.stdout)
            client = cairn.Client()
            value = next(client.read(NAME, 1)).value
            for _ in range(499):
                *others, value = value["a]"]
                assert others == [1.5, None]

            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
            os.kill(os.getpid(), signal.SIGUSR1)
            signal.sigwait([signal.SIGUSR1])
            client.create_subscription(NAME + "idle", prefix=NAME + "/none")
            client.work(NAME + "idle", print, until_idle=True)
            print(value)""")
        self.assertEqual(done.stdout, "x\n")

    def test_children_of_a_handler_end_as_usual_and_have_no_connections(self):
        self.run_program("""
            import multiprocessing, signal, socket, subprocess, sys, cairn
            def count_connections():
                count = 0
                for number in range(3, 100):
                    try:
                        count += isinstance(socket.fromfd(number, socket.AF_INET, 1).getpeername(), tuple)
                    except OSError:
                        pass
                sys.exit(count)

            def handle(job):
                fork = multiprocessing.get_context("fork").Process
                counter, sleeper = fork(target=count_connections), fork(target=signal.pause)
                other = subprocess.Popen(["sleep", "600"])
                counter.start(), sleeper.start(), sleeper.terminate(), other.terminate()
                counter.join(), sleeper.join(60), sleeper.kill()
                return cairn.Append(NAME + "/out", counter.exitcode, sleeper.exitcode, other.wait())
            cairn.Client().work(NAME, handle, until_idle=True)""")
        self.assertEqual(values(self.client.read(self.name + "/out")), [0, -15, -15])

    def test_a_log_handler_may_use_the_client(self):
        self.run_program("""
            import logging, cairn
            client = cairn.Client()
            class ToStream(logging.Handler):
                def emit(self, record):
                    client.append(NAME + "/log", record.getMessage())
            logging.getLogger().addHandler(ToStream())
            client.work(NAME, lambda job: 1 // 0, until_idle=True)""")
        self.assertIn("ZeroDivisionError", next(self.client.read(self.name + "/log")).value)

    def test_a_signal_drains_the_workers_of_all_threads(self):
        program = """
            import os, signal, threading, time, cairn
            signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore it
            cairn._drain._EXIT_S = {exit_s}
            client = cairn.Client()
            assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
            both = threading.Barrier(2, lambda: os.kill(os.getpid(), signal.{signal}))
            def handle(job):
                both.wait()
                time.sleep(0.3 if job.stream.endswith("0") else 0)
                return cairn.Append(NAME + "/out", 1)
            names = [f"{{NAME}}/{{os.getpid()}}-{{n}}" for n in range(2)]
            for name in names:
                client.append(name, 1)
                client.create_subscription(name, stream=name)
            first, second = (threading.Thread(target=client.work, args=[name, handle], daemon=True) for name in names)
            first.start()
            with client:
                {rest}"""
        cases = [("SIGTERM", 600, "second.run()", 0), ("SIGINT", 600, "second.run()", -2),
                 ("SIGTERM", 600, "second.start(), second.join(), first.join()", 0),
                 ("SIGTERM", 0, "second.start(), time.sleep(600)", -15)]
        for done in [Background(self.run_program, program.format(signal=name, exit_s=exit_s, rest=rest), code)
                     for name, exit_s, rest, code in cases]:
            done.result()
        self.assertEqual(self.client.stream(self.name + "/out").next_offset, 2 * len(cases))

    def test_each_job_starts_from_the_context_of_the_caller(self):
        user, seen = contextvars.ContextVar("user"), []

        def handle(job):
            seen.append(user.get())
            user.set(job.offset)

        async def work_async(**options):
            async with cairn.AsyncClient(self.node.url) as client:
                await client.work(self.name, handle, **options)
        self.client.append_batch(self.name, range(3))
        user.set("caller")
        for options in ({}, {"batch": 4}, {"batch": 4, "max_time_ms": 600_000}):
            self.client.work(self.name, handle, concurrency=1, until_idle=True, **options)
            self.client.seek(self.name, "earliest")
            asyncio.run(work_async(until_idle=True, **options))
            self.client.seek(self.name, "earliest")
        self.assertEqual((seen, user.get()), (["caller"] * 24, "caller"))

    def test_a_frozen_clock_stops_no_decision_retry_producer_or_worker(self):
        if not importlib.util.find_spec("freezegun"):
            self.skipTest("the package python3-freezegun is missing: scripts/test installs it")
        self.run_program("""
            import asyncio, contextlib, socket, freezegun
            freezegun.freeze_time("2020-01-01").start()
            import cairn
            client, closed = cairn.Client(), socket.socket()
            closed.bind(("127.0.0.1", 0))
            absent = dict(servers="127.0.0.1:%d" % closed.getsockname()[1], retry_for=0.1)
            def disturbed(records):
                return [len(records) % 2 and client.append(NAME, 0) and 1]

            async def main(other):
                await other.decide(NAME, disturbed, idempotency_key="async")
                await other.producer(linger_ms=1).append(NAME, 2)
                await other.work(NAME, lambda job: None, until_idle=True, max_time_ms=600_000)
                with contextlib.suppress(cairn.Unavailable):
                    await cairn.AsyncClient(**absent).append(NAME, 3)
            client.decide(NAME, disturbed, idempotency_key="blocking")
            with contextlib.suppress(cairn.Unavailable):
                cairn.Client(**absent).append(NAME, 3)
            asyncio.run(main(cairn.AsyncClient()))""")
        self.assertEqual((values(self.client.read(self.name)), self.client.subscription(self.name).done),
                         ([1, 0, 0, 0, 0, 2], 6))

    def assert_fails_and_exits(self, program):
        self.assertIn("still running after max_time_ms", self.run_program(program, code=1).stderr)
        [row] = self.client.pending(self.name, "parked")
        self.assertIn("max_time_ms", row.last_error)

    def test_threads_that_hang_end_the_worker_and_not_the_exit(self):
        self.assert_fails_and_exits("""
            import threading, cairn
            cairn.Client().work(NAME, lambda job: threading.Event().wait(), concurrency=1, max_time_ms=10)""")

    @long
    def test_tasks_that_ignore_their_cancellation_do_the_same(self):
        self.assert_fails_and_exits("""
            import asyncio, contextlib, cairn
            async def handle(job):
                while True:
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.sleep(600)
            asyncio.run(cairn.AsyncClient().work(NAME, handle, concurrency=1, max_time_ms=10))""")

    @long
    def test_a_record_that_kills_its_worker_takes_no_other_along(self):
        jobs, dead = self.name + "/jobs/", self.name + "/dead"
        self.client.append_atomic(cairn.Append(f"{jobs}{n}", n) for n in range(8))
        self.client.create_subscription(self.name + "k", prefix=jobs, lease_ms=3000, retry_ms=1, max_attempts=3,
                                        dead_letter=dead)
        program = """
            import os, time, cairn
            def handle(job):
                time.sleep(0.1 if job.value == 3 else 0.5)  # the others are still running when it strikes
                if job.value == 3:
                    os._exit(9)
            cairn.Client().work(NAME + "k", handle, until_idle=True)"""
        self.assertIn(0, (self.run_program(program, code=None).returncode for _ in range(20)))
        self.assertEqual((values(self.client.read(dead)), self.client.subscription(self.name + "k").done), ([3], 7))


class Connections(NodeCase):
    def test_wrong_addresses_and_arguments_name_the_next_step(self):
        with cairn.Client(self.node.url.replace("http:", "https:"), retry_for=10 * LIMIT_S) as client:
            self.assertRaisesRegex(cairn.Unavailable, "use http://", Background(client.append, self.name, 1).result)
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        with cairn.Client("127.0.0.1:%d" % closed.getsockname()[1], retry_for=0.1) as client:
            with self.assertLogs("cairn") as logs, self.assertRaisesRegex(cairn.Unavailable, "Is a node running"):
                client.append(self.name, 1)
        self.assertIn("Is this its HTTP port?", logs.output[0])
        for call in (self.client.append, self.client.producer().send, cairn.Append):
            self.assertRaisesRegex(TypeError, "first argument is the stream's name", call, {"a": 1}, "a")

    def test_clients_that_are_not_closed_leave_no_connections(self):
        self.client.append(self.name, 0)
        before = len(os.listdir("/proc/self/fd"))
        for n in range(10):
            cairn.Client(self.node.url).append(self.name, n)
        wait_until(lambda: len(os.listdir("/proc/self/fd")) <= before + 1, 30, "closed connections")

    def test_a_tool_that_forbids_sockets_is_not_taken_for_an_outage(self):
        async def append():
            async with cairn.AsyncClient(self.node.url, retry_for=10 * LIMIT_S) as client:
                with mock.patch("socket.socket.connect", side_effect=RuntimeError("no sockets in tests")):
                    await client.append(self.name, 1)
        self.assertRaisesRegex(cairn.Unavailable, "no sockets in tests", Background(asyncio.run, append()).result)

    def test_an_argument_cannot_add_a_header(self):
        self.assertRaisesRegex(cairn.Unavailable, "control character", self.client.append_text, self.name, "a",
                               expected_offset="0\r\nCairn-Key: k")

    @long
    def test_a_slow_upload_goes_on_and_one_that_stands_still_fails(self):
        relay = Relay(self, self.node)
        batch = ["x" * 500_000] * 8
        with cairn.Client(relay.url, timeout=3, retry_for=0) as client:
            relay.bytes_per_s = 300_000
            self.assertEqual(client.append_batch(self.name, batch).count, 8)
            relay.bytes_per_s = 0.01
            self.assertRaisesRegex(cairn.OutcomeUnknown, "Timeout", client.append_batch, self.name, batch)


if __name__ == "__main__":
    main()
