#!/usr/bin/env python3
"""`cairn console` on a pseudo-terminal, in pipes and in scripts, also while nodes are killed."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from harness.case import bin_dir
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import cairn, clean_environment, start_all
from harness.terminal import CTRL_C, CTRL_D, TAB, UP, Terminal

OK, FAILED, USAGE, UNREACHABLE, UNKNOWN, INTERRUPTED = 0, 1, 2, 3, 4, 130
RECORDS = 300
# Column headings that only one command prints.
NODES_TABLE, MEMBERS_TABLE, RAFT_TABLE = "MEMORY", "SINCE", "APPLIED"


def leader_row(node):
    """Matches the row of `raft` that shows this node as the leader."""
    return re.compile(rf"{node.node_id} +leader ")


def append(cluster, count):
    """Appends `count` records in batches of 20."""
    text = "".join(json.dumps({"n": n, "text": "x" * 100}) + "\n" for n in range(count))
    done = cluster.command("append", "--batch-records", "20", "-", input=text.encode())
    assert done.returncode == 0, done.stderr


class ConsoleCase(Case):
    """The tests of a class share one cluster. It stays healthy unless the class says otherwise."""

    @classmethod
    def setUpClass(cls):
        base = os.environ.get("CAIRN_E2E_DIR")
        if base:
            os.makedirs(base, exist_ok=True)
        cls.folder = Path(tempfile.mkdtemp(prefix=f"console-{cls.__name__}-", dir=base))
        cls.cluster = Cluster(cls.folder, 3, args=["--segment-bytes", "16384"])
        cls.addClassCleanup(shutil.rmtree, cls.folder, True)
        cls.addClassCleanup(cls.cluster.__exit__)
        cls.cluster.start()
        append(cls.cluster, RECORDS)

    def setUp(self):
        super().setUp()
        self.leader = self.cluster.wait_leader()

    def environment(self, **more):
        return {**clean_environment(), "XDG_STATE_HOME": str(self.dir), "TERM": "xterm", "LC_ALL": "C.UTF-8", **more}

    def peers(self, first=None):
        nodes = sorted(self.cluster, key=lambda node: node is not first)
        return ",".join(node.peer for node in nodes)

    def console(self, *arguments, first=None, **options):
        """Runs the console once, without a terminal."""
        return cairn("console", "--node", self.peers(first), *arguments, env=self.environment(), **options)

    def say(self, *commands, first=None):
        """Runs commands that must succeed, and returns their output."""
        done = self.console(*(word for command in commands for word in ("-c", command)), first=first)
        self.assertEqual(done.returncode, OK, done.stderr.decode())
        return done.stdout.decode()

    def documents(self, *commands, first=None):
        done = self.console("-o", "json", *(word for command in commands for word in ("-c", command)), first=first)
        self.assertEqual(done.returncode, OK, done.stderr.decode())
        lines = done.stdout.decode().splitlines()
        self.assertEqual(len(lines), len(commands))
        return [json.loads(line) for line in lines]

    def terminal(self, *arguments, first=None, environment=None, **size):
        made = Terminal([bin_dir() / "cairn", "console", "--node", self.peers(first), *arguments],
                        environment or self.environment(), **size)
        self.addCleanup(made.__exit__)
        return made

    def interactive(self, first=None, **options):
        """Starts a console and waits for its first prompt."""
        made = self.terminal(first=first, **options)
        made.expect(re.compile(r"n[123]> "))
        return made


class Scripts(ConsoleCase):
    def test_each_command_answers_as_text_and_as_json(self):
        commands = ["nodes", "members", "tree", "mailbox", "raft", "log", "segments", f"where {RECORDS - 1}",
                    "events", "metrics cairn_", "trace", "explain", "top", "help", "streams"]
        text = self.say(*commands)
        for node in ("n1", "n2", "n3"):
            self.assertIn(node, text)
        for command, document in zip(commands, self.documents(*commands)):
            with self.subTest(command=command):
                self.assertEqual(document["command"], command.split()[0])
                self.assertNotIn("error", document)

    def test_every_node_shows_the_same_leader_and_its_start(self):
        for node in self.cluster:
            said = self.say("raft", first=node)
            self.assertRegex(said, rf"{self.leader.node_id} .*leader.* 20\d\d-\d\d-\d\d .*ago")
            (document,) = self.documents("raft", first=node)
            self.assertEqual(document["via"], node.node_id)
            roles = {answer["node"]: answer["raft"]["role"] for answer in document["answers"]}
            self.assertEqual(roles.pop(self.leader.node_id), "leader")
            self.assertEqual(sorted(roles.values()), ["follower", "follower"])

    def test_streams_are_listed_by_prefix(self):
        found, none = (one["answers"][0]["streams"] for one in self.documents("streams def", "streams other"))
        self.assertEqual([row["stream"] for row in found["streams"]], ["default"])
        self.assertGreaterEqual(found["streams"][0]["next_offset"], RECORDS)
        self.assertFalse(none.get("streams"))

    def test_every_record_is_in_one_segment(self):
        (document,) = self.documents("segments")
        segments = document["answers"][0]["log_state"]["segments"]
        self.assertGreater(len(segments), 2)
        for offset in (0, 150, RECORDS - 1):
            (found,) = self.documents(f"where {offset}")
            for holder in found["holds"]:
                self.assertTrue(holder["found"], holder)
                self.assertLessEqual(holder["base_offset"], offset)
                self.assertGreater(holder["next_offset"], offset)
        (beyond,) = self.documents("where 99999999")
        self.assertEqual({holder["found"] for holder in beyond["holds"]}, {False})

    def test_actors_can_be_asked_on_every_node(self):
        for node in ("n1", "n2", "n3"):
            (tree,) = self.documents(f"tree {node}")
            actors = tree["answers"][0]["actors"]["actors"]
            kinds = {actor["kind"] for actor in actors}
            self.assertLessEqual({"raft", "log"}, kinds)
            raft = next(actor for actor in actors if actor["kind"] == "raft")
            said = self.say(f"actor {raft['id']} {node}")
            self.assertIn("mailbox", said)
            self.assertIn(f"on {node}", said)
            self.assertEqual([actor for actor in actors if not actor["purpose"]], [])
            for name in ("raft", "RaftActor"):
                self.assertIn(f"{raft['id']} on {node}", self.say(f"actor {name} {node}"))
        self.assertIn("SegmentActor", self.say("actor segment"))

    def test_trace_shows_the_steps_of_an_append(self):
        (document,) = self.documents("trace")
        trace = document["answers"][0]["trace"]
        self.assertEqual(self.leader.ask("/v1/streams/_trace")["next_offset"], trace["offset"] + 1)
        self.assertGreaterEqual(trace["durable_on"], 2)
        self.assertGreater(len(trace["steps"]), 2)
        times = [step["at_ns"] for step in trace["steps"]]
        self.assertEqual(times, sorted(times))
        self.assertRegex(self.say("trace"), r"\d+ %", "the share of the longest step")

    def test_explain_finds_nothing_wrong(self):
        self.assertRegex(self.say("explain"), rf"{self.leader.node_id} .*leader.* 20\d\d-")
        (document,) = self.documents("explain")
        problems = [one["text"] for one in document["findings"] if one["severity"] == "bad"]
        # The disk of a busy machine really is slow. disk_test.py tests that finding.
        self.assertEqual([text for text in problems if not re.match(r"The disk of n\d is slow", text)], [])
        self.assertLessEqual({"leader", "election", "writes"}, {one["topic"] for one in document["findings"]})

    def test_commands_from_a_pipe(self):
        done = self.console(input=b"# a comment\n\nnodes\nquit\nraft\n")
        self.assertEqual(done.returncode, OK, done.stderr)
        self.assertIn(NODES_TABLE.encode(), done.stdout)
        self.assertNotIn(RAFT_TABLE.encode(), done.stdout, "commands after quit are not run")
        self.assertNotIn(b"\x1b", done.stdout)

    def test_exit_codes(self):
        for commands, code, words in ((["-c", "nodes"], OK, ""),
                                      (["-c", "nodez"], USAGE, "nodes"),
                                      (["-c", "actor"], USAGE, "ID"),
                                      (["-c", "actor 99999999"], FAILED, "99999999"),
                                      (["-c", "nodez", "-c", "nodes"], USAGE, ""),
                                      (["-c", "raft --node n9"], None, "n9"),
                                      (["--nonsense"], USAGE, "nonsense"),
                                      (["-o", "xml"], USAGE, "xml"),
                                      (["--timeout", "soon"], USAGE, "soon")):
            with self.subTest(commands=commands):
                done = self.console(*commands)
                self.assertIn(words, done.stderr.decode())
                if code is None:
                    self.assertIn(done.returncode, (FAILED, UNREACHABLE))
                else:
                    self.assertEqual(done.returncode, code, done.stderr)

    def test_nobody_answers(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            silent = "127.0.0.1:%d" % taken.getsockname()[1]
            for address in ("127.0.0.1:1", silent):
                with self.subTest(address=address):
                    done = cairn("console", "--node", address, "--timeout", "2", "-c", "nodes",
                                 env=self.environment(), timeout_s=20)
                    self.assertEqual(done.returncode, UNREACHABLE, done.stderr)
                    self.assertIn(address, done.stderr.decode())
                    self.assertEqual(done.stdout, b"")
        done = cairn("console", "--node", "no address", "-c", "nodes", env=self.environment())
        self.assertEqual(done.returncode, USAGE, done.stderr)

    def test_the_address_may_come_from_the_environment(self):
        for address in ({"CAIRN_NODE": self.peers()}, {"CAIRN_SERVER": self.leader.url}):
            with self.subTest(address=address):
                done = cairn("console", "-c", "nodes", env=self.environment(**address))
                self.assertEqual(done.returncode, OK, done.stderr)
                self.assertIn(b"n3", done.stdout)

    def test_the_console_is_not_a_member(self):
        with self.interactive() as terminal:
            terminal.line("nodes n1")
            terminal.expect("consoles")
            members = {one["id"] for one in self.leader.ask("/v1/cluster")["members"]}
            self.assertEqual(members, {"n1", "n2", "n3"})

    def test_follow_in_a_pipe_ends_with_sigint(self):
        process = subprocess.Popen([str(bin_dir() / "cairn"), "console", "--node", self.peers(), "-c",
                                    "events --follow"], stdout=subprocess.PIPE, env=self.environment())
        self.addCleanup(process.kill)
        self.assertTrue(process.stdout.readline())
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(20), INTERRUPTED)
        process.stdout.close()


class Terminals(ConsoleCase):
    def test_tab_completes_commands_nodes_and_metrics(self):
        with self.interactive() as terminal:
            terminal.send(b"me" + TAB)
            terminal.expect(re.compile(r"members +metrics"))
            terminal.send(b"m" + TAB)
            terminal.expect("members ")
            terminal.send(TAB + TAB)  # completes the common prefix, then lists all choices
            terminal.expect(re.compile(r"n1 +n2 +n3"))
            terminal.send(b"2\r")
            terminal.expect("by n2;")
            terminal.send(b"metrics cairn_" + TAB + TAB)
            terminal.expect(re.compile(r"cairn_\w+ +cairn_\w+"))

    def test_arrow_up_repeats_and_the_history_outlives_the_console(self):
        with self.interactive() as terminal:
            terminal.line("members")
            terminal.expect(MEMBERS_TABLE)
            terminal.expect(re.compile(r"n[123]> "))
            terminal.send(UP + b"\r")
            terminal.expect(MEMBERS_TABLE)
            terminal.line("quit")
            self.assertEqual(terminal.wait(), OK)
        history = self.dir / "cairn" / "console_history"
        self.assertIn("members", history.read_text())
        self.assertEqual(history.stat().st_mode & 0o077, 0, "others may not read what was typed")
        with self.interactive() as terminal:
            terminal.send(UP)
            terminal.expect("quit")
            terminal.send(UP + b"\r")
            terminal.expect(MEMBERS_TABLE)

    def test_ctrl_c_drops_the_line_and_ctrl_d_ends(self):
        with self.interactive() as terminal:
            terminal.send("nonsense that is not run")
            terminal.expect("not run")
            terminal.send(CTRL_C)
            terminal.expect(re.compile(r"\^C\n+n[123]> "))
            terminal.line("members")
            terminal.expect(MEMBERS_TABLE)
            self.assertNotIn("unknown command", terminal.text())
            terminal.expect(re.compile(r"n[123]> "))
            # libedit shows the prompt just before it reads keys. Until then the terminal handles Ctrl-D.
            wait_until(lambda: terminal.settings() == (False, False), 20, "it takes keys")
            terminal.send(CTRL_D)
            self.assertEqual(terminal.wait(), OK)
            self.assertEqual(terminal.settings(), (True, True), "the terminal is as it was found")

    def test_ctrl_c_ends_a_command_and_not_the_console(self):
        with self.interactive() as terminal:
            for command, shown in (("events --follow", re.compile(r"\d\d:\d\d:\d\d\.\d{3}  n[123]")),
                                   ("watch 1 raft", "every 1 s: raft"), ("top", "CPU")):
                terminal.line(command)
                terminal.expect(shown)
                terminal.send(CTRL_C)
                terminal.expect(re.compile(r"n[123]> "))
            terminal.line("quit")
            self.assertEqual(terminal.wait(), OK)
            self.assertEqual(terminal.settings(), (True, True))

    def test_top_redraws_follows_the_window_and_ends_with_q(self):
        with self.interactive(rows=40) as terminal:
            terminal.line("top")
            for _ in range(3):
                terminal.expect(re.compile(r"via n[123]   q quits"))
                terminal.expect("MESSAGES/s")
            lines = terminal.text().splitlines()
            self.assertLessEqual(max(map(len, lines)), 80)
            terminal.resize(60, 12)
            terminal.expect(re.compile(r"via n[123]   q quits"))
            terminal.expect(re.compile(r"via n[123]   q quits"))
            terminal.send("q")
            terminal.expect(re.compile(r"n[123]> "))
            wait_until(lambda: terminal.settings() == (False, False), 20, "libedit reads keys")
            terminal.send(CTRL_D)
            self.assertEqual(terminal.wait(), OK)

    def test_a_line_is_drawn_for_the_new_width_after_a_resize(self):
        with self.interactive() as terminal:
            terminal.line("nodes")
            terminal.expect(NODES_TABLE)
            terminal.expect(re.compile(r"n[123]> "))
            terminal.resize(60)
            before = len(terminal.text())
            terminal.line("nodes")
            terminal.expect(NODES_TABLE)
            terminal.expect(re.compile(r"n[123]> "))
            shown = terminal.text()[before:]
            self.assertLessEqual(max(map(len, shown.splitlines())), 66)

    def test_colours_only_where_they_are_wanted(self):
        for more, coloured in (({}, True), ({"NO_COLOR": "1"}, False), ({"TERM": "dumb"}, False)):
            with self.subTest(more=more):
                with self.terminal("-c", "raft", environment=self.environment(**more)) as terminal:
                    self.assertEqual(terminal.wait(), OK)
                    self.assertEqual(b"\x1b[3" in terminal.raw, coloured)

    def test_a_narrow_tree_wraps_instead_of_cutting(self):
        with self.terminal("-c", "tree") as terminal:
            self.assertEqual(terminal.wait(), OK)
            self.assertNotIn("…".encode(), terminal.raw)
            self.assertIn(b"loads", terminal.raw)  # the last word about the log

    def test_without_utf8_lines_are_drawn_in_ascii(self):
        with self.terminal("-c", "tree", environment=self.environment(LC_ALL="C")) as terminal:
            self.assertEqual(terminal.wait(), OK)
            self.assertTrue(terminal.raw.isascii())
            self.assertIn(b"|- ", terminal.raw)

    def test_invalid_commands_are_reported_and_the_console_continues(self):
        with self.interactive() as terminal:
            terminal.line("rafft")
            terminal.expect(re.compile(r"\braft\b"))
            terminal.line("actor soon")
            terminal.expect(re.compile(r"ID.*soon"))
            terminal.line("help raft")
            terminal.expect("IN FLIGHT")


class Kills(ConsoleCase):
    """The leader is killed with -9 while a console is connected to it."""

    def setUp(self):
        # Start them together: one node alone may lack a majority and never become ready.
        away = [node for node in self.cluster if not node.alive()]
        start_all(away)
        super().setUp()
        self.cluster.wait_voters(["n1", "n2", "n3"])

        def all_linked():
            answers = self.documents("raft")[0]["answers"]
            return len(answers) == 3 and not any("error" in answer for answer in answers)
        wait_until(all_linked, 60, "three nodes answer")
        self.leader = self.cluster.wait_leader()

    def test_it_switches_nodes_and_explains_the_election(self):
        old = self.leader
        with self.interactive(first=old) as terminal:
            self.assertIn(f"{old.node_id}> ", terminal.text())
            old.kill()
            new = self.cluster.wait_leader(but=old)
            terminal.line("raft")
            terminal.expect(leader_row(new), 30)
            self.assertIn(f"lost {old.node_id}", terminal.text())
            terminal.expect(re.compile(r"n[123]> "))
            self.assertNotIn(f"{old.node_id}> ", terminal.text()[terminal.seen - 5:])

            def explained():
                said = self.say("explain", first=new)
                return said if re.search(rf"! {old.node_id} .*still unreachable", said) else None
            said = wait_until(explained, 30, lambda: self.say("explain", first=new))
            flat = " ".join(said.split())
            self.assertRegex(said, rf"{new.node_id} .*leader.* 20\d\d-")
            self.assertIn(f"{old.node_id} closed", flat)
            self.assertIn(f"{new.node_id} won", flat)

    def test_follow_shows_the_election(self):
        old = self.leader
        other = self.cluster.followers()[0]
        with self.interactive(first=other) as terminal:
            terminal.line("events --follow --kind leader --limit 1")
            terminal.expect(f"{old.node_id} is the leader")  # the latest event; new ones follow
            old.kill()
            new = self.cluster.wait_leader(but=old)
            terminal.expect(f"{new.node_id} is the leader", 30)
            terminal.send(CTRL_C)
            terminal.expect(re.compile(r"n[123]> "))

    def test_ctrl_c_ends_a_command_that_waits_for_an_answer(self):
        with self.terminal("--timeout", "600") as terminal:
            terminal.expect(re.compile(r"n[123]> "))
            wait_until(lambda: terminal.settings() == (False, False), 20, "the console reads keys")
            for node in self.cluster:
                node.pause()
                self.addCleanup(node.resume)
            terminal.line("members")
            wait_until(lambda: terminal.settings() == (True, True), 20, "the command runs")
            terminal.send(CTRL_C)
            wait_until(lambda: terminal.settings() == (False, False), 20, "the console reads keys again")

    def test_ctrl_c_in_a_script_prints_no_partial_answer(self):
        paused = self.cluster.followers()[0]
        paused.pause()
        self.addCleanup(paused.resume)
        # The last command never ends by itself, so Ctrl-C cannot come too late.
        with self.terminal("-c", "help events", "-c", "events --limit 1", "-c", "events --follow",
                           first=self.leader) as terminal:
            terminal.expect("--follow")
            terminal.send(CTRL_C)
            self.assertEqual(terminal.wait(), INTERRUPTED)
            self.assertNotIn("interrupted", terminal.text())

    def test_top_survives_its_node(self):
        old = self.leader
        with self.interactive(first=old) as terminal:
            terminal.line("top")
            terminal.expect(f"via {old.node_id}")
            old.kill()
            terminal.expect(re.compile(r"via (?!" + old.node_id + r")n[123]"), 30)
            terminal.send("q")
            terminal.expect(re.compile(r"n[123]> "))

    def test_too_few_nodes_are_explained(self):
        last = self.cluster.followers()[0]
        for node in self.cluster:
            if node is not last:
                node.kill()

        def explained():
            flat = " ".join(self.say("explain", first=last).split())
            return flat if re.search(r"no leader.*2 of 3", flat) else None
        flat = wait_until(explained, 60, lambda: self.say("explain", first=last))
        self.assertIn(f"only {last.node_id}", flat)
        for node in self.cluster:
            if node is not last:
                self.assertIn(f"{node.node_id} is unreachable", flat)


if __name__ == "__main__":
    main()
