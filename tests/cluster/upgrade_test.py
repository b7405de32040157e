#!/usr/bin/env python3
"""Rolling upgrades and rollbacks under load, and what is refused once the cluster version has risen.

CAIRN_OLD_BIN_DIR   programs of an earlier release. Without it, this build is used, limited to the previous version.

A test that needs a lower cluster version than that of the old programs holds them with --max-cluster-version.
"""

import itertools
import os
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.case import bin_dir, long
from harness.cluster import Cluster, Member, free_ports
from harness.cluster_case import ClusterCase, main, wait_until
from harness.http import Http, NotSent, Unknown
from harness.kafka import wire
from harness.kafka.batch import Record, batch
from harness.kafka.transactions import Transactor
from harness.node import STEADY_LEADER, cairn
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import HEALTHY, SMALL, MinioTarget, store, wait_history, wait_moved


def highest_version_of(folder):
    """The default of --max-cluster-version. Programs of version 1 do not have the flag."""
    usage = subprocess.run([f"{folder}/cairnd", "--help"], capture_output=True, text=True, check=True).stdout
    found = re.search(r"--max-cluster-version N [^[]*\[(\d+)\]", usage)
    return int(found[1]) if found else 1


NEW = highest_version_of(bin_dir())
OLD_BIN_DIR = os.environ.get("CAIRN_OLD_BIN_DIR")
RELEASED = highest_version_of(OLD_BIN_DIR) if OLD_BIN_DIR else NEW - 1  # can be NEW
OLD = min(RELEASED, NEW - 1)
APPENDS_PER_S = 50


class Upgradable(Member):
    program = "old"  # or held, or new
    held_at = OLD

    def command(self):
        is_release = self.program == "old" and OLD_BIN_DIR
        self.cairnd = f"{OLD_BIN_DIR if is_release else bin_dir()}/cairnd"
        if self.program == "new" or (is_release and self.held_at == RELEASED):
            return super().command()
        return [*super().command(), "--max-cluster-version", str(self.held_at)]

    def version(self):
        answer = self.ask("/v1/cluster")
        return answer and answer.get("cluster_version", 1)

    def allowed(self):
        members = (self.ask("/v1/cluster") or {}).get("members", [])
        return {member["id"]: member["max_cluster_version"] for member in members}


def contents_of(folder):
    """Without the lock file, which holds the id of the last process that started."""
    return {file: hash(file.read_bytes()) for file in folder.rglob("*") if file.is_file() and file.name != "lock"}


def append_on_schedule(addresses, stop):
    """The seconds from when each append was due until its receipt. A stall does not slow down the schedule."""
    def stored(number, address):
        headers = {"Content-Type": "application/json", "Idempotency-Key": f"timed-{number}"}
        try:
            with Http(address) as http:
                return http.request("POST", path("timed", "/records"), headers, b"%d" % number).status < 300
        except (NotSent, Unknown):
            return False

    def append(number, due):
        turns = itertools.count(number)
        wait_until(lambda: stored(number, addresses[next(turns) % len(addresses)]), 60, "a receipt")
        return time.monotonic() - due

    begun, appends = time.monotonic(), []
    with ThreadPoolExecutor(APPENDS_PER_S) as pool:
        while not stop.wait((due := begun + len(appends) / APPENDS_PER_S) - time.monotonic()):
            appends.append(pool.submit(append, len(appends), due))
    return [one.result() for one in appends]


