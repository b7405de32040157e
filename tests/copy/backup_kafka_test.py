"""Kafka's topics and groups in backups, as HTTP shows them. Each test starts from the stored backup."""

import subprocess

from harness.backups import BackupCase, contents
from harness.case import REPOSITORY, main
from harness.commands import ReadsStderr
from harness.streams import path
from harness.subscriptions import Subscription


class StoredBackup(ReadsStderr, BackupCase):
    def setUp(self):
        super().setUp()
        self.stored = self.dir / "stored"
        self.stored.mkdir()
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/data/golden/backup_kafka.tar.gz", "-C", self.stored],
                       check=True)
        self.api = self.cluster()
        # This machine's clock may be behind the one that wrote it.
        self.cairn("restore", self.stored, "--clamp-times")

    def assert_whole(self, api):
        self.assertEqual(api.get(path("orders", "?consistency=linearizable"))["partitions"], 3)
        self.assertEqual(api.get(path("orders~2"))["settings"]["max_record_bytes"], 70000)
        first, second = (record for record in api.log("orders") if "event" not in record)
        self.assertEqual((first["producer_timestamp"], first["header_list"][1], second["tombstone"]),
                         ("1970-01-01T00:00:00.005Z", {"name": "a", "value": None}, True))
        (group,) = api.get("/v1/groups")["groups"]
        self.assertEqual((group["id"], group["protocol_type"], group["members"]), ("_billing/eu é", "consumer", []))
        self.assertEqual({(one["stream"], one["offset"], one["text"]) for one in group["offsets"]},
                         {("orders~1", 1, "text"), ("orders~2", 99, ""), ("kafka:_schemas", 0, "é")})

    def test_it_survives_another_backup_and_restore(self):
        self.assert_whole(self.api)
        self.assertIn(b"3 partitions", self.cairn("read", "--stream", "orders").stderr)
        self.assertEqual(self.cairn("read", "--stream", "orders~1").stderr, b"")
        self.cairn("backup", self.target)
        # With a subscription, the last page of streams carries two messages.
        Subscription(self.node).create(stream="orders~1")
        self.assertIn(b"saved 2 Kafka topics", self.cairn("backup", self.target).stderr)
        self.assertIn(b"1 Kafka group", self.cairn("backup", "verify", self.target).stderr)
        new = self.cluster()
        self.assertIn("all its partitions", self.restore("--prefix", "orders~1", code=1))
        self.assertIn("restored 2 Kafka topics", self.restore())
        self.assert_whole(new)
        self.assertEqual(contents(new), contents(self.api))
        Subscription(self.node).wait_for(lag_records=2)

        earlier = self.cluster("--max-cluster-version", "4")
        self.assertIn("Nothing was restored. The backup has Kafka topics", self.restore(code=1))
        earlier.get(path("orders"), 404)

    def test_consumers_of_a_whole_topic_are_restored(self):
        requests = (("/v1/subscriptions/all", {"prefix": "orders~"}, 201),
                    ("/v1/log/cursors/all", {"prefix": "orders~", "position": 0}, 200))
        self.api.append("orders", 1)
        for request in requests:
            self.api.call("PUT", *request)
        self.cairn("backup", self.target, "--prefix", "orders")
        new = self.cluster()
        self.restore()
        self.assertIn(b"3 jobs succeeded", self.cairn("work", "all", "--until-empty", "--", "true").stderr)
        self.assertEqual(new.get("/v1/log/records?from=cursor:all")["records"], new.log("orders"))

        earlier = self.cluster("--max-cluster-version", "7")
        for target, body, _ in requests:
            earlier.call("PUT", target, body, 501)
        for target, status in (("records?prefix=orders~", 501), ("last?prefix=orders~", 501), ("last", 200)):
            earlier.get("/v1/log/" + target, status)

    def test_a_deleted_topic_comes_back_whole(self):
        self.cairn("backup", self.target)
        self.api.append("later", 1)
        self.api.call("DELETE", path("orders"), status=204)
        self.cairn("backup", self.target)
        first, second, _ = (record["position"] for record in self.api.log("orders") if "event" in record)
        self.assertRegex(self.restore("--before-position", second, "--skip-existing"),
                         f"left out whole\nusing backup 2, before position {first}\n")
        self.assert_whole(self.api)


if __name__ == "__main__":
    main()
