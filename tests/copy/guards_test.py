#!/usr/bin/env python3
"""One table: each kind of copy against each guard, and against a kill at each step.

The methods of Rows are the rows, and its subclasses are the columns. Each copy brings 6 MB into the stream `s`.
With CAIRN_OLD_BIN_DIR, the commands that get killed are those of that release, and this build resumes their copies.
"""

import os
import random
import signal
import tempfile
import time
from pathlib import Path

from harness.backups import BackupCase, cursors, fill
from harness.case import long, main, wait_until
from harness.kafka.brokers import Broker
from harness.mounts import tmpfs
from harness.node import Node, cairn
from harness.relay import before_step, run_relayed
from harness.streams import Streams, path
from harness.uploads import wait_moved

OK, FAILED, KILLED = 0, 1, -signal.SIGKILL
PATIENCE_S = 120
VALUES = [{"text": random.Random(number).randbytes(250_000).hex()} for number in range(12)]  # more than one page
STEPS = ("open", "fill", "fill again", "compare", "finish")


def write_values(api):
    for value in VALUES:
        api.append("s", value)


class Rows:
    """A column has prepare(), which makes the source and returns the command, and these attributes."""

    code_without_disk_space = OK  # it only warns
    advice = None  # a pattern for what the doctor says about the unfinished copy
    before = ()  # the values of `s` before the copy, if it exists

    def begin(self, folder=None):
        self.count += 1
        self.home = self.dir / str(self.count)
        self.home.mkdir()
        self.node = self.enterContext(Node((folder or self.home) / "n1", args=[
            "--segment-bytes", "1MiB", "--retention-check-ms", "100"]))
        self.api = self.start()
        self.command = self.prepare()

    def copy(self, *flags, code=OK):
        done = self.cairn(*self.command, *flags, code=code)
        return (done.stdout + done.stderr).decode()

    def kill_before(self, step):
        old = os.environ.get("CAIRN_OLD_BIN_DIR")
        code, printed = run_relayed(self.node, self.command, before_step(step), old and Path(old) / "cairn")
        self.assertEqual(code, KILLED, f"before '{step}': {printed}")
        return printed

    def advised(self):
        return " ".join(cairn("doctor", env=self.env, text=True).stdout.split())

    def assert_untouched(self):
        if not self.before:
            self.api.get(path("s"), 404)
        else:
            self.assertEqual((self.api.values("s"), cursors(self.api, "s")), ([*self.before], {}))

    def assert_finished(self):
        wanted = [*VALUES, *self.before]
        self.assertTrue(self.api.values("s") == wanted, "the copy differs from its source")
        self.assertEqual(self.api.append("s", "next")["offset"], len(wanted))

    def crowd(self):
        """Leaves 4 MB free under the cluster's limit."""
        self.begin()
        fill(self.api, "other", 12)
        self.cairn("settings", "set", "retention_bytes", "16MB")

    def test_retention_bytes_refuses_it_and_names_a_limit_that_fits(self):
        self.crowd()
        refusal = self.copy(code=FAILED)
        self.assertRegex(refusal, "(?s)retention_bytes.*--force")
        self.assert_untouched()
        self.cairn("settings", *refusal.split("'cairn settings ")[-1].split("'")[0].split())
        self.copy()
        self.assert_finished()
        self.node.wait_idle()
        self.assertEqual(self.api.get(path("other"))["lowest_offset"], 0)

    @long
    def test_force_overrides_retention_bytes(self):
        self.crowd()
        self.copy("--force")
        self.assert_finished()
        wait_until(lambda: self.api.get(path("other"))["lowest_offset"] > 0, PATIENCE_S, "the oldest records go")

    def test_a_lack_of_disk_space_is_named(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 96))
        self.begin(disk)
        self.node.wait_idle()
        space, filler = os.statvfs(disk), disk / "filler"
        with filler.open("wb") as file:  # leaves 2 MiB beside the reserve, which is a sixth of the disk
            os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (18 << 20))
        wait_until(lambda: self.api.get("/v1/node?cluster=true")["nodes"][0]["disk_free_bytes"] < 20 << 20, PATIENCE_S,
                   "the node sees the filler")
        code, printed = run_relayed(self.node, self.command, before_step("fill", filler.unlink))
        self.assertEqual(code, self.code_without_disk_space, printed)
        self.assertIn("n1 has room for", printed)
        if code == FAILED:
            self.assert_untouched()
            code, printed = run_relayed(self.node, [*self.command, "--force"], before_step("fill", filler.unlink))
            self.assertEqual(code, OK, printed)
        self.assert_finished()

    def test_a_quota_gets_a_warning_before_the_first_record(self):
        self.begin()
        self.cairn("quotas", "set", "s", "1MB")
        self.assertIn("quota of the prefix 's'", self.kill_before("fill"))
        self.copy()
        self.cairn("quotas", "reset", "s")
        self.assert_finished()

    def test_the_doctor_names_the_command_that_resumes_it(self):
        self.begin()
        self.kill_before("fill")
        self.assertRegex(self.advised(), self.advice)
        self.cairn("doctor", code=FAILED)
        self.copy()
        self.assertNotIn("unfinished", self.advised())

    def test_it_resumes_after_a_kill_at_each_step_in_turn(self):
        self.begin()
        self.kill_before("open")
        self.assert_untouched()
        for step in STEPS[1:]:
            self.kill_before(step)
            self.api.append("s", "early", 503)
        self.copy()
        self.assert_finished()

    @long
    def test_it_resumes_after_the_command_and_the_node_are_killed_at_any_step(self):
        for step in STEPS:
            with self.subTest(step):
                self.begin()
                self.kill_before(step)
                self.node.kill()
                self.api = self.start()
                self.copy()
                self.assert_finished()
                self.node.kill()


