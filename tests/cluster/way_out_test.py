#!/usr/bin/env python3
"""A full disk always has a way out, keeps the promises it has made, and never ends a node without a word."""

import contextlib
import os
import signal
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.http import NotSent, Unknown
from harness.mounts import loop, run, tmpfs
from harness.node import Node, have
from harness.streams import Streams, path

PATIENCE_S = 60
DISK_MB = 6
SMALL = ("--segment-bytes", "131072")
RESERVE_PAGES = 120  # what appends must leave free: ten eighths of three such segments
LARGE = "x" * 20_000
LONG = "n" * 190  # a long name makes a command large, so that few of them fill the reserve


def fill_with_other_file(disk):
    """Leaves no byte free. btrfs finds some more after each sync."""
    with open(disk / "ballast", "ab", buffering=0) as file:
        for size in (1 << 20, 4096, 4096):
            with contextlib.suppress(OSError):
                while file.write(bytes(size)):
                    pass
            with contextlib.suppress(OSError):
                os.fsync(file.fileno())


def free_pages(node):
    """Leaves out what upkeep takes for a moment."""
    return os.statvfs(node.wait_idle().directory).f_bavail


def append_until_refused(api, stream, value):
    """Returns the number of stored records."""
    for count in range(100_000):
        response = api.call("POST", path(stream, "/records"), value)
        if response.status != 201 and response.json()["code"] == "disk-full":
            return count
        assert response.status in (201, 503), response  # 503: the leader changes
    raise AssertionError("the disk never fills")


def repeat_until_refused(node, request):
    """Sends `request(api, number)` on several connections until each has got disk-full."""
    refused = set()

    def repeat(first):
        api = Streams(node)
        for number in range(first, 200_000, 8):
            response = request(api, number)
            if response.status == 503 and response.json()["code"] == "disk-full":
                refused.add(first)
            if len(refused) == 8:  # all go on until then, because the cleaner may keep up with a single one
                return
        raise AssertionError("the reserve has no end")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(repeat, range(8)))


def use_up_the_reserve(node):
    for request in (
        lambda api, n: api.call("POST", path(LONG, "/trim"), {"before_offset": 0}),
        lambda api, n: api.call("POST", path(LONG, "/trim"), {"before_offset": min(n, 2999)}),
        lambda api, n: api.call("DELETE", path(LONG + "-missing")),
        lambda api, n: api.call("PATCH", path(LONG), {"retention_records": 10**9 - n}),
        lambda api, n: api.call("PUT", path(LONG, "/cursors/c"), {"offset": 3000}),
    ):
        repeat_until_refused(node, request)


def restart(node, gracefully=False):
    if gracefully:
        assert node.stop() == 0, node.output()
    node.kill()
    node.spawn().wait_listening()
    wait_until(lambda: Streams(node).call("GET", path("default", "?consistency=linearizable")).status == 200,
               PATIENCE_S, node.output)


class OldNode(Node):
    def command(self):
        return [str(Path(os.environ["CAIRN_OLD_BIN_DIR"]) / "cairnd"), *super().command()[1:]]