class Upgrades(ClusterCase):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.dir, 0, self.args)
        self.addCleanup(self.cluster.__exit__)
        self.nodes = [self.cluster.make(Upgradable) for _ in range(3)]
        self.restarts_s = []

    def roll(self, *programs):
        for node, program in zip(self.nodes, programs):
            node.program = program
            begun = time.monotonic()
            self.terminate(node)
            self.restart(node)
            self.restarts_s.append(time.monotonic() - begun)
            self.load.wait_progress(50, f"appends through the {program} program", via=node)

    def wait_version(self, version):
        wait_until(lambda: all(node.version() == version for node in self.nodes), 60, self.cluster.said)

    def test_up_and_down_and_up_again_under_load(self):
        for node in self.nodes:
            node.held_at = RELEASED
        self.begin(self.cluster, pace_s=0.01)
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            timed = pool.submit(append_on_schedule, [node.http_address for node in self.nodes], stop)
            try:
                self.roll("held", "new", "new")
                wait_until(lambda: self.nodes[1].allowed() == {"n1": RELEASED, "n2": NEW, "n3": NEW}, 60,
                           self.cluster.said)
                self.wait_version(RELEASED)
                self.roll("old", "old", "old")
                self.roll("new", "new", "new")
                self.wait_version(NEW)
            finally:
                stop.set()
        took = timed.result()
        self.note(f"{sum(s <= 1 for s in took) / len(took):.2%} of {len(took)} appends within a second, the slowest "
                  f"{max(took):.2f} s; SIGTERM to ready {min(self.restarts_s):.2f} to {max(self.restarts_s):.2f} s")
        for node in self.nodes:
            page = wait_until(lambda: node.ask(path("timed", "/records?from=0&limit=1&consistency=linearizable")), 60,
                              self.cluster.said)
            self.assertEqual(page["end_offset"], len(took))
            self.assertEqual(sorted(Streams(node).values("timed")), list(range(len(took))))
        self.conclude()

    def test_subscriptions_wait_for_version_4_and_then_deliver_older_records(self):
        n1, n2, n3 = self.nodes
        first = OLD if OLD < 4 else 2
        stored = {"jobs/a": [], "jobs/b": []}

        def change(node, program, held_at=first):
            self.assertEqual(node.stop(), 0, node.output())
            node.program, node.held_at = program, held_at
            node.start()

        def append_through(node):
            values = {stream: [len(known)] for stream, known in stored.items()}
            key = {"Idempotency-Key": f"k{len(stored['jobs/a'])}"}
            body = {"appends": [{"stream": name, "records": [{"value": value}]} for name, [value] in values.items()]}
            wait_until(lambda: Streams(node).call("POST", "/v1/append", body, **key).status == 201, 60,
                       self.cluster.said)
            for stream, known in stored.items():
                known += values[stream]

        def assert_refused(version, *nodes):
            self.wait_version(version)
            ack = {"acks": [{"lease": "x"}]}
            for node, (method, target, body) in itertools.product(nodes, [
                    ("PUT", "/v1/subscriptions/work", {"prefix": "jobs/"}),
                    ("PATCH", "/v1/subscriptions/work", {"paused": True}),
                    ("DELETE", "/v1/subscriptions/work", None),
                    ("POST", "/v1/subscriptions/work/resume", {}),
                    ("POST", "/v1/subscriptions/work/ack", ack),
                    ("POST", "/v1/subscriptions/work/ack",
                     {**ack, "appends": [{"stream": "jobs/a", "records": [{"value": "never"}]}]}),
                    ("PUT", "/v1/log/cursors/view", {"position": 0}),
                    ("DELETE", "/v1/log/cursors/view", None)]):
                problem = Streams(node).call(method, target, body, 501)
                self.assertEqual((problem["code"], problem["outcome"]), ("unsupported", "rejected"))
                self.assertIn(f"needs cluster version 4, but the cluster has version {version}", problem["detail"])

        for node in self.nodes:
            node.held_at = first
        self.cluster.start()
        append_through(n1)
        change(n1, "new")
        change(n2, "new")
        assert_refused(first, n1, n2)
        append_through(n3)
        change(n1, "old")  # it opens and applies all that the new programs have written
        append_through(n1)
        change(n1, "new")
        change(n3, "held", 3)
        assert_refused(3, *self.nodes)
        append_through(n2)
        change(n3, "new")
        self.wait_version(NEW)
        append_through(n3)
        Subscription(n1).create(prefix="jobs/")
        Subscription(n2).wait_for(lag_records=sum(map(len, stored.values())))
        self.assertEqual(Subscription(n2).drain(), stored)
        Streams(n3).call("PUT", "/v1/log/cursors/view", {"position": 0, "prefix": "jobs/a"}, 200)
        page = Streams(n1).get("/v1/log/records?from=cursor:view&consistency=linearizable")
        self.assertEqual([record["value"] for record in page["records"]], stored["jobs/a"])
        self.assert_nobody_crashed(self.nodes)

    def test_kafka_clients_wait_for_version_5_and_then_read_older_records(self):
        if not shutil.which("kcat"):
            self.skipTest("no kcat: run scripts/test")
        first = min(OLD, 4)
        n1, n2, n3 = self.nodes
        for node in self.nodes:
            node.held_at = first
        ports = {node: (node.host, free_ports(node.host, 1)[0]) for node in self.nodes}
        named = {node.node_id: ["%s:%d" % address] for node, address in ports.items()}

        def upgrade(node):
            self.assertEqual(node.stop(), 0, node.output())
            node.program, node.args = "new", [*node.args, "--kafka", *named[node.node_id]]
            node.start()

        def addresses_at(node):
            return {one["id"]: one["kafka"] for one in (node.ask("/v1/cluster") or {}).get("members", [])}

        def stored():
            page = wait_until(lambda: n2.ask(path("orders", "/records?from=0&consistency=linearizable")), 60,
                              self.cluster.said)
            return [record["value"] for record in page["records"]]

        self.cluster.start()
        Streams(n1).append("orders", ["old"])
        upgrade(n2)
        upgrade(n3)
        # An old leader ignores the addresses, and the others have no reason to tell its successor.
        wait_until(lambda: self.cluster.command("cluster", "transfer-leader", "n1").returncode == 0, 60,
                   self.cluster.said)
        producer = self.enterContext(subprocess.Popen(
            ["kcat", "-P", "-b", *named["n2"], "-t", "orders", "-X", "enable.idempotence=true"], stdin=subprocess.PIPE))
        self.addCleanup(producer.kill)
        producer.stdin.write(b'["waited"]\n')
        producer.stdin.close()
        for node in (n2, n3):
            with wire.Connection(ports[node]) as kafka:
                self.assertEqual([(one.error, one.leader) for one in kafka.describe("orders").partitions],
                                 [(wire.Error.LEADER_NOT_AVAILABLE, -1)])
                self.assertEqual(kafka.produce("orders", batch(b"never")), (wire.Error.NOT_LEADER_OR_FOLLOWER, -1))
                self.assertNotEqual(kafka.create("never", 2), wire.Error.NONE)
                self.assertNotEqual(kafka.commit("orders", 1, group="never"), wire.Error.NONE)
        self.assertEqual((stored(), producer.poll()), ([["old"]], None))
        self.wait_version(first)

        upgrade(n1)
        self.wait_version(NEW)
        wait_until(lambda: all(addresses_at(node) == named for node in self.nodes), 60, self.cluster.said)
        self.assertEqual(producer.wait(120), 0)
        self.assertEqual(stored(), [["old"], ["waited"]])
        for address in ports.values():
            with wire.Connection(address) as kafka:
                self.assertEqual(kafka.values("orders"), [b'["old"]', b'["waited"]'])
        self.assert_nobody_crashed(self.nodes)

    @long
    def test_a_bucket_gets_catalogs_at_version_7_and_keeps_all_records(self):
        if RELEASED < 6:
            self.skipTest("the old programs cannot use a bucket")
        target, kept = MinioTarget(self), []
        for node in self.nodes:
            node.held_at, node.env = 6, target.env
            node.args = [*SMALL, *STEADY_LEADER, "--history-target", target.name, "--erase-within-ms", "6s"]

        def lead_and_rewrite(node):
            """As the leader, it uploads a pack, and replaces that of its predecessor."""
            wait_until(lambda: self.cluster.command("cluster", "transfer-leader", node.node_id).returncode == 0, 60,
                       self.cluster.said)
            api, packs = Streams(node), target.packs()
            api.call("DELETE", path("brief"), status=204 if kept else 404)
            kept.extend(f"{number:500}" for number in range(len(kept), len(kept) + 100))
            end = store(node, {"kept": kept[-100:], "brief": [0]})
            wait_moved(self.nodes, end)
            wait_until(lambda: api.get("/v1/log")["erased_to"] >= end, 90, self.cluster.said)
            self.assertEqual(bool(packs - target.packs()), bool(packs))
            for reader in self.nodes:
                self.assertEqual(Streams(reader).log_by_stream(), {"kept": kept, "brief": [0]})

        n1, n2, n3 = self.cluster.start()
        lead_and_rewrite(n1)
        for node, program in ((n1, "new"), (n1, "old"), (n1, "new"), (n2, "new"), (n3, "new")):
            self.assertEqual(target.catalogs(), set())
            self.assertEqual(node.stop(), 0, node.output())
            node.program = program
            node.start()
            self.wait_version(NEW if node is n3 else 6)
            lead_and_rewrite(n2 if node is n3 else node)  # n2 leads while the version rises
        catalogs = target.catalogs()
        self.assertTrue(catalogs)
        lead_and_rewrite(n3)
        wait_until(lambda: not catalogs & target.catalogs(), 90, self.cluster.said)
        wait_history(n3.wait_idle(), **HEALTHY, trash=0, packs=lambda count: count == len(target.packs()))
        self.assert_nobody_crashed(self.nodes)
        for node in self.nodes:
            self.assertEqual(node.stop(), 0, node.output())
            verified = cairn("verify", node.directory, "--history-target", target.name, env=target.env)
            self.assertEqual(verified.returncode, 0, verified)

    @long
    def test_a_topic_with_the_policy_compact_stays_dense_until_it_opts_in(self):
        if RELEASED < 5:
            self.skipTest("the old programs have no Kafka port")
        policy = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}
        ports = {node: (node.host, free_ports(node.host, 1)[0]) for node in self.nodes}
        first, sent = min(OLD, 8), {"old": [], "new": []}
        for node in self.nodes:
            node.held_at, node.args = first, [*STEADY_LEADER, "--kafka", "%s:%d" % ports[node]]

        def produce(topic):
            def is_stored():
                with wire.Connection(ports[self.cluster.wait_leader()]) as kafka:
                    kafka.create(topic, 1, policy)
                    return kafka.produce(topic, records)[0] == wire.Error.NONE
            number = len(sent[topic])
            records = batch(Record(b"v%d" % number, b"key"), producer=1 << 62, epoch=0, sequence=number)
            wait_until(is_stored, 60, self.cluster.said)
            sent[topic].append(f"v{number}")

        def wait_compacted(topic):
            wait_until(lambda: (n1.ask(path(topic)) or {}).get("compacted_offset") == len(sent[topic]), 90,
                       self.cluster.said)
            self.assertEqual([Streams(node).values(topic) for node in self.nodes], [sent[topic][-1:]] * 3)

        n1, n2, n3 = self.cluster.start()
        produce("old")
        for node, program in ((n1, "new"), (n1, "old"), (n1, "new"), (n2, "new"), (n3, "new")):
            self.assertEqual(node.stop(), 0, node.output())
            node.program = program
            node.start()
            self.wait_version(NEW if node is n3 else first)
            produce("old")
            if program == "new" and node is not n3:
                Streams(node).call("PATCH", path("old"), {"compact": True}, 501)
        produce("new")
        produce("new")
        wait_compacted("new")  # its round would have taken the older topic too
        self.assertEqual([Streams(node).values("old") for node in self.nodes], [sent["old"]] * 3)
        Streams(n2).call("PATCH", path("old"), {"compact": True, "compact_within_ms": 1000}, 200)
        wait_compacted("old")
        self.assert_nobody_crashed(self.nodes)

    @long
    def test_transactions_rounds_and_backups_go_on_while_programs_differ(self):
        if RELEASED < 9:
            self.skipTest("the old programs have no transactions")
        ports = {node: (node.host, free_ports(node.host, 1)[0]) for node in self.nodes}
        cap, paid = "transaction_timeout_max_ms", []
        producer = Transactor(None, "teller")

        def run(node, program):
            node.program, node.args = program, [*STEADY_LEADER, "--kafka", "%s:%d" % ports[node]]
            node.args += ["--transaction-timeout-max-ms", "1h"] * (program == "new")

        def lead(node):
            wait_until(lambda: self.cluster.command("cluster", "transfer-leader", node.node_id).returncode == 0, 60,
                       self.cluster.said)
            producer.kafka = self.enterContext(wire.Connection(ports[node]))
            producer.kafka.wait_coordinating()

        def ok(*errors):
            self.assertEqual(set(errors), {wire.Error.NONE})

        def check(node):
            wait_until(lambda: (now := node.ask(path("table", "?consistency=linearizable"))) and
                       now["compacted_offset"] == now["next_offset"], 90, self.cluster.said)
            self.assertEqual([Streams(node).values(name) for name in ("paid", "table")], [paid, paid[-1:]])

        for node in self.nodes:
            run(node, "old")
        n1, n2, n3 = self.cluster.start()
        lead(n1)
        policy = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}
        ok(producer.kafka.create("paid"), producer.kafka.create("table", 1, policy), producer.init())
        for node, program in ((n1, "new"), (n2, "new"), (n1, "old"), (n1, "new"), (n3, "new")):
            paid.append(f"v{len(paid)}")
            ok(producer.write("paid", paid[-1].encode()))
            self.assertEqual(node.stop(), 0, node.output())
            run(node, program)
            lead(node.start())
            self.wait_version(NEW if node is n3 else OLD)
            ok(producer.write("table", Record(paid[-1].encode(), b"key")), producer.commit())
            ok(producer.write("paid", b"no"), producer.write("table", Record(b"no", b"key")), producer.abort())
            for one in self.nodes:
                check(one)
            self.cluster.command("backup", self.dir / "backups", check=True)
            if program == "new" and OLD < 11:
                Streams(node).call("PATCH", "/v1/settings", {cap: None}, 200 if node is n3 else 501)
        wait_until(lambda: Streams(n1).get("/v1/settings")["settings"][cap]["value"] == 3_600_000, 60,
                   self.cluster.said)
        self.assert_nobody_crashed(self.nodes)
        with Member(self.dir / "restored", "n1") as node:
            cairn("-s", node.start().url, "restore", self.dir / "backups", check=True)
            check(node)

    def test_undo_conditions_and_counted_retention_begin_at_version_12(self):
        if RELEASED < 9:
            self.skipTest("the old programs have no compaction")
        for node in self.nodes:
            node.held_at, node.args = min(OLD, 11), [*STEADY_LEADER]
        n1, n2, n3 = self.nodes
        n3.program = n2.program = "new"
        self.cluster.start()
        wait_until(lambda: self.cluster.command("cluster", "transfer-leader", "n3").returncode == 0, 60,
                   self.cluster.said)
        api = Streams(n3)

        def put(keys, kept):
            for key in keys:
                api.append("table", key, Cairn_Key=key)
            for reader in map(Streams, self.nodes):
                wait_until(lambda one=reader: one.values("table") == list(kept), 60, f"only {kept}")

        api.call("PUT", path("table"), {"compact": True, "retention_records": 3}, 201)
        put("abcc", "bcc")  # all members follow the old rule
        api.append_many({"early": [1], "late": [2]})
        api.call("DELETE", path("early"), status=204)
        own = api.get(path("late"))["stream_id"]
        api.append("late", 3, 501, Cairn_Expected_Stream_Id=str(own))

        self.assertEqual(n1.stop(), 0, n1.output())
        n1.program = "new"
        n1.start()
        self.wait_version(NEW)
        api.call("DELETE", path("late"), status=412, Cairn_Expected_Offset="0")
        api.call("DELETE", path("late"), status=204, Cairn_Expected_Stream_Id=str(own))
        put("cc", "bcccc")
        put("de", "ccccde")
        listed = Streams(n1).get("/v1/removals?consistency=linearizable")["removals"]
        self.assertEqual([one["stream"] for one in listed], ["late"])
        undone = cairn("-s", n1.url, "undo", "late")
        self.assertEqual(undone.returncode, 0, undone)
        self.assertEqual(Streams(n2).values("late"), [2])
        self.assert_nobody_crashed(self.nodes)

    def test_an_absent_member_holds_the_version(self):
        n1, n2, n3 = self.nodes
        n2.program = n3.program = "new"
        self.begin(self.cluster, pace_s=0.01)
        self.terminate(n3)  # it has allowed the new version, but returns without it
        self.roll("new")
        self.assertEqual(n1.allowed()["n3"], None)
        n3.program = "old"
        self.restart(n3)
        self.load.wait_progress(5, "appends through the old program", via=n3)
        self.wait_version(OLD)

    def test_old_programs_are_refused_after_the_version_has_risen(self):
        n1, n2, n3 = self.nodes
        n2.program = "new"
        self.cluster.start()
        n3.stop()
        shutil.copytree(n3.directory, self.dir / "before")
        n1.stop()
        n1.program = n3.program = "new"
        n1.spawn()
        n3.start()
        n1.wait_ready()
        self.wait_version(NEW)
        self.assertIn(f"cluster version {NEW}\n", self.cluster.command("cluster", "version").stdout.decode())
        n2.wait_metric("cairn_cluster_version", NEW)

        joiner = self.cluster.make(Upgradable).spawn()
        self.assertEqual(joiner.wait(60), 2)
        self.assertIn(f"version {NEW}", joiner.output())
        self.assertNotIn("n4", self.cluster.members())

        n3.stop()
        n3.program = "old"
        files = contents_of(n3.directory)
        self.assertEqual(n3.spawn().wait(60), 1)
        self.assertIn("version" if OLD == 1 else f"has cluster version {NEW}", n3.output())
        self.assertEqual(contents_of(n3.directory), files)

        # This directory missed the version change, so only the other members can refuse it.
        n3.directory = self.dir / "before"
        n3.spawn()
        wait_until(lambda: f"version {NEW}" in n3.output(), 60, self.cluster.said)
        wait_until(lambda: n2.allowed().get("n3", 0) is None, 60, self.cluster.said)
        self.assertTrue(n3.alive())


if __name__ == "__main__":
    main()
