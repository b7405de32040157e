#!/usr/bin/env python3
"""Old records are compressed, and dead ones leave all disks within the deadline."""

import contextlib
import secrets

from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import STEADY_LEADER, Node, cairn
from harness.streams import Streams, disk_bytes, path
from harness.subscriptions import Subscription

PATIENCE_S = 60
SMALL = ("--segment-bytes", "64KiB")
ERASE = ("--erase-within-ms", "2s")


def files_with(directory, text):
    found = []
    for file in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            if text.encode() in file.read_bytes():
                found.append(file.name)
    return found


def order(number):
    return {"order": number, "state": "paid", "currency": "EUR", "note": f"deliver to door {number % 7} " * 8}


def log_of(node):
    return Streams(node).get("/v1/log")


def wait_erased(node, said):
    """Waits until erasure has passed all that was written. Returns that position."""
    end = Streams(node).get("/v1/log/records?from=latest&consistency=linearizable")["end_position"]
    wait_until(lambda: log_of(node)["erased_to"] >= end, PATIENCE_S, lambda: f"{log_of(node)}\n{said()}")
    return end


class Erasure(Case):
    def test_deleted_trimmed_and_expired_records_leave_every_member(self):
        cluster = self.enterContext(Cluster(self.dir, 3, (*ERASE, *STEADY_LEADER))).start()
        api = Streams(cluster.wait_leader())
        marks = {name: secrets.token_hex(16) for name in ("deleted", "trimmed", "expired", "outnumbered", "kept")}
        api.append_many({name: [mark] for name, mark in marks.items()})
        api.append_many({"trimmed": ["stays"], "outnumbered": ["stays"]})
        wait_erased(cluster["n1"], cluster.said)
        for node in cluster:
            for mark in marks.values():
                wait_until(lambda node=node, mark=mark: files_with(node.directory, mark), PATIENCE_S, "a live record")

        api.call("DELETE", path("deleted"), status=204)
        api.call("POST", path("trimmed", "/trim"), {"before_offset": 1}, 200)
        api.call("PATCH", path("outnumbered"), {"retention_records": 1}, 200)
        api.call("PATCH", path("expired"), {"retention_ms": 1}, 200)
        wait_until(lambda: api.get(path("expired"))["lowest_offset"] == 1, PATIENCE_S, "expiry")
        api.append("kept", "more")  # expiry takes no position
        for node in cluster:
            wait_erased(node, cluster.said)
            wait_until(lambda node=node: log_of(node)["erasure_waits_for"] == [], PATIENCE_S, cluster.said)
        for node in cluster:
            self.assertEqual({name: files_with(node.directory, marks[name]) for name in marks if name != "kept"},
                             {"deleted": [], "trimmed": [], "expired": [], "outnumbered": []})
            self.assertEqual(Streams(node).log_by_stream(),
                             {"kept": [marks["kept"], "more"], "trimmed": ["stays"], "outnumbered": ["stays"]})
            self.assertNotIn("too far behind", node.output())

    def test_a_member_that_is_down_is_named_and_erases_when_it_returns(self):
        cluster = self.enterContext(Cluster(self.dir, 3, ERASE)).start()
        away, other = cluster.followers()
        api, mark = Streams(other), secrets.token_hex(16)
        api.append("user", mark)
        before = wait_erased(other, cluster.said)
        away.kill()
        api.call("DELETE", path("user"), status=204)
        waits = [{"node": away.node_id, "reason": "does not answer"}]
        wait_until(lambda: log_of(other)["erasure_waits_for"] == waits, PATIENCE_S, lambda: str(log_of(other)))
        self.assertEqual([node.node_id for node in cluster if files_with(node.directory, mark)], [away.node_id])
        wait_until(lambda: "erasure is overdue" in other.output(), PATIENCE_S, other.output)
        self.assertEqual(other.stop(), 0)
        self.assertEqual(log_of(other.start())["erased_to"], before)

        away.start()
        self.assertGreater(wait_erased(other, cluster.said), before)
        self.assertEqual(files_with(away.directory, mark), [])

    def test_a_member_without_a_deadline_is_named_below_cluster_version_7(self):
        cluster = self.enterContext(Cluster(self.dir, 2, ("--max-cluster-version", "6")))
        cluster["n1"].args = [*cluster["n1"].args, *ERASE]
        Streams(cluster.start()["n1"]).append("s", 1)
        waits = [{"node": "n2", "reason": "runs without --erase-within-ms"}]
        wait_until(lambda: all(log_of(node)["erasure_waits_for"] == waits for node in cluster), PATIENCE_S,
                   cluster.said)
        self.assertEqual([log_of(node)["erased_to"] for node in cluster], [0, 0])

    def node_with_dead_records_in_recycled_files(self):
        node = self.enterContext(Node(self.dir / "n1", args=SMALL)).start()
        api, mark = Streams(node), secrets.token_hex(16)
        for _ in range(100):
            api.append("user", mark * 100)
        api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        api.call("DELETE", path("user"), status=204)
        wait_until(lambda: any(name.endswith(".spare") for name in files_with(node.directory, mark)), PATIENCE_S,
                   "a recycled file")
        return node, mark

    def test_a_deadline_that_is_set_while_the_node_runs_clears_recycled_files(self):
        node, mark = self.node_with_dead_records_in_recycled_files()
        api = Streams(node)
        for _ in range(25):  # into one of those files
            api.append("kept", "k" * 3000)
        api.call("PATCH", "/v1/settings", {"erase_within_ms": 2000}, 200)
        wait_erased(node, node.output)
        self.assertEqual(files_with(node.directory, mark), [])
        api.append("kept", "last")
        node.kill()
        self.assertEqual(Streams(node.start()).values("kept"), ["k" * 3000] * 25 + ["last"])

    def test_records_that_died_before_the_deadline_was_set_leave_recycled_files(self):
        node, mark = self.node_with_dead_records_in_recycled_files()
        self.assertEqual(node.stop(), 0)
        node.args = [*SMALL, *ERASE]
        wait_erased(node.start(), node.output)
        self.assertEqual(files_with(node.directory, mark), [])

    def test_an_error_text_goes_with_its_record(self):
        node = self.enterContext(Node(self.dir / "data", args=ERASE)).start()
        api, mark = Streams(node), secrets.token_hex(16)
        work = Subscription(node).create(prefix="users/")
        for stream, value in (("users/bob", "stays"), ("users/ada", mark)):
            api.append(stream, value)
            work.ack(work.one(), action="dead", error=f"cannot parse {value}")
        wait_erased(node, node.output)
        self.assertIn(mark, work.describe()["last_error"])
        api.call("DELETE", path("users/ada"), status=204)
        wait_erased(node, node.output)
        cairn("-s", node.url, "backup", self.dir / "backup", check=True)
        self.assertEqual(files_with(self.dir, mark), [])
        self.assertIsNone(work.describe()["last_error"])
        self.assertEqual([row["last_error"] for row in work.pending("parked")], ["cannot parse stays"])

    def test_a_deadline_below_a_second_is_refused(self):
        with Node(self.dir / "n1", args=("--erase-within-ms", "30")).spawn() as node:
            self.assertEqual(node.process.wait(PATIENCE_S), 2)
            self.assertIn("at least 1s", node.output())


