"""`cairn kafka import`."""

import itertools
import os
import subprocess
import threading

from harness.kafka.moving import COMPACT, ImportCase, Side, now_ms, odd_records

from harness.backups import fill
from harness.case import bin_dir, long, main
from harness.cluster import free_ports
from harness.kafka.batch import GZIP, Record, batch
from harness.kafka.brokers import Broker, SecureBroker
from harness.kafka.clients import run_kcat, wait_consumed
from harness.mounts import tmpfs
from harness.node import clean_environment
from harness.secure import Certs
from harness.streams import Streams, path

DAY_MS = 86_400_000


class Copies(ImportCase):
    def test_records_offsets_settings_and_groups_arrive_over_two_passes(self):
        self.kafka.create("t", 4, {"retention.ms": str(30 * DAY_MS), "segment.jitter.ms": "7"})
        self.kafka.create("_schemas", 1, {"cleanup.policy": "compact"})
        self.kafka.create("__hidden")
        self.kafka.create("stamped", 1, {"message.timestamp.type": "LogAppendTime"})
        self.kafka.put("t", *odd_records())
        self.kafka.put("_schemas", (b"k", b"v"))
        for partition, first in ((1, 4), (2, 10)):
            self.kafka.put("t", *range(10), partition=partition)
            self.kafka.trim("t", first, partition)
            self.kafka.put("stamped", partition)
        self.kafka.commit("my group", "t", 5, 1, "a text")
        self.kafka.commit("my group", "t", 99, 3)
        self.kafka.commit("elsewhere", "__hidden", 0)

        plan = self.move_in("--dry-run")
        for line in ("'t': 4 partitions, up to 12 new", "'my group': 2 offsets", "'elsewhere' is left out", "ACLs"):
            self.assertIn(line, plan)
        self.assertIn("lacks Describe on the cluster", plan)
        self.assertEqual(self.streams(), ["default"])
        self.assertIn("Copied 15 records", self.move_in())
        self.assert_unfinished("t")
        self.kafka.put("t", 10, partition=1)
        self.kafka.trim("t", 5, 1)
        self.assertIn("Copied 1 record ", self.move_in("--finish"))

        self.assertEqual(self.streams(), ["default", "kafka:_schemas", "stamped", "t", "t~1", "t~2", "t~3"])
        for topic, partitions in (("t", 4), ("_schemas", 1), ("stamped", 1)):
            self.assert_same(topic, partitions)
            old, new = self.kafka.settings(topic), self.cairn.settings(topic)
            for name in ("retention.ms", "cleanup.policy", "max.message.bytes", "segment.jitter.ms"):
                self.assertEqual(new[name], old[name])
        api = Streams(self.node)
        self.assertEqual(api.get(path("t~3"))["settings"]["retention_ms"], 30 * DAY_MS)
        self.assertTrue(api.get(path("kafka:_schemas"))["settings"]["compact"])
        self.assertEqual(len(api.get(path("t", "/records?where=value.a=1"))["records"]), 1)
        self.assertEqual([self.cairn.committed("my group", "t", each) for each in (1, 3)], [(5, "a text"), (99, "")])
        self.assertEqual(self.cairn.wire.produce("t", batch(b"new"), 2), (0, 10))

        self.assertIn("'t': already finished", self.move_in("--finish"))
        self.kafka.commit("my group", "t", 6, 1)
        self.assertIn("'my group' has committed new offsets", self.move_in("--finish", code=1))
        self.kafka.put("t", 11, partition=1)
        self.assertIn("partition 1 has grown by offsets 11 to 11", self.move_in("--finish", code=1))

    def test_skipped_topics_are_listed_with_the_flags_that_copy_them(self):
        for topic in ("t", "__debezium-heartbeat.x"):
            self.kafka.create(topic)
        for flags in (["--dry-run"], ["--topic", "*"]):
            self.assertRegex(self.move_in(*flags), r"'__debezium-heartbeat.x' is skipped.*\n.*--topic '__\*'")
        self.assertNotIn("skipped", self.move_in("--topic", "*", "--topic", "__*"))
        self.assertEqual(self.streams(), ["default", "kafka:__debezium-heartbeat.x", "t"])

    def test_aborted_records_become_gaps_and_an_open_transaction_refuses_the_finish(self):
        self.kafka.create("t")
        self.kafka.begin("t", *range(5000)).abort_transaction()
        self.kafka.begin("t", 1, 2).commit_transaction()
        self.kafka.begin("t", *range(100)).abort_transaction()
        producer = self.kafka.begin("t", 9)
        self.kafka.put("t", 3)
        self.assertIn("Copied 2 records", self.move_in())
        self.assertIn("'t' partition 0 has an open transaction", self.move_in("--finish", code=1))
        producer.abort_transaction()
        self.kafka.begin("t", 9).abort_transaction()
        self.move_in("--finish")
        self.assertEqual(self.cairn.numbers("t"), [1, 2, 3])
        self.assert_same("t")

    def test_a_compacted_topic_keeps_its_gaps_and_survives_a_restore(self):
        self.kafka.create("t", 1, {**COMPACT, "delete.retention.ms": "1"})
        self.kafka.put("t", (b"a", b"0"), (b"b", b"1"), *[(b"a", b"%d" % i) for i in range(3000)])
        self.kafka.wait_gone("t", 0)
        self.move_in()
        self.assertEqual(Streams(self.node).get(path("t"))["purged_offset"], 0)  # unlike in an unfinished restore
        self.move_in("--finish")
        self.assert_same("t")
        self.command("backup", self.dir / "backup")
        self.cairn.delete("t")
        self.command("restore", self.dir / "backup")
        self.assert_same("t")

    def test_what_retention_takes_between_passes_becomes_a_gap(self):
        self.begin()
        self.kafka.put("t", *range(3, 8))
        self.kafka.trim("t", 6)
        self.assertIn("removed offsets 3 to 5", self.move_in())
        self.assertIn("records that Kafka no longer has", self.move_in("--finish"))
        self.assertEqual([(each.offset, int(each.value)) for each in self.cairn.records("t")],
                         [(i, i) for i in (0, 1, 2, 6, 7)])

    def test_the_size_limit_fits_a_record_of_an_earlier_pass(self):
        self.kafka.create("t")
        self.kafka.put("t", (None, b"x" * 50_000), attributes=GZIP)
        self.kafka.configure("t", {"max.message.bytes": "2000"})
        self.assertIn("raised max.message.bytes to 65536", self.move_in())
        self.command("quotas", "set", "t", "10KiB")
        self.assertIn("a quota is used up", self.move_in("--finish"))
        self.assertEqual(self.cairn.settings("t")["max.message.bytes"], "65536")

    def test_retention_and_subscriptions_are_named(self):
        self.kafka.create("t", 1, {"retention.ms": str(7 * DAY_MS)})
        self.kafka.put("t", Record(b"0", time=now_ms() - 8 * DAY_MS), 1)
        self.command("settings", "set", "retention_bytes", "10GiB", "--yes")
        Streams(self.node).call("PUT", "/v1/subscriptions/mailer", {"prefix": ""}, status=201)
        self.assertRegex(self.move_in("--dry-run"), r"retention_bytes.*'t'\n.*retention\.ms.*'t'\n.*'mailer'")
        self.move_in()
        self.assertEqual(Streams(self.node).values("t"), ["0", "1"])


