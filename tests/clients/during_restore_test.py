"""The workers and followers of both libraries continue at the offsets that a restore brings back."""

from python_support import typescript_command

import re
import subprocess
import sys

from harness.backups import BackupCase
from harness.case import REPOSITORY, main, wait_until
from harness.node import clean_environment
from harness.relay import before_step, run_relayed
from harness.streams import path
from harness.subscriptions import PATIENCE_S, Subscription

# Neither program has any retry time, so every restore outlasts it.
PYTHON = """
import cairn, signal, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
kind, name = sys.argv[1:]
with cairn.Client(retry_for=0) as client:
    if kind == "work":
        client.work(name, lambda record: print(record.value), concurrency=1, until_idle=True)
    else:
        for record in (client.follow_log if kind == "log" else client.follow)(name, cursor="reader", limit=2):
            print(record.value)
"""
TYPESCRIPT = """
const [library, kind, name] = process.argv.slice(1);
const client = new (await import(library)).Cairn({ retryForMs: 0 });
const stop = new AbortController(), { signal } = stop;
process.on("SIGTERM", () => stop.abort());
const print = (record) => console.log(String(record.value));
try {
  if (kind === "work") await client.subscription(name).work(print, { untilIdle: true, signal });
  else for await (const one of client[kind](name).follow({ cursor: "reader", saveCursor: true, limit: 2, signal }))
    print(one);
} catch (error) {
  if (error !== signal.reason) throw error;
}
"""
READERS = (("work", "one"), ("stream", "jobs"), ("log", "jobs"))


class Python(BackupCase):
    command = (sys.executable, "-B", "-c", PYTHON)

    def setUp(self):
        """Each reader has finished three of five records at the time of the backup."""
        super().setUp()
        api = self.cluster()
        api.append_many({"jobs": [0, 1, 2], "trimmed": [0, 1, 2, 3, 4]})
        Subscription(self.node, "one").create(stream="jobs").drain()
        for stream in ("jobs", "trimmed"):
            api.call("PUT", path(stream, "/cursors/reader"), {"offset": 3}, 200)
        position = api.append("jobs", 3)["position"]
        api.call("PUT", "/v1/log/cursors/reader", {"position": position, "prefix": "jobs"}, 200)
        api.append("jobs", 4)
        self.cairn("streams", "trim", "trimmed", "--before", 2)
        self.cairn("backup", self.target)
        self.api = self.cluster()

    def launch(self, *words):
        env = clean_environment() | self.env | {"PYTHONPATH": str(REPOSITORY / "clients/python")}
        program = self.enterContext(subprocess.Popen([*self.command, *words], env=env, text=True,
                                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(program.kill)
        return program

    def launch_waiting(self):
        programs = [self.launch(*words) for words in READERS]
        for program in programs:
            self.assertTrue(any("waiting for an unfinished restore" in line for line in program.stderr))
        return programs

    def assert_ends(self, program, values, code=0):
        printed, errors = program.communicate(timeout=PATIENCE_S)
        self.assertEqual((printed.split(), program.returncode), (values, code), errors)
        return errors

    def test_readers_wait_past_their_retry_time_only_for_a_restore_and_can_be_stopped(self):
        code, printed = run_relayed(self.node, ["restore", self.target], before_step("compare"))
        self.assertLess(code, 0, printed)
        programs = self.launch_waiting()
        for stopped in self.launch_waiting():
            stopped.terminate()
            self.assert_ends(stopped, [])
        self.cairn("restore", self.target)
        for program in programs:
            self.assert_ends(program, ["3", "4"])
        self.node.kill()
        for words in READERS:
            self.assertRegex(self.assert_ends(self.launch(*words), [], 1), "Unavailable|unreachable")

    def test_a_follower_that_starts_before_its_stream_exists_continues_at_the_restored_cursor(self):
        def pages():
            metrics = self.api.get("/metrics", None).body.decode()
            return sum(map(int, re.findall(r'cairn_http_requests_total{.*/records",status="200"} (\d+)', metrics)))

        programs = []
        for stream in ("jobs", "trimmed"):
            before = pages()
            programs.append(self.launch("stream", stream))
            wait_until(lambda before=before: pages() > before, PATIENCE_S, "the follower's first page")
        self.cairn("restore", self.target, "--replace")
        for program in programs:
            self.assert_ends(program, ["3", "4"])
        for stream in ("jobs", "trimmed"):
            self.assertEqual(self.api.get(path(stream, "/cursors/reader"))["offset"], 5)


class TypeScript(Python):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.command = typescript_command(cls, TYPESCRIPT)


if __name__ == "__main__":
    main()