class Compression(Case):
    def fill(self, node):
        api = Streams(node)
        for first in range(0, 6000, 30):
            api.append_many({f"orders/{i % 3}": [order(i + 3 * k) for k in range(10)] for i in range(first, first + 3)})
        return api

    def wait_compressed(self, node):
        def done():
            segments = log_of(node)["segments"]
            return segments[0]["compressed"] and sum(not one["compressed"] for one in segments) <= 2
        wait_until(done, PATIENCE_S, lambda: str(log_of(node)))
        node.wait_idle()

    def test_an_existing_directory_moves_over_and_gives_the_same_answers(self):
        node = self.enterContext(Node(self.dir / "n1", args=SMALL)).start()
        api = self.fill(node)
        node.wait_idle()
        middle = api.get(path("orders/1", "/records?from=1000&limit=1"))["records"][0]
        reads = [path("orders/1", f"/records?{query}&limit=50")
                 for query in ("from=0", "from=1234", "from=-70", f"from_time={middle['timestamp']}")]
        # The page ends inside a run. Between runs, `next_position` depends on where the files end.
        reads += ["/v1/log/records?from=3001&limit=55&prefix=orders/2", "/v1/streams"]
        answers, records, before = [api.get(target) for target in reads], api.log(), disk_bytes(node.directory)
        self.assertEqual(log_of(node)["saved_bytes"], 0)
        self.assertEqual(node.stop(), 0)

        node.args = [*SMALL, "--compress-after-ms", "1"]
        self.wait_compressed(node.start())
        api = Streams(node)
        self.assertEqual([api.get(target) for target in reads], answers)
        self.assertEqual(api.log(), records)
        self.assertGreater(log_of(node)["saved_bytes"], 1_000_000)
        self.assertLess(disk_bytes(node.directory), before / 2)

        cairn("-s", node.url, "backup", self.dir / "backup", check=True)
        with Node(self.dir / "restored").start() as new:
            cairn("-s", new.url, "restore", self.dir / "backup", check=True)
            self.assertEqual(Streams(new).log_by_stream(), api.log_by_stream())
        self.assertEqual(node.stop(), 0)
        cairn("verify", node.directory, check=True)

    def test_a_quiet_log_is_compressed_and_expires(self):
        often = ["--retention-check-ms", "100"]
        node = self.enterContext(Node(self.dir / "data", args=[*often, "--compress-after-ms", "1"])).start()
        Streams(node).append_many({"orders": [order(number) for number in range(100)]})
        wait_until(lambda: log_of(node)["saved_bytes"] > 0, PATIENCE_S, "compression")
        node.stop()
        node.args = [*often, "--retention-ms", "1"]
        api = Streams(node.start())
        api.append("orders", "the last")
        wait_until(lambda: api.get(path("orders"))["lowest_offset"] == 101, PATIENCE_S, "expiry")
        node.wait_idle()

    def test_a_new_member_gets_compressed_segments(self):
        cluster = self.enterContext(Cluster(self.dir, 1, (*SMALL, "--compress-after-ms", "1"))).start()
        api = self.fill(cluster["n1"])
        self.wait_compressed(cluster["n1"])
        cluster.args = list(SMALL)
        new = cluster.make().start()
        cluster.wait_voters(["n1", "n2"])
        self.assertEqual(Streams(new).log(), api.log())
        self.assertGreater(log_of(new.wait_idle())["saved_bytes"], 1_000_000)

    def test_nothing_is_compressed_while_a_rollback_is_possible(self):
        args = [*SMALL, "--compress-after-ms", "1"]
        node = self.enterContext(Node(self.dir / "n1", args=[*args, "--max-cluster-version", "5"])).start()
        self.fill(node)
        node.wait_idle()
        self.assertEqual(log_of(node)["saved_bytes"], 0)
        self.assertEqual(node.stop(), 0)
        node.args = args
        self.wait_compressed(node.start())


if __name__ == "__main__":
    main()
