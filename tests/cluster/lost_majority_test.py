#!/usr/bin/env python3
"""`cairnd recover`: one node continues alone, the cluster grows again, and old members stay outside."""

import re
import subprocess
import time

from harness.case import bin_dir
from harness.cluster import LOG, Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import cairn, start_all
from harness.streams import Streams, path


def recover(directory, *arguments):
    return subprocess.run([bin_dir() / "cairnd", "recover", "--data-dir", directory, *arguments], capture_output=True,
                          text=True, timeout=60)


def append(node, value):
    api = Streams(node)
    wait_until(lambda: api.append("s", value, None, Idempotency_Key=value).status < 300, 60, node.output)


def stop_and_damage(node, segment_bytes):
    """Flips a bit in the middle of an old segment, which the node does not read at startup."""
    api = Streams(node)
    for number in range(40):
        value = f"<{number}>".ljust(segment_bytes // 13)
        wait_until(lambda: api.append("s", value, None, Idempotency_Key=str(number)).status < 300, 60, node.output)
    assert len(api.values("s")) == 40
    assert node.stop() == 0
    [file] = (file for file in node.directory.rglob("*.store") if b"<18>" in file.read_bytes())
    file.write_bytes(file.read_bytes().replace(b"<18>", b"<19>"))


class DamagedLeader(Case):
    def test_a_learner_that_cannot_get_the_log_does_not_vote(self):
        cluster = self.enterContext(Cluster(self.dir, 1, ("--segment-bytes", "2MiB"))).start()
        [leader] = cluster
        stop_and_damage(leader, 2 << 20)  # the first message to the learner ends before the damage
        leader.start()
        cluster.make().spawn()
        api = Streams(leader)
        leader.wait_metric('cairn_log_damaged_entries{log="default"}', bool)
        wait_until(lambda: "n2" in cluster.members(), 60, cluster.said)
        end = time.monotonic() + 3
        while time.monotonic() < end:  # many chances for a promotion
            self.assertEqual(cluster.voters(), {"n1"})
        api.append("s", "still works")


class LostMajority(Case):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.dir, 3, ("--segment-bytes", "64KiB", "--election-ms", "1500", "--undo-ms", "0"))
        self.addCleanup(self.cluster.__exit__)
        self.cluster.start()

    def code_of(self, node, *flags):
        shown = recover(node.directory, *flags)
        self.assertEqual(shown.returncode, 0, shown.stderr)
        return re.search(r"--confirm (\w+)", shown.stdout)[1]

    def confirm(self, node, *flags):
        done = recover(node.directory, "--confirm", self.code_of(node, *flags))
        self.assertEqual(done.returncode, 0, done.stderr)

    def assert_has(self, node, values):
        page = wait_until(lambda: node.ask(path("s", "/records?from=0&consistency=linearizable")), 60, node.output)
        self.assertEqual([record["value"] for record in page["records"]], values)

    def assert_outlives(self, survivor, values):
        """The new members have all records, and work without the recovered node."""
        self.cluster.wait_voters(self.cluster.nodes)
        append(survivor, "grown")
        for node in self.cluster:
            self.assert_has(node, [*values, "grown"])
        survivor.kill()
        for node in self.cluster.live():
            append(node, "last")
            self.assert_has(node, [*values, "grown", "last"])
        survivor.start()
        self.assert_has(survivor, [*values, "grown", "last"])
        for node in self.cluster:
            self.assertEqual(node.stop(), 0)
            self.assertEqual(cairn("verify", node.directory).returncode, 0)

    def test_no_stream_id_returns_at_cluster_version_2(self):
        (self.dir / "held").mkdir()
        with Cluster(self.dir / "held", 3, ("--max-cluster-version", "2")) as held:
            held.start()
            leader, _, survivor = held
            survivor.kill()
            lost_id = Streams(leader).call("PUT", path("later"), status=201)["stream_id"]
            for node in held:
                node.kill()
            self.confirm(survivor)
            Streams(survivor.start()).append("later", 1)
            Streams(survivor).get(path("later", f"/records?stream_id={lost_id}"), 410)

    def test_a_lagging_node_continues_while_the_old_majority_returns(self):
        *old, survivor = self.cluster
        append(survivor, "kept")
        self.assert_has(survivor, ["kept"])
        old_id = survivor.ask("/v1/cluster")["cluster_id"]
        survivor.kill()
        append(old[0], "lost")
        lost_id = Streams(old[0]).call("PUT", path("later"), status=201)["stream_id"]
        for node in old:
            self.cluster.forget(node)
            self.addCleanup(node.close)
        self.confirm(survivor)

        start_all(old)
        survivor.start()
        append(survivor, "new")
        Streams(survivor).append("later", 1)
        Streams(survivor).get(path("later", f"/records?stream_id={lost_id}"), 410)
        append(old[0], "old")
        new_id = survivor.ask("/v1/cluster")["cluster_id"]
        self.assertNotEqual(new_id, old_id)
        for node in old:
            wait_until(lambda: new_id in node.output(), 60, node.output)  # its link was refused
        self.assertGreaterEqual(Streams(survivor).append("s", "stale", None, Cairn_Cluster=old_id).status, 400)
        for _ in old:
            self.cluster.make().start()
        self.assert_outlives(survivor, ["kept", "new"])
        self.assert_has(old[1], ["kept", "lost", "old"])

    def test_a_leader_with_a_cleaned_log_continues_and_names_are_used_again(self):
        survivor = self.cluster.wait_leader()
        lost = [node for node in self.cluster if node is not survivor]
        api = Streams(survivor)
        append(survivor, "kept")
        for _ in range(30):
            api.append("junk", "x" * 20_000, None)
        wait_until(lambda: api.call("DELETE", path("junk")).status in (204, 404), 60, survivor.output)
        wait_until(lambda: not list(survivor.directory.rglob(f"{1:020}.store")), 60, "the log's start is cleaned")
        for node in lost:
            node.kill()
        # Leaves a joint configuration that can never be committed, unless the leader has already stepped down.
        api.call("DELETE", f"/v1/cluster/members/{lost[0].node_id}?timeout_ms=300")
        survivor.kill()
        self.confirm(survivor)
        survivor.start()
        for node in lost:
            node.directory.rename(node.directory.with_suffix(".old"))
            node.join = [survivor.peer]
            node.start()
        self.assert_outlives(survivor, ["kept"])

    def test_a_damaged_log_gets_a_code_only_on_request(self):
        survivor = self.cluster.wait_leader()
        stop_and_damage(survivor, 64 << 10)
        for node in self.cluster:
            node.kill()
        refused = recover(survivor.directory)
        self.assertEqual(refused.returncode, 1)
        self.assertIn(".store", refused.stdout)
        self.assertNotIn("--confirm", refused.stdout)
        self.confirm(survivor, "--accept-damage")
        append(survivor.start(), "new")

    def test_only_the_right_code_changes_anything_and_a_crash_does_no_harm(self):
        n1, n2, _ = self.cluster
        self.assertEqual(recover(self.dir / "missing").returncode, 1)
        self.assertFalse((self.dir / "missing").exists())
        self.assertEqual(recover(n2.directory).returncode, 1, "it is running")
        n2.stop()
        outdated = self.code_of(n2)
        n2.start()
        append(n2, "kept")
        self.assert_has(n2, ["kept"])
        for node in self.cluster:
            node.kill()
        meta = n2.directory / "meta.toml"
        before = meta.read_text()
        for code in ("yes", outdated, self.code_of(n1)):
            self.assertEqual(recover(n2.directory, "--confirm", code).returncode, 2)
        self.assertEqual(meta.read_text(), before)

        self.confirm(n2)
        decided = meta.read_text()
        self.assertEqual(recover(n2.directory, "--confirm", "again").returncode, 0)
        self.assertEqual(meta.read_text(), decided)
        n2.start().kill()
        meta.write_text(decided)  # as after a crash between the log entry and the update of this file
        self.assert_has(n2.start(), ["kept"])
        self.assertEqual([replica["node"] for replica in n2.ask(LOG)["replicas"]], ["n2"])
        n2.stop()
        self.assertIn("the only voter. Unless this directory is a copy, just start it", recover(n2.directory).stdout)


if __name__ == "__main__":
    main()
