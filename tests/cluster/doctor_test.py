#!/usr/bin/env python3
"""cairn doctor finds planted faults. The machine may have real ones too, so each test looks only at its own topics."""

import json
import os
import re
import resource
import shutil
import subprocess

from harness import mounts
from harness.case import bin_dir, long, with_runtime
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.faults.clocks import Clocks
from harness.faults.network import Network
from harness.node import Node, cairn
from harness.secure import SecureCase
from harness.shim import Shim
from harness.streams import Streams


def worst(*words, **more):
    """The worst severity of each topic."""
    done = cairn("doctor", "-o", "json", *words, **more)
    assert done.stdout, done
    found = {one["topic"]: one["severity"] for one in json.loads(done.stdout)["findings"]}
    assert done.returncode == ("bad" in found.values()), done
    return found


def expect(*words, env=None, **wanted):
    """None: no finding of that topic."""
    def matches():
        found = worst(*words, env=env)
        return all(found.get(topic) == severity for topic, severity in wanted.items())
    wait_until(matches, 60, lambda: f"{wanted} in {cairn('doctor', *words, env=env).stdout.decode()}")


def expect_outage(at, *patterns):
    """Each pattern matches one problem, and no other problem is about the outage."""
    def problems():
        found = json.loads(cairn("doctor", "-q", "-o", "json", *at).stdout)["findings"]
        return sorted(text for text in (f"{one['text']} {one['advice']}" for one in found)
                      if re.search("unreachable|Cannot check|no leader|No leader|Appends stop", text))

    def matches():
        found = problems()
        return len(found) == len(patterns) and all(map(re.match, patterns, found))
    wait_until(matches, 60, lambda: f"{patterns} in {problems()}")


