#!/usr/bin/env python3
"""Runs docker-compose.yml unchanged. The three containers lose a node, then a link, but no acknowledged record.

Needs `docker compose` and an engine (scripts/test --compose provides them). The test uses its own project, subnet and
host address, so it does not disturb a running cluster.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from harness.case import REPOSITORY, wait_until
from harness.http import Http, NotSent, Unknown
from harness.pages import blocks, check_output, steps

PROJECT = f"cairn-test-{os.getpid()}"
SUBNET = os.environ.get("CAIRN_SUBNET", "172.30.79")
PORTS_AT = os.environ.get("CAIRN_PORTS_AT", "127.0.79.1")
NODES = ("n1", "n2", "n3")
RECORDS = "/v1/streams/default/records"
READY_S = 90
BEGUN = time.monotonic()


def say(text):
    print(f"{time.monotonic() - BEGUN:6.1f} s  {text}", file=sys.stderr, flush=True)


def run(*command, check=True, timeout_s=120, given=None, env=None):
    done = subprocess.run([str(x) for x in command], capture_output=True, text=True, timeout=timeout_s, check=False,
                          input=given, cwd=REPOSITORY,
                          env={**os.environ, "CAIRN_SUBNET": SUBNET, "CAIRN_PORTS_AT": PORTS_AT, **(env or {})})
    if check and done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: {done.returncode}\n{done.stdout}{done.stderr}")
    return done


def compose(*arguments, **more):
    return run("docker", "compose", "-p", PROJECT, *arguments, **more)


def container(node):
    return f"{PROJECT}-{node}-1"


def inside(node, *command, **more):
    return run("docker", "exec", container(node), *command, **more)


def described(node):
    return json.loads(inside(node, "cairn", "--quiet", "cluster", "log", "-o", "json").stdout)


def state(node):
    return json.loads(run("docker", "inspect", "-f", "{{json .State}}", container(node)).stdout)


def all_are_voters(count=len(NODES)):
    """True when `count` nodes are healthy, and each of them knows three voters and one leader."""
    healthy = [n for n in NODES if state(n).get("Health", {}).get("Status") == "healthy"]
    if len(healthy) < count:
        return False
    try:
        seen = [described(node) for node in healthy]
    except AssertionError:
        return False
    return all(one.get("leader") and sum(r["role"] == "voter" for r in one["replicas"]) == len(NODES) for one in seen)


def leader_among(nodes):
    for node in nodes:
        try:
            leader = described(node).get("leader")
        except AssertionError:
            continue
        if leader in nodes:
            return leader
    return None


class Writer(threading.Thread):
    """Appends single records to one node, moves to the next if it does not answer, and records the responses."""

    def __init__(self, number):
        super().__init__(daemon=True)
        self.number = number
        self.acknowledged = {}
        self.last_s = 0.0
        self.ending = threading.Event()

    def run(self):
        at, sent = self.number, 0
        http = None
        while not self.ending.is_set():
            value = f'"w{self.number}-{sent}"'  # JSON, which is read back byte for byte
            sent += 1
            if http is None:
                http = Http((PORTS_AT, 8081 + at % len(NODES)), timeout_s=3)
            try:
                answer = http.request("POST", RECORDS, {"Content-Type": "application/json"}, value.encode())
            except (NotSent, Unknown, OSError):
                answer = None
            if answer is not None and answer.status == 201:
                self.acknowledged[value] = answer.json()["offset"]
                self.last_s = time.monotonic()
                continue
            http.close()
            http = None
            at += 1
            self.ending.wait(0.05)


class Load:
    def __init__(self, first=0):
        self.writers = [Writer(first + number) for number in range(6)]
        for writer in self.writers:
            writer.start()

    def acknowledged(self):
        merged = {}
        for writer in self.writers:
            merged.update(dict(writer.acknowledged))
        return merged

    def wait_progress(self, what, limit_s=30):
        """Waits for more records than can have been in flight."""
        before = len(self.acknowledged())
        wait_until(lambda: len(self.acknowledged()) > before + len(self.writers), limit_s, what)

    def end(self):
        for writer in self.writers:
            writer.ending.set()
        for writer in self.writers:
            writer.join(30)
        return self.acknowledged()


def check_one_builder():
    """Builds of one tag collide only sometimes, and only in containerd's image store. So look at the files too."""
    for more in ((), ("-f", "deploy/compose/history.yml")):
        config = compose("-f", "docker-compose.yml", *more, "config", "--format", "json",
                         env={"CAIRN_MINIO_IMAGE": "unused"})
        services = json.loads(config.stdout)["services"]
        builders = [name for name, service in services.items() if "build" in service]
        assert len(builders) == 1, f"{builders} build the same tag"
        pullers = [node for node in NODES if services[node].get("pull_policy") != "never"]
        assert pullers == builders, f"{pullers} may pull the image that {builders} builds"
    say("only one service builds the image")