class WayOut(Case):
    def begin(self, kind=Node):
        self.disk = self.enterContext(tmpfs(self.dir / "disk", DISK_MB))
        return self.enterContext(kind(self.disk / "n1", args=SMALL, log=self.dir / "node.log")).start()

    def fill(self, node):
        api = Streams(node)
        api.append_many({LONG: [0] * 3000, "tiny": [0]})
        append_until_refused(api, "big", LARGE)
        append_until_refused(api, "big", "x" * 300)

    def assert_appends_return(self, node):
        wait_until(lambda: Streams(node).call("POST", path("after", "/records"), LARGE).status == 201, PATIENCE_S,
                   node.output)

    def test_repeated_commands_and_restarts_leave_room_for_a_deletion(self):
        node = self.begin()
        self.fill(node)
        Streams(node).call("PATCH", path("big"), {"max_record_bytes": 50_000}, 200)
        use_up_the_reserve(node)
        restart(node, gracefully=True)
        # The cleaner may free more than the reserve. A node with room may write a checkpoint when it stops.
        while append_until_refused(Streams(node.wait_idle()), "big", LARGE):
            pass
        # A new leader extends the log if that needs none of the reserve, even where a large record does not fit.
        free = min(free_pages(node), RESERVE_PAGES)
        for i in range(6):
            restart(node, gracefully=i % 2 == 0)
        self.assertGreaterEqual(free_pages(node), free - 2, "restarts take pages of the reserve")
        use_up_the_reserve(node)
        api = Streams(node)
        api.call("DELETE", path("tiny"), status=204)
        api.call("POST", path("big", "/trim"), {"before_offset": 10}, 200)
        api.call("PATCH", path("big"), {"retention_bytes": 3_000_000}, 200)
        api.call("DELETE", path("big"), status=204)
        self.assert_appends_return(node)

    def test_a_disk_that_is_smaller_than_a_default_segment(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 2 * DISK_MB))
        node = self.enterContext(Node(disk / "n1", log=self.dir / "node.log")).start()
        self.fill(node)
        Streams(node).call("DELETE", path("big"), status=204)
        self.assert_appends_return(node)

    def test_a_deletion_works_after_another_program_has_taken_the_last_byte(self):
        node = self.begin()
        api = Streams(node)
        api.append_many({LONG: [0] * 3000})
        for _ in range(100):
            api.append("big", LARGE)
        node.wait_idle()
        fill_with_other_file(self.disk)
        append_until_refused(api, "big", "x" * 300)
        use_up_the_reserve(node)
        restart(node)
        Streams(node).call("DELETE", path("big"), status=204)
        self.assert_appends_return(node)

    def test_a_new_address_does_not_block_a_deletion_on_a_disk_without_a_free_byte(self):
        node = self.begin()
        self.fill(node)
        self.assertEqual(node.stop(), 0)
        fill_with_other_file(self.disk)
        restart(node)  # on other ports
        node.wait_announced(PATIENCE_S)
        Streams(node).call("DELETE", path("big"), status=204)
        self.assert_appends_return(node)

    def test_the_cleaner_gets_the_space_of_spare_files(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 32))
        node = self.enterContext(Node(disk / "n1", log=self.dir / "node.log")).start()
        api = Streams(node)
        for _ in range(300):
            api.append("big", 2 * LARGE)  # a node prepares no file for much larger syncs
        node.wait_idle()  # checkpoints that end later would free some space
        self.assertTrue(list(node.directory.rglob("*.spare")))
        fill_with_other_file(disk)
        append_until_refused(api, "big", 10 * LARGE)
        api.call("DELETE", path("big"), status=204)
        wait_until(lambda: os.statvfs(disk).f_bavail * 4096 > 4 << 20, PATIENCE_S, node.output)

    def test_missing_second_copies_leave_the_reserve_alone(self):
        node = self.begin()
        self.fill(node)
        free = free_pages(node) * 4096
        node.kill()
        for file in node.directory.rglob("*.runs.copy"):  # as an earlier release leaves it
            file.unlink()
        (self.disk / "ballast").write_bytes(bytes(max(0, os.statvfs(self.disk).f_bavail * 4096 - free)))
        restart(node)
        self.assertEqual(list(node.wait_idle().directory.rglob("*.runs.copy")), [])
        Streams(node).call("DELETE", path("big"), status=204)
        self.assert_appends_return(node)

    def test_a_damaged_small_file_is_restored_without_a_free_byte(self):
        node = self.begin()
        Streams(node).append("s", 1)
        self.assertEqual(node.stop(), 0)
        for file in (node.directory / "meta.toml", node.directory / "logs/default/log.configs"):
            file.write_bytes(bytes(byte ^ (at == 20) for at, byte in enumerate(file.read_bytes())))
        fill_with_other_file(self.disk)
        node.spawn()
        wait_until(lambda: node.output().count("from its copy") == 2, PATIENCE_S, node.output)

    def test_followers_that_are_full_before_the_leader(self):
        disks = {name: self.enterContext(tmpfs(self.dir / f"disk-{name}", DISK_MB)) for name in ("n2", "n3")}
        cluster = self.enterContext(Cluster(self.dir, 3, (*SMALL, "--election-ms", "3000"),
                                            place=lambda name: disks.get(name, self.dir) / name))
        cluster.start()
        leader = cluster["n1"]
        api = Streams(leader)
        for down in (None, "n2"):
            if down:
                cluster[down].kill()
                self.assert_appends_return(leader)
            api.append("big", LARGE)
            append_until_refused(api, "big", LARGE)
            useless = api.call("POST", path("big", "/trim"), {"before_offset": 0}, 503)
            self.assertIn("follower's disk is full", useless["detail"])
            api.call("DELETE", path("big"), status=204)
            for disk in (disks[node.node_id] for node in cluster.live() if node is not leader):
                wait_until(lambda disk=disk: os.statvfs(disk).f_bavail * 4096 > DISK_MB << 19, PATIENCE_S, cluster.said)
            self.assert_appends_return(leader)

    @unittest.skipUnless(os.environ.get("CAIRN_OLD_BIN_DIR"), "needs the programs of an earlier release")
    def test_a_directory_whose_reserve_an_earlier_release_has_used_up(self):
        old = self.begin(OldNode)
        self.fill(old)

        def is_wedged():
            old.kill()
            old.spawn().wait_listening()
            use_up_the_reserve(old)
            return Streams(old).call("DELETE", path(LONG)).status == 503
        wait_until(is_wedged, PATIENCE_S, "the earlier release refuses a deletion")
        old.kill()
        node = self.enterContext(Node(old.directory, args=SMALL, log=old.log))
        restart(node)
        # The cleaner starts at once, and its copy can take the last space until the old segment is removed.
        wait_until(lambda: Streams(node).call("DELETE", path("big")).status == 204, PATIENCE_S, "the deletion succeeds")
        self.assert_appends_return(node)

    def test_three_full_disks(self):
        disks = {f"n{i}": self.enterContext(tmpfs(self.dir / f"disk{i}", DISK_MB)) for i in (1, 2, 3)}
        cluster = self.enterContext(Cluster(self.dir, 3, SMALL, place=lambda name: disks[name] / "data"))
        cluster.start()
        node = cluster["n1"]
        self.fill(node)
        use_up_the_reserve(node)
        cluster.wait_leader().kill()
        node = cluster.live()[0]
        wait_until(lambda: Streams(node).call("DELETE", path("big")).status in (204, 404), PATIENCE_S, cluster.said)
        self.assert_appends_return(node)

    def test_reads_renew_a_ttl_and_a_retry_gets_its_receipt(self):
        node = self.begin()
        api = Streams(node)
        receipt = api.append("keyed", LARGE, Idempotency_Key="k")
        for name in ("read", "unread"):
            api.call("PUT", f"/v1/stream/{name}", status=201, Stream_TTL="3")

        def keep_reading(*names):
            reader = Streams(node)
            while not done:
                for name in names:
                    self.assertEqual(reader.call("GET", f"/v1/stream/{name}").status, 200, name)
                time.sleep(0.2)
        with ThreadPoolExecutor() as pool:
            done = False
            reading = pool.submit(keep_reading, "read", "unread")
            try:
                self.fill(node)
                fill_with_other_file(self.disk)  # now not even a renewal can be written
                use_up_the_reserve(node)
            finally:
                done = True
            reading.result()

        def only_the_unread_one_is_gone():
            api.call("GET", "/v1/stream/read", status=200)
            return api.call("GET", path("unread")).status == 404
        wait_until(only_the_unread_one_is_gone, PATIENCE_S, "expiry on a full disk")
        self.assertEqual(api.call("GET", path("read")).status, 200)
        again = api.call("POST", path("keyed", "/records"), LARGE, Idempotency_Key="k")
        self.assertIn(again.status, (200, 201), again)
        self.assertEqual(again.json()["position"], receipt["position"])
        wait_until(lambda: api.call("GET", path("read")).status == 404, PATIENCE_S, "expiry without reads")


