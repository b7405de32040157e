#!/usr/bin/env python3
"""One follower has a small disk. It harms no other node, says why it is not ready, and catches up when it can."""

import re
import shutil
import time

from lost_majority_test import recover
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.mounts import skip_unless_root, tmpfs
from harness.node import Node
from harness.streams import Streams, disk_bytes, path

MB = 1 << 20
RECORD = "x" * (MB // 16)
SMALL_SEGMENTS = ("--segment-bytes", "256KiB")
CAP = ("--retention-check-ms", "100", "--retention-bytes")


def write(api, stream, megabytes):
    for _ in range(int(16 * megabytes)):
        api.append(stream, RECORD)


def count(node, stream):
    """The number of records that the node can read."""
    return len(Streams(node).values(stream))


class SmallDisk(Case):
    def begin(self, disk_mb, *args):
        skip_unless_root()
        disk = self.enterContext(tmpfs(self.dir / "disk", disk_mb))
        self.cluster = self.enterContext(Cluster(self.dir, 3, (*args, "--election-ms", "3000"),
                                                 place=lambda name: (disk if name == "n3" else self.dir) / name))
        self.cluster.start()
        self.leader, self.sick = self.cluster["n1"], self.cluster["n3"]
        self.api = Streams(self.leader)

    def delete(self, stream):
        self.api.call("DELETE", path(stream), status=204)

    def shorten_the_leaders_log(self, megabytes):
        self.api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        newest = max(self.leader.directory.rglob("*.store"))
        write(self.api, "junk", megabytes)
        self.delete("junk")
        wait_until(lambda: not newest.exists(), 60, self.cluster.said)

    def wait_unready(self, pattern):
        def says_so():
            answer = Streams(self.sick).call("GET", "/readyz")
            return answer.status == 503 and re.search(pattern, answer.json()["detail"])
        wait_until(says_so, 60, self.cluster.said)

    def wait_caught_up(self):
        end = self.api.append("marks", "")["offset"]
        wait_until(lambda: self.sick.ask(path("marks", f"/records/{end}")), 90, self.cluster.said)

    def test_a_disk_that_is_more_than_half_full_takes_a_copy(self):
        self.begin(10, *SMALL_SEGMENTS)
        write(self.api, "kept", 6)
        self.wait_caught_up()
        self.sick.stop()
        self.shorten_the_leaders_log(4)
        self.sick.spawn().wait_listening()
        self.wait_caught_up()
        self.assertEqual(count(self.sick, "kept"), 6 * 16)

    def test_a_node_without_room_costs_no_records_and_returns_when_the_data_fits(self):
        self.begin(6, *SMALL_SEGMENTS, *CAP, "18MiB")
        write(self.api, "kept", 1)
        write(self.api, "large", 2)
        self.sick.stop()
        write(self.api, "large", 6)
        self.shorten_the_leaders_log(5)
        self.sick.spawn().wait_listening()
        wait_until(lambda: "cannot copy" in self.sick.output(), 60, self.cluster.said)
        for _ in range(8):
            write(self.api, "junk", 2)
            self.delete("junk")
        wait_until(lambda: disk_bytes(self.leader.directory) < 18 * MB, 60, self.cluster.said)
        self.assertEqual(count(self.leader, "kept"), 16)
        self.wait_unready("add disk space")

        self.delete("large")
        self.wait_caught_up()
        self.sick.wait_ready()
        self.assertEqual(count(self.sick, "kept"), 16)

    def test_a_deletion_makes_room_for_a_node_that_has_missed_the_start_of_undo(self):
        self.begin(6, *SMALL_SEGMENTS)
        self.api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        write(self.api, "kept", 1)
        self.wait_caught_up()
        self.sick.stop()
        write(self.api, "large", 8)
        self.shorten_the_leaders_log(12)
        self.api.call("PATCH", "/v1/settings", {"undo_ms": 3_600_000}, 200)
        self.delete("large")
        self.assertEqual(len(self.api.get("/v1/removals")["removals"]), 1)
        self.sick.spawn().wait_listening()
        self.wait_caught_up()
        self.assertEqual(count(self.sick, "kept"), 16)

    def test_a_full_follower_learns_of_a_deletion_that_it_cannot_store(self):
        self.begin(12, *SMALL_SEGMENTS)
        write(self.api, "kept", 9)
        # Too little for the leader's cleaner, so it offers no copy. And the follower writes all that it lacks at once,
        # so that must be less than the deletion frees.
        write(self.api, "junk", 3)
        self.wait_unready("disk is full")
        self.delete("junk")
        self.wait_caught_up()
        self.assertEqual(count(self.sick, "kept"), 9 * 16)

    def test_room_for_a_small_write_does_not_make_a_stuck_follower_ready(self):
        self.begin(3, *SMALL_SEGMENTS)
        self.api.append_many({"large": [RECORD] * 56})
        self.wait_unready("disk is full")
        api = Streams(self.sick)
        end = time.monotonic() + 2  # several retries of the write
        while time.monotonic() < end:
            api.get("/readyz", 503)

    def test_a_copy_with_holes_is_not_ready_and_not_recovered(self):
        self.begin(2, "--segment-bytes", "4MiB")
        self.sick.stop()
        for number in range(10):
            self.api.append("kept", number)
        self.shorten_the_leaders_log(8.5)
        write(self.api, "tail", 2.5)  # follows the checkpoint, and does not fit: the trim never arrives
        self.api.call("POST", path("kept", "/trim"), {"before_offset": 4}, 200)
        self.sick.spawn().wait_listening()
        wait_until(lambda: "copied the streams" in self.sick.output(), 60, self.cluster.said)
        self.wait_unready("disk is full")
        for node in self.cluster:
            node.kill()

        refused = recover(self.sick.directory, "--accept-damage")
        self.assertEqual(refused.returncode, 1, refused.stdout)
        self.assertNotIn("--confirm", refused.stdout)
        self.assertIn("stream kept lacks records below offset 4", refused.stdout)
        self.assertIn("Use another node", refused.stderr)
        self.sick.spawn().wait_listening()
        self.wait_unready("may lack records")
        self.sick.kill()

        code = re.search(r"--confirm (\w+)", recover(self.sick.directory, "--accept-holes").stdout)[1]
        self.assertEqual(recover(self.sick.directory, "--confirm", code).returncode, 1)
        self.sick.directory = shutil.copytree(self.sick.directory, self.dir / "larger disk")
        self.assertEqual(recover(self.sick.directory, "--confirm", code, "--accept-holes").returncode, 0)
        api = Streams(self.sick.start())
        api.call("POST", path("kept", "/trim"), {"before_offset": 4}, 200)
        self.assertEqual(api.values("kept"), list(range(4, 10)))


class Cap(Case):
    def test_it_counts_only_live_records(self):
        node = self.enterContext(Node(self.dir / "n1", args=(*SMALL_SEGMENTS, *CAP, "4MiB"))).start()
        api = Streams(node)
        write(api, "kept", 3)
        api.call("PUT", path("window"), {"retention_records": 4}, 201)
        write(api, "window", 8)
        wait_until(lambda: api.get("/v1/log")["bytes"] <= 4.5 * MB, 60, node.output)
        self.assertEqual(count(node, "kept"), 3 * 16)

        write(api, "kept", 3)
        wait_until(lambda: api.get(path("kept"))["lowest_offset"] >= 2 * 16, 60, node.output)
        self.assertGreater(api.get(path("kept"))["bytes"], 3 * MB)


if __name__ == "__main__":
    main()