class Nodes(Case):
    def test_a_wrong_clock_a_low_limit_and_a_dead_node(self):
        clocks = Clocks(self.dir)
        cluster = self.enterContext(Cluster(self.dir, 3, environment=clocks.environment)).start()
        at = ("-s", cluster["n1"].url)
        expect(*at, leader="good", replicas="good", clocks="good", versions="good", security="note", backup="note",
               fdatasync="note", ports=None, unchecked=None, restore=None, timestamps=None)
        clocks.set(cluster["n2"], "+5s")
        expect(*at, clocks="bad")
        resource.prlimit(cluster["n2"].process.pid, resource.RLIMIT_NOFILE, (500, 500))
        expect(*at, "--node", "n2", files="note", clocks="note")
        self.assertEqual(cairn("doctor", *at, "--node", "n9").returncode, 2)
        cluster["n3"].kill()
        expect_outage(at, "Appends stop", r"n3 is unreachable.*only if it still has its data.*node_down\.md")
        shutil.rmtree(cluster["n3"].directory)
        self.assertNotEqual(cluster["n3"].spawn().wait(60), 0)
        expect_outage(at, "Appends stop", r"n3 .*without its data.*'cairn cluster remove n3'.*node_down\.md")
        cluster["n2"].kill()
        expect_outage(at, r"There is no leader.*majority_lost\.md", "n2 is unreachable", "n3 is unreachable")
        cluster["n1"].kill()
        self.assertEqual(cairn("doctor", *at).returncode, 3)

    def test_a_backup_target_that_fails_and_then_works(self):
        blocker = self.dir / "backups"
        blocker.touch()
        with Node(self.dir / "n1", args=("--backup-target", f"{blocker}/n1")).start() as node:
            expect("-s", node.url, backup="bad")
            node.kill()
            blocker.unlink()
            expect("-s", node.start().url, backup="good")

    @long
    def test_backups_that_fail_before_they_are_late(self):
        link = self.dir / "link"
        link.symlink_to(self.dir)

        def point_to(place):
            (self.dir / "next").symlink_to(place)
            (self.dir / "next").replace(link)
        flags = ("--backup-target", f"{link}/b", "--backup-interval-ms", "10s", "--backup-keep-days", "1")
        with Node(self.dir / "n1", args=flags) as node:
            expect("-s", node.start().url, backup="good")
            point_to(os.devnull)
            node.wait_metric("cairn_backup_failing", 1)
            self.assertEqual(worst("-s", node.url)["backup"], "bad")
            point_to(self.dir)
            expect("-s", node.url, backup="good")

    def test_timestamps_that_stay_in_the_future(self):
        clocks = Clocks(self.dir)
        [node] = self.enterContext(Cluster(self.dir, 1, environment=clocks.environment))
        clocks.set(node, "+86400s")
        Streams(node.start()).append("s", 1)
        clocks.set(node, "+0s")
        expect("-s", node.url, clocks="good", timestamps="note")

    def test_advice_names_the_manual_of_its_own_checkout_or_installation(self):
        root = self.dir.resolve()
        program = root / "cairn"
        shutil.copy(bin_dir() / "cairn", program)
        with Node(self.dir / "n1").start() as node:
            for programs, manual in (("checkout/build/release/bin", "checkout/docs"),
                                     ("opt/bin", "opt/share/doc/cairn")):
                page = root / manual / "operate/deploy.md"
                page.parent.mkdir(parents=True)
                page.touch()
                (root / programs).mkdir(parents=True)
                program = program.rename(root / programs / "cairn")
                done = subprocess.run([program, "-s", node.url, "doctor", "-o", "json"], capture_output=True, text=True,
                                      env=with_runtime())
                self.assertIn(f"see {page}.", done.stdout)

    def test_a_deadline_for_compaction_is_costly_only_with_a_bucket(self):
        for name, args, severity in (("a", (), None), ("b", ("--history-target", f"{self.dir}/bucket"), "note")):
            with Node(self.dir / name, args=args).start() as node:
                at = ("-s", node.url)
                cairn(*at, "streams", "create", "prices", "--compact", check=True)
                cairn(*at, "streams", "create", "uncompacted", "--compact-within-ms", "1h", check=True)
                self.assertNotIn("uploads", worst(*at))
                cairn(*at, "streams", "set", "prices", "--compact-within-ms", "1h", check=True)
                self.assertEqual(worst(*at).get("uploads"), severity)
                cairn(*at, "streams", "set", "prices", "--compact-within-ms", "none", check=True)
                self.assertNotIn("uploads", worst(*at))

    def test_a_forgotten_limit_of_the_cluster_version(self):
        with Node(self.dir / "n1", args=("--max-cluster-version", "1")).start() as node:
            expect("-s", node.url, leader="good", versions="note", restore=None)

    def test_an_unfinished_restore(self):
        with Node(self.dir / "n1").start() as node:
            at, target = ("-s", node.url), self.dir / "backups"
            for _ in range(12):
                Streams(node).append("orders", "x" * 500_000)
            self.assertEqual(cairn(*at, "backup", target).returncode, 0)
            restore = (*at, "-q", "restore", target, "--as", "old/")
            with subprocess.Popen([bin_dir() / "cairn", *restore, "--rate", "1KiB"]) as slow:
                try:
                    expect(*at, restore="bad")
                finally:
                    slow.kill()
            self.assertIn(b"old/orders", cairn(*at, "-q", "doctor").stdout)
            self.assertEqual(cairn(*restore).returncode, 0)
            expect(*at, restore=None)

    def test_a_closed_port_between_followers(self):
        with Network(3) as network, Cluster(self.dir, 3, ("--election-ms", "3000"), network) as cluster:
            network.cut(2, 3)
            expect("-s", cluster.start()["n1"].url, ports="bad")

    def test_a_kafka_port_on_loopback_beside_a_peer_port_that_is_not(self):
        with Network(1) as network, Cluster(self.dir, 1, ("--kafka", "127.0.0.1:0"), network) as cluster:
            node = cluster.start()["n1"]
            expect("-s", node.url, kafka="note")
            node.stop()
            node.args += ["--kafka", f"{node.host}:0"]
            expect("-s", node.start().url, kafka="good")


