#!/usr/bin/env python3
"""The last record of each stream, and following on from there."""

import http.client
import json
import re
import socket
import subprocess
from itertools import cycle
from urllib.parse import quote

from harness import rpc
from harness.case import REPOSITORY, bin_dir
from harness.cluster import Cluster
from harness.cluster_case import Case, main
from harness.node import Node, cairn, clean_environment
from harness.streams import Streams, path


def pages(apis, query):
    after = ""
    for api in cycle(apis):
        page = api.get(f"/v1/log/last?{query}&after={quote(after)}" + ("" if after else "&consistency=linearizable"))
        yield page
        if "next" not in page:
            return
        after = page["next"]


def values(records):
    return [(one["stream"], one["value"]) for one in records]


class Last(Case):
    def test_pages_from_any_node_show_one_moment(self):
        cluster = self.enterContext(Cluster(self.dir, 3, args=("--election-ms", "3000"))).start()
        apis = [Streams(node) for node in cluster]
        names = [f"k/+{number}" for number in range(6)]
        apis[0].append_many({name: ["old", name] for name in (*names, "k", "l")})
        apis[0].call("PUT", path("k/empty"), {}, 201)
        got, later = [], []
        for number, page in enumerate(pages(apis, "prefix=k/&limit=2")):
            got.append(page)
            later += [(name, number) for name in (*names, f"k/+3.{number}")]
            apis[0].append_many({name: [value] for name, value in later[-7:]})
        self.assertEqual([values(page["records"]) for page in got],
                         [[(name, name) for name in names[at:at + 2]] for at in (0, 2, 4)])
        position, = {page["next_position"] for page in got}
        self.assertEqual(values(apis[1].pages("/v1/log/records?prefix=k/", "position", position)), later)
        self.assertIn(got[0]["records"][0], apis[2].log("k/"))
        for wrong in ("after=k/1", "after=1.l", "after=99999.k/1", "limit=0", "max_bytes=0", "from=0"):
            self.assertIn(wrong.split("=")[0], apis[1].get(f"/v1/log/last?prefix=k/&{wrong}", 400)["detail"])

    def test_slow_readers_get_whole_pages_while_keys_are_created(self):
        node = self.enterContext(Node(self.dir / "n1", args=("--http-threads", "1"))).start()
        api = Streams(node)
        expected = [(f"k/{number}z", "x" * 1_000_000) for number in range(7)]
        api.append_many({name: [value] for name, value in expected})
        responses = []
        for _ in range(80):  # their records push those of the first out of the node's cache
            reader = self.enterContext(socket.socket())
            reader.settimeout(60)
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            reader.connect(node.http_address)
            reader.sendall(b"GET /v1/log/last?max_bytes=16000000 HTTP/1.1\r\nHost: localhost\r\n\r\n")
            responses.append(self.enterContext(http.client.HTTPResponse(reader)))
            responses[-1].begin()
        api.append_many({f"k/{number}a": ["y" * 1_000_000] for number in range(7)})
        for response in responses[:3]:
            self.assertTrue(values(json.load(response)["records"]) == expected)

    def test_every_protocol_gets_many_and_large_records(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        api = Streams(node)
        expected = [(f"k/{number:04}", "x" * 900_000 if number % 400 == 7 else number) for number in range(2500)]
        for first in range(3):
            api.append_many({name: [value] for name, value in expected[first::3]})
        whole, = pages([api], "limit=10000&max_bytes=16000000")
        self.assertTrue(values(whole["records"]) == expected)
        small = [page["records"] for page in pages([api], "limit=10000&max_bytes=30000")]
        self.assertTrue([one for page in small for one in page] == whole["records"])
        self.assertLessEqual(max(len(json.dumps(page, separators=",:")) for page in small if len(page) > 1), 30002)

        client = rpc.Client(node)
        self.addCleanup(client.channel.close)
        answers = [client.cairn.ReadLast(rpc.api.ReadLastRequest(max_bytes=1))]
        while answers[-1].next:
            answers.append(client.cairn.ReadLast(rpc.api.ReadLastRequest(after=answers[-1].next, limit=10000)))
        self.assertTrue([(r.stream, json.loads(r.record.value)) for page in answers for r in page.records] == expected)
        self.assertEqual({page.next_position for page in answers}, {whole["next_position"]})

        read = ("-s", node.url, "read", "--all", "--from", "last")
        self.assertTrue(json.loads(cairn(*read, "--format", "json").stdout) == whole["records"])
        self.assertEqual(cairn(*read, "-n", "2", "--format", "raw").stdout, b"0\n1\n")
        watch = self.enterContext(subprocess.Popen(
            [bin_dir() / "cairn", *read, "--prefix", "k/0001", "-f", "-n", "2", "--format", "raw"],
            stdout=subprocess.PIPE, env=clean_environment()))
        self.addCleanup(watch.kill)
        self.assertEqual(watch.stdout.readline(), b"1\n")
        api.append("k/0001", 2)
        self.assertEqual(watch.stdout.read(), b"2\n")

    def test_the_manual_builds_a_key_value_store(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        page = (REPOSITORY / "docs/build/modelling.md").read_text()
        block = re.search(r"## A key-value store.*?```sh\n(.*?)```", page, re.S)[1]
        script = "\n".join(line for line in block.splitlines() if not line.startswith("cairn"))
        output = subprocess.check_output(["sh", "-ec", script.replace("localhost:8081", node.url)])
        history, last = (json.loads(line)["records"] for line in output.splitlines()[-2:])
        self.assertEqual(([one["value"] for one in history], values(last)), (["off", "on"], [("devices/lamp", "on")]))


if __name__ == "__main__":
    main()