def check_builds():
    """Each `up --build` gives its containers the new image. A stand-in for the Dockerfile makes that quick."""
    image = f"{PROJECT}:stand-in"
    built = []

    def build(folder, *chosen):
        Path(folder, "source").write_text(f"{PROJECT} {len(built)}")
        compose("-f", "docker-compose.yml", "--project-directory", folder, "up", "--build", "--no-start", *chosen,
                env={"CAIRN_IMAGE": image})
        built.append(run("docker", "image", "inspect", "-f", "{{.Id}}", image).stdout.strip())
        assert built[-1] not in built[:-1], "the change was not built"
        for node in chosen or NODES:
            used = run("docker", "inspect", "-f", "{{.Image}}", container(node)).stdout.strip()
            assert used == built[-1], f"{node} has the image {used}, not {built[-1]}"

    def remove_all():
        compose("down", "-v", check=False)
        run("docker", "rmi", image, *built, check=False)

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "Dockerfile").write_text("FROM scratch\nCOPY source /\n")
        try:
            build(folder)
            build(folder)
            remove_all()
            build(folder, "n2")
        finally:
            remove_all()
    say("the containers get the new image in a first build, after a change, and when only n2 is named")


def follow_readme():
    """Its first lines start the nodes. Only the project and the address are changed."""
    def shell(command):
        command = command.replace("docker compose", f"docker compose -p {PROJECT}").replace("localhost", PORTS_AT)
        return run("bash", "-ec", command, timeout_s=3600, given="").stdout

    shell(blocks("../README", "Cairn")[0])
    for command, shown in steps(*blocks("../README", "Cairn", "console")):
        check_output(shell(command), shown)
    say("the README's first lines print what it shows")


def check_one_container():
    """The manual's `docker run`, with other names and another address. Then the same volume with TLS."""
    name, volume, image = container("one"), f"{PROJECT}-data", os.environ.get("CAIRN_IMAGE") or "cairn:local"
    [script] = blocks("start/install", "One container")
    for shown, ours in (("cairn-node", name), ("cairn-data", volume), ("cairn:local", image),
                        ("127.0.0.1:8080", f"{PORTS_AT}:8080")):
        script = script.replace(shown, ours)

    def wait_healthy():
        wait_until(lambda: state("one")["Health"]["Status"] == "healthy", READY_S, lambda: state("one"))

    try:
        run("bash", "-ec", script)
        wait_healthy()
        assert '"ada"' in inside("one", "cairn", "read").stdout
        inside("one", "sh", "-ec", "cairn certs init; cairn certs node n1 log.example")
        run("docker", "rm", "-f", name)
        run("docker", "run", "-d", "--name", name, "-v", f"{volume}:/var/lib/cairn", image,
            "--certs-dir", "certs", "--tls-client-certs", "required", "--advertise-host", "127.0.0.1")
        wait_healthy()
    finally:
        run("docker", "rm", "-f", name, check=False)
        run("docker", "volume", "rm", volume, check=False)
    say("the manual's single container is healthy, also with TLS")


def check_hardening():
    for node in NODES:
        assert inside(node, "id", "-u").stdout.strip() != "0", f"{node} runs as root"
        assert inside(node, "touch", "/usr/local/bin/x", check=False).returncode != 0, f"{node} can write to its root"
    say("no root, a read-only root file system")


def kcat_on_host(*arguments, **more):
    return run("kcat", "-b", f"{PORTS_AT}:9092", "-m", 30, *arguments, **more).stdout


def kcat_in_container(*arguments, **more):
    """The image has no kcat, so the container gets this machine's /usr."""
    return run("docker", "run", "--rm", "-i", "--pull", "never", "--no-healthcheck", "--network", f"{PROJECT}_cluster",
               "-v", "/usr:/usr:ro", "--entrypoint", "/usr/bin/kcat", os.environ.get("CAIRN_IMAGE") or "cairn:local",
               "-b", "n1:9092", "-m", 30, *arguments, **more).stdout


def check_kafka(topic):
    """Clients in both places are told addresses that they can reach, and read what the others have written."""
    places = {kcat_on_host: [f"{PORTS_AT}:{9092 + n}" for n in range(3)],
              kcat_in_container: [f"{SUBNET}.{11 + n}:9092" for n in range(3)]}
    for kcat, addresses in places.items():
        told = sorted(broker["name"] for broker in json.loads(kcat("-L", "-J"))["brokers"])
        assert told == addresses, f"{kcat.__name__} is told {told}"
        kcat("-P", "-t", topic, "-X", "enable.idempotence=true", given=f"{kcat.__name__}\n")
    for kcat in places:
        read = kcat("-G", kcat.__name__, "-X", "auto.offset.reset=earliest", "-c", 2, topic).split()
        assert read == [one.__name__ for one in places], f"{kcat.__name__} reads {read}"
    say("kcat writes, and reads in a group, on the host and in a container")


