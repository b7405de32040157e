#!/usr/bin/env python3
"""No node deletes by its own flags alone, and running nodes follow a changed setting."""

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import STEADY_LEADER, Node
from harness.streams import Streams, path

PATIENCE_S = 60
USUAL = ("--segment-bytes", "16KiB", "--retention-check-ms", "100", *STEADY_LEADER)
SHORT = ("--retention-ms", "1")


def setting(node, name):
    answer = node.ask("/v1/settings?consistency=linearizable")
    return answer and answer["settings"][name]


def wait_retention(node, value, **flags):
    wait_until(lambda: setting(node, "retention_ms") == {"value": value, "source": "flags", "flags": flags},
               PATIENCE_S, lambda: f"{setting(node, 'retention_ms')}\n{node.output()}")


def restart_with(node, *args):
    assert node.stop() == 0
    node.args = [*USUAL, *args]
    node.start()


def fill(api):
    for _ in range(20):
        api.append("s", "x" * 4000)


class ClusterSettings(Case):
    def test_a_leader_with_a_short_retention_deletes_nothing_until_all_members_agree(self):
        cluster = self.enterContext(Cluster(self.dir, 3, USUAL))
        n1, n2, n3 = cluster
        n2.args = [*USUAL, *SHORT]
        api = Streams(cluster.start()["n2"])
        wait_until(lambda: api.call("POST", "/v1/log/leader", {"node": "n2"}).status == 200, PATIENCE_S, cluster.said)
        fill(api)
        # This shows that the leader's time for retention has passed those records.
        api.call("PUT", path("clock"), {"retention_ms": 100}, 201)
        api.append("clock", 0)
        wait_until(lambda: api.get(path("clock"))["lowest_offset"] == 1, PATIENCE_S, cluster.said)
        fill(api)  # each new segment makes it check the retention
        self.assertEqual(api.get(path("s"))["lowest_offset"], 0)
        wait_retention(n2, 0, n1=0, n2=1, n3=0)
        wait_until(lambda: "--retention-ms differs between the nodes (0 on n1, n3; 1 on n2)" in n2.output(), PATIENCE_S,
                   n2.output)

        restart_with(n1, *SHORT)
        n3.kill()
        wait_retention(n2, 0, n1=1, n2=1, n3=0)
        fill(api)
        self.assertEqual(len(api.values("s")), 60)

        self.assertEqual(cluster.remove("n3").status // 100, 2)
        wait_retention(n2, 1, n1=1, n2=1)
        wait_until(lambda: api.get(path("s"))["lowest_offset"] > 0, PATIENCE_S, cluster.said)

    def test_the_flags_of_all_members_count_as_soon_as_the_version_rises(self):
        cluster = self.enterContext(Cluster(self.dir, 2))
        n1, n2 = cluster
        n1.args = ["--max-cluster-version", "6"]
        n2.args = ["--erase-within-ms", "1s"]
        Streams(cluster.start()["n2"]).append("s", 1)
        self.assertEqual(n1.ask("/v1/log")["erased_to"], 0)
        self.assertEqual(n1.stop(), 0)
        n1.args = []
        n1.start()
        wait_until(lambda: n1.ask("/v1/log")["erased_to"] == 1, PATIENCE_S, cluster.said)
        self.assertEqual(setting(n1, "erase_within_ms")["flags"], {"n1": 0, "n2": 1000})

    def test_scheduled_backups_are_pruned_by_the_set_value(self):
        target = self.dir / "backups"
        node = self.enterContext(Node(self.dir / "n1")).start()
        Streams(node).call("PATCH", "/v1/settings", {"backup_keep": 0}, 200)
        restart_with(node, "--backup-target", str(target), "--backup-interval-ms", "1s", "--backup-keep", "1")
        wait_until(lambda: "wrote backup 3 " in node.output(), PATIENCE_S, node.output)
        oldest = sorted(target.glob("backup-*[0-9]"))[:3]
        self.assertEqual(len(oldest), 3)
        Streams(node).call("PATCH", "/v1/settings", {"backup_keep": None}, 200)
        wait_until(lambda: not any(file.exists() for file in oldest), PATIENCE_S, node.output)


if __name__ == "__main__":
    main()
