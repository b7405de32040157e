#!/usr/bin/env python3
"""A client leaves a node that was removed, and never moves to another cluster."""

import subprocess

from harness.case import bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment
from harness.rpc import RpcCase, api

STREAM = "/v1/streams/default"


class Joiner(Node):
    def command(self):
        return [word for word in super().command() if word != "--bootstrap"]


def get(node, target, headers=None):
    with node.client() as client:
        return client.get(target, headers)


class Moves(RpcCase):
    def spawn(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            [bin_dir() / "cairn", *arguments], bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=clean_environment()))
        self.addCleanup(process.kill)
        return process

    def test_a_writer_refuses_another_cluster_at_a_known_address(self):
        self.start()
        writer = self.spawn("-s", self.node.url, "append")
        writer.stdin.write(b"1\n")
        wait_until(lambda: get(self.node, STREAM).json()["next_offset"] == 1, 30, "the first record")
        own = {"Cairn-Cluster": get(self.node, "/v1/cluster").json()["cluster_id"]}
        other = self.enterContext(Node(self.dir / "other"))
        other.http = self.node.ports["http"]
        self.node.stop()
        other.start()
        writer.communicate(b"2\n", 60)
        self.assertEqual((writer.returncode, get(other, STREAM).json()["next_offset"]), (3, 0))
        self.assertEqual(get(other, STREAM, own).status, 421)

    def test_readers_leave_a_removed_node(self):
        first = self.start()
        second = self.enterContext(Joiner(self.dir / "n2", "n2", ["--join", self.node.ports["peer"]])).start()
        first.append(b"1")
        reader = self.spawn("-s", second.url, "tail", "-f", "--from", "0", "--format", "raw")
        self.assertEqual(reader.stdout.readline(), b"1\n")
        tail = self.connect(second).cairn.Tail(api.ReadRequest(), 60)
        next(tail)
        self.assertEqual(cairn("-s", self.node.url, "--retry", "30", "cluster", "remove", "n2").returncode, 0)
        self.refused("UNAVAILABLE", next, tail)
        self.assertEqual(get(second, STREAM + "/records?from=1&wait_ms=20000").status, 503)
        self.assertEqual(get(second, STREAM + "/records", {"Accept": "text/event-stream"}).status, 503)
        first.append(b"2")
        self.assertEqual(reader.stdout.readline(), b"2\n")
        self.assertEqual(cairn("-s", second.url, "ready", "--joining").returncode, 1)


if __name__ == "__main__":
    main()
