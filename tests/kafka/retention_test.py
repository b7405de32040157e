"""The cluster's retention spares topics with cleanup.policy=compact. Imported records keep their age."""

from harness.kafka.clients import LIMIT_S, Rdkafka, results
from harness.kafka.moving import MoveCase, now_ms

from confluent_kafka.admin import ConfigResource, NewPartitions
from harness.backups import BackupCase
from harness.case import main, wait_until
from harness.kafka.batch import Record
from harness.kafka.brokers import ANY_PORT
from harness.node import address_of, cairn
from harness.streams import Streams, path
from harness.subscriptions import Subscription

AT_ONCE = ("--retention-ms", "1", "--segment-ms", "100", "--retention-check-ms", "100")
KEPT = {"settings": ["v"], "settings~1": ["v"]}


class Spared(BackupCase):
    def broker(self, *args):
        self.api = self.cluster(*ANY_PORT, *AT_ONCE, *args)
        self.rd = Rdkafka(self, "%s:%d" % address_of(self.node.ports, "kafka"), log_level=0)

    def expire_all(self):
        end = self.api.append("other", 0)["position"]
        wait_until(lambda: self.api.append("other", 0) and self.api.get("/v1/log")["first_position"] > end,
                   LIMIT_S, "expiry")

    def populate(self):
        self.rd.create("settings", 1, {"cleanup.policy": "compact"})
        self.rd.create("sessions", 1, {"cleanup.policy": "compact,delete"})
        results(self.rd.admin.create_partitions([NewPartitions("settings", 2)]))
        self.rd.produce("settings", [{"key": b"k", "value": b"v", "partition": number} for number in (0, 1)])
        self.rd.produce("sessions", [{"key": b"k", "value": b"v"}])

    def assert_kept(self):
        self.assertEqual({one["stream"]: [one["value"]] for one in self.api.log("se")}, KEPT)

    def test_the_only_record_of_a_key_stays_for_all_readers_and_after_a_restore(self):
        self.broker("--max-cluster-version", "8")
        self.populate()
        self.expire_all()
        self.assert_kept()
        self.assertEqual(Subscription(self.node).create(prefix="se", **{"from": "earliest"}).drain(), KEPT)
        said = " ".join(cairn("doctor", env=self.env).stdout.decode().split())
        size = sum(self.api.get(path(name))["bytes"] for name in KEPT)
        self.assertRegex(said, rf"'settings'.*not compacted.* {size} ")
        self.assertRegex(said, "'sessions'.*not compacted")
        self.cairn("backup", self.target, "--prefix", "se")

        self.broker()
        self.cairn("restore", self.target)
        self.expire_all()
        self.assert_kept()
        self.assertFalse(self.api.get(path("settings"))["settings"]["compact"])
        self.api.call("PATCH", path("sessions"), {"compact": True}, 200)
        said = cairn("doctor", env=self.env).stdout.decode()
        self.assertEqual(("'settings'" in said, "sessions" in said), (True, False))
        for policy in ("delete", "compact"):
            results(self.rd.admin.alter_configs([ConfigResource("topic", "settings", {"cleanup.policy": policy})]))
            self.assertEqual(self.api.log("se"), [])

    def test_it_stays_in_the_bucket(self):
        self.broker("--history-target", str(self.dir / "bucket"), "--history-after-ms", "1s")
        self.populate()
        end = self.api.log("settings")[-1]["position"]
        wait_until(lambda: self.api.get("/v1/log")["history"]["local_from"] > end, LIMIT_S, "an upload")
        self.expire_all()
        wait_until(lambda: (log := self.api.get("/v1/log"))["first_position"] == log["next_position"], LIMIT_S, "rest")
        self.node.wait_idle()
        self.node.kill()
        self.api = self.start()
        self.assert_kept()


class Imported(MoveCase):
    def test_the_first_records_expire_and_the_rest_is_read_and_backed_up(self):
        self.kafka.create("t")
        self.kafka.put("t", Record(b"0", time=now_ms() - 7_200_000), 1)
        self.move_in("--finish")
        self.cairn.configure("t", {"retention.ms": "3600000"})
        wait_until(lambda: self.cairn.bounds("t") == [1, 2], LIMIT_S, "expiry")
        self.assertEqual(self.cairn.numbers("t"), [1])
        self.command("backup", self.dir / "backup")

    def test_a_restore_to_a_time_before_the_import_has_none_of_it(self):
        api = Streams(self.node)
        api.append("own", 0)
        self.command("backup", self.dir / "backup")
        self.kafka.create("t", 2)
        self.kafka.put("t", 0, partition=1)
        before = now_ms()
        wait_until(lambda: now_ms() > before + 500, LIMIT_S, "a later time on the node's clock too")
        self.move_in("--finish")
        self.command("backup", self.dir / "backup")
        self.cairn.delete("t")
        self.command("streams", "delete", "own", "--yes")
        self.command("restore", self.dir / "backup", "--time", str(before))
        self.assertEqual([each["stream"] for each in api.get("/v1/streams")["streams"]], ["default", "own"])


if __name__ == "__main__":
    main()
