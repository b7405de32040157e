#!/usr/bin/env python3
"""`cairn work`: what its commands get, how they end, signals, and failures of workers and nodes."""

import base64
import ctypes
import http.server
import json
import os
import signal
import subprocess
import threading
from pathlib import Path

from harness.case import bin_dir, main, wait_until
from harness.cluster import Cluster
from harness.consumers import FAILED, INTERRUPTED, OK, UNKNOWN, UNREACHABLE, USAGE, ConsumerCase
from harness.node import clean_environment
from harness.terminal import CTRL_C

PATIENCE_S = 120
PR_SET_CHILD_SUBREAPER = 36
NOTE = 'echo "$CAIRN_WORK_STREAM $CAIRN_WORK_OFFSET $CAIRN_WORK_ATTEMPT" >> "$0/runs"; '
# Runs until the test removes the file `hold`.
HOLD = 'while [ -e "$0/hold" ]; do sleep 0.05; done; '


class WorkCase(ConsumerCase):
    def setUp(self):
        super().setUp()
        self.hold = self.dir / "hold"
        self.hold.touch()
        self.addCleanup(self.hold.unlink, missing_ok=True)
        self.workers = 0

    def create(self, *settings):
        self.cairn("subscriptions", "create", "s", "--prefix", "jobs/", *settings)

    def shell(self, script):
        return ["--", "sh", "-c", script, self.dir]

    def spawn(self, script, *options, stdout=subprocess.DEVNULL, **popen):
        self.workers += 1
        log = self.dir / f"worker{self.workers}.log"
        with open(log, "wb") as errors:
            worker = self.enterContext(subprocess.Popen(
                [bin_dir() / "cairn", "-s", self.servers, "work", "s", *options, *self.shell(script)],
                stdin=subprocess.DEVNULL, stdout=stdout, stderr=errors, env=clean_environment(), **popen))
        self.addCleanup(worker.kill)
        worker.said = log.read_text
        return worker

    def hear(self, worker, words):
        wait_until(lambda: words in worker.said(), PATIENCE_S, lambda: f"'{words}' in: {worker.said()}")

    def ends(self, worker, code=OK):
        self.assertEqual(worker.wait(PATIENCE_S), code, worker.said())

    def runs(self):
        """(stream, offset, attempt) of each command that has begun."""
        file = self.dir / "runs"
        lines = file.read_text().split("\n")[:-1] if file.exists() else []
        return [(stream, int(offset), int(attempt)) for stream, offset, attempt in map(str.split, lines)]

    def wait_runs(self, count):
        wait_until(lambda: len(self.runs()) >= count, PATIENCE_S, lambda: f"{count} runs: {self.runs()}")

    def assert_unused(self, count):
        """So many streams are ready at once, for a first attempt."""
        self.assertEqual(self.rows("s"), [])
        leases = self.post("/v1/subscriptions/s/pull", {"leases": 10, "wait_ms": 20_000})["leases"]
        self.assertEqual([lease["attempt"] for lease in leases], [1] * count)

    def assert_all_ran_in_order(self, streams, records):
        for stream in streams:
            offsets = [offset for name, offset, _ in self.runs() if name == stream]
            self.assertEqual((offsets, set(offsets)), (sorted(offsets), set(range(records))), stream)
        self.assertEqual(self.counts("s", "done", "lag_records"), (len(streams) * records, 0))


