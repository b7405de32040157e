#!/usr/bin/env python3
"""Streams in a cluster, with real input: through kills, trims, cleaning, copies to late nodes, and damage."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.case import REPOSITORY, long
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import cairn
from harness.streams import Streams, disk_bytes, path

SEGMENT_BYTES = 256 << 10
ARGS = ("--segment-bytes", str(SEGMENT_BYTES), "--election-ms", "1500", "--undo-ms", "0")


def real_input(commits_max, packages_max):
    """Appends of {stream: [value]}: each commit to a stream per file, each package to a stream per source package."""
    log = subprocess.run(["git", "log", "--all", "--name-only", "--format=%x00%H %s"], cwd=REPOSITORY,
                         capture_output=True, text=True).stdout
    for commit in log.split("\0")[1:][:commits_max]:
        subject, *files = filter(None, commit.splitlines())
        if files:
            yield {"git/" + re.sub(r"[^\w./-]", "-", file, flags=re.A): [subject] for file in files[:900]}
    index = subprocess.run(["apt-cache", "dumpavail"], capture_output=True, text=True).stdout
    packages = (index or Path("/var/lib/dpkg/status").read_text()).strip().split("\n\n")[:packages_max]
    for first in range(0, len(packages), 20):
        batch = {}
        for text in packages[first:first + 20]:
            batch.setdefault("deb/" + re.findall(r"(?m)^(?:Package|Source): (\S+)", text)[-1], []).append(text)
        yield batch


class StreamsInACluster(Case):
    def assert_has(self, node, expected):
        wait_until(lambda: node.ask("/v1/streams?limit=1&consistency=linearizable"), 60, node.output)
        api = Streams(node)
        self.assertTrue(api.log_by_stream() == expected, f"the log of {node.node_id} differs")
        for stream in list(expected)[::10]:
            self.assertEqual(api.values(stream), expected[stream])

    def test_real_input_survives_cleaning_copies_and_damage(self):
        self.run_on(real_input(100, 1500))

    @long
    def test_the_same_with_all_commits(self):
        self.run_on(real_input(None, 8000))

    def run_on(self, batches):
        with Cluster(self.dir, 3, ARGS).start() as cluster:
            late, follower = cluster.followers()
            api, expected = Streams(follower), {}
            for number, batch in enumerate(batches):
                api.append_many({**batch, "junk": ["x" * 30_000]})
                for stream, values in batch.items():
                    expected.setdefault(stream, []).extend(values)
                if number == 10:
                    late.kill()
            api.call("DELETE", path("junk"), status=204)
            self.assert_has(follower, expected)
            for stream in [stream for stream, values in expected.items() if len(values) > 3][:200]:
                api.call("POST", path(stream, "/trim"), {"before_offset": 2}, 200)
                del expected[stream][:2]

            live = sum(len(value) + 50 for values in expected.values() for value in values)
            for node in cluster.live():
                wait_until(lambda: disk_bytes(node.directory) < 1.5 * live + 8 * SEGMENT_BYTES, 90,
                           lambda: f"space comes back: {disk_bytes(node.directory)} for {live} live bytes")
            self.note(f"{len(expected)} streams, {live} live bytes, {disk_bytes(follower.directory)} on disk")
            late.start()
            cluster.make().start()
            cluster.wait_voters(cluster.nodes)
            for node in cluster:
                self.assert_has(node, expected)

            late.wait_idle()  # or the file may be one that the cleaner has replaced
            for node in cluster:
                node.kill()
            with open(min(late.directory.rglob("*.cleaned")), "r+b") as file:
                file.write(b"rot" * 1000)
            self.assertEqual(cairn("verify", late.directory).returncode, 1)
            for node in cluster:
                node.start()
            for node in cluster:
                self.assert_has(node, expected)
            for node in cluster:
                self.assertEqual(node.stop(), 0)
                self.assertEqual(cairn("verify", node.directory).returncode, 0)

    def test_nodes_agree_on_what_exists(self):
        with Cluster(self.dir, 3, ARGS).start() as cluster, ThreadPoolExecutor() as pool:
            apis = [Streams(node) for node in cluster]
            for n in range(100):
                puts = [pool.submit(api.call, "PUT", path(f"s{n}"), {"retention_records": i + 1})
                        for i, api in enumerate(apis)]
                self.assertEqual(sorted(put.result().status for put in puts), [201, 409, 409])
                apis[n % 3].append(f"t{n}", n)
                self.assertEqual(apis[n % 3 - 1].get(path(f"t{n}", "/records/0"))["value"], n)

            last, other = cluster.followers()
            api = Streams(last)
            cluster.wait_leader().kill()
            first = api.call("PUT", path("during"))
            again = wait_until(lambda: (r := api.call("PUT", path("during"))).status < 300 and r, 60, cluster.said)
            self.assertIn((first.status, again.status), [(201, 200), (503, 201), (504, 200), (504, 201)])
            other.kill()
            api.get(path("t0", "/records/0"))
            api.get(path("t0", "/records/1"), 503)
            api.get(path("unknown"), 503)


if __name__ == "__main__":
    main()
