#!/usr/bin/env python3
"""Subscriptions and cursors on the whole log, from the command line."""

import json
import signal
import subprocess

from harness.case import bin_dir, main, wait_until
from harness.consumers import FAILED, INTERRUPTED, OK, USAGE, ConsumerCase
from harness.node import cairn, clean_environment


class Subscriptions(ConsumerCase):
    def setUp(self):
        super().setUp()
        self.start_node()

    def pull(self, count, worker="w"):
        leases = []
        while len(leases) < count:
            body = {"leases": min(count - len(leases), 1000), "wait_ms": 20_000, "worker": worker}
            got = self.post("/v1/subscriptions/s/pull", body)["leases"]
            self.assertTrue(got)
            leases += got
        return leases

    def park(self, count, error="no"):
        acks = [{"lease": lease["lease"], "action": "dead", "error": error} for lease in self.pull(count)]
        for first in range(0, count, 200):
            self.assertEqual(self.post("/v1/subscriptions/s/ack", {"acks": acks[first:first + 200]}), {"lost": []})

    def test_every_setting_is_a_flag(self):
        create = ["subscriptions", "create", "team/mail", "--prefix", "orders/", "--from", "latest", "--order", "none",
                  "--lease-ms", "2m", "--max-attempts", "1,000", "--retry-ms", "250", "--retry-max-ms", "1h",
                  "--dead-letter", "dead/mail", "--due-header", "at", "--paused"]
        self.assertIn(b"was created", self.cairn(*create).stdout)
        self.assertIn(b"already exists", self.cairn(*create).stdout)
        self.assertIn(b"already exists", self.cairn(*create[:-1]).stdout)
        self.assertIn(b"paused differs", self.cairn(*create[:-1], "--paused=false", code=FAILED).stderr)
        wanted = {"stream": None, "prefix": "orders/", "from": "latest", "order": "none", "lease_ms": 120_000,
                  "max_attempts": 1000, "retry_ms": 250, "retry_max_ms": 3_600_000, "dead_letter": "dead/mail",
                  "span_gaps": False,
                  "paused": True, "webhook": None, "from_position": None, "from_time": None, "due_header": "at"}
        self.assertEqual(self.subscriptions("describe", "team/mail")["settings"], wanted)
        page = self.cairn("subscriptions", "describe", "team/mail").stdout.decode()
        for line in (r"streams +orders/\*", "state +paused", "  from +latest", "  order +none", "  lease_ms +120000"):
            self.assertRegex(page, f"(?m)^{line}$")
        for words, change in ((["set", "--dead-letter", "none", "--retry-ms", "0"],
                               {"dead_letter": None, "retry_ms": 0}),
                              (["set", "--paused=false"], {"paused": False}), (["pause"], {"paused": True}),
                              (["unpause"], {"paused": False})):
            wanted |= change
            self.assertEqual(self.subscriptions(*words, "team/mail")["settings"], wanted)
        self.assertEqual(self.subscriptions("create", "all", "--prefix", "")["settings"]["prefix"], "")
        self.cairn("subscriptions", "create", "one", "--stream", "jobs")
        self.assertEqual([one["name"] for one in self.subscriptions("list")["subscriptions"]],
                         ["all", "one", "team/mail"])
        table = self.cairn("subscriptions", "list").stdout.decode().splitlines()
        self.assertEqual([line.split()[:2] for line in table[1:]],
                         [["all", "*"], ["one", "jobs"], ["team/mail", "orders/*"]])

    def test_bad_input_names_its_cause(self):
        self.assertEqual(self.subscriptions("list"), {"subscriptions": []})
        self.cairn("subscriptions", "create", "s", "--prefix", "a/")
        for words, code, cause in (
                (["create", "t"], USAGE, "--prefix"),
                (["create", "t", "--stream", "a", "--prefix", "a"], USAGE, "either"),
                (["set", "s"], USAGE, "missing setting"), (["set", "s", "--lease-ms", "soon"], USAGE, "30s"),
                (["set", "s", "--prefix", "b/"], USAGE, "--prefix"),
                (["set", "s", "--lease-ms", "5"], FAILED, "lease_ms"),
                (["set", "s", "--dead-letter", "a/dead"], FAILED, "own dead letters"),
                (["set", "s", "--webhook", self.node.url], FAILED, "--webhook-allow"),
                (["set", "s", "--webhook-concurrency", "2"], FAILED, "webhook.url"),
                (["create", "a b", "--prefix", "a"], FAILED, "subscription"),
                *(([verb, ""], USAGE, "name") for verb in ("describe", "delete")),
                *(([verb, "nobody"], FAILED, "nobody")
                  for verb in ("describe", "delete", "pending", "resume", "pause"))):
            with self.subTest(words=words):
                self.assertIn(cause, self.cairn("subscriptions", *words, code=code).stderr.decode())

    def test_parked_records_are_listed_resumed_and_skipped_beyond_one_page(self):
        self.cairn("subscriptions", "create", "s", "--prefix", "a/")
        self.assertEqual(self.rows("s"), [])
        names = [f"a/{n}" for n in range(1003)]
        for first in range(0, len(names), 100):
            self.store({name: [1] for name in names[first:first + 100]})
        self.park(len(names))
        self.assertCountEqual([row["stream"] for row in self.rows("s", "--state", "parked")], names)
        self.assertEqual((len(self.rows("s", "-n", 2)), self.rows("s", "--state", "leased")), (2, []))
        self.assertEqual(self.subscriptions("resume", "s", "--stream", "a/7", "--skip"), {"resumed": 1})
        self.cairn("subscriptions", "pause", "s")
        done = self.cairn("subscriptions", "resume", "s")
        self.assertIn(b"Resumed 1,002", done.stdout)
        self.assertIn(b"unpause s", done.stderr)
        self.assertEqual(self.counts("s", "parked", "skipped", "lag_records"), (0, 1, 1002))

    def test_errors_and_names_of_workers_stay_text(self):
        text = "a\x1b[2J\x9b\u202e\nb"
        self.cairn("subscriptions", "create", "s", "--prefix", "a/")
        self.store({"a/1": [1], "a/2": [2]})
        self.park(1, text)
        self.pull(1, text)
        self.assertEqual([row["worker"] for row in self.rows("s", "--state", "leased")], [text])
        for words, count in ((["describe"], 1), (["pending"], 2),
                             (["describe", "--json"], 1), (["pending", "--json"], 2)):
            screen = self.terminal("subscriptions", *words, "s")
            self.assertEqual(screen.wait(60), OK)
            self.assertEqual(screen.raw.count(rb"a\u001b[2J\u009b\u202e\nb"), count, screen.raw)

    def test_a_terminal_is_asked_before_records_are_dropped(self):
        self.cairn("subscriptions", "create", "s", "--prefix", "a/")
        self.store({"a/1": [1, 2]})
        self.park(1)
        for words, shown, answer, code in ((["resume", "--skip"], "1 parked record", "n", FAILED),
                                           (["delete"], "2 unfinished records", "", FAILED),
                                           (["resume", "--skip"], "1 parked record", "y", OK),
                                           (["delete"], "1 unfinished record", "y", OK)):
            screen = self.terminal("subscriptions", *words, "s")
            self.assertIn(shown, screen.expect("[y/N]", 60))
            screen.line(answer)
            self.assertEqual(screen.wait(60), code)
        self.cairn("subscriptions", "create", "s", "--stream", "other")
        self.assertEqual(self.terminal("subscriptions", "delete", "s", "--yes").wait(60), OK)
        self.assertEqual(self.subscriptions("list"), {"subscriptions": []})

    def test_the_shell_completes_them(self):
        for words, wanted in ((["su"], "subscriptions"), (["subscriptions", "p"], "pause pending"),
                              (["subscriptions", "create", "s", "--order", ""], "none stream"),
                              (["work", "s", "--u"], "--until-empty"), (["work", "s", "--", "ls", "--u"], "")):
            self.assertEqual(cairn("complete-words", *words).stdout.decode().split(), wanted.split())


