#!/usr/bin/env python3
"""A node with more segments than its manifest lists."""

import os

from harness.case import Case, main, wait_until
from harness.node import Node, cairn
from harness.streams import Streams, path


class ManySegments(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1", args=["--segment-bytes", "4KiB", "--undo-ms", "0"])).start()
        self.api = Streams(self.node)

    def test_the_totals_agree_with_the_list_of_segments(self):
        for i in range(12):
            self.api.append("kept" if i % 2 else "junk", "x" * 3000)
        self.api.call("DELETE", path("junk"), status=204)
        self.node.wait_idle()
        seen = []

        def agree():
            whole = self.api.get("/v1/log")
            self.assertNotIn("segment_count", whole)
            whole["segment_count"] = len(whole.pop("segments"))
            seen[:] = whole, self.api.get("/v1/log?segments=false")
            return seen[0] == seen[1]
        wait_until(agree, 60, lambda: str(seen))
        self.assertIn("true or false", self.api.get("/v1/log?segments=no", 400)["detail"])

    def test_they_survive_a_kill_and_erasure_finds_one_record_among_them(self):
        folder = next(self.node.directory.rglob("streams"))
        values = []
        while not list(folder.glob("*.tables")):
            self.assertLess(len(values), 20_000)
            values.append(os.urandom(2100).hex())
            self.api.append("kept", values[-1])
            if len(values) == 100:
                self.api.append("person", "a secret")
        self.node.wait_idle().kill()
        api = Streams(self.node.start())
        self.assertNotIn("Rebuilding", self.node.output())

        def erase():
            end = api.get("/v1/log?segments=false")["next_position"]
            wait_until(lambda: api.get("/v1/log?segments=false")["erased_to"] >= end, 120, self.node.output)
        api.call("PATCH", "/v1/settings", {"erase_within_ms": 1000}, 200)
        erase()
        self.node.wait_idle()
        api.call("DELETE", path("person"), status=204)
        erase()
        self.assertEqual(api.values("kept"), values)
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual([file for file in self.node.directory.rglob("*")
                          if file.is_file() and b"a secret" in file.read_bytes()], [])
        cairn("verify", self.node.directory, check=True)


if __name__ == "__main__":
    main()