class Secured(SecureCase):
    def test_a_certificate_that_expires_soon(self):
        node, files = self.start(), self.certs.dir
        anonymous = ("-s", "https://" + node.ports["http"], "--ca", files / "ca.crt")
        at = (*anonymous, "--cert", files / "admin.crt", "--key", files / "admin.key")
        expect(*at, certificates="good", security=None, ports=None)
        self.certs.run("certs", "node", "n1", "--renew", "--expires", "3d")
        expect(*at, certificates="bad")
        refused = cairn("doctor", *anonymous)
        self.assertEqual((refused.returncode, refused.stdout), (1, b""))

    def test_members_whose_certificates_lack_their_addresses(self):
        """As in Kubernetes, where addresses change."""
        n1, files = self.start(), self.certs.dir
        self.start("--join", n1.ports["peer"], node_id="n2")
        at = ("-s", f"https://localhost:{n1.http_address[1]}", "--ca", files / "ca.crt",
              "--cert", files / "admin.crt", "--key", files / "admin.key")
        (files / "n2.crt").unlink()  # a renewal would keep its names
        # The short life shows that the doctor has seen the metrics of n2, which n1 must pass on.
        self.certs.run("certs", "node", "n2", "n2.example", "--renew", "--expires", "3d")
        expect(*at, certificates="bad", ports="note", unchecked=None)
        self.certs.run("certs", "node", "n2", "localhost", "--renew")
        expect(*at, certificates="good", ports=None, unchecked=None)

    def test_an_observer_and_a_live_node_that_it_cannot_check(self):
        self.certs.add_to_policy("p, watcher, **, observe")
        n1 = self.start()
        at = ("-s", "https://" + n1.ports["http"], "--ca", self.certs.dir / "ca.crt")
        env = {"CAIRN_TOKEN": self.certs.token("watcher")}
        expect(*at, env=env, leader="good", restore="note", unchecked=None)
        self.start("--join", n1.ports["peer"], "--auth-audience", "others", node_id="n2")
        expect(*at, env=env, leader="good", ports="note", unchecked="bad")


class Directories(Case):
    def test_it_leaves_nothing_behind_and_never_vouches_for_syncs(self):
        found = worst(self.dir)
        self.assertEqual((found["owners"], found["data"]), ("good", "note"))
        self.assertNotEqual(found["fdatasync"], "good")
        self.assertEqual(os.listdir(self.dir), [])

    def test_a_log_that_is_gone(self):
        with Node(self.dir / "n1").start() as node:
            self.assertEqual(worst(node.directory)["data"], "note")
            self.assertEqual(node.stop(), 0)
        (node.directory / "logs").rename(self.dir / "lost")
        for path in (node.directory, self.dir / "lost"):
            self.assertEqual(worst(path)["data"], "bad", path)

    def test_what_is_not_a_directory(self):
        for path in (self.dir / "missing", __file__, ""):
            self.assertEqual(cairn("doctor", path).returncode, 2, path)

    def test_syncs_that_are_slow_or_fail(self):
        shim = Shim(self.dir)
        if worst(self.dir)["space"] == "bad":
            self.skipTest("too little free space for a measurement")
        for words in ("slow (deleted) 150", "eio (deleted) 1"):
            shim.say(words)
            self.assertEqual(worst(self.dir, env=shim.env)["disk"], "bad", words)

    def test_a_file_of_another_user_beside_a_running_node(self):
        if os.geteuid() != 0:
            self.skipTest("chown needs root")
        with Node(self.dir / "n1").start() as node:
            os.chown(node.directory / "logs/default/hard_state", 1, 1)
            expect(node.directory, owners="bad")

    def test_memory_is_not_a_disk(self):
        with mounts.tmpfs(self.dir / "in memory", 8) as path:
            expect(path, fdatasync="bad", space="bad", disk=None)

    def test_a_mount_without_barriers(self):
        mounts.make_ext4(self.dir / "image", 16)
        for options, severity in (("", "note"), ("nobarrier", "bad")):
            with mounts.loop(self.dir / "image", self.dir / "disk", options) as path:
                expect(path, fdatasync=severity)


if __name__ == "__main__":
    main()
