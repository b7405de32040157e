#!/usr/bin/env python3
"""A voter's data directory is replaced by an older copy. Nodes that notice stop serving and say why."""

import json
import re
import shutil

from harness.cluster import LOG, STREAM, Cluster
from harness.cluster_case import Case, main, wait_until
from harness.history import OK, History
from harness.node import cairn
from harness.workload import append


class OlderCopies(Case):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.dir)
        self.addCleanup(self.cluster.__exit__)
        self.cluster.start()

    def append(self, node, count):
        with node.client(30) as client:
            for n in range(count):
                wait_until(lambda value=f"{node.node_id}/{n}": append(client, History(), [value])[0].outcome == OK, 60,
                           "an append")

    def stop_and_copy(self, node):
        self.assertEqual(node.stop(), 0, node.output())
        copy = self.dir / f"{node.node_id}.copy"
        shutil.copytree(node.directory, copy)
        return copy

    def put_back(self, copy, node):
        shutil.rmtree(node.directory)
        shutil.copytree(copy, node.directory)

    def assert_stopped_serving(self, node, why):
        def unready():
            with node.client() as client:
                answer = client.get("/readyz")
                return answer.status == 503 and why in answer.body.decode() and answer
        wait_until(unready, 60, lambda: f"{node.node_id} says why it does not serve; {self.cluster.said()}")
        with node.client() as client:
            self.assertEqual(client.get(f"{STREAM}/records?from=earliest&limit=1").status, 503)
            self.assertEqual(append(client, History(), ["refused"])[1].status, 503)
        self.assertTrue(node.alive(), "operators can ask it")
        # The node refuses requests first, and writes its log afterwards.
        wait_until(lambda: re.search(rf"(critical|error) {node.node_id} .*{why}", node.output()), 60, node.output)
        raft = node.ask(f"{LOG}/raft")
        self.assertTrue(raft["fenced"], raft)

    def test_a_voter_that_lacks_what_it_acknowledged_stops_serving(self):
        leader = self.cluster.wait_leader()
        old = self.cluster.followers()[0]
        self.append(leader, 10)
        copy = self.stop_and_copy(old)
        old.start()
        self.append(leader, 50)
        wait_until(lambda: (old.ask(STREAM) or {}).get("next_offset") == 60, 60, "it has them all")
        old.kill()
        self.put_back(copy, old)
        old.spawn().wait_listening()
        self.assert_stopped_serving(old, "missing")
        self.append(leader, 5)

        for asked in (leader, old):
            found = json.loads(cairn("-s", asked.url, "doctor", "--output", "json").stdout)["findings"]
            advice = {one["advice"] for one in found
                      if one["text"].startswith(f"{old.node_id} ") and "older copy" in one["text"]}
            self.assertEqual(len(advice), 1, found)
            self.assertRegex(advice.pop(), f"stop it, run 'cairn cluster remove {old.node_id}'.* empty data directory")
        self.assertEqual(old.stop(), 0)
        self.assertEqual(cairn("-s", leader.url, "cluster", "remove", old.node_id).returncode, 0)
        shutil.rmtree(old.directory)
        old.join = [leader.peer]
        old.start()
        self.cluster.wait_voters(self.cluster.nodes)
        self.assertEqual(old.wait_idle().ask(STREAM)["next_offset"], 65)

    def test_the_last_one_that_has_the_lost_records_stops_serving_and_keeps_them(self):
        leader = self.cluster.wait_leader()
        old, behind = self.cluster.followers()
        self.append(leader, 10)
        copy = self.stop_and_copy(old)
        old.start()
        self.append(leader, 1)
        wait_until(lambda: (old.ask(STREAM) or {}).get("next_offset") == 11, 60, "it is back")
        behind.kill()
        self.append(leader, 50)
        leader.kill()
        old.kill()
        self.put_back(copy, old)
        old.spawn().wait_listening()
        behind.spawn().wait_listening()
        self.cluster.wait_leader(but=leader)
        self.append(old, 5)
        leader.spawn().wait_listening()
        # The new leader may notice too, and also stop. An operator must decide whose records count.
        self.assert_stopped_serving(leader, "were lost")


if __name__ == "__main__":
    main()
