#!/usr/bin/env python3
"""Installs the client library, and builds and runs the example of docs/reference/cpp_client.md with it."""

import json
import os
import re
import subprocess
from unittest import mock

from harness.case import REPOSITORY, bin_dir, with_runtime
from harness.cluster import STREAM, Cluster
from harness.cluster_case import Case, main, wait_until

RECORDS = 1_000_000


class Package(Case):
    def tool(self, *command, **environment):
        done = subprocess.run(command, cwd=self.dir, capture_output=True, text=True, env={**os.environ, **environment})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def build_example(self):
        prefix = self.dir / "prefix"
        self.tool("cmake", "--install", bin_dir().parent, "--component", "client", "--prefix", prefix)
        for header in (prefix / "include/cairn").iterdir():
            self.assertNotRegex(header.read_text(), r"#include <(?!fmt/)\w+[/.]", header)
        page = (REPOSITORY / "docs/reference/cpp_client.md").read_text()
        for language, name in (("cmake", "CMakeLists.txt"), ("cpp", "example.cpp")):
            (self.dir / name).write_text(re.search(f"```{language}\n(.*?)```", page, re.S)[1])
        self.tool("cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_PREFIX_PATH={prefix}")
        self.tool("cmake", "--build", "build")
        flags = self.tool("pkg-config", "--cflags", "--libs", "cairn-client", PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig")
        (self.dir / "streams.cpp").write_text(re.findall("```cpp\n(.*?)```", page, re.S)[1])
        self.tool("g++", "-std=c++20", "streams.cpp", f"-Wl,-rpath,{prefix}/lib", *flags.split())
        (self.dir / "worker.cpp").write_text(re.findall("```cpp\n(.*?)```", page, re.S)[2])
        self.tool("g++", "-std=c++20", "worker.cpp", "-o", "worker", f"-Wl,-rpath,{prefix}/lib", *flags.split())
        return self.dir / "build/example"

    def check_workers(self, cluster):
        """Two workers copy each order once and in order, although the leader dies."""
        streams, count = [f"orders/{n}" for n in range(4)], 500

        def order(numbers):
            lines = [json.dumps({"stream": name, "records": [{"value": n} for n in numbers]}) for name in streams]
            done = cluster.command("--retry", 60, "append", "--atomic", input="\n".join(lines).encode())
            self.assertEqual(done.returncode, 0, done.stderr)

        def done():
            self.assertEqual([worker.poll() for worker in workers], [None, None])
            return max((node.ask("/v1/subscriptions/mailer") or {}).get("done", 0) for node in cluster)

        order(range(count))
        workers = [self.enterContext(subprocess.Popen([self.dir / "worker", ",".join(node.http for node in cluster)]))
                   for _ in range(2)]
        for worker in workers:
            self.addCleanup(worker.kill)
        leader = cluster.wait_leader()
        wait_until(done, 60, "the first ack")
        leader.kill()
        cluster.wait_leader(but=leader)
        order([count])
        wait_until(lambda: done() == len(streams) * (count + 1), 120, "all acks")
        for name in streams:
            mails = cluster.command("read", "--stream", f"mails/{name}", "--format", "raw").stdout
            self.assertEqual(list(map(int, mails.split())), list(range(count + 1)))

    def test_the_example_survives_the_loss_of_its_only_known_node(self):
        example = self.build_example()
        self.enterContext(mock.patch.dict(os.environ, with_runtime()))
        with Cluster(self.dir, 3).start() as cluster:
            leader = cluster.wait_leader()
            process = subprocess.Popen([example, leader.http], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.addCleanup(process.kill)
            stored = wait_until(lambda: (leader.ask(STREAM) or {}).get("next_offset"), 60, "the first records")
            leader.kill()
            self.assertLess(stored, RECORDS, "it was done before it could be disturbed")
            wait_until(lambda: (cluster.wait_leader(but=leader).ask(STREAM) or {}).get("next_offset", 0) > RECORDS,
                       120, "all records")
            leader.start()  # the example's reader is new, and knows only this address
            out, said = process.communicate(timeout=180)
            self.assertEqual(process.returncode, 0, said)
            expected = b'{"run":"start"}\n' + b"".join(b"%d\n" % n for n in range(1, RECORDS + 1))
            self.assertTrue(out == expected, "records are missing, repeated or out of order")
            self.assertEqual(self.tool("./a.out", leader.http), "accounts/ada 100\naccounts/ada -5\naccounts/bob 5\n")
            self.assertEqual(subprocess.run([self.dir / "a.out", leader.http]).returncode, 1, "its condition fails")
            self.check_workers(cluster)


if __name__ == "__main__":
    main()
