#!/usr/bin/env python3
"""A standby has everything, votes only when it is told to, and does not harm the first site."""

import os
import re
import shutil
from pathlib import Path

from harness import mounts
from harness.case import Case, long, main, wait_until
from harness.cluster import Member
from harness.faults.space import ballast
from harness.kafka.batch import TRANSACTIONAL, batch
from harness.kafka.brokers import BrokerCluster
from harness.kafka.transactions import ADD_PARTITIONS, Transactor, partitions_of
from harness.kafka.wire import FIND_COORDINATOR, METADATA, PRODUCE, Connection, Error
from harness.node import STEADY_LEADER, Node, cairn, recover
from harness.shim import Shim
from harness.streams import Streams, path
from harness.subscriptions import Subscription
from harness.uploads import PATIENCE_S, SMALL, DirectoryTarget, store, wait_history, wait_moved, wait_trouble

LAG = 'cairn_standby_lag_seconds{log="default",peer="%s"}'


class Standby(Case):
    def start(self, voters, *args):
        self.cluster = self.enterContext(BrokerCluster(self.dir, voters, [*STEADY_LEADER, *args])).start()
        return self.cluster.wait_leader()

    def wait(self, condition):
        return wait_until(condition, 2 * PATIENCE_S, self.cluster.said)

    def in_sync(self, node):
        node.wait_listening()
        self.wait(lambda: node.ask("/readyz?check=in-sync"))
        return node

    def add_standby(self):
        return self.in_sync(self.cluster.make_standby().spawn())

    def replica(self, node):
        replicas = Streams(self.cluster.wait_leader()).get("/v1/log")["replicas"]
        return next(one for one in replicas if one["node"] == node.node_id)

    def recover(self, far, *flags, takes_over=True):
        recover(far, *flags)
        far.start()
        if takes_over:
            cairn("-s", far.url, "history", "takeover", "--yes", check=True)

    def abort_ranges(self, kafka, thousands=501):
        """The limit is a million."""
        producer, indexes = Transactor(kafka, "fickle"), range(1000)
        self.assertEqual((kafka.create("wide", len(indexes)), producer.init()), (Error.NONE, Error.NONE))
        for number in range(1 + thousands):
            if number == 900:  # a round must have had time to free some
                self.wait(lambda: self.cluster["n1"].metric("cairn_aborted_ranges") < 500_000)
            kafka.call(ADD_PARTITIONS[3], topics=partitions_of("wide", *indexes), **producer.identity)
            data = batch(b"kept" if number == 0 else b"aborted", attributes=TRANSACTIONAL, producer=producer.id,
                         epoch=producer.epoch, sequence=number)
            answer = kafka.call(PRODUCE, transaction="fickle", topics=[
                {"name": "wide", "partitions": [{"index": index, "records": data} for index in indexes]}])
            self.assertEqual({one.error for one in answer.topics[0].partitions}, {Error.NONE}, number)
            self.assertEqual(producer.commit() if number == 0 else producer.abort(), Error.NONE)

    def printed(self, *words):
        return cairn("-s", self.cluster.wait_leader().url, *words, text=True).stdout

    def test_it_stays_a_learner_under_every_leader_until_it_loses_the_flag(self):
        first = self.start(1)
        far = self.add_standby()
        Streams(far).append("orders", 1)
        second = self.cluster.make().start()  # has never heard the standby announce itself
        self.cluster.wait_voters(["n1", "n3"])
        self.assertIn("--standby", Streams(first).call("POST", "/v1/log/leader", {"node": "n2"}, 400)["detail"])
        self.assertEqual([one["standby"] for one in self.cluster.members().values()], [False, True, False])
        # SWIM may suspect it for a moment, if a busy machine answers a probe late.
        self.wait(lambda: re.search("n2 +alive +standby", self.printed("cluster", "members")))
        self.assertRegex(self.printed("console", "-c", "raft"), r"n2 +standby +replicate .*\(")
        self.assertIn("n2 is a standby", self.printed("doctor"))
        with Connection(first.kafka_address) as kafka:
            self.assertEqual([one.id for one in kafka.call(METADATA).brokers], [1, 3])

        far.kill()
        self.wait(lambda: not any(node.ask("/v1/cluster")["members"][1]["linked"] for node in (first, second)))
        Streams(second).append("orders", 2)
        first.wait_metric(LAG % "n2", lambda seconds: seconds > 0.5)
        Streams(first).call("POST", "/v1/log/leader", {"node": "n3"}, 200)
        second.wait_metric(LAG % "n2", lambda seconds: seconds > 0.5)
        self.assertEqual(Streams(self.in_sync(far.spawn())).values("orders"), [1, 2])
        self.wait(lambda: self.replica(far)["lag_ms"] == 0)
        self.cluster.make().start()  # learners are promoted in their order
        self.cluster.wait_voters(["n1", "n3", "n4"])
        self.assertEqual((self.replica(far)["role"], self.replica(far)["standby"]), ("learner", True))

        far.stop()
        far.args.remove("--standby")
        far.start()
        self.cluster.wait_voters(self.cluster.nodes)
        far.stop()
        far.args += ["--standby", "--zone", "west"]
        far.start()
        self.wait(lambda: "--standby is ignored" in far.output() and self.cluster.members()["n2"]["zone"] == "west")
        self.assertEqual((self.replica(far)["role"], self.replica(far)["standby"]), ("voter", False))

    def test_it_joins_only_once_no_leader_can_overlook_the_flag(self):
        self.cluster = self.enterContext(BrokerCluster(self.dir, 0))
        old, new = self.cluster.make(Member), self.cluster.make(Member)
        if release := os.environ.get("CAIRN_OLD_BIN_DIR"):
            old.cairnd = Path(release, "cairnd")
        else:
            old.args += ["--max-cluster-version", "12"]
        self.cluster.start()
        far = self.cluster.make_standby()
        for asked in (old, new):
            far.kill()
            far.join = [asked.peer]
            far.spawn().wait_listening()
            self.wait(lambda: "needs cluster version 13" in Streams(far).get("/readyz", 503)["detail"])
            self.assertEqual(list(self.cluster.members()), ["n1", "n2"])
        old.stop()
        old.cairnd, old.args = new.cairnd, new.args
        old.start()
        self.assertTrue(self.replica(self.in_sync(far))["standby"])
        with Connection(far.kafka_address) as kafka:  # no voter has a Kafka port
            self.assertEqual(kafka.call(FIND_COORDINATOR, key="group").error, Error.COORDINATOR_NOT_AVAILABLE)

    def test_the_doctor_promises_no_election_if_only_it_is_left(self):
        first = self.start(1)
        far = self.add_standby()
        first.kill()
        self.wait(lambda: "none of them answers" in " ".join(cairn("-s", far.url, "doctor", text=True).stdout.split()))

    def test_without_an_address_to_join_it_creates_no_cluster(self):
        first = self.start(1)
        far = self.cluster.make_standby()
        far.spawn([word for word in far.command() if word not in ("--join", first.peer)]).wait_listening()
        Streams(first).call("POST", "/v1/cluster/members?timeout_ms=25000", {"id": "n2", "peer": far.peer})
        self.assertTrue(self.replica(self.in_sync(far))["standby"])

    def test_nodes_that_wait_to_join_are_not_told_to_create_a_cluster(self):
        first = self.start(1)
        waiting, far = self.cluster.make_standby(), self.cluster.make_standby()
        first.pause()
        waiting.spawn().wait_listening()
        far.join = [waiting.peer]
        far.spawn()
        advice = self.wait(lambda: re.search("neither node.*\n", far.output()))[0]
        self.assertNotIn("--bootstrap", advice)
        self.assertIn("--join", advice)

    def test_its_full_disk_ends_no_undo(self):
        first = self.start(1, "--segment-bytes", "1MiB")
        api = Streams(first)
        disk = self.enterContext(mounts.tmpfs(self.dir / "small", 64))
        self.cluster.place = lambda node_id: disk / node_id
        far = self.enterContext(self.add_standby())
        store(first, {"orders": [1, 2]})
        api.call("DELETE", path("orders"), status=204)
        with ballast(self.in_sync(far), 0):
            store(first, {"filling": [os.urandom(250_000).hex() for _ in range(16)]})
            self.wait(lambda: self.replica(far)["lag_ms"] > 2500)  # members report every second
            undone = cairn("-s", first.url, "undo", "orders")
            self.assertEqual(undone.returncode, 0, undone.stderr)
        self.assertEqual(Streams(self.in_sync(far)).values("orders"), [1, 2])

    @long
    def test_the_first_site_goes_on_without_it_and_returns_after_a_recovery(self):
        target = DirectoryTarget(self.dir / "bucket")
        first = self.start(1, *SMALL, "--history-target", target.name, "--erase-within-ms", "3s")
        far, api = self.add_standby(), Streams(first)
        receipt = api.append("orders", "old", Idempotency_Key="once")
        api.call("PUT", path("orders", "/cursors/mailer"), {"offset": 1})
        wait_moved(self.cluster, store(first, {"users": ["ada"]}))
        far.stop()
        wait_moved([first], store(first, {"orders": ["lost"]}))
        first.kill()
        self.recover(far)
        self.assertEqual(Streams(far).append("orders", "old", Idempotency_Key="once")["position"], receipt["position"])
        wait_moved([far], store(far, {"orders": ["new"]}))

        api = Streams(first.start())
        for stream in ("orders", "users"):
            api.call("DELETE", path(stream), status=204)
        self.assertFalse(wait_trouble(first, "cannot use the bucket")["writes"])
        delay = 'cairn_erasure_delay_seconds{log="default"}'
        late_s = first.metric(delay) + 6  # two deadlines
        first.wait_metric(delay, lambda seconds: seconds > late_s)
        wait_history(far, writes=True, missing=0)
        far.stop()
        api = Streams(far.start())
        self.assertEqual(api.log_by_stream(), {"orders": ["old", "new"], "users": ["ada"]})
        self.assertEqual(api.values("orders", "cursor:mailer"), ["new"])

    def test_a_first_site_that_returns_before_the_takeover_deletes_no_pack(self):
        target = DirectoryTarget(self.dir / "bucket")
        first = self.start(1, *SMALL, "--history-target", target.name, "--undo-ms", "0")
        far = self.add_standby()
        wait_moved(self.cluster, store(first, {"orders": ["old"]}))
        packs = target.packs()
        first.kill()
        far.stop()
        self.recover(far, takes_over=False)

        api = Streams(first.start())
        api.call("PATCH", "/v1/settings", {"erase_within_ms": 3000}, status=200)
        api.call("DELETE", path("orders"), status=204)
        wait_trouble(first, "a standby has not answered")
        self.assertLessEqual(packs, target.packs())
        first.stop()
        cairn("-s", far.url, "history", "takeover", "--yes", check=True)
        far.stop()
        self.assertEqual(Streams(far.start()).values("orders"), ["old"])

    def fail_over(self, *flags):
        """Returns the first site, which is down, and the recovered standby."""
        first = self.start(1)
        far = self.add_standby()
        Streams(far).append("orders", "old")
        first.kill()
        far.stop()
        self.recover(far, *flags, takes_over=False)
        return first, far

    def test_a_first_site_that_returns_after_a_failover_takes_no_write(self):
        first, far = self.fail_over("--replace")
        first.spawn().wait_listening()
        Streams(first).append("orders", "forked", 503)
        self.wait((first.directory / "retired").exists)
        Streams(first).append("orders", "forked", 503)
        Streams(far).append("orders", "new")
        self.assertEqual(Streams(far).values("orders"), ["old", "new"])
        self.assertEqual(cairn("-s", first.url, "read", "--stream", "orders", "--format", "raw").stdout, b'"old"\n')

    def fail_over_during_a_sync(self, *args):
        """Kills both sites while jobs arrive and run. Returns the recovery's output, and the keys before and after."""
        def take_keys(work):
            return {(lease["stream_id"], one["offset"]) for lease in work.pull(leases=1000) for one in lease["records"]}

        first, shim = self.start(3, *args), Shim(self.dir)
        far = self.cluster.make_standby()
        far.env.update(shim.env)
        self.in_sync(far.spawn())
        api, work = Streams(first), Subscription(first).create(stream="jobs", order="none")
        Streams(far).append("jobs", 0)
        work.wait_for(lag_records=1)
        self.assertEqual(Streams(far).values("jobs"), [0])
        shim.say("hold .store 1")
        for _ in range(10):
            api.append_many({"jobs": list(range(5))})
        self.wait(shim.calls)
        before = take_keys(work)
        self.assertEqual(len(before), 51)
        for node in self.cluster:
            node.kill()
        shim.say("ok")
        said = recover(far, "--replace")
        after = take_keys(Subscription(far.start(), "again").create(stream="jobs", order="none"))
        self.assertEqual(len(after), len(Streams(far).values("jobs")))
        return said, before, after

    def test_a_failover_under_load_keeps_the_keys_of_all_jobs(self):
        said, before, after = self.fail_over_during_a_sync()
        self.assertEqual(after - before, set())
        self.assertNotIn("can change idempotency keys", said)

    def test_below_version_19_a_failover_warns_of_changed_keys(self):
        said, before, after = self.fail_over_during_a_sync("--max-cluster-version", "18")
        self.assertTrue(after - before)
        self.assertIn("can change idempotency keys", said)

    def test_it_learns_of_its_removal(self):
        first = self.start(1)
        far = self.add_standby()
        cairn("-s", first.url, "cluster", "remove", "n2", check=True)
        self.wait((far.directory / "retired").exists)

    def test_a_first_site_goes_on_beside_a_drill(self):
        first, far = self.fail_over()
        first.start()
        self.wait(lambda: "another cluster" in " ".join(cairn("-s", first.url, "doctor", text=True).stdout.split()))
        Streams(first).append("orders", "real")
        Streams(far).append("orders", "drill")
        self.assertEqual([Streams(node).values("orders") for node in (first, far)], [["old", "real"], ["old", "drill"]])
        self.assertFalse((first.directory / "retired").exists())

    def leave_with_packs(self, far_cairnd=None):
        """The first site goes on alone, and deletes the only stream. Returns both nodes, the bucket and its packs."""
        target = DirectoryTarget(self.dir / "bucket")
        flags = [*SMALL, "--history-target", target.name, "--undo-ms", "0", "--erase-within-ms", "3s"]
        first = self.start(1, *flags, *(["--max-cluster-version", "14"] if far_cairnd else []))
        far = self.cluster.make_standby()
        far.cairnd = far_cairnd or far.cairnd
        self.in_sync(far.spawn())
        wait_moved(self.cluster, store(first, {"orders": ["old"]}))
        packs = target.packs()
        far.stop()
        Streams(first).call("DELETE", path("orders"), status=204)
        wait_history(first, trouble=lambda text: "n2" in (text or "") or not packs <= target.packs())
        self.assertLessEqual(packs, target.packs())
        self.assertIn("the bucket grows", " ".join(self.printed("doctor").split()))
        return first, far, target, packs

    def test_a_first_site_that_was_only_cut_off_deletes_no_pack_and_beats_the_takeover(self):
        first, far, target, packs = self.leave_with_packs()
        self.recover(far, takes_over=False)
        refused = cairn("-s", far.url, "history", "takeover", "--yes", text=True)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("stop it, or withdraw its bucket key", refused.stderr)
        self.assertLessEqual(packs, target.packs())
        first.stop()
        cairn("-s", far.url, "history", "takeover", "--yes", check=True)
        far.stop()
        self.assertEqual(Streams(far.start()).values("orders"), ["old"])

    def test_old_packs_go_when_it_returns(self):
        release = os.environ.get("CAIRN_OLD_BIN_DIR")
        first, far, target, packs = self.leave_with_packs(release and Path(release, "cairnd"))
        far.start()
        self.wait(lambda: not packs & target.packs())
        wait_history(first, trouble=None)

    @long
    def test_old_packs_go_when_it_is_removed(self):
        first, _, target, packs = self.leave_with_packs()
        cairn("-s", first.url, "cluster", "remove", "n2", check=True)
        self.wait(lambda: not packs & target.packs())
        wait_history(first, trouble=None)

    @long
    def test_aborted_ranges_are_forgotten_while_it_is_away_but_the_bucket_keeps_its_keys(self):
        target = DirectoryTarget(self.dir / "bucket")
        first = self.start(1, "--history-target", target.name, "--history-after-ms", "1s")
        far, api = self.add_standby(), Streams(first)
        kafka = self.enterContext(Connection(first.kafka_address))
        kafka.wait_coordinating()
        api.call("PUT", path("prices"), {"compact": True, "compact_within_ms": 1000}, 201)
        wait_moved(self.cluster, api.append("prices", "old", Cairn_Key="tea")["position"] + 1)
        self.wait(lambda: api.get(path("prices"))["compacted_offset"] == 1)
        far.stop()
        api.append("prices", "new", Cairn_Key="tea")
        api.call("PUT", "/v1/defaults",
                 {"prefix": "many/", "settings": {"compact": True, "compact_within_ms": 1000}}, 200)
        for thousand in range(21):  # more than a command can list
            api.call("POST", "/v1/append", {"appends": [
                {"stream": f"many/{thousand}/{n}", "records": [{"key": "k", "value": 1}]} for n in range(1000)]}, 201)
        self.abort_ranges(kafka, 1010)
        first.wait_metric(LAG % "n2", lambda seconds: seconds > 61)
        self.assertIn("The standby n2 lags", self.printed("doctor"))

        first.stop()
        copies = [shutil.copytree(folder, f"{folder}.copy") for folder in (far.directory, target.folder)]
        with Node(copies[0], "n2", ["--history-target", copies[1], "--history-after-ms", "1s"]) as survivor:
            self.recover(survivor)
            self.assertEqual(Streams(survivor).values("prices"), ["old"])
        first.start()
        self.in_sync(far.spawn())
        self.wait(lambda: (far.ask(path("prices")) or {}).get("compacted_offset") == 2)
        api = Streams(self.in_sync(far))
        [stream] = api.get("/v1/streams?prefix=wide&limit=1")["streams"]
        self.assertEqual((api.values("prices"), api.values(stream["stream"])), (["new"], ["kept"]))


if __name__ == "__main__":
    main()