class CopyOnWrite(Case):
    def begin(self):
        if not have("mkfs.btrfs", "btrfs"):
            self.skipTest("needs btrfs-progs")
        image = self.dir / "disk.img"
        with open(image, "wb") as file:
            file.truncate(128 << 20)
        run("mkfs.btrfs", "-q", str(image))
        self.disk = self.enterContext(loop(image, self.dir / "disk"))
        node = Node(self.disk / "n1", args=("--segment-bytes", "1MiB"), log=self.dir / "node.log")
        self.enterContext(node).start()
        self.api = Streams(node)
        # Its new address goes into a new file, which would meet the full disk before any overwrite.
        wait_until(lambda: self.api.get("/v1/cluster")["members"][0]["http"], PATIENCE_S, node.output)
        self.api.append_many({"s": ["first"], "gone": [0]})
        return node.wait_idle()

    def test_a_full_btrfs_refuses_appends_and_takes_a_deletion(self):
        node = self.begin()
        fill_with_other_file(self.disk)
        stored = append_until_refused(self.api, "s", LARGE)
        self.api.call("DELETE", path("gone"), status=204)
        (self.disk / "ballast").unlink()
        wait_until(lambda: self.api.call("POST", path("s", "/records"), "last").status == 201, PATIENCE_S, node.output)
        self.assertEqual(self.api.values("s"), ["first", *[LARGE] * stored, "last"])

    def test_a_node_whose_overwrite_finds_no_space_says_so_and_loses_nothing(self):
        node = self.begin()
        run("btrfs", "subvolume", "snapshot", str(self.disk), str(self.disk / "snapshot"))  # shares every block
        fill_with_other_file(self.disk)
        stored = 0
        with contextlib.suppress(NotSent, Unknown):
            while (response := self.api.call("POST", path("s", "/records"), LARGE)).status == 201:
                stored += 1
            # Rejected if an earlier write of the node's own has met the full disk first.
            self.assertIn((response.json()["code"], response.json()["outcome"]),
                          [("outcome-unknown", "unknown"), ("unavailable", "rejected")], response)
        self.assertGreater(node.wait(PATIENCE_S), 0, node.output())
        self.assertRegex(node.output(), r"critical .*No space left")
        os.truncate(self.disk / "ballast", 0)
        run("btrfs", "filesystem", "sync", str(self.disk))
        self.assertEqual(Streams(node.start()).values("s")[:stored + 1], ["first", *[LARGE] * stored])


class LastWords(Case):
    def test_no_file_of_the_data_directory_is_mapped(self):
        with Node(self.dir / "n1").start() as node:
            Streams(node).append("s", 1)
            self.assertNotIn(str(node.directory), Path(f"/proc/{node.process.pid}/maps").read_text())

    def test_a_fatal_signal_is_logged(self):
        with Node(self.dir / "n1") as node:
            for number in (signal.SIGBUS, signal.SIGABRT, signal.SIGUSR1, signal.SIGXCPU):
                node.start().process.send_signal(number)
                self.assertNotEqual(node.wait(PATIENCE_S), 0)
                self.assertRegex(node.output(), f"critical n1 node: killed by {number.name}: another process")


if __name__ == "__main__":
    main()
