"""`cairn kafka export`."""

import itertools
import subprocess

from harness.kafka.moving import COMPACT, MoveCase, odd_records

from harness.case import long, main
from harness.kafka import wire
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.clients import LIMIT_S, wait_consumed
from harness.kafka.transactions import Transactor
from harness.pages import blocks, steps
from harness.streams import Streams


class Export(MoveCase):
    def begin(self, settings=None):
        self.kafka.create("t", 1, settings)
        self.kafka.put("t", (b"a", b"0"), (b"b", b"1"), (b"c", b"2"))
        self.move_in("--finish")

    def test_a_new_topic_gets_exact_records_and_an_explicit_retention(self):
        self.cairn.create("t", 3)
        self.cairn.put("t", *odd_records())
        self.cairn.put("t", *range(6), partition=1)
        self.cairn.trim("t", 2, 1)
        self.cairn.commit("g", "t", 4, 1, "a text")
        self.cairn.commit("g", "t", 0, 2)
        for stream in ("plain", "users/ada"):
            Streams(self.node).append(stream, {"a": 1})
        self.assertIn("Would copy up to 11 records", self.move_out("--dry-run"))
        self.assertEqual(self.kafka.wire.describe("t").error, 3)
        config = self.dir / "config"  # of a producer without transactions
        config.write_text("acks=1\nenable.idempotence=false\nretries=0\nmax.in.flight.requests.per.connection=10\n"
                          "socket.timeout.ms=120000\ndelivery.timeout.ms=120000\nmessage.max.bytes=10485760\n"
                          "queue.buffering.backpressure.threshold=10\n")
        printed = self.move_out("--finish", "--config", config)
        for line in ("forbids their names: 'users/ada'", "differ in partition 1\n", "retention.ms=-1"):
            self.assertIn(line, printed)
        for topic in ("t", "plain"):
            self.assertEqual(self.kafka.records(topic), self.cairn.records(topic))
            self.assertEqual(self.kafka.settings(topic)["retention.ms"], "-1")
        self.assertEqual([self.kafka.committed("g", "t", each) for each in (1, 2)], [(2, "a text"), (0, "")])

    def test_a_new_topic_gets_only_the_settings_that_were_set_or_that_its_records_need(self):
        self.begin()  # the import stores the source's defaults
        self.kafka.delete("t")
        chosen = {"cleanup.policy": "compact", "delete.retention.ms": "5000", "max.message.bytes": "3000"}
        self.cairn.create("chosen", 1, chosen)
        self.cairn.create("plain")
        self.cairn.create("large", 2, {"max.message.bytes": "3000000"})
        self.cairn.put("large", (None, b"x" * 2_500_000), 1, partition=1)
        self.command("streams", "set", "large", "--max-record-bytes", "none")
        self.move_out()
        for topic, own in (("plain", {}), ("t", {}), ("chosen", chosen), ("large", {"max.message.bytes": "3145728"})):
            self.assertEqual(self.kafka.settings(topic, only_own=True),
                             {"retention.ms": "-1", "retention.bytes": "-1", **own}, topic)
        self.assertEqual(self.kafka.bounds("large", 1), [0, 2])

    def test_it_reports_skipped_topics_and_those_with_one_replica(self):
        for topic in ("t", "__heartbeat"):
            self.cairn.create(topic)
        for flags in ([], ["--dry-run"]):
            printed = self.move_out(*flags)
            self.assertRegex(printed, "warning.*one replica.*'t'")
            self.assertIn("'__heartbeat' is skipped", printed)

    @long
    def test_it_does_not_warn_of_a_topic_with_three_replicas(self):
        self.cairn.create("t")
        three = self.enterContext(BrokerCluster(self.dir)).start()
        self.assertNotIn("one replica", self.command("kafka", "export", "--to", three.bootstrap))

    def test_the_runbook_ends_a_schema_history_with_a_null_record(self):
        self.cairn.create("schema-history")
        self.cairn.put("schema-history", 1)
        printed = self.move_out("--finish")
        (self.dir / "kafka.properties").write_text("security.protocol=PLAINTEXT\n")
        ((line, _),) = steps(*blocks("runbooks/kafka_move", language="console"))
        subprocess.run(["sh", "-c", line.replace("kafka1:9093", self.kafka.node.bootstrap)], cwd=self.dir, check=True,
                       timeout=LIMIT_S)
        self.assertEqual([each.value for each in self.kafka.records("schema-history")], [b"1", None])
        self.assertIn("Debezium", printed)

    def test_only_new_records_go_back_and_each_group_goes_on_at_its_next_one(self):
        self.begin()
        for first in (3, 5):
            self.cairn.put("t", first)
            self.cairn.begin("t", 99, 99).abort_transaction()
            self.cairn.put("t", first + 1)
            self.assertIn("Copied 2 records", self.move_out())
            self.kafka.begin("t", 99).abort_transaction()  # as a killed export leaves it
        groups = {f"at{offset}": offset for offset in range(1, 12)}
        for group, offset in groups.items():
            self.cairn.commit(group, "t", offset)
        self.move_out("--finish")
        self.assertEqual(self.kafka.numbers("t"), list(range(7)))
        for group in groups:
            self.assertEqual(self.kafka.numbers("t", group=group), self.cairn.numbers("t", group=group), group)

        self.kafka.commit("at1", "t", 3)
        self.cairn.commit("at2", "t", 11)
        self.assertIn("Copied 0 records", self.move_out("--finish"))
        self.assertEqual(self.kafka.committed("at1", "t")[0], 3)
        self.assertEqual(self.kafka.numbers("t", group="at2"), [])

    def test_a_group_keeps_its_place_when_only_cairn_has_compacted(self):
        self.kafka.create("t")
        self.cairn.create("t")
        self.cairn.put("t", *[(key.encode(), b"%d" % i) for i, key in enumerate("xabcccd")])
        self.cairn.trim("t", 1)
        self.cairn.commit("g", "t", 2)
        self.move_out()
        self.cairn.configure("t", COMPACT)
        self.cairn.wait_gone("t", 4)
        self.move_out("--finish")
        self.assertEqual(self.kafka.numbers("t", group="g"), [2, 3, 4, 5, 6])

    def test_it_refuses_after_others_have_written_until_the_topic_is_deleted(self):
        self.begin()
        self.cairn.put("t", 3)
        self.kafka.put("t", 77)
        self.assertIn("others have written to it in Kafka, at offset 3", self.move_out(code=1))
        self.assertEqual(self.kafka.numbers("t"), [0, 1, 2, 77])
        self.kafka.delete("t")
        self.move_out()
        self.kafka.put("t", 77)
        self.cairn.put("t", 4)
        self.assertIn("others have written", self.move_out(code=1))
        self.assertEqual(self.kafka.numbers("t"), [0, 1, 2, 3, 77])

    def test_it_refuses_a_topic_that_has_as_many_other_records(self):
        self.begin()
        self.kafka.delete("t")
        self.kafka.create("t")
        self.kafka.put("t", 7, 8, 9)
        self.assertIn("another record at offset 2", self.move_out(code=1))

    def test_lost_progress_doubles_nothing_in_a_topic_that_kafka_has_emptied(self):
        self.cairn.create("t")
        self.cairn.put("t", 0)
        self.move_out()
        self.kafka.trim("t", self.kafka.bounds("t")[1])
        self.assertIn("Copied 0 records", self.move_out())
        groups = self.kafka.rd.admin.list_groups(timeout=LIMIT_S)
        self.kafka.wire.call(wire.DELETE_GROUPS, groups=[each.id for each in groups])
        self.assertRegex(self.move_out(code=1), "(?s)progress is lost.*delete the topic in Kafka")
        self.assertEqual(self.kafka.numbers("t"), [])
        self.kafka.delete("t")
        self.move_out()
        self.assertEqual(self.kafka.numbers("t"), [0])

    def test_it_names_an_undo_as_the_cause_of_its_refusal(self):
        self.begin()
        self.cairn.put("t", 3)
        self.move_out()
        self.cairn.delete("t")
        self.command("undo", "t")
        self.assertIn("restored since the last export", self.move_out(code=1))

    def test_the_finish_waits_for_transactions_and_members(self):
        self.begin()
        producer = self.cairn.begin("t", 3)
        self.cairn.put("t", 4)
        self.assertIn("Copied 0 records", self.move_out())
        self.assertIn("open transaction at offset 3", self.move_out("--finish", code=1))
        producer.commit_transaction()
        for side in (self.cairn, self.kafka):
            member = side.rd.member("billing", ["t"])
            wait_consumed([member], 3)
            self.assertRegex(self.move_out("--finish", code=1), "group 'billing'.* has members")
            member.close()
        self.move_out("--finish")
        self.assertEqual(self.kafka.numbers("t"), list(range(5)))

    def hold_offset(self, group, topic, offset):
        """Returns the producer of an open transaction that has nothing else."""
        producer = Transactor(self.cairn.wire, group + "-1")
        errors = producer.init(), producer.add_group(group), producer.send_offset(topic, offset, group=group)
        self.assertEqual(errors, (0, 0, 0))
        return producer

    def test_the_finish_waits_for_a_transaction_that_has_only_offsets(self):
        self.begin()
        self.cairn.commit("g", "t", 1)
        producer = self.hold_offset("g", "t", 2)
        self.assertRegex(self.move_out("--finish", "--timeout", 6, code=1), "(?s)open transaction.*g-1.*abort")
        self.assertEqual(self.kafka.committed("g", "t")[0], -1)
        self.assertEqual(producer.commit(), 0)
        self.move_out("--finish")
        self.assertEqual(self.kafka.numbers("t", group="g"), [2])

    def test_transactions_on_other_topics_do_not_stop_the_finish(self):
        self.begin()
        self.cairn.create("__other")
        self.hold_offset("busy", "__other", 0)
        looks = itertools.count()

        def replace_it(target, body):
            if target.startswith("/v1/transactions") and next(looks):
                self.hold_offset("busy", "__other", 0)
            return body
        code, printed = self.finish_through("export", replace_it)
        self.assertEqual(code, 0, printed)

    def test_a_partition_that_is_added_during_the_finish_is_not_left_behind(self):
        self.begin()

        def add_partition(target, body):
            if target.startswith("/v1/groups"):
                self.cairn.add_partition("t", 1)
            return body
        code, printed = self.finish_through("export", add_partition)
        self.assertEqual(code, 1, printed)
        self.assertIn("partitions have changed", printed)

    @long
    def test_a_finish_can_be_killed_before_each_request_to_cairn(self):
        self.begin()
        for step in itertools.count():
            self.cairn.put("t", 3 + step)
            self.cairn.commit("g", "t", 3 + step)
            requests = itertools.count(-step)
            code, printed = self.finish_through("export", lambda _, body, n=requests: body if next(n) else None)
            self.assertIn(code, (0, -9), printed)
            self.move_out("--finish")
            self.assertEqual(self.kafka.numbers("t"), list(range(4 + step)))
            self.assertEqual(self.kafka.numbers("t", group="g"), [3 + step])
            if code == 0:
                break
        self.assertGreater(step, 8)

    def test_a_purged_tombstone_refuses(self):
        self.begin({**COMPACT, "delete.retention.ms": "1"})
        self.cairn.put("t", (b"a", None), (b"d", b"4"))
        self.cairn.wait_gone("t", 3)
        self.assertIn("deleted keys would come back", self.move_out(code=1))
        self.kafka.delete("t")
        self.move_out()
        self.assertEqual(self.kafka.numbers("t"), [1, 2, 4])

    def test_a_tombstone_that_was_purged_before_a_restore_refuses_too(self):
        self.begin({**COMPACT, "delete.retention.ms": "1"})
        self.cairn.put("t", (b"a", None), (b"d", b"4"))
        self.cairn.wait_gone("t", 3)
        self.command("streams", "set", "t", "--tombstone-ms", "1d")  # so the copy purges nothing
        self.command("backup", self.dir / "backups")
        self.node = self.enterContext(Broker(self.dir / "restored")).start()
        self.command("restore", self.dir / "backups", "--replace")
        self.assertIn("deleted keys would come back", self.move_out(code=1))
        self.kafka.delete("t")
        self.move_out()
        self.assertEqual(self.kafka.numbers("t"), [1, 2, 4])

    def test_a_group_reads_what_only_kafka_still_has(self):
        self.begin()
        self.cairn.commit("g", "t", 1)
        self.cairn.trim("t", 3)
        self.move_out("--finish")
        self.assertEqual(self.kafka.numbers("t", group="g"), [1, 2])

    def test_no_group_skips_what_kafka_has_deleted(self):
        self.begin()
        self.cairn.commit("g", "t", 1)
        self.kafka.trim("t", 2)
        self.assertIn("that a group has not read", self.move_out("--finish", code=1))

    @long
    def test_more_partitions_than_one_transaction_takes(self):
        self.cairn.create("t", 2500)
        self.cairn.rd.produce("t", [{"value": b"%d" % each, "partition": each} for each in range(2500)])
        self.assertIn("Copied 2,500 records", self.move_out())
        self.assertIn("Copied 0 records", self.move_out("--finish"))
        for each in (0, 999, 1000, 2499):
            self.assertEqual(self.kafka.numbers("t", each), [each])

    def test_a_refused_record_is_named_and_a_repeat_doubles_nothing(self):
        self.kafka.create("t", 1, {"max.message.bytes": "2000"})
        self.cairn.create("t")
        self.cairn.put("t", 0, (b"k" * 5000, b"1"), 2)
        self.assertRegex(self.move_out(code=1), "partition 0 from offset 1: raise the topic's max.message.bytes")
        self.kafka.configure("t", {"max.message.bytes": "9000"})
        self.move_out()
        self.assertEqual(self.kafka.numbers("t"), [0, 1, 2])


if __name__ == "__main__":
    main()
