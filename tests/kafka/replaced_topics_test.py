#!/usr/bin/env python3
"""With `--replace`, topics keep their ids, and a restore removes the empty topics that clients have asked for."""

import re
import shutil
import subprocess

from harness.backups import cursors
from harness.case import Case, bin_dir, main, wait_until
from harness.kafka.batch import batch, records_of
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.clients import run_kcat
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import FETCH_BY_ID, METADATA, PATIENCE_S, Connection, Error, only
from harness.node import cairn, recover
from harness.relay import before_step, run_relayed
from harness.streams import Streams, path
from harness.subscriptions import Subscription


class TopicCase(Case):
    def setUp(self):
        super().setUp()
        self.count, self.ids = 0, {}

    def use(self, node):
        self.node, self.api = node, Streams(node)
        self.kafka = self.enterContext(Connection(node.kafka_address))
        self.kafka.wait_coordinating()

    def new_cluster(self, *args):
        self.count += 1
        self.use(self.enterContext(Broker(self.dir / f"c{self.count}", args)).start())

    def said(self, *words):
        done = cairn("-s", self.node.url, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr.decode()

    def add(self, topic):
        """Its second partition has one record: its name."""
        self.assertEqual(self.kafka.create(topic, 2), Error.NONE)
        self.assertEqual(self.kafka.produce(topic, batch(topic.encode()), 1), (Error.NONE, 0))
        self.ids[topic] = self.kafka.describe(topic).id

    def move(self):
        self.target = self.dir / f"backup{self.count}"
        self.said("backup", self.target)
        self.new_cluster()

    def restore(self, *flags):
        return self.said("restore", self.target, "--replace", *flags)

    def recover(self, *flags):
        self.node.stop()
        recover(self.node, *flags)
        self.use(self.node.start())

    def fetch(self, topic_id):
        return only(self.kafka.call(FETCH_BY_ID, topics=[{"id": topic_id, "partitions": [{"index": 1}]}]))

    def assert_kept(self):
        """franz-go fetches by the first id that it has learned, for as long as it runs."""
        for topic, topic_id in self.ids.items():
            self.assertEqual(self.kafka.describe(topic).id, topic_id, topic)
            self.assertEqual(self.kafka.call(METADATA, topics=[{"id": topic_id}]).topics[0].name, topic)
            self.assertEqual([one.value for one in records_of(self.fetch(topic_id).records)], [topic.encode()])

    def assert_unknown(self, topic_id):
        self.assertEqual(self.fetch(topic_id).error, Error.UNKNOWN_TOPIC_ID)


class Ids(TopicCase):
    def test_they_survive_recoveries_and_restores_in_a_row(self):
        self.new_cluster()
        for number, flags in enumerate((None, None, [], ["--keep-ids"], None)):
            self.add(f"t{number}")
            if flags is None:
                self.recover("--replace")
            else:
                self.move()
                self.restore(*flags)
            self.assert_kept()

    def test_no_topic_gets_the_id_of_a_lost_or_deleted_one(self):
        self.new_cluster()
        self.add("deleted")
        self.node.stop()
        shutil.copytree(self.node.directory, self.dir / "snapshot")
        self.use(self.node.start())
        self.add("lost")
        old = self.ids.pop("lost"), self.ids["deleted"]
        self.node.stop()
        shutil.rmtree(self.node.directory)
        shutil.move(self.dir / "snapshot", self.node.directory)
        recover(self.node, "--replace")
        self.use(self.node.start())
        self.add("lost")
        self.assert_kept()
        self.said("streams", "delete", "deleted")
        self.add("deleted")
        for topic_id in old:
            self.assert_unknown(topic_id)

    def test_they_survive_a_failover(self):
        cluster = self.enterContext(BrokerCluster(self.dir, 1)).start()
        self.use(cluster["n1"])
        self.add("orders")
        standby = cluster.make()
        standby.args = [*standby.args, "--standby"]
        standby.start().wait_idle()
        self.node.kill()
        self.node = standby
        self.recover("--replace")
        self.assert_kept()

    def test_they_survive_an_accepted_loss_of_the_newest_writes(self):
        self.new_cluster()
        self.add("orders")
        for value in ("kept", "<damaged>", "later", "last"):
            self.api.append("s", value)
        self.node.kill()
        file = max(self.node.directory.rglob("*.store"))
        with file.open("r+b") as opened:
            opened.seek(file.read_bytes().index(b"<damaged>") - 60)
            opened.write(bytes(60))
        command = [bin_dir() / "cairnd", "accept-loss", "--data-dir", self.node.directory, "--replace"]
        preview = subprocess.check_output(command, text=True, stderr=subprocess.STDOUT)
        subprocess.check_output([*command, "--confirm", re.search(r"--confirm (\w+)", preview)[1]])
        self.use(self.node.start())
        self.assert_kept()

    def test_they_survive_an_upgrade_and_a_backup_of_cluster_version_18(self):
        self.new_cluster("--max-cluster-version", "18")
        self.recover("--replace")
        self.add("orders")
        old = self.node
        self.move()
        self.restore()
        self.assert_kept()
        old.stop()
        old.args = old.args[:old.args.index("--max-cluster-version")]
        self.use(old.start())
        wait_until(lambda: b"cluster version 18\n" not in cairn("-s", old.url, "cluster", "version", check=True).stdout,
                   PATIENCE_S, "the cluster version rises")
        self.assert_kept()

    def test_they_change_without_the_flag_and_under_another_name(self):
        self.new_cluster()
        self.add("orders")
        self.recover("--replace")
        old = self.node
        self.move()
        self.said("restore", self.target)
        self.assert_unknown(self.ids["orders"])
        self.new_cluster()
        self.restore("--as", "copy-")
        self.assert_unknown(self.ids["orders"])
        self.node = old
        self.recover()
        self.assert_unknown(self.ids["orders"])


class EmptyTopics(TopicCase):
    def setUp(self):
        """The empty 'orders' of the new cluster has the stored id of the backup's 'first'."""
        super().setUp()
        self.new_cluster()
        self.add("first")
        self.add("orders")
        self.api.append_many({"first": [0], "orders": [0, 1, 2]})
        self.assertEqual(self.kafka.commit("orders", 2, group="g"), Error.NONE)
        self.stream_id = self.api.get(path("orders"))["stream_id"]
        self.move()
        self.assertEqual(run_kcat(self.node.bootstrap, "-L", "-t", "orders").returncode, 0)
        self.api.get(path("orders"))

    def relayed(self, step):
        return run_relayed(self.node, ["restore", self.target, "--replace"], step)

    def assert_restored(self):
        self.assert_kept()
        self.api.get(path("orders", f"/records?from=3&stream_id={self.stream_id}"))
        self.assertEqual(self.kafka.committed("g", "orders"), (Error.NONE, 2))

    def test_a_plain_restore_advises_the_flag(self):
        for is_empty in (True, False):
            said = cairn("-s", self.node.url, "restore", self.target).stderr.decode()
            self.assertEqual(("'orders' already exists" in said, "add --replace" in said), (True, is_empty), said)
            self.api.append("orders", 0)

    def test_they_go_with_their_offsets_members_and_transactions(self):
        empty_id = self.kafka.describe("orders").id
        member, producer = Member(self.kafka, "g"), Transactor(self.kafka, "open")
        self.assertEqual({self.kafka.create("other", 3), member.begin_join()().error, member.send_sync()().error,
                          member.commit("orders", 0), producer.init(), producer.add_group("h"),
                          producer.send_offset("orders", 0, group="h")}, {Error.NONE})
        self.api.call("PUT", path("orders", "/cursors/reader"), {"offset": 0}, 200)
        self.assertRegex(self.restore("--dry-run"), "would remove .*'orders', .*'other'")
        self.api.get(path("other"))
        self.assertRegex(self.restore(), "removes .*'orders', .*'other'")
        self.assertEqual(member.commit("orders", 0), Error.UNKNOWN_MEMBER_ID)
        self.assertNotEqual(producer.commit(), Error.NONE)
        self.node.stop()
        self.use(self.node.start())
        self.assert_restored()
        self.assert_unknown(empty_id)
        self.assertEqual((cursors(self.api, "first"), cursors(self.api, "orders")), ({}, {"g": 2}))
        self.api.get(path("other"), 404)

    def test_a_client_asks_for_them_before_each_step_of_a_resumed_restore(self):
        def ask(_, body):
            for topic in ("orders", "other"):
                self.kafka.describe(topic, create=True)
            return body

        kill = before_step("open")
        for step in (lambda target, body: None if target.endswith("dry_run=false") else ask(target, body),
                     lambda target, body: kill(target, ask(target, body))):
            code, printed = self.relayed(step)
            self.assertLess(code, 0, printed)
            self.api.call("PUT", path("orders"), {}, 503)
            self.assertNotEqual(self.kafka.committed("g", "orders")[0], Error.NONE)
        self.node.kill()
        self.use(self.node.start())
        code, printed = self.relayed(ask)
        self.assertEqual(code, 0, printed)
        self.assert_restored()
        self.api.get(path("other"))

    def test_a_record_that_arrives_just_before_the_removal_stops_the_restore(self):
        def produce(target, body):
            if target.startswith("/v1/restore/break"):
                self.kafka.produce("orders", batch(b"raced"))
            return body

        code, printed = self.relayed(produce)
        self.assertEqual((code, "has had a record" in printed), (1, True), printed)
        self.assertEqual(self.kafka.values("orders"), [b"raced"])

    def test_a_record_that_arrives_after_the_removal_stays_and_takes_no_id(self):
        code, printed = self.relayed(before_step("open", lambda: self.api.append("other", "raced")))
        self.assertEqual(code, 0, printed)
        self.assert_restored()
        self.assertEqual(self.api.values("other"), ["raced"])

    def test_a_backup_that_has_them_gives_no_restored_stream_their_names(self):
        chain = self.dir / "chain"
        self.said("backup", chain)
        self.restore()
        position = self.api.append("orders", 3)["position"]
        self.said("backup", chain)
        self.new_cluster()
        self.said("restore", chain, "--before-position", position)
        self.assertEqual((self.api.values("first"), self.api.values("orders")), ([0], [0, 1, 2]))


class EmptyBackup(TopicCase):
    def test_nobody_waits_after_its_restore(self):
        self.new_cluster()
        for flags in ([], ["--keep-ids"]):
            self.move()
            self.restore(*flags)
            Subscription(self.node, f"s{self.count}").create(prefix="")
            self.assertEqual(self.kafka.create(f"t{self.count}"), Error.NONE)


if __name__ == "__main__":
    main()
