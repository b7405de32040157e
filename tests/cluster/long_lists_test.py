"""A node of 512 MiB takes backups and writes catalogs of all the streams that its state has room for."""

import contextlib
import json
import shutil

from harness.case import Case, long, main
from harness.cluster import Member
from harness.node import cairn
from harness.small import MIB, PATIENCE_S, SmallMember
from harness.streams import Streams, path
from harness.uploads import DirectoryTarget


class BucketMember(SmallMember):
    data_mib = 0  # the peak of what the limit counts. The resident size would include mapped files

    def watch(self, condition):
        def has_ended():
            with contextlib.suppress(KeyError, OSError):  # it is ending
                self.data_mib = max(self.data_mib, int(self.status_field("VmData").split()[0]) // 1024)
            return condition()

        self.wait_for(has_ended, "its background work")

    def history(self):
        return (self.ask("/v1/log") or {}).get("history") or {}


class LongLists(Case):
    def setUp(self):
        super().setUp()
        self.bucket, self.backups = DirectoryTarget(self.dir / "bucket"), self.dir / "backups"
        self.node = self.enterContext(BucketMember(self.dir / "n1", "n1")).start()

    def fill(self, name_bytes, thousands):
        """Creates streams with one record each, until one is refused. Returns their number."""
        with self.node.client(120) as client:
            for i in range(thousands):
                appends = [{"stream": f"{n:0{name_bytes}}", "records": [{"value": n}]}
                           for n in range(1000 * i, 1000 * (i + 1))]
                response = client.request("POST", "/v1/append?timeout_ms=60000", {"Content-Type": "application/json"},
                                          json.dumps({"appends": appends}).encode())
                if response.status == 429:
                    return 1000 * i
                self.assertEqual(response.status, 201, response)
        return 1000 * thousands

    def restart(self, *flags):
        self.node.stop()
        self.node.args = ["--history-target", self.bucket.name, "--history-after-ms", "1s",
                          "--backup-target", str(self.backups), *flags]
        self.node.start(PATIENCE_S)

    def wait_backup(self, number):
        self.node.watch(lambda: f"wrote backup {number} " in self.node.output())

    def wait_packed(self, stream):
        position = Streams(self.node, 120).append(stream, "last")["position"]
        self.node.watch(lambda: self.node.history().get("next_position", 0) > position)

    def catalog_with_list(self):
        return max(self.bucket.catalogs(), key=lambda name: (self.bucket.folder / name).stat().st_size)

    def test_lists_that_leave_memory_are_whole(self):
        count = self.fill(240, 20)
        self.restart()
        self.wait_backup(1)
        self.wait_packed(f"{0:0240}")
        self.assertGreater(len(self.bucket.get(self.catalog_with_list())), 4 * MIB)
        self.assertEqual(list(self.node.directory.rglob("spool*")), [])
        self.node.stop()
        last = f"{count - 1:0240}"
        for i, source in enumerate(([str(self.backups)], ["--history", self.bucket.name])):
            with Member(self.dir / f"new{i}", "n1").start() as new:
                done = cairn("-s", new.url, "restore", *source, "--prefix", last[:-1], text=True)
                self.assertEqual(done.returncode, 0, done)
                self.assertEqual(Streams(new).values(last), [count - 1])

    def survive_all_jobs(self, name_bytes):
        count = self.fill(name_bytes, 3000)
        self.assertGreater(count, 700_000)
        self.restart()
        self.wait_backup(1)
        self.wait_packed(f"{0:0{name_bytes}}")
        Streams(self.node, 120).call("DELETE", path(f"{1:0{name_bytes}}"), status=204)
        # The new leader writes the list again, beside incremental backups and their pruning.
        self.restart("--backup-interval-ms", "1s", "--backup-keep", "1")
        self.wait_backup(3)
        self.assertFalse((self.backups / f"backup-{1:010}").exists())
        foreign = f"catalog-{10**6:010}-4{0:015x}"
        shutil.copy(self.bucket.folder / self.catalog_with_list(), self.dir / foreign)
        (self.dir / foreign).rename(self.bucket.folder / foreign)
        self.node.watch(lambda: foreign in (self.node.history().get("trouble") or ""))
        done = cairn("-s", self.node.url, "history", "takeover", "--yes", text=True, timeout_s=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done)
        self.wait_packed(f"{0:0{name_bytes}}")
        self.note(f"{count} streams with names of {name_bytes} bytes: {self.node.data_mib} MiB")
        self.assertNotIn("lacks the list", self.node.output())
        self.assertEqual(self.node.metric("cairn_backup_failures_total"), 0)

    @long
    def test_a_full_state_of_short_names(self):
        self.survive_all_jobs(25)

    @long
    def test_a_full_state_of_long_names(self):
        self.survive_all_jobs(120)


if __name__ == "__main__":
    main()