class TopicRetention(ImportCase):
    def assert_stops(self, pattern):
        self.assertRegex(self.move_in("--dry-run"), pattern)
        refusal = self.move_in("--finish", code=1)
        self.assertRegex(refusal, pattern)
        self.assert_unfinished("t")
        return refusal

    def test_a_finish_stops_until_the_size_limit_fits(self):
        # Like Kafka with a segment, the source keeps this one batch whole.
        self.kafka.create("t", 1, {"retention.bytes": "100000"})
        self.kafka.put("t", *[(None, b"x" * 10_000)] * 80, attributes=GZIP)
        self.kafka.commit("slow", "t", 1)
        self.assert_stops(r"retention\.bytes is 100000; group 'slow'.*\n.*--force")
        self.kafka.configure("t", {"retention.bytes": "1000000"})
        self.move_in("--finish")
        self.assert_same("t")

    def test_records_that_kafka_has_deleted_since_do_not_count(self):
        self.kafka.create("t")
        self.kafka.put("t", (None, b"x" * 500_000))
        self.kafka.put("t", 1)
        self.move_in()
        self.kafka.trim("t", 1)
        self.kafka.configure("t", {"retention.bytes": "100000"})
        self.move_in("--finish")
        self.assert_same("t")

    def begin_old(self):
        self.kafka.create("t", 1, {"retention.ms": str(DAY_MS)})
        self.kafka.put("t", *[Record(b"0", time=now_ms() - 2 * DAY_MS)] * 2, 2)
        self.kafka.commit("slow", "t", 1)
        self.kafka.commit("quick", "t", 2)

    def test_a_finish_stops_until_all_groups_have_read_the_old_records(self):
        self.begin_old()
        self.assertNotIn("quick", self.assert_stops(r"retention\.ms.*group 'slow'"))
        self.kafka.commit("slow", "t", 2)
        self.move_in("--finish")
        self.assertEqual(self.cairn.numbers("t", group="slow"), [2])

    def test_force_accepts_the_loss(self):
        self.begin_old()
        self.assertRegex(self.move_in("--finish", "--force"), r"retention\.ms.*group 'slow'")


