#!/usr/bin/env python3
"""The console's link to a real cluster: it never counts as a member, and survives the loss of its node."""

import json
import subprocess

from harness.case import bin_dir
from harness.cluster import Cluster, Member
from harness.cluster_case import Case, main, wait_until
from harness.node import cairn, clean_environment

UNREACHABLE = 3


class Console:
    """A `cairn console` that reads commands from a pipe and answers in JSON. Use as a context manager."""

    def __init__(self, addresses):
        self.process = subprocess.Popen([bin_dir() / "cairn", "console", "--node", addresses, "-o", "json"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                        env=clean_environment())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def ask(self, command):
        self.process.stdin.write(command.encode() + b"\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        return json.loads(line) if line else None

    def end(self):
        """Returns the exit code and stderr."""
        _, said = self.process.communicate(timeout=30)
        return self.process.returncode, said.decode()


def once(addresses, *arguments):
    ran = cairn("console", "--node", addresses, *arguments, timeout_s=60)
    return ran.returncode, ran.stdout.decode(), ran.stderr.decode()


class ConsoleLink(Case):
    def test_it_switches_nodes_when_its_node_is_killed(self):
        with Cluster(self.dir, 3).start() as cluster:
            first = cluster["n1"]
            with Console(first.peer) as console:  # knows only one node
                self.assertEqual(console.ask("nodes")["via"], "n1")
                first.kill()
                self.assertIn(console.ask("nodes")["via"], ("n2", "n3"))
                code, said = console.end()
            self.assertRegex(said, rf"n1.*{first.peer}.*n[23]", "names the lost node, then the new one")
            self.assertEqual(code, 0, said)

    def test_it_is_never_counted_as_a_node(self):
        with Cluster(self.dir, 3).start() as cluster:
            first = cluster["n1"]
            with Console(first.peer) as console:
                self.assertEqual(console.ask("nodes")["via"], "n1")
                first.wait_metric("cairn_peer_observers", 1)
                for node in cluster:
                    node.wait_metric("cairn_peer_links", 2)
                    self.assertEqual({member["id"] for member in node.ask("/v1/cluster")["members"]},
                                     {"n1", "n2", "n3"})
                console.end()
            first.wait_metric("cairn_peer_observers", 0)

    def test_a_ninth_console_is_refused(self):
        with Cluster(self.dir, 1).start() as cluster:
            node = cluster["n1"]
            eight = [Console(node.peer) for _ in range(8)]
            try:
                for console in eight:
                    self.assertEqual(console.ask("nodes")["via"], "n1")
                code, _, said = once(node.peer, "-c", "nodes")
                self.assertEqual(code, UNREACHABLE, said)
                self.assertIn("8 observers", said)
                eight.pop().__exit__()
                wait_until(lambda: once(node.peer, "-c", "nodes")[0] == 0, 30, "room for another")
            finally:
                for console in eight:
                    console.__exit__()

    def test_a_node_that_waits_to_join_answers(self):
        node = Member(self.dir / "n1", "n1", join=["127.0.0.1:1"], log=self.dir / "n1.log")
        with node:
            node.spawn().wait_listening()
            code, out, said = once(node.peer, "-o", "json", "-c", "nodes")
            self.assertEqual(code, 0, said)
            self.assertEqual(json.loads(out)["via"], "n1")

    def test_when_nobody_answers_it_says_who_was_tried(self):
        with Cluster(self.dir, 1).start() as cluster:
            node = cluster["n1"]
            code, out, said = once(node.http, "-c", "nodes")
            self.assertEqual((code, out), (UNREACHABLE, ""), said)
            self.assertRegex(said, rf"{node.http}.*protocol")
            node.kill()
            code, out, said = once(f"{node.peer},localhost:1", "-c", "nodes")
            self.assertEqual((code, out), (UNREACHABLE, ""), said)
            self.assertIn(f"{node.peer}: Connection refused", said)
            self.assertIn("localhost:1: Connection refused", said)


if __name__ == "__main__":
    main()
