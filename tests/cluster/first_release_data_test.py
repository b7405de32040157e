#!/usr/bin/env python3
"""cairnd migrates the data directories of the first release.

`first_release_data_test.py --write` makes the archives; CAIRN_BIN_DIR must have the programs of that release.
"""

import contextlib
import itertools
import json
import os
import shutil
import signal
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from harness import mounts
from harness.case import REPOSITORY, bin_dir, helper_path, long, preloading
from harness.cluster import Cluster, Member
from harness.cluster_case import Case, main, wait_until
from harness.faults.clocks import Clocks, together
from harness.http import Unknown
from harness.node import Node, cairn
from harness.streams import Streams, path

GOLDEN = REPOSITORY / "tests/data/golden"
OLD_LOG = "/v1/logs/default"
SMALL = ("--segment-bytes", "4KiB")
KEPT_FIELDS = ("offset", "count", "timestamp", "term")


def producer(name, epoch, seq):
    return {"Cairn-Producer-Id": name, "Cairn-Producer-Epoch": str(epoch), "Cairn-Producer-Seq": str(seq)}


def read_old(node):
    api = Streams(node)
    return list(api.pages(f"{OLD_LOG}/records?limit=10000", "offset", "earliest"))


def write_round(node, number, retries):
    """Appends all kinds of records. Adds those with an identity to `retries`, as (headers, body, receipt)."""
    api, target = Streams(node), f"{OLD_LOG}/records"
    batch = {"records": [{"key": f"k{number}", "value": {"é": [1.5, None]}, "headers": {"h": "v"}},
                         {"key": "", "value_base64": "/wA="}, {"value": "text"}]}
    records = {"Content-Type": "application/vnd.cairn.records+json"}
    for headers, body in [({"Idempotency-Key": f"key{number}", **records}, batch),
                          ({"Idempotency-Key": f"text{number}", "Content-Type": "text/plain"}, number),
                          (producer(f"once{number}", 2, 0), "once"), (producer("steady", 1, number), number)]:
        retries.append((headers, body, api.call("POST", target, body, 201, **headers)))
    api.call("POST", target, "bytes", 201, **{"Content-Type": "application/octet-stream"})
    for _ in range(3):
        api.call("POST", target, "x" * 900, 201)


def lead(node, log=OLD_LOG):
    wait_until(lambda: Streams(node).call("POST", f"{log}/leader", {"node": node.node_id}).status == 200, 60,
               "the transfer")


def trimming(size):
    return [*SMALL, "--retention-bytes", size, "--retention-check-ms", "100"]


def lowest_old(node):
    return Streams(node).get(OLD_LOG)["lowest_offset"]


def settle(node, beyond):
    """Waits until retention has passed offset `beyond`, and returns the lowest offset after a restart without it."""
    wait_until(lambda: lowest_old(node) > beyond, 60, "retention")
    node.stop()
    node.args = list(SMALL)
    return lowest_old(node.start())


def save(name, folder, parts, **recorded):
    # A producer keeps only its last five receipts.
    steady = [one for one in recorded["retries"] if one[0].get("Cairn-Producer-Id") == "steady"]
    recorded["retries"] = [one for one in recorded["retries"] if one not in steady[:-5]]
    (folder / "recorded.json").write_text(json.dumps({"time": int(time.time()), "next_seq": len(steady), **recorded}))
    with tarfile.open(GOLDEN / f"first_release_{name}.tar.xz", "x:xz") as archive:
        for part in (*parts, "recorded.json"):
            archive.add(folder / part, part)


def write_one(folder):
    """A trimmed log with many segments and a batch that is larger than one. The node is killed."""
    retries = []
    with Node(folder / "n1", args=trimming("12KiB")).start() as node:
        for number in range(6):
            write_round(node, number, retries)
        settle(node, 20)
        Streams(node).call("POST", f"{OLD_LOG}/records", {"records": [{"value": i} for i in range(1000)]}, 201,
                           **{"Content-Type": "application/vnd.cairn.records+json"})
        write_round(node, 6, retries)
        records = read_old(node)
    save("one", folder, ["n1"], records=records, retries=retries)


class OldMember(Member):
    def __init__(self, *arguments, **options):
        # Migrated nodes call these addresses, so they must not be those of other tests.
        super().__init__(*arguments, host="127.23.0.1", **options)

    def command(self):
        return [word for word in super().command() if word != "--insecure"]


