#!/usr/bin/env python3
"""A node that is alone mends every damaged file, and `cairnd accept-loss` gives up only records that are lost."""

import os
import re
import shutil
import subprocess

from harness.backups import contents, cursors
from harness.case import Case, bin_dir, main
from harness.node import Node, cairn
from harness.streams import Streams, path

KINDS = {"meta.toml", "hard_state", "log.start", "log.configs", "durable.mark", "manifest", ".store", ".index",
         ".state", ".runs", ".cleaned"}
COUNT = 60


def value(offset):
    return f"<record {offset}>" + "." * 2500 + "</record>"


def kind_of(file):
    return file.name if file.name in KINDS else file.suffix


def region(file):
    """The bytes of a file that are not records."""
    content = file.read_bytes()
    if file.suffix == ".store":
        return 0, 128  # its header, and that of the first frame
    if file.suffix == ".cleaned" and b"</record>" in content:
        return content.rindex(b"</record>") + 200, len(content)  # after the events that may follow
    return 0, len(content)


def flip_at(file, at):
    with open(file, "r+b") as opened:
        byte = os.pread(opened.fileno(), 1, at)[0]
        os.pwrite(opened.fileno(), bytes([byte ^ (1 << at % 8)]), at)


def flip(share):
    def damage(file):
        begin, end = region(file)
        if begin < end:
            flip_at(file, begin + int(share * (end - begin - 1)))
    return damage