class NoRenewals(http.server.BaseHTTPRequestHandler):
    """Passes requests on to `server.node`, but refuses renewals as a nearly full disk does."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer = 503, b'{"code":"disk-full","detail":"the disk is full","outcome":"rejected"}'
        if b"extend" not in body:
            with self.server.node.client() as client:
                got = client.request(self.command, self.path, {"Content-Type": "application/json"}, body or None)
            status, answer = got.status, got.body
        self.send_response(status)
        self.send_header("Cairn-Node", "n1")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def do_GET(self):
        self.do_POST()

    def log_message(self, *_):
        pass


class OneNode(WorkCase):
    def setUp(self):
        super().setUp()
        self.start_node()

    def work(self, *words, **options):
        return self.cairn("work", "s", "--until-empty", *words, **options)

    def test_the_record_is_on_standard_input_and_arguments_stay_as_they_are(self):
        self.create()
        binary = bytes(range(256))
        self.store({"jobs/1": [{"value": "$(touch x)"}, {"value": 2**70},
                               {"value_base64": base64.b64encode(binary).decode()}, {"value": 'a"b'},
                               {"value": 5, "headers": {"h": "v"}}, 6]})
        self.assertEqual(self.work("-n", 3, "--", "cat").stdout, b'$(touch x)\n%d\n' % 2**70 + binary)
        self.assertEqual(self.work("-n", 1, "--format", "raw", "--", "cat").stdout, b'"a\\"b"\n')
        record = json.loads(self.work("-n", 1, "--format", "ndjson", "--", "cat").stdout)
        self.assertEqual(record["headers"], {"h": "v"})
        words = ["[a,b]", "[]", "", "--", "--help", "-s", "read", "++", "*", "$HOME"]
        self.assertEqual(self.work("--", "printf", r"%s\n", *words).stdout.decode().split("\n")[:-1], words)
        self.assertEqual(self.counts("s", "done", "lag_records"), (6, 0))

    def test_variables_describe_the_record_and_leave_a_nested_cairn_alone(self):
        self.create()
        self.store({"jobs/1": [{"value": 1, "key": "k $x\n"}, 2]})
        given = {"CAIRN_WORK_KEY": "stale", "CAIRN_STREAM": "results"}
        first, second = (dict(one.split("=", 1) for one in self.work("-n", 1, "--", "env", "-0", env=given).stdout
                              .decode().split("\0") if one.startswith("CAIRN_")) for _ in range(2))
        self.assertRegex(first.pop("CAIRN_WORK_TIMESTAMP") + first.pop("CAIRN_WORK_STREAM_ID"), r"^\d{4}-.*Z\d+$")
        self.assertEqual(first, {"CAIRN_STREAM": "results", "CAIRN_WORK_SUBSCRIPTION": "s",
                                 "CAIRN_WORK_STREAM": "jobs/1", "CAIRN_WORK_OFFSET": "0", "CAIRN_WORK_ATTEMPT": "1",
                                 "CAIRN_WORK_KEY": "k $x\n"})
        self.assertNotIn("CAIRN_WORK_KEY", second)
        self.store({"jobs/1": [3]})
        self.work("--", bin_dir() / "cairn", "-s", self.servers, "append")
        self.assertEqual(self.cairn("read", "--format", "raw").stdout, b"3\n")

    def test_a_failure_is_retried_with_its_error_and_then_parked(self):
        self.create("--max-attempts", 2, "--retry-ms", 300)
        self.store({"jobs/bad": [1, 2], "jobs/killed": [1], "jobs/once": [1, 2]})
        done = self.work(*self.shell(NOTE + r"""case $CAIRN_WORK_STREAM$CAIRN_WORK_ATTEMPT in
            jobs/bad*) seq 100000 >&2; printf 'no \377 é\n\n' >&2; exit 3;;
            jobs/killed*) kill -KILL $$;;
            jobs/once1) exit 1;; esac"""))
        self.assertEqual(done.stderr.count(b"99999\n100000\nno \xff"), 2)
        self.assertIn(b"jobs/bad, offset 0, attempt 2: exit status 3", done.stderr)
        self.assertIn(b"2 jobs succeeded, 6 failed", done.stderr)
        errors = {row["stream"]: row["last_error"] for row in self.rows("s", "--state", "parked")}
        self.assertRegex(errors.pop("jobs/bad"), r"(?s)^exit status 3: \.\.\.[\d\n]{400,}100000\nno \? é$")
        self.assertEqual(errors, {"jobs/killed": "killed by SIGKILL"})
        self.store({"jobs/bad": [3]})
        self.assertIn(b"0 jobs succeeded, 0 failed", self.work("--", "true").stderr)

    def test_unread_input_and_children_that_stay_do_not_block(self):
        self.create("--max-attempts", 1)
        for _ in range(3):
            self.store({"jobs/1": [{"value": "x" * 900_000}]})
        self.work("-n", 1, "--", "true")
        self.assertEqual(self.work("-n", 1, "--", "wc", "-c").stdout, b"900001\n")
        self.work(*self.shell(f"({HOLD}) >/dev/null &"))
        self.assertEqual(self.counts("s", "done"), (3,))

    def test_a_command_that_cannot_start_uses_no_attempt(self):
        self.create("--max-attempts", 1)
        self.assertIn(b"cannot run 'no-such': No such file", self.work("--", "no-such", code=FAILED).stderr)
        self.store({"jobs/1": [1]})
        script = self.dir / "script"
        script.write_text("#!/no/such/shell\n")
        self.assertIn(b"Permission denied", self.work("--", script, code=FAILED).stderr)
        script.chmod(0o755)
        self.assertIn(b"cannot run", self.work("--", script, code=FAILED).stderr)
        self.assert_unused(1)

    def test_output_without_a_reader_uses_no_attempt(self):
        self.create("--max-attempts", 1)
        self.store({"jobs/1": [1]})
        reading, writing = os.pipe()
        os.close(reading)
        worker = self.spawn("cat", stdout=writing)
        os.close(writing)
        self.ends(worker, FAILED)
        self.assert_unused(1)

    def test_until_empty_waits_for_a_paused_subscription(self):
        self.create("--paused")
        self.store({"jobs/1": [1]})
        worker = self.spawn(NOTE, "--until-empty")
        self.hear(worker, "s is paused")
        self.cairn("subscriptions", "unpause", "s")
        self.ends(worker)
        self.assertEqual(self.runs(), [("jobs/1", 0, 1)])

    def test_wrong_usage_and_a_missing_subscription_end_it(self):
        for words in (["s"], ["s", "--"], ["s", "true"], ["--", "s", "true"], ["s", "--jobs", 0, "--", "true"],
                      ["s", "--max-time", 0, "--", "true"], ["", "--", "true"]):
            self.cairn("work", *words, code=USAGE)
        self.assertIn(b"subscription-not-found", self.work("--", "true", code=FAILED).stderr)
        self.create()
        self.store({"jobs/1": [1]})
        worker = self.spawn(NOTE, "--jobs", "3")
        self.wait_runs(1)
        self.cairn("subscriptions", "delete", "s")
        self.ends(worker, FAILED)

    def test_a_command_is_stopped_after_its_time(self):
        self.create("--max-attempts", 1)
        self.store({"jobs/1": [1]})
        self.work("--max-time", "100ms", *self.shell("trap 'exit 0' TERM; " + HOLD))
        self.assertRegex(self.rows("s", "--state", "parked")[0]["last_error"], "^stopped after --max-time")

    def test_a_worker_that_inherits_orphans_like_process_1_leaves_no_zombie(self):
        self.create()
        self.store({"jobs/1": [1], "jobs/2": [2], "jobs/3": [3]})
        prctl = ctypes.CDLL(None).prctl
        worker = self.spawn(f'(({HOLD}) & echo $! >> "$0/children"); {NOTE}', "--jobs", "3",
                            preexec_fn=lambda: prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
        self.wait_runs(3)
        children = [Path("/proc", pid) for pid in (self.dir / "children").read_text().split()]
        self.assertEqual([int((child / "stat").read_text().split()[3]) for child in children], [worker.pid] * 3)
        self.hold.unlink()
        wait_until(lambda: not any(child.exists() for child in children), PATIENCE_S, "the end of the zombies")
        worker.terminate()
        self.ends(worker)
        self.assertIn("3 jobs succeeded, 0 failed", worker.said())

    def test_a_job_may_be_longer_than_its_lease(self):
        self.create("--lease-ms", "5s")
        self.store({"jobs/1": [1]})
        worker = self.spawn(NOTE + HOLD, "--until-empty", "--jobs", "2", "--worker", "w1")
        self.wait_runs(1)
        [first] = self.rows("s")
        self.assertEqual(first["worker"], "w1")

        def outlived():  # by the cluster's clock
            self.store({"clock": [0]})
            return json.loads(self.cairn("tail", "--stream", "clock", "-n", 1).stdout)["timestamp"] > first["due"]
        wait_until(outlived, PATIENCE_S, "the end of the first lease")
        [later] = self.rows("s")
        self.assertGreater(later["due"], first["due"])
        self.hold.unlink()
        self.ends(worker)
        self.assertEqual(self.runs(), [("jobs/1", 0, 1)])

    def test_a_job_is_acked_although_its_renewal_is_refused(self):
        self.create("--lease-ms", "6s")
        self.store({"jobs/1": [1]})
        front = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), NoRenewals))
        front.node, self.servers = self.node, f"http://127.0.0.1:{front.server_port}"
        threading.Thread(target=front.serve_forever, daemon=True).start()
        self.addCleanup(front.shutdown)
        worker = self.spawn(NOTE + HOLD, "-n", "1")
        self.hear(worker, "the disk is full")
        self.hold.unlink()
        self.ends(worker)

    def test_a_lost_lease_is_told(self):
        self.create("--lease-ms", "2s", "--max-attempts", 1)
        self.store({"jobs/1": [1]})
        worker = self.spawn(NOTE + HOLD, "-n", "1")
        self.wait_runs(1)
        worker.send_signal(signal.SIGSTOP)
        wait_until(lambda: self.counts("s", "parked") == (1,), PATIENCE_S, "the lease ends")
        worker.send_signal(signal.SIGCONT)
        self.hear(worker, "jobs/1, offset 0: the lease was lost")
        self.hold.unlink()
        self.ends(worker)
        self.assertEqual(self.counts("s", "done"), (0,))

    def test_ctrl_c_lets_running_commands_finish(self):
        self.create("--max-attempts", 1)
        self.store({"jobs/1": [1, 2], "jobs/2": [1, 2]})
        screen = self.terminal("work", "s", "--jobs", 2, *self.shell(NOTE + HOLD))
        self.wait_runs(2)
        screen.send(CTRL_C)
        screen.expect("waiting for 2 jobs", PATIENCE_S)
        self.hold.unlink()
        self.assertEqual(screen.wait(PATIENCE_S), OK)
        self.assertEqual((len(self.runs()), self.counts("s", "done")), (2, (2,)))
        self.assert_unused(2)

    def test_a_second_signal_stops_them_and_uses_no_attempt(self):
        self.create("--max-attempts", 1)
        self.store({"jobs/plain": [1], "jobs/deaf": [1]})
        worker = self.spawn("[ $CAIRN_WORK_STREAM = jobs/deaf ] && trap '' TERM; " + NOTE + HOLD, "--jobs", "2")
        self.wait_runs(2)
        worker.terminate()
        self.hear(worker, "a second signal")
        worker.terminate()
        self.ends(worker, INTERRUPTED)
        self.assert_unused(2)

    def test_a_signal_to_the_worker_and_its_command_uses_no_attempt(self):
        self.create("--max-attempts", 1)
        self.store({"jobs/1": [1]})
        worker = self.spawn('echo $$ > "$0/pid"; ' + NOTE + HOLD)
        self.wait_runs(1)
        worker.terminate()
        self.hear(worker, "a second signal")
        os.kill(int((self.dir / "pid").read_text()), signal.SIGTERM)
        self.ends(worker)
        self.assert_unused(1)

    def test_it_waits_for_a_cluster_that_is_down(self):
        self.node.keep_address()
        self.create("--lease-ms", "1h")
        self.store({"jobs/1": [1, 2]})
        worker = self.spawn(NOTE + HOLD, "-n", "2")
        self.wait_runs(1)
        self.node.kill()
        self.hold.unlink()
        self.hear(worker, "trying again")
        self.work("--", "true", code=UNREACHABLE)
        self.node.start()
        self.ends(worker)
        self.assertEqual((self.runs(), self.counts("s", "done")), ([("jobs/1", 0, 1), ("jobs/1", 1, 1)], (2,)))

    def test_it_can_be_stopped_while_the_cluster_is_down(self):
        self.create("--lease-ms", "1h")
        self.store({"jobs/1": [1]})
        busy = self.spawn(NOTE + HOLD, "--jobs", "2", "--retry", "0.2")
        self.wait_runs(1)
        self.node.kill()
        self.hear(busy, "trying again")
        busy.terminate()
        self.hear(busy, "a second signal")
        self.hold.unlink()
        self.ends(busy, UNKNOWN)
        self.assertIn("jobs/1, offset 0: cannot ack", busy.said())

    def test_three_workers_do_sixty_jobs_in_order_although_one_is_killed(self):
        self.create("--lease-ms", "4s")
        streams = [f"jobs/{n}" for n in range(6)]
        self.store({stream: range(10) for stream in streams})
        victim = self.spawn(NOTE + HOLD, "--jobs", "2")
        self.wait_runs(2)
        others = [self.spawn(NOTE, "--until-empty", "--jobs", "2") for _ in range(2)]
        self.wait_runs(10)
        victim.kill()
        for worker in others:
            self.ends(worker)
        self.assert_all_ran_in_order(streams, 10)
        for stream, offset, attempt in self.runs()[:2]:
            self.assertTrue(any(run[:2] == (stream, offset) and run[2] > attempt for run in self.runs()))


class ThreeNodes(WorkCase):
    def test_it_goes_on_when_the_only_node_it_was_given_dies_as_the_leader(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        leader = cluster.wait_leader()
        self.servers = leader.http
        self.create("--lease-ms", "5s")
        streams = [f"jobs/{n}" for n in range(6)]
        self.store({stream: range(10) for stream in streams})
        worker = self.spawn(NOTE + f"if [ $CAIRN_WORK_OFFSET = 5 ]; then {HOLD} fi", "--until-empty", "--jobs", "3")
        wait_until(lambda: any(offset == 5 for _, offset, _ in self.runs()), PATIENCE_S, "a job that waits")
        leader.kill()
        self.hold.unlink()
        self.ends(worker)
        self.servers = cluster.wait_leader(but=leader).http
        self.assert_all_ran_in_order(streams, 10)


if __name__ == "__main__":
    main()