def write_three(folder):
    """n1 has the start of the log, and ends early in an uncommitted entry. n3's log starts with a snapshot. n2's is
    trimmed beyond the end of n1's. All are killed."""
    retries = []
    with Cluster(folder, 0, SMALL) as cluster:
        n1, n2, n3 = (cluster.make(OldMember) for _ in range(3))
        n2.args = trimming("12KiB")
        for node in cluster:
            node.start()
        wait_until(lambda: [one["role"] for one in n1.ask(OLD_LOG)["replicas"]] == ["voter"] * 3, 60, "the voters")
        lead(n2)
        n3.stop()
        for number in range(6):
            write_round(n2, number, retries)
        wait_until(lambda: lowest_old(n2) > 20, 60, "retention")
        n3.start()
        wait_until(lambda: lowest_old(n3) > 0, 60, "the snapshot")
        lead(n1)
        write_round(n1, 6, retries)
        end = len(read_old(n1))
        for node in (n2, n3):
            node.pause()
        with contextlib.suppress(Unknown):
            Streams(n1, 1).call("POST", f"{OLD_LOG}/records", "uncommitted", **{"Idempotency-Key": "uncommitted"})
        for node in cluster:
            node.kill()
        assert any(b"uncommitted" in file.read_bytes() for file in n1.directory.rglob("*.store"))
        n2.spawn()
        n3.start()
        n2.wait_ready()
        for number in range(7, 14):
            write_round(n3, number, retries)
        start = settle(n2, end + 1)
        write_round(n3, 14, retries)
        records = read_old(n2)
        assert records[0]["offset"] == start and read_old(n3)[0]["offset"] < end
    save("three", folder, cluster.nodes, records=records, retries=retries)


def files_of(directory):
    return {file: file.read_bytes() for file in directory.rglob("*")
            if file.is_file() and file.name not in ("lock", "ports.json", "ports.json.next")}


def flip(file, at):
    data = bytearray(file.read_bytes())
    data[at] ^= 1
    file.write_bytes(data)


class Moved(Node):
    """Starts on new ports."""

    def command(self):
        return [word for word in super().command() if word != "--bootstrap"]


