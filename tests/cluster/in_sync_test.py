#!/usr/bin/env python3
"""The check in-sync of /readyz means: send clients here, and the next node may stop."""

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.faults.network import Network, run
from harness.mounts import skip_unless_root, tmpfs
from harness.node import cairn
from harness.streams import Streams, path
from way_out_test import DISK_MB, LARGE, SMALL, append_until_refused

PATIENCE_S = 90


def probe(node):
    with node.client() as client:
        return client.get("/readyz", {"Cairn-Check": "in-sync"}).status


def wait_in_sync(node):
    wait_until(lambda: probe(node) == 200, PATIENCE_S, node.output)


class InSync(Case):
    def test_a_node_without_a_majority_is_ready_but_not_in_sync(self):
        cluster = self.enterContext(Cluster(self.dir, 2)).start()
        node = cluster["n1"]
        command = ("-s", node.url, "ready", "--in-sync")
        wait_until(lambda: cairn(*command).returncode == 0, PATIENCE_S, node.output)
        Streams(node).get("/readyz?check=insync", 400)
        cluster["n2"].kill()
        refused = cairn(*command)
        self.assertEqual(refused.returncode, 1, refused)
        node.wait_ready()

    def test_a_node_that_hears_the_leader_but_gets_no_records_is_not_in_sync(self):
        network = self.enterContext(Network(3))
        cluster = self.enterContext(Cluster(self.dir, 3, ["--zone", "one"], network)).start()  # so LARGE stays large
        behind = cluster["n3"]
        behind.pause()  # so that it does not lead
        run(*network.prefix(3), "iptables", "-I", "INPUT", "-m", "length", "--length", "600:65535", "-j", "DROP")
        wait_until(lambda: Streams(cluster["n1"]).call("POST", path("s", "/records"), LARGE).status == 201,
                   PATIENCE_S, cluster.said)
        behind.resume()
        self.assertEqual(probe(behind), 503)
        behind.wait_ready()
        network.heal()
        wait_in_sync(behind)
        self.assertEqual(Streams(behind).get(path("s", "/records/0"))["value"], LARGE)

    def test_a_full_node_is_in_sync_but_not_ready(self):
        skip_unless_root()
        disk = self.enterContext(tmpfs(self.dir / "disk", DISK_MB))
        [node] = self.enterContext(Cluster(self.dir, 1, SMALL, place=lambda name: disk / name)).start()
        api = Streams(node)

        def answers_when_full():
            append_until_refused(api, "s", LARGE)
            return probe(node), b"the disk is full: appends" in api.call("GET", "/readyz").body  # start.sh needs this
        wait_until(lambda: answers_when_full() == (200, True), PATIENCE_S, node.output)


if __name__ == "__main__":
    main()
