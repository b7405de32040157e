#!/usr/bin/env python3
"""What a cluster lists as removals, how long it keeps their records, and what makes it let go."""

import os
from datetime import datetime

from harness.backups import holders
from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster
from harness.mounts import skip_unless_root, tmpfs
from harness.node import STEADY_LEADER, Node, cairn
from harness.streams import Streams, path
from harness.uploads import DirectoryTarget, holds, wait_history, wait_moved

SMALL = ("--segment-bytes", "64KiB", "--retention-check-ms", "100")
KEPT_BYTES = 'cairn_undo_bytes{log="default"}'
PATIENCE_S = 120


def removals(node, query=""):
    return Streams(node).get("/v1/removals?consistency=linearizable" + query)["removals"]


def kinds(node, query=""):
    return [(one["kind"], one["stream"]) for one in removals(node, query)]


def seconds_of(removal):
    return (datetime.fromisoformat(removal["until"]) - datetime.fromisoformat(removal["time"])).total_seconds()


def fill(node, stream, kilobytes=200):
    """Returns the position after the records. Only the first has the mark."""
    api = Streams(node)
    api.append(stream, f"<{stream}>")
    return [api.append(stream, os.urandom(10_000).hex()) for _ in range(kilobytes // 20)][-1]["position"] + 1


def delete(node, stream):
    Streams(node).call("DELETE", path(stream), status=204)


def patch(node, target="/v1/settings", **values):
    Streams(node).call("PATCH", target, values, 200)


def has(node, stream):
    while True:
        try:
            return bool(holders(node.directory, f"<{stream}>".encode()))
        except FileNotFoundError:  # the cleaner was faster
            continue


def wait_small(node, kilobytes):
    wait_until(lambda: Streams(node).get("/v1/log")["bytes"] < 1000 * kilobytes, PATIENCE_S, node.output)


class OneNode(Case):
    def start(self, *args):
        return self.enterContext(Node(self.dir / "n1", args=(*SMALL, *args))).start()

    def test_deletions_and_requests_that_end_records_are_listed(self):
        node = self.start()
        api = Streams(node)
        api.call("PUT", path("empty"), {}, 201)
        api.append_many({name: [1, 2] for name in ("a/1", "a/2", "b")})
        delete(node, "empty")
        delete(node, "a/1")
        for _ in range(2):
            api.call("POST", path("a/2", "/trim"), {"before_offset": 1}, 200)
        for count in (1, 5):
            patch(node, path("b"), retention_records=count)
            patch(node, retention_ms=count * 86_400_000)
        api.call("PUT", "/v1/stream/durable", [1], 201)
        api.call("DELETE", "/v1/stream/durable", status=204)
        self.assertEqual(kinds(node), [("delete", "durable"), ("retention", None), ("retention", "b"),
                                       ("trim", "a/2"), ("delete", "a/1"), ("delete", "empty")])
        self.assertEqual(kinds(node, "&prefix=a/"), [("retention", None), ("trim", "a/2"), ("delete", "a/1")])
        listed = removals(node)
        self.assertEqual({(one["subject"], seconds_of(one)) for one in listed}, {(None, 3600)})
        first = api.get("/v1/removals?limit=3&after=")
        self.assertEqual(api.get(f"/v1/removals?limit=3&after={first['next']}"), {"removals": listed[3:]})
        for query in ("limit=0", "limit=10001", "after=x", "after=-1", "prefix=%00", "stream=a"):
            api.get("/v1/removals?" + query, 400)
        self.assertEqual(api.values("a/2"), [2])
        node.kill()
        self.assertEqual(removals(node.start()), listed)
        for compact in (True, False):
            patch(node, path("b"), compact=compact)
        self.assertEqual(kinds(node)[:-len(listed)], [("retention", "b")])

    def test_a_flag_with_a_forgotten_unit_frees_nothing_until_the_time_is_over(self):
        node = self.start()
        end = fill(node, "s")
        node.stop()
        node.args = [*SMALL, "--retention-ms", "30"]
        api = Streams(node.start())
        wait_until(lambda: api.get("/v1/log")["first_position"] >= end, PATIENCE_S, node.output)
        self.assertEqual((kinds(node), api.values("s")), ([("retention", None)], []))
        self.assertGreater(node.wait_idle().metric(KEPT_BYTES), 190_000)
        patch(node, undo_ms=100)
        wait_small(node, 70)
        self.assertEqual(kinds(node), [])

    def test_a_deadline_for_erasure_shortens_the_time(self):
        node = self.start("--erase-within-ms", "1h")
        fill(node, "secret", 20)
        delete(node, "secret")
        [removal] = removals(node)
        self.assertEqual(seconds_of(removal), 600)
        patch(node, erase_within_ms=2000)
        wait_until(lambda: Streams(node).get("/v1/log")["erased_to"] > removal["position"], PATIENCE_S, node.output)
        self.assertEqual((kinds(node), has(node, "secret")), ([], False))

    def test_kept_records_make_way_for_live_ones_under_the_cap(self):
        node = self.start("--retention-bytes", "1MiB")
        fill(node, "live")
        fill(node, "junk", 600)
        delete(node, "junk")
        self.assertEqual(kinds(node), [("delete", "junk")])
        fill(node, "live", 600)
        wait_small(node, 1100)
        self.assertEqual((kinds(node), Streams(node).get(path("live"))["lowest_offset"]), ([], 0))
        self.assertIn("retention_bytes needs their space", node.output())
        fill(node, "small", 20)
        delete(node, "small")
        fill(node, "live", 600)
        wait_until(lambda: Streams(node).get(path("live"))["lowest_offset"] > 0, PATIENCE_S, node.output)
        self.assertEqual(kinds(node.wait_idle()), [("delete", "small")])

    @long
    def test_the_cap_counts_neither_a_spared_stream_nor_the_copy_of_a_running_undo(self):
        node = self.start("--retention-bytes", "20MiB")
        for name, kilobytes in (("table", 8000), ("s", 19_000)):
            fill(node, name, kilobytes)
            patch(node, path(name), compact=name == "table")
            delete(node, name)
        self.assertEqual(kinds(node.wait_idle()), [("delete", "s"), ("delete", "table")])
        done = cairn("-s", node.url, "undo", "s")
        self.assertEqual((done.returncode, len(Streams(node).values("s"))), (0, 951), done.stderr)

    @long
    def test_a_cap_that_is_new_is_a_removal_itself(self):
        node = self.start()
        fill(node, "s", 600)
        patch(node, retention_bytes=30)
        node.wait_metric(KEPT_BYTES, lambda count: count > 500_000)
        self.assertEqual(kinds(node.wait_idle()), [("retention", None)])

    @long
    def test_the_bucket_gets_kept_records_and_loses_them_later(self):
        target = DirectoryTarget(self.dir / "bucket")
        node = self.start("--history-target", target.name, "--compress-after-ms", "1")
        end = fill(node, "s")
        delete(node, "s")
        patch(node, history_after_ms=1000)
        wait_moved([node], end)
        self.assertTrue(any(holds(target.get(name), "<s>") for name in target.packs()))
        patch(node, undo_ms=0, retention_ms=1)
        wait_history(node, packs=0)
        wait_until(lambda: not target.packs() and len(target.catalogs()) <= 2, PATIENCE_S, target.names)


class Members(Case):
    def test_a_new_member_copies_kept_records_and_ends_them_as_the_leader(self):
        cluster = self.enterContext(Cluster(self.dir, 1, (*SMALL, *STEADY_LEADER))).start()
        old = cluster["n1"]
        Streams(old).call("PUT", path("window"), {"retention_records": 1}, 201)
        fill(old, "s", 20)
        delete(old, "s")
        fill(old, "window", 600)
        wait_small(old, 200)
        new = cluster.make().start()
        cluster.wait_voters(["n1", "n2"])
        new.wait_metric('cairn_streams_copied_bytes_total{log="default"}', lambda count: count > 0)
        wait_until(lambda: Streams(old).call("POST", "/v1/log/leader", {"node": "n2"}).status == 200, PATIENCE_S,
                   cluster.said)
        self.assertEqual((kinds(new.wait_idle()), has(new, "s")), ([("delete", "s")], True))
        patch(new, undo_ms=100)
        wait_until(lambda: not kinds(old), PATIENCE_S, cluster.said)

    @long
    def test_a_follower_whose_disk_fills_ends_the_oldest_removal(self):
        skip_unless_root()
        disk = self.enterContext(tmpfs(self.dir / "disk", 16))
        cluster = self.enterContext(Cluster(self.dir, 3, (*SMALL, *STEADY_LEADER),
                                            place=lambda name: (disk if name == "n3" else self.dir) / name)).start()
        leader = cluster.wait_leader()
        for name, kilobytes in (("old", 5000), ("new", 200)):
            fill(leader, name, kilobytes)
            delete(leader, name)
        self.assertEqual(len(kinds(cluster["n3"].wait_idle())), 2)
        space = os.statvfs(disk)
        (disk / "other").write_bytes(bytes(space.f_bavail * space.f_frsize - 1_200_000))
        wait_small(cluster["n3"], 1000)
        self.assertEqual(kinds(leader), [("delete", "new")])


if __name__ == "__main__":
    main()
