"""Background work fits a small node. RLIMIT_DATA ends a node that takes over 512 MiB."""

import json
import random
import shutil
import tempfile
from pathlib import Path

from harness.case import Case, long, main
from harness.cluster import Cluster
from harness.small import PATIENCE_S, SmallMember
from harness.streams import Streams, path
from harness.uploads import DirectoryTarget

NAMES = [f"s{i}" for i in range(1000)]
ERASE = ("--erase-within-ms", "3s")
COMPRESS = ("--compress-after-ms", "1")


def fill(node, count):
    """Gives each stream the values from 0, each in a row of its own. Two neighbours share a key."""
    body = json.dumps({"appends": [{"stream": name, "records": [{"key": "K", "value": "V"}]} for name in NAMES]})
    with node.client(120) as client:
        for i in range(count):
            response = client.request("POST", "/v1/append?timeout_ms=60000", {"Content-Type": "application/json"},
                                      body.replace("K", str(i // 2)).replace('"V"', str(i)).encode())
            assert response.status == 201, response


class Rows(Case):
    """Each test starts from a copy of one data directory, with `count` records in each stream."""

    count = 0
    growth_mib_max = 0  # above an empty node

    @classmethod
    def setUpClass(cls):
        cls.data = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "n1"
        with SmallMember(cls.data, "n1") as node:
            cls.empty_mib = node.start().peak_mib()
            fill(node, cls.count)
            cls.filled_mib = node.peak_mib()
            node.stop()

    def setUp(self):
        super().setUp()
        self.cluster = self.enterContext(Cluster(self.dir, 0))
        self.node = self.cluster.make(SmallMember)
        shutil.copytree(self.data, self.node.directory)

    def start(self, *flags):
        self.node.kill()
        self.node.args = list(flags)
        return self.node.start(PATIENCE_S)

    def bucket(self):
        return ("--history-target", DirectoryTarget(self.dir / "bucket").name, "--history-after-ms", "1s")

    def check(self, job, node=None, values=None):
        node = node or self.node
        self.note(f"{job}: {node.peak_mib()} MiB; an empty node has {self.empty_mib} MiB")
        self.assertLess(node.peak_mib() - self.empty_mib, self.growth_mib_max, job)
        self.assertEqual(Streams(node, 120).values(NAMES[-1]), list(values or range(self.count)))

    def compress_and_mend(self):
        self.start(*ERASE, *COMPRESS).erase("s0")
        self.node.wait_said("compressed positions")
        self.check("erasure with compression")
        self.start().wait_idle().stop()
        file = max(self.node.directory.rglob("*.cleaned"), key=lambda one: one.stat().st_size)
        good = file.read_bytes()
        file.write_bytes(good[:-100_000] + bytes(100_000))
        self.start("--scrub-interval", "1s").wait_said("rebuilt the table")
        self.assertTrue(file.read_bytes() == good)
        self.check("rebuild of a table")


class SomeRows(Rows):
    count = 300
    growth_mib_max = 45  # what their rows take in a plain array

    def test_a_segment_is_compressed_and_mended(self):
        self.compress_and_mend()


class ManyRows(Rows):
    count = 1300
    growth_mib_max = 190  # likewise

    @long
    def test_entries_in_memory_take_about_what_their_budget_counts(self):
        self.note(f"appends: {self.filled_mib} MiB")
        self.assertLess(self.filled_mib - self.empty_mib, 80)  # Raft keeps 16 MiB of them

    @long
    def test_a_segment_is_compressed_and_mended(self):
        self.compress_and_mend()

    @long
    def test_a_pack_is_uploaded_and_rewritten(self):
        bucket = self.bucket()
        self.start(*bucket).wait_said("uploaded positions")
        self.check("upload")
        self.start(*bucket, *ERASE).erase("s0")
        self.node.wait_said("rewrote positions")
        self.check("erasure in a pack")

    @long
    def test_a_pack_of_large_records_that_do_not_shrink(self):
        noise = random.Random(1).randbytes(1_000_000)
        with self.start().client(120) as client:
            for i in range(150):
                response = client.request("POST", path(f"large{i}", "/records?timeout_ms=60000"),
                                          {"Content-Type": "application/octet-stream"}, noise)
                self.assertEqual(response.status, 201)
        last = response.json()["position"]
        self.start(*self.bucket(), *ERASE).wait_log(lambda log: log["history"]["next_position"] > last, "the uploads")
        self.node.erase("large40")
        self.check("packs of large records")

    @long
    def test_half_of_the_rows_become_gaps(self):
        api = Streams(self.start(), 120)
        for name in NAMES:
            api.call("PATCH", path(name), {"compact": True, "compact_within_ms": 1000}, 200)
        self.node.wait_for(lambda: len(api.values(NAMES[-1])) == self.count // 2, "compaction")
        self.check("compaction", values=range(1, self.count, 2))

    @long
    def test_the_whole_log_is_replayed(self):
        shutil.rmtree(next(self.node.directory.rglob("streams")))
        self.start().wait_idle()
        self.check("replay")

    @long
    def test_new_members_get_the_log_or_a_copy(self):
        self.start()
        second = self.cluster.make(SmallMember).start(PATIENCE_S)
        self.cluster.wait_voters(["n1", "n2"], PATIENCE_S)
        self.check("member that gets the log", second.wait_idle())
        self.assertEqual(self.cluster.command("settings", "set", "erase_within_ms", "3s").returncode, 0)
        self.node.erase("s0")
        third = self.cluster.make(SmallMember).start(PATIENCE_S)
        self.cluster.wait_voters(["n1", "n2", "n3"], PATIENCE_S)
        third.wait_said("what=copied")
        self.check("member that gets a copy", third)
        self.check("erasure, and the sender of both")

    @long
    def test_a_scheduled_backup(self):
        self.start("--backup-target", str(self.dir / "backups")).wait_said("wrote backup")
        self.check("backup")

    @long
    def test_appends_go_on_while_checkpoints_wait_for_other_work(self):
        Streams(self.start(*ERASE, *COMPRESS, "--scrub-interval", "1s")).call("DELETE", path("s0"), status=204)
        fill(self.node, self.count)
        self.node.erase("s1")
        self.check("appends beside erasure", values=2 * list(range(self.count)))


if __name__ == "__main__":
    main()
