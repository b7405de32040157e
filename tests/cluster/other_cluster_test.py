"""Nodes that should form one cluster, but form several. They keep running, and say so."""

import json
import re

from harness.case import Case, main, wait_until
from harness.cluster import Cluster, Member
from harness.node import cairn


def sighting(node):
    return f'cairn_peer_other_cluster{{address="{node.peer}"}}'


class OtherCluster(Case):
    def problems(self, *nodes):
        done = cairn("--server", ",".join(node.http for node in nodes), "doctor", "--output", "json")
        found = [one["text"] for one in json.loads(done.stdout)["findings"]
                 if one["severity"] == "bad" and "another cluster" in one["text"]]
        self.assertTrue(done.returncode == 1 or not found, done)
        return found

    def alone(self, node_id, folder=None):
        return self.enterContext(Member(self.dir / (folder or node_id), node_id)).start()

    def test_a_node_that_was_started_before_join_reports_the_other_cluster(self):
        first, second = self.alone("n1"), self.alone("n2")
        self.assertEqual(self.problems(first), [])
        self.assertEqual(len(self.problems(first, second)), 1)

        second.stop()
        second.join = [first.peer, second.peer]
        second.start().wait_metric(sighting(first), 1)
        wait_until(lambda: re.search(r"(?i)error.*another cluster", second.output()), 60, second.output)
        self.assertEqual(len(found := self.problems(second)), 1)
        self.assertIn(first.peer, found[0])
        second.wait_ready()
        self.assertEqual(self.problems(first), [])

        first.stop()
        wait_until(lambda: second.metric(sighting(first)) is None, 60, "the end of the report")
        self.assertEqual(self.problems(second), [])

    def test_another_cluster_at_the_address_of_a_member_is_reported(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        lost = cluster["n3"]
        lost.kill()
        stranger = self.enterContext(Member(self.dir / "empty disk", "n3"))
        stranger.peer = lost.peer
        stranger.start()
        for node in cluster.live():
            node.wait_metric(sighting(stranger), 1)
            node.wait_ready()
        self.assertEqual(len(self.problems(cluster["n1"])), 2)


main()
