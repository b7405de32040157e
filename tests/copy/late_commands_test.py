#!/usr/bin/env python3
"""A copy hangs, the operator repeats the command, and clients use the stream. Then the first command goes on."""

import time

from harness.backups import BackupCase
from harness.case import main
from harness.relay import before_step, run_relayed
from harness.streams import path
from harness.subscriptions import Subscription

STEPS = ("open", "fill", "compare")
ADVICE = r"(?i)delete (it|them|the stream)|subscriptions delete|--delete|refuse appends|resumes"


class Late(BackupCase):
    def setUp(self):
        super().setUp()
        self.api = self.cluster()

    def delete(self, name):
        time.sleep(0.002)  # a copy is known by a time before the removal
        self.api.call("DELETE", path(name), status=204)

    def check_overtaken(self, name, words, values, hang):
        def overtake():
            self.cairn(*words)
            self.api.append(name, "new")

        code, printed = run_relayed(self.node, words, hang(overtake))
        self.assertEqual(code, 1, printed)
        self.assertNotRegex(printed, ADVICE)
        self.assertEqual(self.api.values(name), [*values, "new"])
        return printed

    def check_each_step(self, prepare, values):
        """prepare(name) returns the command."""
        for step in STEPS:
            with self.subTest(step):
                self.api.append_many({step: [0, 1]})
                printed = self.check_overtaken(step, prepare(step), values,
                                               lambda action, step=step: before_step(step, action))
                if step != "open":
                    self.assertRegex(printed, "leave (them|the stream) as")

    def test_a_late_restore_leaves_the_stream_alone(self):
        def prepare(name):
            self.cairn("backup", self.target)
            self.delete(name)
            return ["restore", self.target, "--prefix", name]
        self.check_each_step(prepare, [0, 1])

    def test_a_late_undo_leaves_the_stream_alone(self):
        def prepare(name):
            self.delete(name)
            return ["undo", name]
        self.check_each_step(prepare, [0, 1])

    def test_a_late_merge_leaves_the_stream_alone(self):
        def prepare(name):
            self.delete(name)
            self.api.append(name, 2)
            return ["undo", name, "--merge"]
        self.check_each_step(prepare, [0, 1, 2])

    def test_a_late_restore_leaves_the_restored_subscription_alone(self):
        def after_opening(action):
            calls = []

            def step(target, body):
                if target.startswith("/v1/backup") and calls == ["opened"]:
                    calls.append(action())
                return opening(target, body)
            opening = before_step("open", lambda: calls.append("opened"))
            return step

        self.api.append_many({"s": [0, 1]})
        Subscription(self.node).create(stream="s").drain()
        self.cairn("backup", self.target)
        self.api = self.cluster()
        self.check_overtaken("s", ["restore", self.target], [0, 1], after_opening)
        self.assertEqual(Subscription(self.node).drain(), {"s": ["new"]})

    def test_an_undo_that_cannot_finish_names_its_unfinished_stream(self):
        def damage(target, body):
            return body.replace(b"intact", b"broken") if target.startswith("/v1/restore") else body

        self.api.append("s", "intact")
        self.delete("s")
        code, printed = run_relayed(self.node, ["undo", "s"], damage)
        self.assertEqual(code, 1, printed)
        self.assertRegex(printed, "refuse appends: 's'.*delete them")


if __name__ == "__main__":
    main()
