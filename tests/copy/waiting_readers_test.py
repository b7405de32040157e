#!/usr/bin/env python3
"""Workers and readers wait for the offsets that an unfinished copy will bring back, and others do not wait."""

import json
import re
import subprocess
import sys

from harness.access import Access, auth_flags
from harness.backups import BackupCase, cursors
from harness.case import REPOSITORY, bin_dir, main, wait_until
from harness.kafka.brokers import Broker
from harness.node import clean_environment
from harness.relay import before_step, run_relayed
from harness.secure import Certs
from harness.streams import Streams, path
from harness.subscriptions import PATIENCE_S, Subscription

CURSOR, LOG_CURSOR = path("jobs/a", "/cursors/reader"), "/v1/log/cursors/view"
WORKER = """
import cairn
with cairn.Client(retry_for=120) as client:
    client.create_subscription("all", prefix="jobs/", lease_ms=3_600_000)
    client.work("all", lambda record: print(record.value), concurrency=1, until_idle=True)
"""


class Readers(BackupCase):
    def setUp(self):
        """Each reader has finished three of five jobs at the time of the backup."""
        super().setUp()
        self.api = self.cluster()
        self.api.append_many({"jobs/a": [0, 1, 2]})
        Subscription(self.node, "one").create(stream="jobs/a").drain()
        Subscription(self.node, "all").create(prefix="jobs/").drain()
        Subscription(self.node, "idle").create(prefix="later/")
        self.api.call("PUT", CURSOR, {"offset": 3}, 200)
        position = self.api.append("jobs/a", 3)["position"]
        self.api.call("PUT", LOG_CURSOR, {"position": position, "prefix": "jobs/"}, 200)
        self.api.append("jobs/a", 4)
        self.cairn("backup", self.target)

    def kill_before(self, step, *words):
        code, printed = run_relayed(self.node, words, before_step(step))
        self.assertLess(code, 0, printed)

    def stall(self, step="compare", *flags):
        self.api = self.cluster()
        self.kill_before(step, "restore", self.target, *flags)

    def assert_cursor_waits(self):
        self.api.get(CURSOR, 503)
        self.api.get(path("jobs/a", "/records?from=cursor:reader"), 503)
        self.api.call("PUT", CURSOR, {"offset": 0}, 503)
        self.api.call("DELETE", CURSOR, status=503)

    def assert_all_wait(self):
        self.assert_cursor_waits()
        self.api.get(LOG_CURSOR, 503)
        self.api.get("/v1/log/records?from=cursor:view", 503)
        for prefix in ("", "jobs/", "jobs/a~"):
            self.api.call("PUT", LOG_CURSOR, {"position": 0, "prefix": prefix}, 503)
            Subscription(self.node, "all").create(503, prefix=prefix)
        work = Subscription(self.node, "one").create(503, stream="jobs/a")
        self.assertIn("unfinished restore", work.call("GET", status=503)["detail"])
        work.call("POST", "/pull", {}, 503)

    def assert_all_go_on(self):
        self.assertEqual(Subscription(self.node, "one").create(200, stream="jobs/a").drain(), {"jobs/a": [3, 4]})
        self.assertEqual(cursors(self.api, "jobs/a"), {"reader": 3})
        Subscription(self.node, "missing").call("GET", status=404)
        self.api.get("/v1/log/cursors/missing", 404)

    def test_they_wait_for_a_restore_also_after_a_restart(self):
        self.stall()
        self.assert_all_wait()
        self.node.stop()
        self.api = self.start()
        self.assert_all_wait()
        self.kill_before("finish", "restore", self.target)
        self.assert_cursor_waits()
        self.cairn("restore", self.target)
        self.assert_all_go_on()

    def test_with_replace_they_wait_before_their_stream_exists(self):
        for flags in (["--replace"], ["--replace", "--keep-ids"]):
            self.stall("open", *flags)
            self.assert_all_wait()
            self.cairn("restore", self.target, *flags)
            self.assert_all_go_on()

    def test_with_replace_they_wait_while_only_some_streams_exist(self):
        def kill_once_streams_exist(_, body):
            return body if self.api.call("GET", path("jobs/a")).status == 404 else None

        self.api.append("deleted", 0)  # the gap in the ids makes the new cluster look used
        self.api.call("DELETE", path("deleted"), status=204)
        for group in range(60):  # too many for one command
            self.api.append_many({f"{group}/{number:0230}": [0] for number in range(100)})
        self.api.append("last", 0)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        code, printed = run_relayed(self.node, ["restore", self.target, "--replace"], kill_once_streams_exist)
        self.assertLess(code, 0, printed)
        self.api.get(path("last"), 404)
        self.api.get(path("last", "/cursors/reader"), 503)
        Subscription(self.node).create(503, stream="last")

    def test_nobody_waits_for_an_abandoned_replacement_once_the_cluster_has_records(self):
        self.stall("open", "--replace")
        self.assert_all_wait()
        self.api.append("jobs/a", "new")
        self.api.get(CURSOR, 404)
        self.api.get(LOG_CURSOR, 404)
        self.api.call("PUT", CURSOR, {"offset": 1}, 200)
        self.assertEqual(Subscription(self.node, "one").create(stream="jobs/a").drain(), {"jobs/a": ["new"]})

    def test_programs_that_start_during_a_restore_repeat_nothing(self):
        def refusals():
            lines = self.api.get("/metrics", None).body.decode().splitlines()
            return sum(float(line.split()[-1]) for line in lines if 'status="503"' in line and "/v1/" in line)

        def start(*command):
            env = clean_environment() | self.env | {"PYTHONPATH": str(REPOSITORY / "clients/python")}
            process = self.enterContext(subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True))
            self.addCleanup(process.kill)
            return process

        self.stall()
        patient = (bin_dir() / "cairn", "--retry", "120")
        programs = [start(sys.executable, "-B", "-c", WORKER),
                    start(bin_dir() / "cairn", "work", "one", "--until-empty", "--", "sh", "-c", "cat; echo"),
                    start(*patient, "read", "jobs/a", "--cursor", "reader", "--format", "raw"),
                    start(*patient, "read", "--prefix", "jobs/", "--cursor", "view", "--format", "raw")]
        wait_until(lambda: refusals() >= 2 * len(programs), PATIENCE_S, "the programs retry")
        self.cairn("restore", self.target)
        for program in programs:
            self.assertEqual((program.communicate(timeout=PATIENCE_S)[0].split(), program.returncode), (["3", "4"], 0))

    def test_a_follower_continues_at_its_cursor_after_a_merge(self):
        def wait_printed(*values):
            self.assertEqual([tail.stdout.readline() for _ in values], [f"{value}\n" for value in values])
            end = self.api.get(path("jobs/a"))["next_offset"]
            wait_until(lambda: cursors(self.api, "jobs/a") == {"reader": end}, PATIENCE_S, "the cursor moves")

        self.api.call("DELETE", path("jobs/a"), status=204)
        self.api.append("jobs/a", 5)
        self.api.call("PUT", CURSOR, {"offset": 0}, 200)
        words = [bin_dir() / "cairn", "tail", "-f", "--stream", "jobs/a", "--cursor", "reader", "--format", "raw"]
        tail = self.enterContext(subprocess.Popen(words, env=clean_environment() | self.env, stdout=subprocess.PIPE,
                                                  text=True))
        self.addCleanup(tail.kill)
        wait_printed(5)
        self.kill_before("finish", "undo", "jobs/a", "--merge")
        self.assert_cursor_waits()
        self.cairn("undo", "jobs/a", "--merge")
        wait_printed(3, 4, 5)
        self.api.append("jobs/a", 6)
        wait_printed(6)
        self.api.call("DELETE", path("jobs/a"), status=204)
        self.assertEqual((tail.communicate(timeout=PATIENCE_S)[0], tail.returncode), ("", 1))

    def test_a_waiting_worker_outlasts_an_outage(self):
        self.stall()
        words = [bin_dir() / "cairn", "--retry", "1", "work", "one", "--", "cat"]
        worker = self.enterContext(subprocess.Popen(words, env=clean_environment() | self.env, stderr=subprocess.PIPE,
                                                    text=True))
        self.addCleanup(worker.kill)
        self.assertTrue(any("waiting for an unfinished restore" in line for line in worker.stderr))
        self.node.kill()
        self.assertTrue(any(line.endswith("; trying again\n") for line in worker.stderr), "the worker has ended")
        self.assertIsNone(worker.poll())

    def test_readers_of_other_streams_do_not_wait(self):
        self.stall()
        self.api.append("other", 0)
        self.assertEqual(Subscription(self.node, "new").create(prefix="o").drain(), {"other": [0]})
        self.api.get(path("other", "/cursors/new"), 404)
        self.api.call("PUT", path("other", "/cursors/new"), {"offset": 1}, 200)
        self.api.call("PUT", "/v1/log/cursors/new", {"position": 0, "prefix": "o"}, 200)
        self.api.call("PUT", "/v1/log/cursors/new", {"position": 1}, 200)
        self.assertEqual(self.api.values("jobs/a"), [0, 1, 2, 3, 4])

    def test_a_subject_does_not_wait_for_streams_that_it_may_not_read(self):
        self.stall()
        certs = Certs(self.dir / "certs")
        for action in ("read", "append", "manage"):
            certs.add_to_policy(f"p, team, team/**, {action}")
        self.node.stop()
        self.node.args += auth_flags(certs)
        self.start()
        for subject, status in (("team", 404), ("admin", 503)):
            api = Access(self.node, certs.token(subject))
            api.call("PUT", f"/v1/log/cursors/{subject}", {"position": 0, "prefix": "team/"}, 200)
            api.get(LOG_CURSOR, status)
            api.get("/v1/subscriptions/one", status)
            for action, body in (("pull", {}), ("seek", {"from": "latest"}), ("redrive", {})):
                api.call("POST", f"/v1/subscriptions/one/{action}", body, status)
            api.call("DELETE", "/v1/subscriptions/one", status=status)

    def test_cancelling_a_restore_ends_the_wait(self):
        self.stall("compare", "--prefix", "jobs/")
        self.assert_all_wait()
        self.api.call("DELETE", path("jobs/a"), status=204)
        self.api.get(LOG_CURSOR, 404)
        Subscription(self.node, "all").create(prefix="jobs/")

    def test_a_name_that_is_taken_meanwhile_does_not_fail_the_restore(self):
        def take_names():
            Subscription(self.node, "idle").create(prefix="later/")
            self.api.call("PUT", LOG_CURSOR, {"position": 0, "prefix": "later/"}, 200)

        self.api = self.cluster()
        code, printed = run_relayed(self.node, ["restore", self.target], before_step("compare", take_names))
        self.assertEqual(code, 0, printed)
        self.assertRegex(printed, "exist.*'idle'.*'view'")
        self.assert_all_go_on()

    def test_a_reader_that_has_started_too_early_stops_the_restore(self):
        def start_readers():
            Subscription(self.node, "one").create(stream="jobs/a")
            Subscription(self.node, "unsaved").create(stream="jobs/a")
            self.api.call("PUT", LOG_CURSOR, {"position": 0, "prefix": "jobs/"}, 200)

        for flags in (["--replace"], []):
            with self.subTest(flags):
                self.api = self.cluster()
                if flags:
                    start_readers()
                step = (lambda _, body: body) if flags else before_step("open", start_readers)
                code, printed = run_relayed(self.node, ["restore", self.target, *flags], step)
                self.assertEqual((code, self.api.log("jobs/")), (1, []), printed)
                commands = re.findall(r"^ +cairn (.*)", printed, re.MULTILINE)
                self.assertEqual(len(commands), 2, printed)
                for command in commands:
                    self.cairn(*command.split())
                self.cairn("restore", self.target, *flags)
                self.assert_all_go_on()
                unread = self.api.get("/v1/log/records?from=cursor:view")["records"]
                self.assertEqual([record["value"] for record in unread], [3, 4])

    def test_they_wait_for_an_undo_and_a_merge(self):
        for removal in (["delete", "jobs/a"], ["trim", "jobs/a", "--before", 5]):
            self.cairn("streams", *removal)
            self.kill_before("finish", "undo", "jobs/a", "--merge")
            self.assert_cursor_waits()
            self.assertEqual(Subscription(self.node, "one").create(200, stream="jobs/a").drain(), {})
            self.cairn("undo", "jobs/a", "--merge")
        self.assert_all_go_on()

    def test_a_subscription_is_not_empty_during_a_merge(self):
        self.cairn("streams", "delete", "jobs/a")
        self.api.append("jobs/a", 5)
        self.kill_before("finish", "undo", "jobs/a", "--merge")
        lags = [Subscription(self.node, name).describe()["lag_records"] for name in ("one", "all", "idle")]
        self.assertEqual(lags, [None, None, 0])
        words = [bin_dir() / "cairn", "work", "one", "--until-empty", "--", "sh", "-c", "cat; echo"]
        worker = self.enterContext(subprocess.Popen(words, env=clean_environment() | self.env, text=True,
                                                    stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(worker.kill)
        self.assertTrue(any("unfinished undo" in line for line in worker.stderr))
        self.cairn("undo", "jobs/a", "--merge")
        self.assertEqual((worker.communicate(timeout=PATIENCE_S)[0].split(), worker.returncode), (["3", "4", "5"], 0))

    def test_an_unfinished_import_delivers(self):
        source = self.enterContext(Broker(self.dir / "kafka")).start()
        Streams(source).append("topic", {"n": 0})
        self.cairn("kafka", "import", "--from", source.bootstrap, "--topic", "topic")
        self.assertEqual(Subscription(self.node, "new").create(stream="topic").drain(), {"topic": [{"n": 0}]})
        for selection in (["topic"], ["--prefix", "topic"]):
            printed = self.cairn("read", *selection, "--cursor", "new", "--format", "raw").stdout
            self.assertEqual(json.loads(printed), {"n": 0})


if __name__ == "__main__":
    main()
