"""Subscriptions and the worker loop of the Python client, against one node."""

from python_support import LIMIT_S, Background, NodeCase, Relay, environment, values, within_limit

import asyncio
import os
import signal
import subprocess
import sys
import threading
from datetime import datetime, timedelta, timezone

import cairn
from cairn import Ack, Append
from harness.case import long, main, wait_until
from harness.faults.space import ballast
from harness.mounts import tmpfs
from harness.node import Node
from harness.streams import Streams


class Work(NodeCase):
    def subscribe(self, records, **settings):
        self.source, self.out = self.name + "/in", self.name + "/out"
        self.client.append_batch(self.source, records)
        return self.client.create_subscription(self.name, prefix=self.source, **{"retry_ms": 1, **settings})

    def work(self, handler, **options):
        within_limit(self.client.work, self.name, handler, until_idle=True, **options)

    def rows(self, state=None):
        return [(row.offset, row.state, row.attempt, row.last_error) for row in self.client.pending(self.name, state)]

    def assert_only_the_first_is_used(self):
        self.assertEqual((values(self.client.read(self.out)), self.rows()), ([0], []))
        [lease] = self.client.pull(self.name, wait_ms=60_000)
        self.assertEqual((lease.records[0].offset, lease.attempt), (1, 1))

    def test_manage_pull_and_ack(self):
        made = self.subscribe(range(4), dead_letter="dead", order="stream", start="earliest")
        self.assertEqual((made.settings.prefix, made.settings.dead_letter), (self.source, "dead"))
        self.assertIsNone(self.client.update_subscription(self.name, dead_letter="").settings.dead_letter)
        self.assertIn(made.id, [one.id for one in self.client.subscriptions()])
        self.assertRaises(cairn.Conflict, self.client.create_subscription, self.name, stream="x")

        [lease] = self.client.pull(self.name, records=3, wait_ms=60_000, worker="me")
        self.assertEqual((values(lease.records), lease.attempt), ([0, 1, 2], 1))
        self.assertEqual([row.worker for row in self.client.pending(self.name, "leased")], ["me"])
        self.assertRaises(cairn.ConditionFailed, self.client.ack_and_append, self.name, lease,
                          [Append(self.out, 1, expected_offset=1)])
        self.assertEqual(self.client.ack(self.name, Ack(lease, "dead", next_offset=2, error="bad")), [])
        self.assertEqual(self.client.ack(self.name, [lease]), [lease])
        self.assertRaises(cairn.LeaseLost, self.client.ack_and_append, self.name, lease, [Append(self.out, 1)])
        self.assertEqual(self.rows("parked"), [(2, "parked", 1, "bad")])
        self.assertEqual(self.client.resume(self.name, skip=True), 1)
        about = self.client.subscription(self.name)
        self.assertEqual((about.done, about.skipped, about.oldest.offset), (2, 1, 3))
        self.client.delete_subscription(self.name)
        self.assertRaises(cairn.NotFound, self.client.pull, self.name)

    def test_streams_run_at_once_and_each_in_order(self):
        self.subscribe(range(5))
        self.client.append_atomic(Append(f"{self.source}/{n}", *range(5)) for n in range(3))
        all_four = threading.Barrier(4, timeout=LIMIT_S)

        def handle(job):
            if job.offset == 0:
                all_four.wait()
            yield Append(self.out + job.stream, job.value)
            yield Append(self.out + job.stream, -job.value)
        self.work(handle, concurrency=4, batch=3)
        results = [values(self.client.read(one.stream)) for one in self.client.streams(self.out)]
        self.assertEqual(results, [[0, 0, 1, -1, 2, -2, 3, -3, 4, -4]] * 4)

    def test_a_failure_in_a_batch_hits_only_its_record(self):
        self.subscribe(range(5), max_attempts=2, dead_letter=self.name + "/dead")
        calls = []

        def handle(job):
            calls.append(job.value)
            return Append(self.out, 10 // (job.value - 2))
        self.work(handle, batch=5)
        self.assertEqual(calls, [0, 1, 2, 2, 3, 4])
        self.assertEqual(values(self.client.read(self.out)), [-5, -10, 10, 5])
        [dead] = self.client.read(self.name + "/dead")
        self.assertEqual(dead.value, 2)
        self.assertRegex(dead.headers["dead-error"], "^ZeroDivisionError: ")

    def test_until_idle_waits_for_the_records_behind_dead_letters(self):
        self.subscribe(range(3), dead_letter=self.name + "/dead", max_attempts=1, paused=True)
        worker = Background(self.work, lambda job: 1 // 0)
        self.client.update_subscription(self.name, paused=False)
        worker.result()
        self.assertEqual(values(self.client.read(self.name + "/dead")), [0, 1, 2])

    def test_refused_appends_hit_only_their_record(self):
        self.subscribe(range(4), max_attempts=1)
        self.work(lambda job: Append("bad name" if job.value == 2 else self.out, job.value), batch=4)
        self.assertEqual(values(self.client.read(self.out)), [0, 1])
        [(offset, state, _, error)] = self.rows()
        self.assertEqual((offset, state), (2, "parked"))
        self.assertRegex(error, "appends were refused.*name")

    def test_a_handler_with_conditions_sees_the_appends_before_it(self):
        self.subscribe([1, 2, 3], max_attempts=1)
        self.client.append(self.out, 0)
        seen = []

        def add(job):
            [last] = self.client.read(self.out, -1)
            seen.append(last.value)
            return Append(self.out, last.value + job.value, expected_offset=last.offset + 1)
        self.work(add, batch=3)
        self.assertEqual((seen, values(self.client.read(self.out))), ([0, 1, 3], [0, 1, 3, 6]))

    def test_no_handler_breaks_the_loop(self):
        failures = [cairn.GiveUp("never"), SystemExit(1), StopIteration(), ValueError("\udc80" + "x" * 10**5), None]
        self.subscribe(range(len(failures)), order="none", max_attempts=2)

        def handle(job):
            if failures[job.value]:
                raise failures[job.value]
            return {"not": "an Append"}
        self.work(handle)
        rows = sorted(self.rows("parked"))
        self.assertEqual([row[2] for row in rows], [1, 2, 2, 2, 2])
        for row, text in zip(rows, ["^never$", "SystemExit", "StopIteration", "xxx", "must return"], strict=True):
            self.assertRegex(row[3], text)
        self.assertRaisesRegex(TypeError, "AsyncClient", self.client.work, self.name, asyncio.sleep)

    def test_appends_of_the_wrong_shape_fail_the_record(self):
        one = cairn.Append(self.name + "-out", 1)
        results = [{"appends": [one]}, [{"stream": "out", "value": 1}], ("out", 1), [[one]], cairn.Message(1)]
        self.subscribe(range(len(results)), order="none", max_attempts=1)
        self.work(lambda job: results[job.value])
        self.assertEqual(["must return" in row[3] for row in self.rows("parked")], [True] * len(results))

    def test_a_returned_exception_counts_as_raised(self):
        results = [cairn.GiveUp("never"), cairn.Retry("busy"), KeyError(1)]
        self.subscribe(range(len(results)), order="none", max_attempts=2)
        self.work(lambda job: results[job.value])
        self.assertEqual([row[2:] for row in sorted(self.rows())], [(1, "never"), (2, "busy"), (2, "KeyError: 1")])

    def test_retry_chooses_its_delay(self):
        self.assertEqual(cairn.Retry(delay_ms=10**12).delay_ms, 30 * 86_400_000)
        self.subscribe([1])
        stop = threading.Event()

        def handle(job):
            stop.set()
            raise cairn.Retry("later", delay_ms=86_400_000)
        self.work(handle, stop=stop)
        [row] = self.client.pending(self.name, "delayed")
        self.assertGreater(row.due, datetime.now(timezone.utc) + timedelta(hours=23))

    def test_a_delay_uses_no_attempt(self):
        self.subscribe(range(3), max_attempts=1)
        calls = []

        def handle(job):
            calls.append(job.value)
            if job.value == 1 and calls.count(1) < 3:
                raise cairn.Delay(1 if calls.count(1) == 1 else timedelta(milliseconds=1))
            return Append(self.out, job.attempt)
        self.work(handle, batch=3)
        self.assertEqual((calls, values(self.client.read(self.out))), ([0, 1, 1, 1, 2], [1, 1, 1]))
        self.assertIsNone(self.client.subscription(self.name).last_error)

    def test_a_record_waits_for_its_due_time(self):
        jobs = [cairn.Message(days, headers={"due": datetime.now() + timedelta(days)}) for days in (1, -1)]
        self.assertEqual(self.subscribe(jobs, order="none", due_header="due").settings.due_header, "due")
        [lease] = wait_until(lambda: self.client.pull(self.name, wait_ms=1000), LIMIT_S, "a lease")
        self.assertEqual(values(lease.records), [-1])

    def test_start_seek_and_redrive(self):
        first, second = (self.client.append(self.name + "/in", n) for n in range(2))
        self.subscribe([2], start=second.position, max_attempts=1, dead_letter=self.name + "/dead")
        self.work(lambda job: 1 // 0)

        def delivered():
            seen = []
            self.work(lambda job: seen.append(job.value))
            return seen
        self.assertEqual(self.client.redrive(self.name, limit=1), cairn.Redriven(1, 0, 1, 2))
        self.assertEqual(self.client.redrive(self.name), cairn.Redriven(1, 0, 2, 2))
        self.assertEqual(delivered(), [1, 2])
        for start, expected in ((first.timestamp, [0, 1, 2]), (second.position, [1, 2]), ("latest", [])):
            self.assertEqual(self.client.seek(self.name, start).settings.from_position, second.position)
            self.assertEqual(delivered(), expected)

    def test_a_webhook_has_headers(self):
        made = self.subscribe([1], paused=True, webhook={"url": self.node.url, "headers": {"X-Key": "secret"}})
        self.assertEqual(made.settings.webhook["header_names"], ["x-key"])
        changed = self.client.update_subscription(self.name, webhook={"headers": None})
        self.assertEqual(changed.settings.webhook["header_names"], [])

    def test_a_thread_that_runs_too_long_frees_its_slot_and_its_result_is_dropped(self):
        self.subscribe([1], max_attempts=1)
        release = threading.Event()
        self.work(lambda job: release.wait(LIMIT_S) and Append(self.out, "late"), concurrency=2, max_time_ms=10)
        release.set()
        self.assertIn("max_time_ms", self.rows("parked")[0][3])
        self.client.resume(self.name)
        self.work(lambda job: Append(self.out, "in time"), max_time_ms=600_000)
        self.assertEqual(values(self.client.read(self.out)), ["in time"])

    def work_async(self, handler, **options):
        async def run():
            async with cairn.AsyncClient(self.node.url) as client:
                await client.work(self.name, handler, concurrency=1, until_idle=True, **options)
        within_limit(asyncio.run, run())

    def test_a_task_that_runs_too_long_is_cancelled(self):
        self.subscribe([1], max_attempts=2)
        cancelled = []

        async def handle(job):
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                cancelled.append(job.attempt)
            return Append(self.out, "late")
        self.work_async(handle, max_time_ms=10)
        self.assertEqual(cancelled, [1, 2])
        self.assertIn("max_time_ms", self.rows("parked")[0][3])
        self.assertRaises(cairn.NotFound, self.client.stream, self.out)

    @long
    def test_a_handler_that_blocks_the_loop_is_named_as_the_cause(self):
        self.subscribe([1], lease_ms=4000)

        async def handle(job):
            wait_until(lambda: job.attempt > 1 or not self.rows("leased"), LIMIT_S, "the end of the lease")
        with self.assertLogs("cairn") as logs:
            self.work_async(handle)
        self.assertIn("the event loop was blocked", logs.output[0])

    def test_a_lease_is_renewed_while_its_handler_runs(self):
        self.subscribe([1], lease_ms=8000)
        dues = set()

        def handle(job):
            wait_until(lambda: dues.update(row.due for row in self.client.pending(self.name)) or len(dues) > 1,
                       LIMIT_S, "a renewal")
            return Append(self.out, job.attempt)
        self.work(handle)
        self.assertEqual(values(self.client.read(self.out)), [1])

    def test_stop_finishes_the_running_record_and_gives_the_rest_back(self):
        self.subscribe(range(3))
        stop = threading.Event()
        self.work(lambda job: stop.set() or Append(self.out, job.value), batch=3, stop=stop)
        self.assert_only_the_first_is_used()

    def test_a_lease_that_arrives_after_stop_goes_back(self):
        self.subscribe([0], max_attempts=1)
        stop = threading.Event()
        worker = Background(self.client.work, self.name, lambda job: Append(self.out, job.value), stop=stop)
        within_limit(next, self.client.follow(self.out))
        stop.set()
        self.client.append(self.source, 1)  # usually answers the pull that is waiting
        worker.result()
        self.assert_only_the_first_is_used()

    def test_a_deleted_subscription_ends_the_worker(self):
        self.subscribe([1])
        with self.assertRaises(cairn.NotFound):
            self.work(lambda job: self.client.delete_subscription(self.name) or Append(self.out, 1))
        self.assertRaises(cairn.NotFound, self.client.stream, self.out)

    def test_cancelling_drains(self):
        self.subscribe(range(3))

        async def run():
            async def handle(job):
                worker.cancel()
                await client.stream(self.source)
                return Append(self.out, job.value)
            async with cairn.AsyncClient(self.node.url) as client:
                worker = asyncio.create_task(client.work(self.name, handle, batch=3, concurrency=1))
                await asyncio.wait([worker])
                self.assertTrue(worker.cancelled())
        within_limit(asyncio.run, run())
        self.assert_only_the_first_is_used()

    def test_signals_drain(self):
        self.subscribe(range(10_000))
        program = f"""if True:
            import signal, cairn
            signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore it
            def handle(job):
                print(job.value, flush=True)
                return cairn.Append({self.out!r}, job.value)
            cairn.Client().work({self.name!r}, handle, concurrency=1)"""
        handled = []
        for number, code in ((signal.SIGTERM, 0), (signal.SIGINT, -signal.SIGINT)):
            with subprocess.Popen([sys.executable, "-c", program], env=environment(self.node.url), text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
                try:
                    handled.append(int(within_limit(process.stdout.readline)))
                    process.send_signal(number)
                    self.assertEqual(process.wait(LIMIT_S), code)
                    handled += map(int, process.stdout)
                finally:
                    process.kill()
            self.assertEqual((values(self.client.read(self.out)), self.rows("leased")), (handled, []))

    def limit(self, bytes_max):
        api = Streams(self.node)
        api.call("PATCH", "/v1/quotas", {"prefix": self.out, "bytes_max": bytes_max}, 200)
        api.wait_for_quotas()

    def copier(self):
        """A handler, and the values that it has got."""
        calls = []
        return lambda job: calls.append(job.value) or Append(self.out, job.value), calls

    def wait_renewals(self, count):
        ends = set()
        wait_until(lambda: ends.update(row.due for row in self.client.pending(self.name)) or len(ends) > count,
                   LIMIT_S, "renewals")

    def test_at_a_full_quota_only_the_ack_is_repeated(self):
        self.subscribe([0, 1], max_attempts=1, lease_ms=4000)
        self.limit(0)
        with self.assertRaises(cairn.QuotaExceeded) as raised:
            self.client.append(self.out, 1)
        self.assertEqual((raised.exception.outcome, raised.exception.facts["prefix"]), ("rejected", self.out))
        handle, calls = self.copier()
        with self.assertLogs("cairn") as logs:
            worker = Background(self.work, handle, batch=2)
            self.wait_renewals(4)
            self.limit(None)
            worker.result()
        self.assertEqual((calls, values(self.client.read(self.out))), ([0, 1], [0, 1]))
        self.assertRegex(logs.output[0], "waits.*quota of the prefix")

    def test_a_worker_that_waits_for_room_stops_and_uses_no_attempt(self):
        self.subscribe([0], max_attempts=1)
        self.limit(0)
        (handle, calls), stop = self.copier(), threading.Event()
        with self.assertLogs("cairn") as logs:
            worker = Background(self.work, handle, stop=stop)
            wait_until(lambda: logs.output, LIMIT_S, "the warning")
            stop.set()
            worker.result()
        self.assertEqual((calls, self.client.pull(self.name)[0].attempt), ([0], 1))

    def test_an_ack_outlasts_retry_for(self):
        self.subscribe([0], max_attempts=1, lease_ms=600_000)
        relay, (handle, calls) = Relay(self, self.node), self.copier()
        relay.lose(b'"appends"', lambda: setattr(relay, "refusing", True))
        client = self.enterContext(cairn.Client(relay.url, retry_for=0))
        with self.assertLogs("cairn") as logs:
            worker = Background(client.work, self.name, handle, until_idle=True)
            wait_until(lambda: "waits" in str(logs.output), LIMIT_S, "the warning")
            relay.refusing = False
            worker.result()
        self.assertEqual((calls, values(self.client.read(self.out))), ([0], [0]))

    @long
    def test_on_a_full_disk_only_the_ack_is_repeated(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 32))
        node = self.enterContext(Node(disk / "n1", args=("--segment-bytes", "1MiB"))).start()
        self.client = self.enterContext(cairn.Client(node.url, retry_for=0))
        self.subscribe([0], max_attempts=1, lease_ms=4000)
        calls = []

        def handle(job):
            calls.append(job.value)
            with self.assertRaises(cairn.Unavailable):
                while True:
                    self.client.append("filling", os.urandom(500_000))
            return Append(self.out, os.urandom(900_000))
        with self.assertLogs("cairn") as logs:
            worker = Background(self.work, handle)
            wait_until(lambda: logs.output, LIMIT_S, "the warning")
            with ballast(node, 0):
                with self.assertRaises(cairn.Unavailable):  # until there is no room for renewals either
                    while True:
                        self.client.trim_stream("filling", 0)
                wait_until(lambda: all(row.due < datetime.now(timezone.utc) for row in self.client.pending(self.name)),
                           LIMIT_S, "the end of the lease")
            self.client.delete_stream("filling")
            worker.result()
        self.assertEqual((calls, len(list(self.client.read(self.out)))), ([0], 1))


if __name__ == "__main__":
    main()