class AdvertisedAddresses(ImportCase):
    def test_another_cluster_at_an_advertised_address_is_neither_read_nor_written(self):
        self.kafka.create("t")
        self.kafka.put("t", 1)
        Streams(self.node).append("own", 1)
        other = self.kafka.node.bootstrap
        far = self.enterContext(Broker(self.dir / "far", ["--kafka-advertise", other])).start()
        Streams(far).append("t", 2)
        for way in (["import", "--from"], ["export", "--to"]):
            self.assertIn(f"advertises {other}, where another cluster answers",
                          self.command("kafka", *way, far.bootstrap, "--finish", code=1))
        self.assertEqual(self.streams(), ["default", "own"])
        self.assertTrue(self.kafka.wire.describe("own").error)

    def test_another_cluster_that_answers_only_after_the_start_is_not_read(self):
        late = f"127.0.0.1:{free_ports('127.0.0.1', 1)[0]}"
        far = self.enterContext(Broker(self.dir / "far", ["--kafka-advertise", late])).start()
        other = self.enterContext(Broker(self.dir / "other", ["--kafka", late])).start()
        for node in (far, other):
            Streams(node).append("t", node.url)
        other.stop()
        words = [bin_dir() / "cairn", "-s", self.node.url, "kafka", "import", "--from", far.bootstrap]
        move = self.enterContext(subprocess.Popen(words, stderr=subprocess.PIPE, text=True, env=clean_environment()))
        self.addCleanup(move.kill)
        self.assertIn("does not answer", move.stderr.readline())
        other.start()
        self.assertIn(f"advertises {late}, where another cluster answers", move.stderr.read())
        self.assertEqual((move.wait(), Streams(self.node).log("t")), (1, []))

    def test_a_second_address_of_the_same_cluster_is_accepted(self):
        self.begin()
        alias = self.kafka.node.bootstrap.replace("127.0.0.1", "localhost")
        self.assertNotIn("not checked", self.command("kafka", "import", "--from", alias, "--finish"))
        self.assert_same("t")