class FirstRelease(Case):
    def unpack(self, name, folder=None):
        folder = folder or self.dir
        with tarfile.open(GOLDEN / f"first_release_{name}.tar.xz") as archive:
            archive.extractall(folder)
        self.recorded = json.loads((folder / "recorded.json").read_text())
        self.clocks = Clocks(self.dir)  # otherwise the keys would have expired
        self.clocks.write("all", f"{self.recorded['time'] + 2 - int(time.time()):+}s")
        return folder / "n1/logs/default"

    def node(self, node_id="n1", folder=None, args=SMALL):
        node = Moved((folder or self.dir) / node_id, node_id, args, self.clocks.environment("all"),
                     self.dir / f"{node_id}.log")
        self.addCleanup(node.close)
        return node

    def assert_records(self, node, more=()):
        then = self.recorded["records"]
        now = list(Streams(node).pages(path("default", "/records?limit=10000"), "offset", "earliest"))
        self.assertEqual([{key: new.get(key) for key in old} for new, old in zip(now, then, strict=False)], then)
        self.assertEqual([record["value"] for record in now[len(then):]], list(more))

    def assert_identities(self, node):
        api, target = Streams(node), path("default", "/records")
        for headers, body, then in self.recorded["retries"]:
            response = api.call("POST", target, body, **headers)
            self.assertEqual((response.status, response.headers.get("cairn-replayed")), (201, "true"), response)
            self.assertEqual([response.json()[key] for key in KEPT_FIELDS], [then[key] for key in KEPT_FIELDS])
            if "records" not in headers.get("Content-Type", ""):
                api.call("POST", target, "another body", 422, **headers)
        api.call("POST", target, "fenced", 409, **producer("once0", 1, 1))

    def assert_refused(self, node, *words):
        """The node exits, says `words`, and changes nothing."""
        before = files_of(node.directory)
        self.assertNotEqual(node.spawn().wait(60), 0)
        for word in words:
            self.assertIn(word, node.output())
        self.assertEqual(files_of(node.directory), before)

    def test_one_node_keeps_its_records_and_identities(self):
        log = self.unpack("one")
        active = max(log.glob("*.store"))
        data = active.read_bytes()
        end = -(-len(data.rstrip(b"\0")) // 8) * 8
        active.write_bytes(data[:end].ljust(end, b"\0") + data[64:150])  # the start of a frame that was never synced
        node = self.node()
        verified = cairn("verify", node.directory)
        self.assertEqual(verified.returncode, 0, verified.stdout)
        self.assertIn(b"first release", verified.stdout)
        self.assertIn(b"first release", cairn("doctor", node.directory).stdout)
        for life, more in enumerate(([], ["next"])):
            self.assert_records(node.start(), more)
            if life == 0:
                self.assert_identities(node)
                Streams(node).append("default", "next", **producer("steady", 1, self.recorded["next_seq"]))
            self.assertEqual(node.stop(), 0)
            verified = cairn("verify", node.directory)
            self.assertEqual(verified.returncode, 0, verified.stdout)
            self.assertNotIn(b"first release", verified.stdout)

    def test_a_flipped_bit_in_the_last_write_loses_nothing_if_a_power_cut_took_the_mark(self):
        for name, at in (("header", -40), ("payload", 500)):
            with self.subTest(name):
                folder = self.dir / name
                log = self.unpack("one", folder)
                (log / "durable.mark").unlink()
                active = max(log.glob("*.store"))
                flip(active, active.read_bytes().rindex(b"x" * 900) + at)  # the value of the last record
                self.assertIn(b"a wrong byte in the last write", cairn("verify", folder / "n1").stdout)
                node = self.node(folder=folder).start()
                self.assert_records(node)
                self.assertIn("a wrong byte in the last write", node.output())
                self.assertNotIn("unfinished", node.output(), "the file was reused, and has older frames")
                node.stop()

    def test_a_last_write_that_is_left_out_is_named(self):
        log = self.unpack("one")
        (log / "durable.mark").unlink()
        active = max(log.glob("*.store"))
        value_at = active.read_bytes().rindex(b"x" * 900)
        for at in (100, 500):
            flip(active, value_at + at)
        self.assertIn(b"an unfinished write", cairn("verify", self.dir / "n1").stdout)
        node = self.node().start()
        self.recorded["records"].pop()
        self.assert_records(node)
        self.assertIn("an unfinished write", node.output())

    def test_three_nodes_with_different_logs_meet_on_new_addresses(self):
        # n1 gets a copy from n2, or entries from n3.
        for second, last in (("n2", "n3"), ("n3", "n2")):
            folder = self.dir / second
            self.unpack("three", folder)
            n1 = self.node("n1", folder).spawn().wait_listening()
            nodes = [n1, *(self.node(name, folder, (*SMALL, "--join", n1.ports["peer"])) for name in (second, last))]
            for node in nodes[1:]:
                node.start()
                n1.wait_ready()
            start = self.recorded["records"][0]["offset"]
            for node in nodes:
                api = Streams(node)
                wait_until(lambda api=api, start=start: api.get(path("default"))["lowest_offset"] == start, 60,
                           "the same start")
                self.assert_records(node)
            for node in nodes:
                lead(node, "/v1/log")
                self.assert_identities(node)
            Streams(n1).append("default", "again", **{"Idempotency-Key": "uncommitted"})
            for node in nodes:
                self.assert_records(node, ["again"])
            for node in nodes:
                node.kill()

    def test_a_copy_between_nodes_whose_logs_started_apart_keeps_the_live_records(self):
        self.unpack("three")
        args = (*SMALL, "--undo-ms", "0")
        n1 = self.node("n1", args=args).spawn().wait_listening()
        n3, n2 = (self.node(name, args=(*args, "--join", n1.ports["peer"])) for name in ("n3", "n2"))
        n3.start()  # n1 takes its entries, and so counts bytes from offset 0; n2 counts from its own start
        n1.wait_ready()
        n2.start()
        lead(n1, "/v1/log")
        api = Streams(n1)
        api.call("PATCH", path("default"), {"retention_bytes": 30_000}, 200)
        for _ in range(20):
            api.append("default", "x" * 900)

        def clean(*nodes):
            # Not the segments of now: a stopped node whose log ends where they end would need no copy.
            for _ in range(10):
                api.append("junk", "j" * 3000)
            newest = [max(node.directory.rglob("*.store")) for node in nodes]
            for _ in range(40):
                api.append("junk", "j" * 3000)
            api.call("DELETE", path("junk"), status=204)
            wait_until(lambda: not any(file.exists() for file in newest), 60, "the cleaner")
        clean(n1, n2, n3)
        n2.kill()
        clean(n1, n3)
        end = api.append("default", "last")["offset"]
        n2.start()
        wait_until(lambda: Streams(n2).call("GET", path("default", f"/records/{end}")).status == 200, 60, n2.output)
        wait_until(lambda: "copied the streams" in n2.output(), 60, n2.output)
        live, copied = (list(Streams(node).pages(path("default", "/records?limit=10000"), "offset", "earliest"))
                        for node in (n1, n2))
        self.assertGreater(len(live), 20)
        self.assertEqual([record["offset"] for record in copied], [record["offset"] for record in live])

    def test_an_interrupted_trim_and_a_log_that_is_only_a_snapshot(self):
        log1 = self.unpack("three")
        log2, log3 = (self.dir / name / "logs/default" for name in ("n2", "n3"))
        shutil.copy(min(log1.glob("*.store")), log2)
        for pattern in ("*.store", "*.index", "durable.mark", "sessions"):
            for file in log3.glob(pattern):
                file.unlink()
        n2 = self.node("n2").spawn().wait_listening()
        n3 = self.node("n3", args=("--join", n2.ports["peer"])).start()
        self.assertIn("migrated", n3.output())
        wait_until(lambda: Streams(n3).get(path("default"))["lowest_offset"] == self.recorded["records"][0]["offset"],
                   60, "the copy")
        self.assert_records(n3)
        lead(n3, "/v1/log")
        self.assert_identities(n3)

    @long
    def test_a_kill_at_any_step_loses_nothing(self):
        shim, folder = preloading(helper_path("kill_shim.so")), self.dir / "killed"
        for step in itertools.count(1):
            shutil.rmtree(folder, ignore_errors=True)
            log = self.unpack("one", folder)
            node = self.node(folder=folder, args=("--segment-bytes", "16KiB"))
            usual, node.env = node.env, {**shim, "CAIRN_KILL_AT": str(step)}
            self.assertEqual(node.spawn().wait(60), -signal.SIGKILL)
            done = (log / "streams").exists() and not (log / "migration").exists()
            node.env = together(usual, shim)
            with self.subTest(step=step):
                self.assert_records(node.start())
                headers, body, then = self.recorded["retries"][0]
                self.assertEqual(Streams(node).append("default", body, **headers)["offset"], then["offset"])
            node.kill()
            if done:
                break
        self.note(f"{step} steps")
        self.assertGreater(step, 40, "the shim has missed the migration")

    def test_damage_is_named_and_nothing_is_changed(self):
        stores = sorted(file.name for file in self.unpack("one").glob("*.store"))
        cases = [(stores[0], 30), (stores[1], 140), (stores[-1], 70), ("sessions", 40), ("log.configs", 40),
                 (stores[0], None), (stores[-1], None), ("log.start", None), ("hard_state", None)]
        for number, (name, at) in enumerate(cases):
            with self.subTest(name=name, at=at):
                folder = self.dir / str(number)
                file = self.unpack("one", folder) / name
                file.unlink() if at is None else flip(file, at)
                self.assert_refused(self.node(folder=folder), name, "damaged", "first release")
                verified = cairn("verify", folder / "n1")
                self.assertEqual(verified.returncode, 1)
                self.assertIn(name.encode(), verified.stdout)

    def test_a_full_disk_is_named_and_nothing_is_changed(self):
        with mounts.tmpfs(self.dir / "disk", 1) as disk:
            self.unpack("one", disk)
            node, filler = self.node(folder=disk), disk / "filler"
            try:
                for free in (8, 48):  # KiB: too little to begin, and too little to finish
                    filler.write_bytes(b"")
                    space = os.statvfs(disk)
                    filler.write_bytes(bytes(space.f_bavail * space.f_frsize - free * 1024))
                    self.assert_refused(node, "disk space", "old files are unchanged")
                filler.unlink()
                self.assert_records(node.start())
            finally:
                node.kill()

    def test_what_cannot_work_before_the_migration_says_so(self):
        self.unpack("three")
        self.assert_refused(self.node(args=("--max-cluster-version", "2")), "remove --max-cluster-version")
        node = self.node()
        node.command = lambda: [str(bin_dir() / "cairnd"), "recover", "--data-dir", str(node.directory)]
        self.assert_refused(node, "first release")


if __name__ == "__main__":
    if sys.argv[1:] != ["--write"]:
        main()
    else:
        for write in (write_one, write_three):
            with tempfile.TemporaryDirectory() as scratch:
                write(Path(scratch))
