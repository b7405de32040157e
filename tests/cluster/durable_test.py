#!/usr/bin/env python3
"""Durable Streams on three nodes: the public conformance suite, the official clients and the guide (tests/durable)."""

import json
import os
import re
import shutil
import subprocess
import unittest

from harness.case import REPOSITORY, long
from harness.cluster import Cluster, free_ports
from harness.cluster_case import Case, main

SCRIPTS = REPOSITORY / "tests/durable"
FETCHED = (SCRIPTS / "node_modules").exists()
TIMED = re.compile("TTL|SSE|poll", re.I)


def environment(nodes, **more):
    return {**os.environ, "NODES": ",".join(f"http://{node.http}" for node in nodes), **more}


@unittest.skipUnless(FETCHED, "run scripts/setup --test")
class Conformance(Case):
    def run_suite(self, nodes, pattern="."):
        """Returns the number of passed tests, and the failed ones with their durations and messages."""
        report = self.dir / "report.json"
        report.unlink(missing_ok=True)
        subprocess.run(["node", "node_modules/vitest/vitest.mjs", "run", "--no-cache", "--testTimeout=60000",
                        "--maxConcurrency=20", "--reporter=json", f"--outputFile={report}", "-t", pattern],
                       cwd=SCRIPTS, env=environment(nodes), stdout=subprocess.DEVNULL, timeout=400)
        result = json.loads(report.read_text())
        return result["numPassedTests"], {test["fullName"]: (test["duration"], test["failureMessages"][0][:400])
                                          for test in result["testResults"][0]["assertionResults"]
                                          if test["status"] == "failed"}

    def setUp(self):
        super().setUp()
        args = ("--long-poll-ms", "1500", "--cors-origin", "https://example.com", "--election-ms", "3000")
        self.cluster = self.enterContext(Cluster(self.dir, 3, args)).start()

    def assert_all_pass(self, nodes):
        passed, failed = self.run_suite(nodes)
        self.note(f"{passed} passed, failed: {failed}")
        # A busy machine can miss their timers. The shortest is 500 ms: a faster failure is a wrong answer.
        if failed and all(TIMED.search(name) and ms > 450 for name, (ms, _) in failed.items()):
            more, failed = self.run_suite(nodes, "|".join(re.escape(name) + "$" for name in failed))
            passed += more
        self.assertFalse(failed)
        self.assertEqual(passed, 332)

    def test_all_pass_spread_over_all_nodes(self):
        self.assert_all_pass(list(self.cluster))

    @long
    def test_all_pass_on_the_leader(self):
        self.assert_all_pass([self.cluster.wait_leader()])

    @long
    def test_all_pass_on_a_follower(self):
        self.assert_all_pass(self.cluster.followers()[:1])


@unittest.skipUnless(FETCHED, "run scripts/setup --test")
class LeaderIsKilled(Case):
    def run_script(self, name):
        """The script kills the first of NODES, and reports that."""
        port, = free_ports("127.0.0.1", 1)
        args = ("--cors-origin", f"http://127.0.0.1:{port}", "--election-ms", "1500")
        cluster = self.enterContext(Cluster(self.dir, 3, args)).start()
        leader = cluster.wait_leader()
        env = environment([leader, *cluster.followers()], PORT=str(port), LEADER_PID=str(leader.process.pid))
        script = self.enterContext(subprocess.Popen(["node", SCRIPTS / name], env=env, stdout=subprocess.PIPE))
        self.addCleanup(script.kill)
        self.assertIn(b"killed\n", script.stdout)
        leader.kill()
        return cluster, leader, script

    def test_the_official_client_and_the_ai_sdk_get_everything_once(self):
        cluster, leader, script = self.run_script("clients.mjs")
        cluster.wait_leader(but=leader)
        leader.start()
        self.assertEqual(script.wait(120), 0)

    @unittest.skipUnless(shutil.which("chromium"), "run scripts/setup --test")
    @long
    def test_the_page_of_the_guide_resumes_its_answer(self):
        *_, script = self.run_script("guide.mjs")
        self.assertEqual(script.wait(120), 0)


if __name__ == "__main__":
    main()
