#!/usr/bin/env python3
"""A directory with 10,000 segments opens with few reads and descriptors, and reads at any offset."""

import json
import os
import random
import re
import time
import unittest
from pathlib import Path

from harness.case import Case, main, wait_until
from harness.mounts import loop, make_ext4
from harness.node import Node, cairn
from harness.shim import Shim, ShimmedNode
from harness.workload import RECORDS

SEGMENTS = 10_000
SEGMENT_BYTES = 4096  # the minimum; a value of 3 KB fills one
OPEN_READS_MAX = 20 * SEGMENTS  # upkeep begins to read before the test can look
DESCRIPTORS_MAX = 300
SCRAPE_READS_MAX = 100
SCRAPE_LINES_MAX = 2000


def reads_of(node):
    """The number of its system calls that have read."""
    return int(re.search(r"syscr: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[1])


class ManySegments(Case):
    def test_ten_thousand_segments(self):
        # Use a separate image if possible: removing 20,000 files from a busy disk takes minutes.
        image = self.dir / "disk.img"
        Shim(self.dir)  # skips here if it is missing
        try:
            make_ext4(image, 512)
            with loop(image, self.dir / "disk") as disk:
                self.run_on(disk / "n1")
        except unittest.SkipTest as why:
            self.note(f"without an image of its own: {why}")
            self.run_on(self.dir / "n1")

    def run_on(self, directory):
        count = self.fill(directory)
        with Node(directory, args=["--segment-bytes", str(SEGMENT_BYTES)], log=self.dir / "node.log") as node:
            stores = sum(1 for _ in node.directory.rglob("*.store"))
            self.assertGreaterEqual(stores, SEGMENTS)
            for how in ("a clean stop", "kill -9"):
                begun = time.monotonic()
                node.start()
                opened, reads = time.monotonic() - begun, reads_of(node)
                descriptors = len(node.descriptors())
                self.note(f"{stores} segments after {how}: ready in {opened:.2f} s, {descriptors} descriptors, "
                          f"{reads} reads, {node.threads()} threads, RSS {node.rss_bytes() >> 20} MB")
                self.assertLess(reads, OPEN_READS_MAX)
                self.assertLess(descriptors, DESCRIPTORS_MAX)
                self.look_at_metrics(node)
                begun = time.monotonic()
                self.read_anywhere(node, count)
                self.note(f"500 records one by one, a page of 3,000: {time.monotonic() - begun:.1f} s")
                self.assertLess(len(node.descriptors()), DESCRIPTORS_MAX)
                node.kill()
            begun = time.monotonic()
            verified = cairn("verify", node.directory)
            self.note(f"cairn verify: {time.monotonic() - begun:.1f} s")
            self.assertEqual(verified.returncode, 0, verified.stdout[-2000:] + verified.stderr[-2000:])

    def look_at_metrics(self, node):
        def scrape():
            before = reads_of(node)
            answer = client.get("/metrics")
            self.assertEqual(answer.status, 200, answer)
            return reads_of(node) - before < SCRAPE_READS_MAX and answer.body  # upkeep reads too, at times
        with node.client() as client:
            page = wait_until(scrape, 120, "a scrape that does not read the segments")
        self.assertIn(b"\ncairn_log_segments", page)
        self.assertLess(len(page.splitlines()), SCRAPE_LINES_MAX, "a scrape lists the segments")

    def fill(self, directory):
        """Appends values of 3 KB, one per segment. Syncs are disabled, because they would take minutes."""
        shim = Shim(self.dir)
        shim.say("skip")
        count, begun = SEGMENTS + 10, time.monotonic()
        with ShimmedNode(directory, shim, args=["--segment-bytes", str(SEGMENT_BYTES)],
                         log=self.dir / "fill.log").start() as node:
            with node.client(120) as client:
                for n in range(count):
                    body = json.dumps([n, "s" * 3000]).encode()
                    answer = client.request("POST", RECORDS, {"Content-Type": "application/json"}, body)
                    self.assertEqual((answer.status, answer.json()["offset"]), (201, n), answer)
            self.note(f"{count} appends, a segment each, in {time.monotonic() - begun:.1f} s (without syncs)")
            begun = time.monotonic()
            self.assertEqual(node.stop(), 0, node.output())
            self.note(f"stopped in {time.monotonic() - begun:.1f} s")
        begun = time.monotonic()
        os.sync()  # so that the next start does not pay for the skipped syncs
        self.note(f"synced in {time.monotonic() - begun:.1f} s")
        return count

    def read_anywhere(self, node, count):
        rng = random.Random(5)
        with node.client() as client:
            for offset in [0, count - 1] + [rng.randrange(count) for _ in range(500)]:
                answer = client.get(f"{RECORDS}/{offset}")
                self.assertEqual((answer.status, answer.json()["value"][0]), (200, offset), answer)
            answer = client.get(f"{RECORDS}?from=4000&limit=3000&max_bytes=16777216").json()
            self.assertEqual([record["value"][0] for record in answer["records"]], list(range(4000, 7000)))
            described = client.get("/v1/streams/default").json()
            self.assertEqual((described["lowest_offset"], described["next_offset"]), (0, count))


if __name__ == "__main__":
    main()
