#!/usr/bin/env python3
"""cairnd --dev: a throwaway node that leaves nothing behind."""

import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from harness.case import Case, bin_dir, main, wait_until
from harness.http import Http
from harness.kafka.wire import Connection
from harness.node import Node, address_of, clean_environment
from harness.streams import disk_bytes

PATIENCE_S = 60
RECORDS = "/v1/streams/s/records"
# A test that starts a node as the libraries do, and then hangs.
HANGS = """import subprocess, sys, time
node = subprocess.Popen([sys.argv[1], "--dev", "--until-stdin-closes"], stdin=subprocess.PIPE, start_new_session=True)
time.sleep(600)"""


def is_running(pid):
    try:
        return ") Z" not in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


class DevNode(Case):
    def setUp(self):
        super().setUp()
        self.tmp = self.dir / "tmp"
        self.tmp.mkdir()
        self.cairnd = str(bin_dir() / "cairnd")

    def spawn(self, command, stdin=subprocess.DEVNULL, **variables):
        log = self.enterContext((self.dir / "log").open("ab"))
        process = self.enterContext(subprocess.Popen(
            command, stdin=stdin, stdout=subprocess.PIPE, stderr=log, cwd=self.dir,
            env={**clean_environment(), "TMPDIR": str(self.tmp), **variables}))
        self.addCleanup(process.kill)
        return process

    def start(self, *flags, **options):
        process = self.spawn([self.cairnd, "--dev", *flags], **options)
        return process, json.loads(process.stdout.readline())

    def call(self, ports, method, target, body=None):
        with Http(address_of(ports, "http")) as http:
            return http.request(method, target, {"Content-Type": "application/json"}, body)

    def stop(self, process):
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 0)

    def test_two_are_ready_when_they_say_so_and_leave_nothing(self):
        nodes = []
        for _ in range(2):
            process, ports = self.start()
            nodes.append(process)
            self.assertEqual(self.call(ports, "GET", "/readyz").status, 200)
            (member,) = self.call(ports, "GET", "/v1/cluster").json()["members"]
            self.assertEqual((member["http"], member["grpc"]), (ports["http"], ports["grpc"]))
            self.assertEqual(self.call(ports, "POST", RECORDS, b"1").json()["offset"], 0)
            with Connection(address_of(ports, "kafka")) as kafka:
                kafka.create("t", 2)
            self.assertEqual(self.call(ports, "GET", "/v1/streams/t~1").status, 200)
            self.assertLess(disk_bytes(Path(ports["data_dir"])), 10_000_000)
        self.assertEqual(len(list(self.tmp.iterdir())), 2)
        self.stop(nodes[0])
        while nodes[1].poll() is None:  # further signals must not cut the cleaning short
            nodes[1].send_signal(signal.SIGINT)
        self.assertEqual([(one.returncode, one.stdout.read()) for one in nodes], [(0, b"")] * 2)
        self.assertEqual(sorted(one.name for one in self.dir.rglob("*")), ["log", "tmp"])

    def test_it_ignores_variables_but_takes_flags(self):
        process, ports = self.start("--node-id", "mine", "--kafka", "127.0.0.2:0", CAIRN_JOIN="127.0.0.1:1",
                                    CAIRN_CONFIG="missing", CAIRN_DATA_DIR="named", CAIRN_HTTP="bad", CAIRN_X="1")
        self.assertEqual(self.call(ports, "POST", RECORDS, b"1").headers["cairn-node"], "mine")
        self.assertTrue(ports["kafka"].startswith("127.0.0.2:"), ports)
        self.stop(process)
        self.assertFalse((self.dir / "named").exists())
        self.assertNotIn("CAIRN_", (self.dir / "log").read_text())

    def test_it_is_no_variable_and_no_key(self):
        (self.dir / "c.toml").write_text("dev = true\n")
        for flags, variables in ((["--config", "c.toml"], {}), (["--until-stdin-closes"], {}),
                                 ([], {"CAIRN_DEV": "true", "CAIRN_HTTP": "bad"})):
            self.assertEqual(self.spawn([self.cairnd, *flags], **variables).wait(PATIENCE_S), 2)

    def test_a_named_directory_stays(self):
        (self.dir / "c.toml").write_text('data_dir = "tmp/cairn-dev-mine"\n')
        for offset, flags in enumerate((["--data-dir", "tmp/cairn-dev-mine"], ["--config", "c.toml"])):
            process, ports = self.start(*flags)
            self.assertEqual(self.call(ports, "POST", RECORDS, b"1").json()["offset"], offset)
            self.stop(process)
            self.stop(self.start()[0])

    def test_a_failed_start_leaves_nothing(self):
        process, ports = self.start()
        self.assertEqual(self.spawn([self.cairnd, "--dev", "--http", ports["http"]]).wait(PATIENCE_S), 1)
        self.stop(process)
        self.assertEqual(list(self.tmp.iterdir()), [])
        self.assertEqual(self.spawn([self.cairnd, "--dev"], TMPDIR="missing").wait(PATIENCE_S), 1)
        self.assertIn("Set TMPDIR", (self.dir / "log").read_text())

    def test_it_ends_with_a_test_that_is_killed(self):
        test = self.spawn([sys.executable, "-c", HANGS, self.cairnd])
        ports = json.loads(test.stdout.readline())
        self.addCleanup(lambda: is_running(ports["pid"]) and os.kill(ports["pid"], signal.SIGKILL))
        self.assertEqual(self.call(ports, "POST", RECORDS, b"1").status, 201)
        test.kill()
        wait_until(lambda: not is_running(ports["pid"]), PATIENCE_S, "the node has ended")
        self.assertEqual(list(self.tmp.iterdir()), [])

    def test_it_ends_if_its_input_closes_during_the_start(self):
        for flags in ([], ["--join", "none"]):
            self.assertEqual(self.spawn([self.cairnd, "--dev", "--until-stdin-closes", *flags]).wait(PATIENCE_S), 0)
        self.assertEqual(list(self.tmp.iterdir()), [])

    def test_the_next_removes_what_a_killed_node_left_unless_someone_wants_it(self):
        killed = [self.start() for _ in range(3)]
        for process, _ in killed:
            process.kill()
            process.wait()
        left, reused, busy = (Path(ports["data_dir"]).parent for _, ports in killed)
        copy = shutil.copytree(left, self.tmp / "cairn-dev-copy")
        link = self.tmp / "cairn-dev-link"
        link.symlink_to(copy)
        with Node(reused / "data", log=self.dir / "other.log").start() as node:
            self.assertEqual(node.stop(), 0)
        (reused / "data" / "lock").write_text(f"{killed[1][0].pid}\n")  # as in a container, where ids repeat
        fcntl.flock(self.enterContext((busy / "data" / "lock").open()), fcntl.LOCK_EX)
        self.stop(self.start()[0])
        self.assertEqual(set(self.tmp.iterdir()), {reused, busy, copy, link})
        self.assertTrue(all((one / "data" / "meta.toml").exists() for one in (reused, copy)))


if __name__ == "__main__":
    main()