class ClusterRetention(ImportCase):
    def setUp(self):
        super().setUp()
        self.api = Streams(self.node)
        self.command("settings", "set", "retention_bytes", "8MiB")

    def produce(self, topic, megabytes):
        for i in range(2 * megabytes):
            self.kafka.put(topic, (b"%d" % i, b"x" * 500_000), attributes=GZIP)

    def assert_other_is_whole(self):
        self.node.wait_idle()
        self.assertEqual(self.api.get(path("other"))["lowest_offset"], 0)

    def test_an_import_that_would_push_out_another_stream_is_refused_before_any_change(self):
        fill(self.api, "other", 5)
        self.kafka.create("t")
        self.produce("t", 5)
        for flags in (["--dry-run"], ["--finish"], []):
            refusal = self.move_in(*flags, code=1)
            self.assertRegex(refusal, "(?s)nothing was imported.*retention_bytes.*--force")
        self.assertNotIn("disk is full", refusal)
        self.assertEqual(self.streams(), ["default", "other"])
        self.command(*refusal.split("run 'cairn ")[1].split("'")[0].split())
        self.move_in()
        self.kafka.put("t", 1)
        self.move_in()  # only the new record needs room
        self.produce("t", 2)
        self.move_in("--finish", code=1)
        self.assert_other_is_whole()
        self.assertIn("Copied 4 records", self.move_in("--finish", "--force"))

    def test_a_compacted_topic_needs_room_only_if_its_policy_also_deletes(self):
        fill(self.api, "other", 6)
        for topic, policy in (("table", "compact"), ("both", "compact,delete")):
            self.kafka.create(topic, 1, {"cleanup.policy": policy})
            self.produce(topic, 3)
        self.move_in("--topic", "both", code=1)
        self.move_in("--topic", "table")
        self.assert_other_is_whole()

    def test_an_import_that_can_only_push_out_its_own_records_is_warned_and_not_finished(self):
        self.kafka.create("t", 2)
        self.kafka.put("t", 1, partition=1)
        self.move_in()
        self.produce("t", 9)
        self.assertIn("the cluster's retention_bytes is", self.move_in("--dry-run"))
        self.assertIn("the cluster's retention_bytes is", self.move_in("--finish", code=1))
        self.assertEqual(self.api.get(path("t"))["next_offset"], 0)

    def test_an_import_stops_when_writers_take_its_room_and_resumes_with_the_rest(self):
        self.api.append("other", 1)
        self.kafka.create("t")
        self.produce("t", 6)

        def write_too(_, body):
            if len(body) > 500_000:
                fill(self.api, "other", 4)
            return body
        code, printed = self.finish_through("import", write_too)
        self.assertEqual(code, 1, printed)
        self.assertRegex(printed, "resumes.*rest of the copy.*retention_bytes")
        self.assert_other_is_whole()
        self.command("settings", "set", "retention_bytes", "11MB")
        self.move_in("--finish")
        self.assert_same("t")
        self.assert_other_is_whole()


class Interruptions(ImportCase):
    @long
    def test_a_finish_can_be_killed_before_each_write(self):
        self.kafka.create("t", 2)
        for step in itertools.count():
            self.kafka.put("t", step)
            self.move_in()
            self.kafka.put("t", *odd_records(), partition=1)
            self.kafka.trim("t", step + 1)
            for group in "gh":
                self.kafka.commit(group, "t", step, 1)
            writes = itertools.count(-step)
            code, printed = self.finish_through("import",
                                                lambda _, body, n=writes: body if not body or next(n) else None)
            if code != 0:
                self.assertEqual(code, -9, printed)
                self.assert_unfinished("t")
            self.move_in("--finish")
            self.assert_same("t", 2)
            self.assertEqual([self.cairn.committed(group, "t", 1)[0] for group in "gh"], [step, step])
            if code == 0:
                break
            self.cairn.delete("t")
        self.assertGreater(step, 5)

    def test_a_full_disk_stops_it_and_a_repeat_goes_on(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 96))
        (disk / "ballast").write_bytes(bytes(60 << 20))
        self.node = self.enterContext(Broker(disk / "n1", ["--segment-bytes", "4MiB"], log=self.dir / "log")).start()
        self.cairn = Side(self, self.node)
        self.kafka.create("t")
        self.kafka.rd.produce("t", [{"value": os.urandom(100_000)} for _ in range(380)])
        self.assertRegex(self.move_in("--finish", "--timeout", 6, code=1), "disk is full.*repeat the command")
        copied = Streams(self.node).get(path("t"))["next_offset"]
        self.assertGreater(copied, 0)
        (disk / "ballast").unlink()
        self.node.wait_ready()
        self.assertIn(f"Copied {380 - copied} records", self.move_in("--finish"))
        self.assert_same("t")