def truncate(file):
    begin, end = region(file)
    if file.suffix != ".store" and begin < end:
        os.truncate(file, begin + min(100, (end - begin) // 2))


def remove(file):
    if file.suffix not in (".store", ".cleaned"):
        file.unlink()


DAMAGE = {**{f"flip at {share}": flip(share) for share in (0, 0.02, 0.3, 0.6, 0.9, 1)}, "truncate": truncate,
          "remove": remove}


def accept_loss(directory, *flags):
    return subprocess.run([bin_dir() / "cairnd", "accept-loss", "--data-dir", directory, *flags], capture_output=True,
                          text=True, timeout=120, check=False)


class Mending(Case):
    """The directory has every kind of file, and its log has lost its first entries to the cleaner."""

    def setUp(self):
        super().setUp()
        self.original = self.dir / "original"
        self.count = 0
        with self.node(self.original).start() as node:
            api = Streams(node)
            for offset in range(COUNT // 2):
                api.append("kept", value(offset))
                api.append("junk", "j" * 6000)
            api.call("DELETE", path("junk"), status=204)
            node.wait_idle()
            self.assertEqual(list(self.original.rglob("0*01.store")), [])
            for offset in range(COUNT // 2, COUNT):
                api.append("kept", value(offset))
                api.append("trimmed", value(1000 + offset))
            api.call("POST", path("trimmed", "/trim"), {"before_offset": 2}, 200)
            api.call("PUT", path("kept", "/cursors/c"), {"offset": 7}, 200)
            self.contents = contents(api)
            self.assertEqual(node.stop(), 0)
        self.assertLessEqual(KINDS, {kind_of(file) for file in self.original.rglob("*")})

    def node(self, directory):
        return Node(directory, args=["--segment-bytes", "64KiB", "--undo-ms", "0"])

    def copy(self):
        self.count += 1
        return shutil.copytree(self.original, self.dir / f"copy{self.count}")

    def backup(self, node, target):
        done = cairn("backup", target, env={"CAIRN_SERVER": node.url})
        self.assertEqual(done.returncode, 0, done.stderr)

    def assert_whole(self, node):
        api = Streams(node)
        self.assertEqual(contents(api), self.contents)
        self.assertEqual(api.values("kept"), [value(offset) for offset in range(COUNT)])
        self.assertEqual(cursors(api, "kept"), {"c": 7})
        self.backup(node, f"{node.directory}.backup{node.lives}")

    def assert_cleans(self, node):
        api = Streams(node.wait_idle())
        old = [file for file in node.directory.rglob("*.cleaned") if b"<record" in file.read_bytes()]
        old += sorted(node.directory.rglob("*.store"))[:1]
        for _ in range(4):
            api.append("kept", "k" * 60_000)
        for stream in ("kept", "trimmed"):
            api.call("DELETE", path(stream), status=204)
        node.wait_idle()
        self.assertEqual([file for file in old if file.exists()], [], node.output())

    def assert_verifies(self, directory):
        verified = cairn("verify", directory)
        self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)

    def test_every_file_is_mended_at_start(self):
        for name, damage in DAMAGE.items():
            with self.subTest(name), self.node(self.copy()) as node:
                # Each side in turn: the second round needs what the first has mended.
                for kinds in ({".copy"}, KINDS):
                    for file in list(node.directory.rglob("*")):
                        if kind_of(file) in kinds:
                            damage(file)
                    self.assert_whole(node.start())
                    self.assertEqual(node.stop(), 0)
                    self.assert_verifies(node.directory)

    def test_every_file_is_mended_after_damage_under_the_running_node(self):
        for name, damage in DAMAGE.items():
            with self.subTest(name), self.node(self.copy()).start() as node:
                node.wait_idle()
                written = {"durable.mark", max(node.directory.rglob("*.index")).name} if damage is truncate else set()
                for file in list(node.directory.rglob("*")):
                    if kind_of(file) in KINDS and file.name not in written:
                        damage(file)
                self.assert_whole(node)
                node.kill()
                self.assert_whole(node.start())
                if name == "flip at 1":
                    self.assert_cleans(node)

    def test_a_directory_without_copies_has_its_tables_mended(self):
        with self.node(self.copy()) as node:
            for file in list(node.directory.rglob("*")):
                if file.suffix == ".copy":
                    file.unlink()
                elif file.suffix in (".runs", ".cleaned"):
                    flip(1)(file)
            self.assert_whole(node.start())
            self.assert_cleans(node)

    def file_with(self, directory, offset):
        """The file that readers get a record from, and the place in it."""
        needle = f"<record {offset}>".encode()
        files = [*directory.rglob("*.cleaned"), *directory.rglob("*.store")]
        return next((file, file.read_bytes().index(needle)) for file in files if needle in file.read_bytes())

    def accept(self, directory):
        """Returns what the command has announced."""
        def stored():
            return {file: file.read_bytes() for kind in ("*.store", "*.cleaned", "manifest")
                    for file in directory.rglob(kind)}
        before = stored()
        shown = accept_loss(directory)
        self.assertEqual(shown.returncode, 0, shown.stderr)
        self.assertEqual(accept_loss(directory, "--confirm", "yes").returncode, 2)
        self.assertEqual(stored(), before)
        done = accept_loss(directory, "--confirm", re.search(r"--confirm (\w+)", shown.stdout)[1])
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("No record is damaged", accept_loss(directory).stdout)
        self.assert_verifies(directory)
        return shown.stdout

    def lost_offsets(self, node, stream="kept", offsets=range(COUNT), base=0):
        api, lost = Streams(node), set()
        for offset in offsets:
            answer = api.call("GET", path(stream, f"/records/{offset}"))
            if answer.status == 200:
                self.assertEqual(answer.json()["value"], value(base + offset))
            else:
                self.assertEqual((answer.status, answer.json()["code"]), (500, "corruption"))
                self.assertIn(f"continue at offset {offset + 1}", answer.json()["detail"])
                lost.add(offset)
        return lost

    def announced(self, shown, stream="kept"):
        return {offset for first, last in re.findall(rf"LOST  stream '{stream}': offsets (\d+) to (\d+)", shown)
                for offset in range(int(first), int(last) + 1)}

    def test_lost_records_are_named_and_never_skipped(self):
        with self.node(self.copy()).start() as node:
            api = Streams(node)
            api.append("kept", value(COUNT))
            self.backup(node, self.dir / "target")
            for offset in (3, 40, COUNT):
                flip_at(*self.file_with(node.directory, offset))
                self.assertIn("cairnd accept-loss", api.get(path("kept", f"/records/{offset}"), 500)["detail"])
            self.assertIn("cairnd accept-loss", node.output())
            self.assertEqual(accept_loss(node.directory).returncode, 1, "it is running")
            self.assertEqual(node.stop(), 0)
            self.assertEqual(self.announced(self.accept(node.directory)), {3, 40, COUNT})

            api = Streams(node.start())
            self.assertEqual(self.lost_offsets(node, offsets=range(COUNT + 1)), {3, 40, COUNT})
            for read in (api.log, lambda: api.values("kept")):
                with self.assertRaises(AssertionError) as failed:
                    read()
                self.assertIn("500", str(failed.exception))
            self.assertEqual(cairn("read", "--stream", "kept", env={"CAIRN_SERVER": node.url}).returncode, 1)
            self.backup(node, self.dir / "target")
            self.backup(node, self.dir / "new")
            with self.node(self.dir / "restored").start() as restored:
                done = cairn("restore", self.dir / "new", env={"CAIRN_SERVER": restored.url})
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertRegex(done.stderr, rb"records were lost before this backup.*kept")
                self.assertEqual(self.lost_offsets(restored, offsets=range(COUNT + 1)), {3, 40, COUNT})
            self.assertEqual(api.append("kept", "next")["offset"], COUNT + 1)
            self.assert_cleans(node)

    def test_programs_that_do_not_know_placeholders_refuse_the_directory(self):
        with Node(self.dir / "held", args=["--max-cluster-version", "2"]).start() as node:
            Streams(node).append("kept", value(0))
            self.assertEqual(node.stop(), 0)
            flip_at(*self.file_with(node.directory, 0))
            self.assertIn("before 0.3.0", self.accept(node.directory))
            self.assertEqual(node.spawn().wait(60), 1, node.output())
            node.args = []
            self.assertEqual(self.lost_offsets(node.start(), offsets=[0]), {0})

    def test_missing_and_truncated_segments_lose_only_their_records(self):
        for offset, damage in ((3, os.unlink), (45, os.unlink), (COUNT - 1, os.unlink),
                               (45, lambda file: os.truncate(file, 9000))):
            with self.subTest(offset=offset, damage=damage), self.node(self.copy()) as node:
                file, _ = self.file_with(node.directory, offset)
                held = {int(number) for number in re.findall(rb"<record (\d+)>", file.read_bytes())}
                damage(file)
                if file.suffix == ".store":
                    self.assertNotEqual(node.spawn().wait(60), 0)
                    self.assertIn("cairnd accept-loss", node.output())
                shown = self.accept(node.directory)
                node.start()
                lost = self.lost_offsets(node)
                self.assertEqual(lost, self.announced(shown))
                self.assertTrue(lost and lost <= held, (lost, held))
                self.assertEqual(self.lost_offsets(node, "trimmed", range(2, COUNT // 2), 1000 + COUNT // 2),
                                 self.announced(shown, "trimmed"))
                self.backup(node, f"{node.directory}.backup")

    def test_damage_after_the_checkpoint(self):
        def in_the_record(file, at):
            flip_at(file, at)

        def in_the_name(file, at):
            flip_at(file, file.read_bytes().rindex(b"fresh", 0, at))

        def all_over(file, at):
            with open(file, "r+b") as opened:
                os.pwrite(opened.fileno(), bytes(60), at - 60)

        for damage, lost, end in ((in_the_record, {2}, 5), (in_the_name, set(), 5), (all_over, set(), 2)):
            with self.subTest(damage.__name__), self.node(self.copy()).start() as node:
                for offset in range(5):
                    Streams(node).append("fresh", value(2000 + offset))
                node.kill()
                damage(*self.file_with(node.directory, 2002))
                self.assertNotEqual(node.spawn().wait(60), 0)
                shown = self.accept(node.directory)
                self.assertEqual(self.announced(shown, "fresh"), lost)
                self.assertEqual("stream 'fresh': offset 2 and later" in shown, end == 2, shown)
                self.assertEqual(self.lost_offsets(node.start(), "fresh", range(end), 2000), lost)
                self.assertEqual(self.lost_offsets(node), set())
                self.assertEqual(Streams(node).append("fresh", "next")["offset"], end)


if __name__ == "__main__":
    main()