def kill_leader(load):
    leader = wait_until(lambda: leader_among(NODES), 30, "there is a leader")
    run("docker", "kill", "-s", "KILL", container(leader))
    load.wait_progress("writes after the kill")
    say(f"killed {leader}, the leader: writes continue")
    run("docker", "start", container(leader))
    wait_until(all_are_voters, READY_S, lambda: f"{leader} is back: {[state(n).get('Health') for n in NODES]}")
    say(f"{leader} is back")


def cut_leader_off(load):
    leader = wait_until(lambda: leader_among(NODES), 30, "there is a leader")
    network = f"{PROJECT}_cluster"
    run("docker", "network", "disconnect", network, container(leader))
    others = [node for node in NODES if node != leader]
    wait_until(lambda: leader_among(others), 30, "the other two have a leader of their own")
    load.wait_progress("writes at the other two")
    say(f"{leader}, the leader, is cut off: writes continue")
    run("docker", "network", "connect", "--ip", f"{SUBNET}.{10 + int(leader[1:])}", network, container(leader))
    wait_until(all_are_voters, READY_S, f"{leader} is part of the cluster again")
    say(f"{leader} is part of the cluster again")


def check_records(acknowledged):
    """Every node has the same log, with each acknowledged record once and at its acknowledged offset."""
    end = wait_until(lambda: same_end(), 60, lambda: f"all nodes at the same end: {[described(n) for n in NODES]}")
    logs = {}
    for node in NODES:
        lines = inside(node, "cairn", "--quiet", "read", "--from", "0", "--format", "raw").stdout.splitlines()
        assert len(lines) == end, f"{node} gives {len(lines)} of {end} records"
        logs[node] = lines
    assert logs["n1"] == logs["n2"] == logs["n3"], "the nodes differ"
    lines = logs["n1"]
    assert len(set(lines)) == len(lines), "a record is there twice"
    for value, offset in acknowledged.items():
        assert offset < len(lines) and lines[offset] == value, f"{value} was acknowledged at {offset}, and is not there"
    more = end - len(acknowledged)
    say(f"{len(acknowledged):,} acknowledged records are on all three nodes, and {more} of unknown fate")


def same_end():
    ends = {json.loads(inside(node, "cairn", "streams", "describe", "-o", "json").stdout)["next_offset"]
            for node in NODES}
    return ends.pop() if len(ends) == 1 else None


def stop_and_start():
    begun = time.monotonic()
    compose("stop")
    for node in NODES:
        code = state(node)["ExitCode"]
        assert code == 0, f"{node} ended with {code}: {run('docker', 'logs', '--tail', '5', container(node)).stderr}"
    say(f"all stopped gracefully in {time.monotonic() - begun:.1f} s")
    compose("up", "-d")
    wait_until(all_are_voters, READY_S, "all nodes are back after a stop of all")


def down_and_up():
    """New containers on a new network get the old volumes. None may take itself for a copy."""
    compose("down")
    compose("up", "-d")
    wait_until(all_are_voters, READY_S, "all nodes are back after down and up")
    load = Load(first=6)  # other values than before
    load.wait_progress("writes after down and up")
    acknowledged = load.end()
    for node in NODES:
        inside(node, "test", "!", "-e", "/var/lib/cairn/retired")
    say("no node has retired after down and up")
    return acknowledged


def main():
    assert shutil.which("kcat"), "no kcat: run scripts/setup --test"
    check_one_builder()
    check_builds()
    try:
        follow_readme()
        wait_until(all_are_voters, READY_S, "three healthy containers with a vote each")
        say("three healthy containers with a vote each")
        check_hardening()
        check_one_container()
        check_kafka("before")
        load = Load()
        load.wait_progress("the first writes")
        kill_leader(load)
        cut_leader_off(load)
        acknowledged = load.end()
        check_records(acknowledged)
        stop_and_start()
        check_records(acknowledged)
        check_kafka("after")
        check_records(acknowledged | down_and_up())
    except BaseException:
        for node in NODES:
            said = run("docker", "logs", "--tail", "15", container(node), check=False)
            print(f"--- {node}\n{said.stdout}{said.stderr}", file=sys.stderr)
        raise
    finally:
        compose("down", "-v", "--timeout", "2", check=False)
    say("passed")


if __name__ == "__main__":
    main()