class Backup(Rows, BackupCase):
    advice = "unfinished restore.*'s'.*'cairn restore"

    def prepare(self):
        with Node(self.home / "source") as source:
            write_values(Streams(source.start()))
            cairn("-s", source.url, "backup", self.home / "backup", check=True)
        return ["restore", self.home / "backup"]


class History(Rows, BackupCase):
    advice = Backup.advice
    bucket = None  # uploads take seconds, so all cases read the same one

    def prepare(self):
        if History.bucket is None:
            bucket = self.enterClassContext(tempfile.TemporaryDirectory(dir=self.dir.parent))
            with Node(self.home / "source", args=["--history-target", bucket, "--history-after-ms", "1s"]) as source:
                write_values(Streams(source.start()))
                wait_moved([source], Streams(source).log()[-1]["position"] + 1)
                wait_until(lambda: b"12 records" in cairn("restore", "--history", bucket, "--dry-run",
                                                          env=self.env).stderr, PATIENCE_S, "a catalog has all records")
            History.bucket = bucket
        return ["restore", "--history", History.bucket]


class Undo(Rows, BackupCase):
    code_without_disk_space = FAILED
    advice = r"undo into 's' is unfinished.*--position \d+"

    def prepare(self):
        write_values(self.api)
        time.sleep(0.002)  # a copy is known by a time before the removal
        self.api.call("DELETE", path("s"), status=204)
        return ["undo", "s"]


class Merge(Undo):
    advice = "merge into 's' is unfinished.*'cairn undo s --merge'"
    before = ("live",)

    def prepare(self):
        command = super().prepare()
        self.api.append("s", "live")
        return [*command, "--merge"]


class Import(Rows, BackupCase):
    advice = "'s'.*cairn kafka import"

    def prepare(self):
        source = self.enterContext(Broker(self.home / "source")).start()
        write_values(Streams(source))
        return ["kafka", "import", "--from", source.bootstrap, "--topic", "s", "--finish"]


if __name__ == "__main__":
    main()