class Cursors(ConsumerCase):
    def setUp(self):
        super().setUp()
        self.start_node()
        self.store({"a/1": [1, 2], "b/1": [3], "a/2": [4]})

    def values(self, *arguments):
        return [int(line) for line in self.cairn("read", "--all", *arguments, "--format", "raw").stdout.split()]

    def cursors(self, *arguments):
        return json.loads(self.cairn("streams", "cursors", *arguments, "-o", "json").stdout)

    def test_cursors_are_set_listed_and_deleted(self):
        self.cairn("streams", "cursors", "--all", "--set", "p/1", "--to", "earliest", "--prefix", "a/")
        for _ in range(2):
            self.assertEqual(self.values("--from", "cursor:p/1"), [1, 2, 4])
        self.assertEqual(self.values("--from", "cursor:p/1", "--prefix", ""), [1, 2, 3, 4])
        second = json.loads(self.cairn("read", "--all").stdout.splitlines()[1])["position"]
        self.cairn("streams", "cursors", "--all", "--set", "p/1", "--to", second)
        self.assertEqual(self.values("--from", "cursor:p/1"), [2, 4])
        self.assertEqual([(name, one["position"], one["prefix"]) for name, one in self.cursors("--all").items()],
                         [("p/1", second, "a/")])
        self.assertRegex(self.cairn("streams", "cursors", "--all").stdout.decode(), rf"\np/1 +{second} .* a/\*\n")
        self.cairn("streams", "cursors", "--all", "--set", "p/1", "--to", "latest")
        self.assertEqual(self.values("--from", "cursor:p/1"), [])
        self.cairn("streams", "cursors", "--all", "--delete", "p/1")
        self.assertEqual(self.cursors("--all"), {})
        self.assertIn(b"p/1", self.cairn("read", "--all", "--from", "cursor:p/1", code=FAILED).stderr)
        self.cairn("streams", "cursors", "a/1", "--set", "c", "--to", "-1")
        self.assertEqual(self.cursors("a/1"), {"c": 1})
        self.assertIn(b"--to soon", self.cairn("streams", "cursors", "--set", "c", "--to", "soon", code=USAGE).stderr)
        self.cairn("streams", "cursors", "a/1", "--set", "c", code=USAGE)

    def test_a_reader_continues_at_its_cursor(self):
        self.assertEqual(self.values("--cursor", "c", "--prefix", "a/", "-n", 1), [1])
        self.assertEqual(self.values("--cursor", "copy", "--from", "cursor:c"), [2, 4])
        self.assertIn(b"'a/'", self.cairn("read", "--all", "--cursor", "c", "--prefix", "b/", code=FAILED).stderr)
        self.assertEqual(self.values("--cursor", "c"), [2, 4])
        self.assertEqual(self.values("--cursor", "c"), [])
        reader = self.enterContext(subprocess.Popen(
            [bin_dir() / "cairn", "-s", self.servers, "read", "--all", "-f", "--cursor", "c"], stdout=subprocess.PIPE,
            env=clean_environment()))
        self.addCleanup(reader.kill)
        self.store({"b/1": [5], "a/3": [6]})
        record = json.loads(reader.stdout.readline())
        self.assertEqual(record["value"], 6)
        wait_until(lambda: self.cursors("--all")["c"]["position"] > record["position"], 60, "the cursor moves")
        reader.send_signal(signal.SIGINT)
        self.assertEqual(reader.wait(60), INTERRUPTED)
        self.assertEqual(self.values("--cursor", "c"), [])


if __name__ == "__main__":
    main()
