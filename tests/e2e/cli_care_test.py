#!/usr/bin/env python3
"""The command line takes care: it shows control characters, asks before removing records, and reads from any start."""

import datetime
import json
import time

from harness.case import Case, bin_dir, main, wait_until
from harness.commands import RunsCairn
from harness.node import Node, clean_environment
from harness.terminal import CTRL_C, CTRL_D, Terminal

QUESTION = "Continue? [y/N] "


class Care(RunsCairn, Case):
    def setUp(self):
        super().setUp()
        self.node = Node(self.dir / "n1").start()
        self.addCleanup(self.node.close)

    def terminal(self, *arguments):
        return self.enterContext(Terminal([bin_dir() / "cairn", "-s", self.node.url, *arguments], clean_environment()))

    def fill(self, stream, numbers=range(10)):
        """Returns when the records are at least 10 ms old."""
        lines = "".join(f"{n}\n" for n in numbers).encode()
        self.cairn("append", "--stream", stream, "--batch-records", 1, input=lines)
        stored = time.time()
        wait_until(lambda: time.time() > stored + 0.01, 30, "the clock moves")

    def values(self, *arguments, **options):
        return [int(line) for line in self.cairn(*arguments, "--format", "raw", **options).stdout.split()]

    def kept(self, stream):
        with self.node.client() as client:
            told = client.get(f"/v1/streams/{stream}").json()
        return told.get("next_offset", 0) - told.get("lowest_offset", 0)

    def test_a_terminal_sees_control_characters_and_a_pipe_gets_them(self):
        text = "a\x1b[2J\x07\r\x7f\x9b\u202e\u2066\té"
        records = [{"value": text, "key": text, "headers": {"h": "\x9b\u202e"}}, {"value_base64": "G+mb"}]
        self.cairn("append", "--atomic",
                   input=json.dumps({"stream": "default", "records": records}, ensure_ascii=False).encode())
        self.assertEqual(self.cairn("read", "--format", "text").stdout, text.encode() + b"\n\x1b\xe9\x9b\n")
        for command in (["read"], ["read", "--all"], ["tail"], ["tail", "--cursor"]):
            for form in ("text", "raw", "ndjson", "json"):
                screen = self.terminal(*command, *([form] if "--cursor" in command else []), "--format", form)
                self.assertEqual(screen.wait(60), 0)
                shown = screen.raw.decode().replace("\r\n", "\n")
                self.assertNotRegex(shown, "[\0-\x08\x0b-\x1f\x7f-\x9f\u202e\u2066]")
                if form == "text":
                    self.assertEqual(shown, r"a\u001b[2J\u0007\u000d\u007f\u009b\u202e\u2066" + "\té\n"
                                     + r"\u001b\xe9\x9b" + "\n")
                if form == "json":
                    self.assertEqual([json.loads(shown)[0][name] for name in records[0]], list(records[0].values()))
        follower = self.terminal("tail", "-f", "--format", "text")
        follower.expect(r"\u001b\xe9\x9b", 60)
        self.assertNotIn(b"\x1b", follower.raw)

    def test_a_script_that_takes_the_output_is_not_asked(self):
        self.fill("a")
        script = f'said=$("$0" -s {self.node.url} streams delete a) && echo "got $said"'
        screen = self.enterContext(Terminal(["sh", "-c", script, bin_dir() / "cairn"], clean_environment()))
        self.assertEqual(screen.wait(60), 0)
        self.assertIn("got a was deleted", screen.text())

    def test_a_terminal_is_asked_before_backups_go(self):
        target = self.dir / "backups"
        for _ in range(3):
            self.fill("a")
            self.cairn("backup", target)
        for answer, code, left in (("n", 1, 3), ("y", 0, 2)):
            screen = self.terminal("backup", "prune", target, "--keep", 2)
            self.assertIn("removes 1 old backup of 3", screen.expect(QUESTION, 60))
            screen.line(answer)
            self.assertEqual(screen.wait(60), code)
            self.assertEqual(len(self.cairn("backup", "list", target).stdout.splitlines()[1:]), left)
        self.assertEqual(self.terminal("backup", "prune", target, "--keep", 1, "--yes").wait(60), 0)

    def test_a_terminal_is_asked_before_records_go(self):
        for stream, (command, *arguments), count in (
                ("a", ["delete"], 10), ("b", ["trim", "--before", 4], 4), ("c", ["set", "--retention-ms", 7], 10),
                ("d", ["set", "--retention-records", 3], 7), ("e", ["set", "--expire-ms", 7], 10)):
            with self.subTest(arguments=arguments):
                self.fill(stream)
                for answer, code, left in (("", 1, 10), ("y", 0, 10 - count)):
                    screen = self.terminal("streams", command, stream, *arguments)
                    self.assertIn(f"removes {count} records of 10 from {stream}", screen.expect(QUESTION, 60))
                    screen.line(answer)
                    self.assertEqual(screen.wait(60), code)
                    wait_until(lambda stream=stream, left=left: self.kept(stream) == left, 60, f"{left} are left")
                self.assertIn(f"Removed {count} records", screen.text())

    def test_the_count_of_a_size_limit_is_estimated_first_and_exact_afterwards(self):
        self.fill("s", range(10**50, 10**50 + 10))
        screen = self.terminal("streams", "set", "s", "--retention-bytes", 200)
        self.assertRegex(screen.expect(QUESTION, 60), r"removes about \d records")
        screen.line("YES")
        self.assertEqual(screen.wait(60), 0)
        self.assertIn(self.kept("s"), range(1, 9))
        self.assertIn(f"Removed {10 - self.kept('s')} records", screen.text())
        self.assertIn("the size limit is 200 B", screen.text())

    def test_only_yes_means_yes(self):
        self.fill("s")
        for keys, code in ((b"n\r", 1), (b"yo\r", 1), (CTRL_D, 1), (CTRL_C, 130)):
            screen = self.terminal("streams", "delete", "s")
            screen.expect(QUESTION, 60)
            screen.send(keys)
            self.assertEqual((screen.wait(60), self.kept("s")), (code, 10))

    def test_nothing_asks_without_a_reason_or_in_a_script(self):
        self.fill("s")
        for arguments, code in ((["set", "s", "--retention-ms", "7d", "--expire-ms", "7d"], 0), (["delete", "x"], 1),
                                (["trim", "s", "--before", 11], 1), (["trim", "s", "--before", 2, "--yes"], 0)):
            screen = self.terminal("streams", *arguments)
            self.assertEqual(screen.wait(60), code)
        self.assertIn("Removed 2 records", screen.text())
        for arguments, out, count in ((["trim", "s", "--before", 5], b"s was trimmed before offset 5.\n", 3),
                                      (["set", "s", "--retention-records", 3], b"s has the new settings.\n", 2),
                                      (["delete", "s"], b"s was deleted.\n", 3)):
            done = self.cairn("streams", *arguments, input=b"n\n")
            self.assertEqual(done.stdout, out)
            self.assertIn(b"Removed %d records" % count, done.stderr)

    def test_a_read_starts_wherever_http_can(self):
        self.fill("default", [0, 1, 2])
        self.values("tail", "--cursor", "c", "-n", 1)
        self.fill("default", [3, 4])
        stamp = json.loads(self.cairn("read", "--from", 3, "-n", 1).stdout)["timestamp"]
        at = datetime.datetime.fromisoformat(stamp.replace("Z", "+00:00"))
        east = at.astimezone(datetime.timezone(datetime.timedelta(hours=5, minutes=30)))
        times = {stamp: 3, str(round(at.timestamp() * 1000)): 3, f"{at:%Y-%m-%d %H:%M:%S.%f}": 3,
                 f"{east:%Y-%m-%d %H:%M:%S.%f %z}": 3, "2001-02-03": 0, "1960-01-01": 0, "2999-01-01 10:00": 5}
        starts = [("--from-time", *one) for one in times.items()] + [("--from", *one) for one in {
            "2": 2, "earliest": 0, "latest": 5, "-2": 3, "-99": 0, "-0": 5, "cursor:c": 1, stamp: 3}.items()]
        # In the whole log -N counts positions, and the new cursors below take some.
        self.assertEqual(self.values("read", "--all", "--from", "-2"), [3, 4])
        self.assertEqual(self.values("read", "--all", "--from", "-0"), [])
        self.assertEqual(self.values("read", "--all", "--from", stamp), [3, 4])
        for number, (option, start, first) in enumerate(starts):
            for command in (["read"], ["tail"], ["tail", "--cursor", f"new{number}"]):
                with self.subTest(command=command, start=start):
                    self.assertEqual(self.values(*command, option, start, env={"TZ": "EST5"}), list(range(first, 5)))
        self.assertIn(b"nobody", self.cairn("read", "--from", "cursor:nobody", code=1).stderr)


if __name__ == "__main__":
    main()