class Refusals(ImportCase):
    def finish_during(self, step):
        stop = threading.Event()

        def repeat():
            while not stop.wait(0.02):
                step()
        client = threading.Thread(target=repeat)
        client.start()
        try:
            return self.move_in("--finish", code=1)
        finally:
            stop.set()
            client.join()

    def test_the_finish_names_members_writers_and_new_topics(self):
        self.begin()
        member = self.kafka.rd.member("billing", ["t"], enable_auto_commit=False)
        wait_consumed([member], 3)
        self.assertIn("group 'billing' has members", self.move_in("--finish", code=1))
        member.close()
        self.assertIn("'t' partition 0 has grown", self.finish_during(lambda: self.kafka.put("t", 7)))
        self.assertIn("topics or partitions have changed", self.finish_during(lambda: self.kafka.create(str(now_ms()))))
        self.assert_unfinished("t")
        self.move_in("--finish")
        self.assert_same("t")

    def test_a_partition_that_is_added_during_the_finish_is_not_left_behind(self):
        self.begin()
        self.kafka.commit("g", "t", 1, text="the last write")

        def add_partition(_, body):
            if b"the last write" in body:
                self.kafka.add_partition("t", 1)
            return body
        code, printed = self.finish_through("import", add_partition)
        self.assertEqual(code, 1, printed)
        self.assertIn("partitions have changed", printed)
        self.assert_unfinished("t")

    def test_a_changed_source_must_start_again(self):
        self.begin()
        self.kafka.delete("t")
        self.kafka.create("t")
        self.assertIn("recreated", self.move_in(code=1))
        self.kafka.put("t", *range(5))
        self.assertIn("differs from its copy at offset 2", self.move_in(code=1))
        self.kafka.add_partition("t", 1)
        self.assertRegex(self.move_in(code=1), "(?s)now has 2 partitions.*cairn streams delete t")
        self.command("streams", "delete", "t", "--yes")
        self.move_in("--finish")
        self.assert_same("t", 2)

    def test_compaction_of_the_last_copied_record_hides_no_recreated_source(self):
        self.begin(COMPACT)
        self.kafka.put("t", (b"c", b"3"))
        self.kafka.wait_gone("t", 2)
        self.move_in("--dry-run")
        self.kafka.delete("t")
        self.kafka.create("t", 1, COMPACT)
        self.kafka.put("t", (b"x", b"0"), *[(b"y", b"1")] * 3)
        self.kafka.wait_gone("t", 2)
        self.assertIn("recreated", self.move_in(code=1))

    def test_compaction_of_all_copied_records_hides_no_recreated_source(self):
        self.begin(COMPACT)
        self.kafka.put("t", (b"c", b"3"), (b"a", None), (b"b", b"5"))
        for offset in range(3):
            self.kafka.wait_gone("t", offset)
        self.move_in()
        end = self.kafka.bounds("t")[1]
        self.kafka.delete("t")
        self.kafka.create("t", 1, COMPACT)
        self.kafka.put("t", *[(b"b", b"0")] * (end + 1))  # the key of the last copied record
        self.kafka.wait_gone("t", end - 1)
        self.assertRegex(self.move_in("--finish", code=1), "(?s)no longer has the key.*recreated.*streams delete t")
        self.assert_unfinished("t")

    def recreate_with_the_same_keys(self):
        self.kafka.create("t", 2, COMPACT)
        self.kafka.put("t", (b"a", b"old"))
        self.move_in()
        self.kafka.delete("t")
        self.kafka.create("t", 2, COMPACT)
        self.kafka.put("t", (b"a", b"first"), (b"a", b"new"))
        self.kafka.wait_gone("t", 0)

    def test_a_recreated_source_with_the_same_keys_leaves_no_record_of_the_old_one(self):
        self.recreate_with_the_same_keys()
        said = self.move_in("--dry-run")
        self.assertIn("old", Streams(self.node).values("t"))
        self.move_in()
        self.assertNotIn("old", Streams(self.node).values("t"))
        self.assertIn("start again", said)
        self.assertNotIn("start again", self.move_in("--finish"))
        self.assert_same("t", 2)

    def test_starting_again_never_deletes_what_another_import_has_finished(self):
        for moment in ("/v1/streams/t", "/v1/restore"):
            self.recreate_with_the_same_keys()

            def overtake(target, body, moment=moment):
                if target == moment:
                    self.move_in("--finish")
                    self.cairn.put("t", (b"b", b"7"), partition=1)
                return body
            code, printed = self.finish_through("import", overtake)
            self.assertEqual(self.cairn.numbers("t", 1), [7])
            self.assertEqual(code, 1, printed)
            self.assertIn("cannot delete the old copy of topic 't'", printed)
            self.kafka.delete("t")
            self.cairn.delete("t")

    def test_finishing_trims_each_partition_but_not_a_stream_that_has_taken_its_name(self):
        self.kafka.create("a", 2)
        self.kafka.put("a", 1, 2, partition=1)
        self.move_in()
        self.kafka.trim("a", 1, partition=1)
        self.move_in("--finish")
        self.assert_same("a", 2)
        for moment in ("/v1/streams/t", "/v1/streams/t/trim"):
            self.begin()
            self.kafka.trim("t", 1)

            def replace(target, body, moment=moment):
                if target.partition("?")[0] == moment:
                    self.cairn.delete("t")
                    self.cairn.create("t")
                    self.cairn.put("t", 7, 8, 9)  # it ends where the copy did
                return body
            code, printed = self.finish_through("import", replace)
            self.assertEqual(code, 1, printed)
            self.assertEqual(self.cairn.numbers("t"), [7, 8, 9])
            self.kafka.delete("t")
            self.cairn.delete("t")

    def test_starting_again_goes_on_after_a_kill(self):
        self.recreate_with_the_same_keys()
        code, printed = self.finish_through("import", lambda target, body: None if target == "/v1/streams/t" else body)
        self.assertEqual(code, -9, printed)
        self.assertIn("starts again", self.move_in("--dry-run"))
        self.assert_unfinished("t")
        self.move_in("--finish")
        self.assert_same("t", 2)

    def test_a_copy_with_records_that_retention_has_taken_never_starts_again_by_itself(self):
        self.begin()
        self.kafka.put("t", (b"d", b"3"), (b"e", b"4"))
        self.kafka.trim("t", 4)
        self.move_in()
        self.kafka.configure("t", COMPACT)
        self.kafka.put("t", (b"e", b"5"))
        self.kafka.wait_gone("t", 4)
        self.assertIn("may have recreated", self.move_in(code=1))
        self.assertEqual(len(Streams(self.node).values("t")), 4)

    def test_a_damaged_page_refuses_every_later_pass_even_if_it_was_not_read_back(self):
        self.kafka.create("t", 2)
        for is_killed in (False, True):
            self.move_in()
            self.kafka.put("t", (None, b"sound"), *[(None, b"x" * 1000)] * 300, partition=1)
            sent = []

            def damage(_, body, is_killed=is_killed, sent=sent):
                if sent and is_killed:
                    return None
                if b"sound" in body:
                    sent.append(body)
                return body.replace(b"sound", b"wrong")
            code, printed = self.finish_through("import", damage)
            self.assertEqual(code, -9 if is_killed else 1, printed)
            for flags in ([], ["--finish"]):
                self.assertRegex(self.move_in(*flags, code=1), "(?s)partition 1 differs.*damaged.*streams delete t")
            self.command("streams", "delete", "t", "--yes")

    def test_a_tombstone_that_may_have_vanished_refuses_every_later_pass(self):
        self.begin({**COMPACT, "delete.retention.ms": "1"})
        self.kafka.create("u", 1, {**COMPACT, "delete.retention.ms": "1"})
        for topic in ("t", "u"):
            self.kafka.put(topic, (b"d", b"3"))
        self.move_in()
        self.kafka.put("u", (b"e", b"4"))
        self.kafka.put("t", (b"a", None), (b"e", b"5"))
        self.kafka.wait_gone("t", 4)
        self.assertIn("delete.retention.ms", self.move_in(code=1))
        self.kafka.configure("t", COMPACT)
        self.assertIn("delete.retention.ms", self.move_in("--finish", code=1))
        self.assert_unfinished("t")
        self.move_in("--topic", "u", "--finish")

    def test_a_record_that_cannot_be_copied_exactly_is_never_skipped(self):
        self.begin()
        self.kafka.put("t", Record(b"3", headers=((b"a", b""), (b"a\0b", b"")), time=now_ms()), 4)
        for flags in ([], ["--finish"]):
            self.assertIn("topic 't' partition 0 at offset 3", self.move_in(*flags, code=1))

    def test_the_metadata_of_an_offset_is_never_cut_short(self):
        self.begin()
        self.kafka.commit("g", "t", 1, text="a\0b")
        self.assertRegex(self.move_in("--finish", code=1), "group 'g'.* has a NUL")
        self.assert_unfinished("t")

    def test_no_deleted_key_returns_in_the_stream_that_cannot_be_trimmed(self):
        self.kafka.configure("default", {"cleanup.policy": "compact,delete"})
        self.kafka.put("default", (b"a", b"0"))
        self.move_in()
        self.kafka.put("default", (b"a", None), (b"b", b"2"))
        self.kafka.trim("default", 2)
        for _ in range(2):
            self.assertIn("deleted keys could come back", self.move_in("--finish", code=1))

    def test_bad_input_changes_nothing(self):
        self.assertIn("no topic", self.move_in(code=1))
        for topic in ("a", "t"):
            self.kafka.create(topic)
        self.assertIn("matches 'typo*'", self.move_in("--topic", "a", "--topic", "typo*", code=1))
        self.assertIn("this cluster", self.command("kafka", "import", "--from", self.node.bootstrap, code=1))
        closed = f"127.0.0.1:{free_ports('127.0.0.1', 1)[0]}"
        self.assertIn("refused", self.command("--timeout", 6, "kafka", "import", "--from", closed, code=1))
        http = self.node.url.removeprefix("http://")
        self.assertIn("speaks HTTP", self.command("--timeout", 6, "kafka", "import", "--from", http, code=1))
        config = self.dir / "config"
        for name in ("isolation.level", "auto.offset.reset", "group.id", "no.such", "security.protocol"):
            config.write_text(f"{name}=hunter2\n")
            printed = self.move_in("--config", config, code=2)
            self.assertIn(name, printed)
            self.assertNotIn("hunter2", printed)
        self.cairn.create("t")
        self.assertIn("'t' already exists", self.move_in(code=1))
        self.assertEqual(self.streams(), ["default", "t"])

        for line in ("message.max.bytes=10485760", "reconnect.backoff.ms=2000",
                     "queued.max.messages.kbytes=1000\nreceive.message.max.bytes=2000000"):
            config.write_text(line)
            self.move_in("--topic", "a", "--config", config, "--dry-run")
        self.move_in("--topic", "a")
        other = self.enterContext(Broker(self.dir / "other")).start()
        Streams(other).append("a", 1)
        self.assertIn("another source", self.command("kafka", "import", "--from", other.bootstrap, code=1))

    def test_a_login_works_from_a_file_of_windows_and_a_wrong_one_is_named(self):
        certs = Certs(self.dir / "certs")
        certs.add_to_policy("p, ada, t, append", "p, ada, t, read")
        source = self.enterContext(SecureBroker(certs)).start()
        config = self.dir / "config"
        login = (f"security.protocol=SASL_SSL\nssl.ca.location={certs.dir}/ca.crt\nsasl.mechanism=PLAIN\n"
                 "sasl.username=any\nsasl.password=")
        words = ("kafka", "import", "--from", source.bootstrap, "--config", config, "--finish")
        config.write_text(login + "hunter2\n")
        printed = self.command(*words, code=1)
        self.assertIn("authentication", printed)
        self.assertNotIn("hunter2", printed)
        config.write_text(login + certs.token("ada") + "\n")
        self.assertEqual(run_kcat(source.bootstrap, "-F", config, "-P", "-t", "t", data=b"7\n").returncode, 0)
        config.write_text(config.read_text(), encoding="utf-16", newline="\r\n")
        self.assertIn("may not see all groups", self.command(*words))
        self.assertEqual(self.cairn.numbers("t"), [7])


if __name__ == "__main__":
    main()
