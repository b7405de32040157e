#!/usr/bin/env python3
"""scripts/up as a new user runs it: start, status, kill a node, start again, stop. Uses free ports."""

import json
import os
import re
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness.case import REPOSITORY, Case, bin_dir, main, wait_until
from harness.cluster import free_block
from harness.http import Http

UP = REPOSITORY / "scripts" / "up"
RECORDS = "/v1/streams/default/records"


class Up(Case):
    def setUp(self):
        super().setUp()
        self.first = free_block(36)
        self.kafka_first = self.first + 27
        self.addCleanup(self.end_all)

    def up(self, *arguments):
        ports = f"{self.first},{self.first + 9},{self.first + 18},{self.kafka_first}"
        command = [UP, "--data", self.dir / "up", "--ports", ports, *arguments]
        if "--down" not in arguments and "--status" not in arguments:
            command += ["--bin", bin_dir()]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

    def pid(self, number):
        return int((self.dir / "up" / f"n{number}" / "cairnd.pid").read_text())

    def end_all(self):
        for file in (self.dir / "up").glob("n*/cairnd.pid"):
            try:
                os.kill(int(file.read_text()), signal.SIGKILL)
            except (OSError, ValueError):
                pass

    def append(self, number, text):
        with Http(("127.0.0.1", self.first + number - 1)) as http:
            answer = http.request("POST", RECORDS, {"Content-Type": "text/plain"}, text.encode())
            self.assertEqual(answer.status, 201, answer)
            return answer.json()

    def read(self, number, offset):
        with Http(("127.0.0.1", self.first + number - 1)) as http:
            answer = http.get(f"{RECORDS}/{offset}")
            return answer.json().get("value") if answer.status == 200 else None

    def kill(self, number):
        pid = self.pid(number)
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: not alive(pid), 60, f"process {pid} is gone")

    def brokers(self):
        """The Kafka addresses of each member, as the first node knows them."""
        with Http(("127.0.0.1", self.first)) as http:
            return [member["kafka"] for member in http.get("/v1/cluster").json()["members"]]

    def kafka_of(self, number):
        return json.loads((self.dir / "up" / f"n{number}" / "ports.json").read_text()).get("kafka")

    def ran_well(self, ran):
        self.assertEqual(ran.returncode, 0, ran.stdout + ran.stderr)
        return ran.stdout

    def test_two_runs_at_once_start_each_node_once(self):
        with ThreadPoolExecutor() as pool:
            runs = list(pool.map(lambda _: self.up(), range(2)))
        for ran in runs:
            self.ran_well(ran)
        self.assertEqual(sorted(ran.stderr.count("is already running") for ran in runs), [0, 3])
        self.assertEqual(self.ran_well(self.up("--down")).count("has stopped"), 3)

    def test_one_node_comes_goes_and_keeps_its_data(self):
        self.ran_well(self.up("--nodes", "1"))
        self.assertEqual(self.append(1, "first")["replicas"], 1)
        before = self.pid(1)
        self.assertEqual(self.ran_well(self.up("--nodes", "1")).count("/readyz: 200"), 1)
        self.assertEqual(self.pid(1), before, "a second run must leave alone what runs")
        self.assertEqual(self.up("--status").returncode, 0)
        self.ran_well(self.up("--down"))
        self.assertEqual(self.up("--status").returncode, 3)
        self.ran_well(self.up("--nodes", "1"))
        self.assertEqual(self.read(1, 0), "first")

    def test_three_nodes_survive_the_loss_of_one_and_take_it_back(self):
        tour = self.ran_well(self.up())
        self.assertEqual(len(re.findall(r"/readyz: 200", tour)), 3, tour)
        brokers = [f"127.0.0.1:{self.kafka_first + n}" for n in range(3)]
        self.assertIn(f"kcat -b {','.join(brokers)} ", tour)
        self.assertEqual(self.brokers(), [[one] for one in brokers])
        self.assertEqual(self.append(2, "by the second")["replicas"], 3)
        self.kill(1)
        self.assertEqual(self.up("--status").returncode, 3)
        second = self.append(3, "while the first is dead")
        self.assertEqual(second["offset"], 1)
        self.assertNotIn("without Kafka", self.ran_well(self.up()))
        self.assertEqual(self.kafka_of(1), brokers[0])
        wait_until(lambda: self.read(1, 1) == "while the first is dead", 30, "the first node has what it missed")
        refused = self.up("--nodes", "1")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("3 nodes", refused.stderr)
        self.ran_well(self.up("--down"))
        self.ran_well(self.up())
        self.assertEqual(self.append(1, "after a restart of all")["offset"], 2)

    def test_all_nodes_start_without_kafka_if_one_of_its_ports_is_taken(self):
        with socket.create_server(("127.0.0.1", self.kafka_first + 1)):
            tour = self.ran_well(self.up("--nodes", "2"))
        self.assertIn(f"without Kafka: port {self.kafka_first + 1} is in use", tour)
        self.assertNotIn("kcat", tour)
        self.assertEqual([self.kafka_of(1), self.kafka_of(2)], [None, None])
        self.kill(2)
        self.assertIn("without Kafka: n1 is running without it", self.ran_well(self.up("--nodes", "2")))
        self.assertIsNone(self.kafka_of(2))

    def test_kafka_gives_way_to_the_other_ports_of_the_nodes(self):
        self.kafka_first = self.first + 9
        self.assertIn(f"without Kafka: port {self.kafka_first} is one of", self.ran_well(self.up("--nodes", "1")))

    def test_a_taken_port_and_bad_arguments_are_named(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", self.first))
            taken.listen()
            ran = self.up("--nodes", "1")
        self.assertEqual(ran.returncode, 1)
        self.assertIn(f"port {self.first}", ran.stderr)
        for arguments, name in ((["--nodes", "0"], "--nodes"), (["--nodes", "ten"], "--nodes"), (["--what"], "--what")):
            ran = self.up(*arguments)
            self.assertEqual(ran.returncode, 2)
            self.assertIn(name, ran.stderr)

    def test_no_node_starts_if_a_port_of_the_last_one_is_taken(self):
        for port in (self.first + 2, self.first + 11, self.first + 20):
            with socket.create_server(("127.0.0.1", port)):
                ran = self.up()
            self.assertEqual(ran.returncode, 1)
            self.assertIn(f"port {port} ", ran.stderr)
            self.assertFalse((self.dir / "up" / "n1").exists())

    def test_ports_that_overlap_or_do_not_exist_start_no_node(self):
        first = self.first
        for ports, cause in ((f"{first},{first + 9},{first + 2}", f"port {first + 2} twice"),
                             (f"{first},{first + 9},65534", "port 65536"),
                             (f"{first},{first + 3},{first + 6},65534", "port 65536"),
                             (f"0{first},{first + 3},{first + 6}", "from 1 to 65535")):
            ran = self.up("--ports", ports)
            self.assertEqual(ran.returncode, 2)
            self.assertIn(cause, ran.stderr)
            self.assertFalse((self.dir / "up" / "n1").exists())


def alive(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            return file.read().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


if __name__ == "__main__":
    main()
