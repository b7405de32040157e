"""Quotas and usage, through all ports."""

import json
import os

from harness.kafka.clients import LIMIT_S, ClientCase, run_kcat

from confluent_kafka import KafkaError, KafkaException, Producer
from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster
from harness.kafka.batch import Record, batch
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.mounts import tmpfs
from harness.node import STEADY_LEADER, Node, cairn
from harness.rpc import RpcCase
from harness.streams import Streams, path
from harness.subscriptions import Subscription, result
from harness.uploads import SMALL, DirectoryTarget, store, wait_moved

KB = "x" * 1000
PATIENCE_S = 120
POLICY_VIOLATION = 44


def limit(api, prefix, bytes_max, status=200):
    return api.call("PATCH", "/v1/quotas", {"prefix": prefix, "bytes_max": bytes_max}, status)


def used(api, prefix):
    return {one["prefix"]: one["bytes"] for one in api.get("/v1/quotas?consistency=linearizable")["quotas"]}[prefix]


def wait_kb(api, prefix, count):
    """Waits until the quota counts this many values of the size of KB."""
    wait_until(lambda: used(api, prefix) in range(1000 * count, 1030 * count + 1), PATIENCE_S,
               lambda: f"{count} kB, not {used(api, prefix)} bytes")


def parts(api, prefix):
    return [(one["name"], one["streams"], one["records"]) for one in api.get(f"/v1/usage?prefix={prefix}")["parts"]]


def put(api, stream, records, status=201):
    return api.call("POST", "/v1/append", {"appends": [{"stream": stream, "records": records}]}, status)


def said(node, *arguments, code=0, **options):
    done = cairn("--server", node.ports["http"], *arguments, text=True, **options)
    assert done.returncode == code, done
    return done.stdout + done.stderr


class OneNode(ClientCase, RpcCase):
    """The node has its default settings. The prefix `self.team` may store 3,000 bytes."""

    def setUp(self):
        super().setUp()
        self.team = f"{self.name}."
        self.stream = self.team + "a"
        self.kafka = self.enterContext(Connection(self.node.kafka_address))
        limit(self.api, self.team, 3000)
        wait_kb(self.api, self.team, 0)

    def fill(self):
        for _ in range(3):
            self.api.append(self.stream, KB)

    def assert_over(self, problem):
        wanted = {"code": "quota-exceeded", "outcome": "rejected", "prefix": self.team, "bytes_max": 3000,
                  "bytes": used(self.api, self.team)}
        self.assertEqual({name: problem.get(name) for name in wanted}, wanted)

    def test_every_port_refuses(self):
        durable = f"/v1/stream/{self.team}durable"
        self.api.call("PUT", durable, status=201)
        self.fill()
        self.assert_over(self.api.append(self.team + "new", 1, 409))
        self.api.get(path(self.team + "new"), 404)
        self.assert_over(self.api.call("POST", durable, 1, 409))
        self.assert_over(self.api.call("PUT", durable + "2", [1], 409))
        self.api.call("POST", durable, status=204, Stream_Closed="true")
        told = self.refused("FAILED_PRECONDITION", self.connect(self.node).append, b"1", stream=self.stream)
        self.assertEqual((told["code"], told["prefix"], told["bytes_max"]), ("quota-exceeded", self.team, "3000"))
        self.assertIn(b"Policy violation", run_kcat(self.node.bootstrap, "-Pt", self.stream, data=b"1\n").stderr)
        self.assertIn("quota", said(self.node, "append", "--stream", self.stream, code=1, input="1\n"))
        self.assertEqual(self.api.values(self.stream), [KB] * 3)
        self.assertIn(b"quota", cairn("--server", self.node.ports["http"], "doctor").stdout)
        labels = f'{{log="default",prefix="{self.team}"}}'
        self.assertEqual([self.node.metric(f"cairn_quota_{name}{labels}") for name in ("bytes", "bytes_max")],
                         [used(self.api, self.team), 3000])

    def test_atomic_appends_and_acks_fail_whole_but_dead_letters_pass(self):
        self.fill()
        self.api.append(self.name, "job")
        problem = self.api.append_many({self.name: [1], self.stream: [1]}, 409)
        self.assert_over(problem)
        self.assertEqual((problem["stream"], self.api.values(self.name)), (self.stream, ["job"]))
        work = Subscription(self.node).create(stream=self.name, dead_letter=self.team + "dead")
        lease = work.one()
        self.assert_over(work.commit(lease, result(1, self.team + "dead"), 409))
        self.assertEqual(work.ack(lease, action="dead"), [])
        self.assertEqual(self.api.values(self.team + "dead"), ["job"])
        self.assertEqual(work.commit(lease, result(1, self.stream), 409)["code"], "lease-lost")
        condition = {"stream": self.stream, "expected_offset": 3}
        self.api.call("POST", "/v1/append", {"appends": [condition, *result(1, self.name)]}, 201)

    def test_retries_get_their_receipts(self):
        def produce(seq, status):
            return self.api.append(self.stream, 1, status, Cairn_Producer_Id="p", Cairn_Producer_Epoch="0",
                                   Cairn_Producer_Seq=str(seq))

        def produce_durably(seq, status):
            return self.api.call("POST", durable, 1, status, Producer_Id="p", Producer_Epoch="0", Producer_Seq=str(seq))

        durable, numbered = f"/v1/stream/{self.team}durable", batch(b"1", producer=7, epoch=0, sequence=0)
        self.api.call("PUT", durable, [1], 201)
        produce_durably(0, 200)
        receipts = [produce(seq, 201) for seq in range(7)]
        keyed, offset = self.api.append(self.stream, 1, Idempotency_Key="k"), self.kafka.produce(self.stream, numbered)
        self.fill()
        self.assertEqual(self.api.append(self.stream, 1, Idempotency_Key="k")["offset"], keyed["offset"])
        self.api.append(self.stream, 2, 422, Idempotency_Key="k")
        self.api.append(self.stream, 1, 412, Cairn_Expected_Offset="0")
        self.assertEqual(produce(6, 201)["offset"], receipts[6]["offset"])
        self.assertEqual(produce(0, 409)["outcome"], "unknown")
        self.assertEqual(self.kafka.produce(self.stream, numbered), offset)
        self.api.call("PUT", durable, [1], 200)
        produce_durably(0, 204)
        for problem in (produce(7, 409), produce(8, 409), produce_durably(1, 409)):
            self.assert_over(problem)
        limit(self.api, self.team, None)
        produce(7, 201)

    def test_transactions_end_and_an_abort_frees(self):
        self.kafka.wait_coordinating()
        self.kafka.create(self.stream, 2)
        ada = Transactor(self.kafka, self.name)
        for end, left in ((ada.abort, 0), (ada.commit, 3)):
            steps = [ada.init(), ada.write(self.stream, *[Record(KB.encode())] * 3, partition=1),
                     ada.write(self.stream, Record(b"1")), end()]
            self.assertEqual(steps, [Error.NONE, Error.NONE, POLICY_VIOLATION, Error.NONE])
            wait_kb(self.api, self.team, left)

    @long
    def test_librdkafka_aborts_and_goes_on(self):
        self.fill()
        self.rd.create(self.name)
        producer = Producer(self.rd.config(transactional_id=self.name))
        producer.init_transactions(LIMIT_S)

        def transact():
            producer.begin_transaction()
            for topic in (self.name, self.stream):
                producer.produce(topic, b"1")
                producer.flush(LIMIT_S)
            producer.commit_transaction(LIMIT_S)

        with self.assertRaises(KafkaException) as caught:
            transact()
        self.assertTrue(caught.exception.args[0].txn_requires_abort(), caught.exception)
        producer.abort_transaction(LIMIT_S)
        limit(self.api, self.team, None)
        try:
            transact()
        except KafkaException as failed:  # it has skipped the refused numbers, and gets a new epoch only now
            self.assertEqual(failed.args[0].code(), KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER)
            producer.abort_transaction(LIMIT_S)
            transact()
        self.assertEqual((len(self.records(self.name)), len(self.records(self.stream))), (1, 4))

    @long
    def test_an_idempotent_producer_goes_on(self):
        self.fill()
        producer, errors = Producer(self.rd.config(enable_idempotence=True, batch_num_messages=1)), []
        for bytes_max in (None, 3000, None):
            limit(self.api, self.team, bytes_max)
            for _ in range(9):
                producer.produce(self.stream, b"1", on_delivery=lambda error, _: errors.append(error and error.code()))
            producer.flush(LIMIT_S)
        self.assertEqual(errors, [None] * 9 + [POLICY_VIOLATION] * 9 + [None] * 9)
        self.assertEqual(len(self.records(self.stream)), 21)

    def test_removals_free_and_undo_and_restore_pass(self):
        self.fill()
        said(self.node, "backup", self.dir / "backup", "--prefix", self.team)
        self.api.call("DELETE", path(self.stream), status=204)
        self.api.append_many({self.team + "b": [KB] * 4})
        said(self.node, "undo", self.stream)
        said(self.node, "restore", self.dir / "backup", "--prefix", self.stream, "--as", self.team + "c")
        wait_kb(self.api, self.team, 10)
        self.api.call("POST", path(self.team + "b", "/trim"), {"before_offset": 3}, 200)
        self.api.call("PATCH", path(self.stream), {"retention_ms": 1000}, 200)
        self.api.call("PATCH", path(self.team + "c"), {"expire_ms": 1000}, 200)
        wait_kb(self.api, self.team, 1)
        self.api.append(self.stream, 1)

    def test_tombstones_pass_and_compaction_frees(self):
        self.api.call("PUT", path(self.stream), {"compact": True}, 201)
        put(self.api, self.stream, [{"key": str(n % 20), "value": "x" * (n % 400)} for n in range(6000)])
        wait_until(lambda: parts(self.api, self.team) == [(self.stream, 1, 20)], PATIENCE_S, "compaction")
        tombstones = [{"key": str(n), "tombstone": True} for n in range(20)]
        self.assert_over(put(self.api, self.stream, [*tombstones, {"key": "k", "value": 1}], 409))
        put(self.api, self.stream, tombstones)
        wait_until(lambda: used(self.api, self.team) < 1000, PATIENCE_S, "compaction")

    def test_tombstones_cannot_fill_the_disk(self):
        self.fill()
        flood = [{"key": KB, "tombstone": True}] * 1100
        put(self.api, self.stream, flood)
        self.assert_over(put(self.api, self.stream, flood, 409))

    def test_dead_letters_cannot_fill_the_disk(self):
        self.fill()
        self.api.append_many({self.name: [KB * 600] * 3})
        work = Subscription(self.node, "letters").create(stream=self.name, dead_letter=self.team + "dead")
        for _ in range(3):
            work.ack(work.one(), action="dead")
        parked = wait_until(lambda: self.api.get(work.path + "/pending?state=parked")["rows"], PATIENCE_S, "parking")
        self.assertIn("quota", parked[0]["last_error"])
        self.assertEqual(len(self.api.values(self.team + "dead")), 2)

    def test_appends_push_out_what_a_retention_by_size_keeps_too_much(self):
        for settings in ({"retention_bytes": 2000}, {"retention_records": 2}):
            self.api.call("PUT", path(self.stream), settings, 201)
            self.api.append_many({self.stream: [KB * 5] * 2})
            self.assert_over(self.api.append(self.team + "other", 1, 409))
            self.assert_over(self.api.append(self.stream, KB * 4, 409))
            for _ in range(4):
                self.api.append(self.stream, KB[:700])
            wait_until(lambda: used(self.api, self.team) < 3000, PATIENCE_S, "retention")
            self.api.call("DELETE", path(self.stream), status=204)

    def test_usage_has_folders_topics_and_streams(self):
        topic = self.stream
        self.kafka.create(topic, 3)
        self.api.append_many({f"{topic}~2": [KB] * 2, topic: [KB], f"{topic}-x": [KB], f"{topic}/a/b": [KB] * 3,
                              f"{topic}/c": [KB]})
        self.assertEqual(parts(self.api, self.team), [(f"{topic}/", 2, 4), (topic, 3, 3), (f"{topic}-x", 1, 1)])
        self.assertEqual(parts(self.api, f"{topic}/"), [(f"{topic}/a/", 1, 3), (f"{topic}/c", 1, 1)])
        self.assertEqual(parts(self.api, f"{topic}~"), [(f"{topic}~2", 1, 2), (topic, 1, 1), (f"{topic}~1", 1, 0)])
        found = json.loads(said(self.node, "usage", self.team, "--limit", 1, "-o", "json"))
        self.assertEqual((found["bytes"], found["streams"], len(found["parts"])), (used(self.api, self.team), 6, 1))
        self.assertRegex(said(self.node, "usage", self.team), rf"{topic}/ .* 50 %")
        self.assertIn("refused", said(self.node, "quotas", "set", f"{topic}~", "3kB"))
        wait_kb(self.api, f"{topic}~", 3)
        self.assertIn(f"{topic}~", said(self.node, "quotas"))
        for answer in ("Removed", "had no quota"):
            self.assertIn(answer, said(self.node, "quotas", "reset", f"{topic}~"))

    def test_bad_input_names_the_field(self):
        for prefix in ("a/**", "_a", "a//", "a~1", "~", "a" * 513, None, 1):
            self.assertIn("prefix", limit(self.api, prefix, 1, 400)["detail"])
        for bytes_max in (-1, 1.5, "1GB", True, 2 ** 53):
            self.assertIn("bytes_max", limit(self.api, "a", bytes_max, 400)["detail"])
        self.assertIn("bytes_max", self.api.call("PATCH", "/v1/quotas", {"prefix": "a"}, 400)["detail"])
        for name, value in (("limit", 0), ("limit", 10_001), ("prefix", "a*"), ("after", "a")):
            self.assertIn(name, self.api.get(f"/v1/usage?{name}={value}", 400)["detail"])
        self.assertIn("SIZE", said(self.node, "quotas", "set", "a", "much", code=2))


class Faults(Case):
    def test_a_quota_holds_after_a_failover_and_a_restart(self):
        cluster = self.enterContext(Cluster(self.dir, 3, STEADY_LEADER)).start()
        old = cluster.wait_leader()
        api = Streams(cluster.followers()[0])
        api.append_many({"a/x": [KB] * 9}, Idempotency_Key="k")
        api.call("POST", path("a/x", "/trim"), {"before_offset": 6}, 200)
        limit(api, "a/", 3000)

        def check(nodes):
            clients = [Streams(node) for node in nodes]
            for one in clients:
                wait_kb(one, "a/", 3)
            for one in clients:
                self.assertEqual(one.append("a/y", 1, 409)["bytes"], used(one, "a/"))
                self.assertEqual(one.append_many({"a/x": [KB] * 9}, Idempotency_Key="k")["appends"][0]["offset"], 0)

        check(cluster)
        old.kill()
        cluster.wait_leader(but=old)
        check(node for node in cluster if node is not old)
        cluster.restart(old)
        check(cluster)

    def churn(self, api, rounds):
        """Adds and deletes 100 kB of keys in each round, under a quota of 300 kB."""
        api.call("PUT", path("a/table"), {"compact": True, "tombstone_ms": 1000}, 201)
        limit(api, "a/", 300_000)
        for number in range(rounds):
            for body in ({"value": 1}, {"tombstone": True}):
                records = [{"key": f"{number}.{n}.{KB}", **body} for n in range(100)]
                wait_until(lambda records=records: put(api, "a/table", records, None).status == 201, PATIENCE_S,
                           f"room in round {number}")
        wait_until(lambda: put(api, "a/table", [{"key": "last", "value": 1}], None).status == 201, PATIENCE_S, "room")

    def test_tombstones_that_wait_for_a_voter_leave_room_for_records(self):
        cluster = self.enterContext(Cluster(self.dir, 3, STEADY_LEADER)).start()
        api = Streams(cluster.wait_leader())
        limit(api, "a/", 0)  # needs the cluster version, which needs all members
        cluster.followers()[0].kill()
        self.churn(api, 4)
        wait_until(lambda: used(api, "a/") < 100, PATIENCE_S, "compaction")
        self.assertGreater(api.get("/v1/usage")["bytes"], 400_000)
        api.append("a/plain", KB * 300)
        api.append("a/plain", 1, 409)
        api.call("DELETE", path("a/table"), status=204)
        wait_kb(api, "a/", 300)

    @long
    def test_tombstones_do_not_wait_for_a_standby_once_they_stop_appends(self):
        cluster = self.enterContext(Cluster(self.dir, 1, STEADY_LEADER)).start()
        api = Streams(cluster.wait_leader())
        far = cluster.make_standby().start()
        wait_until(lambda: far.ask("/readyz?check=in-sync"), PATIENCE_S, "the standby")
        far.kill()
        self.churn(api, 22)
        self.assertGreater(api.get(path("a/table"))["purged_offset"], 0)
        far.start()
        wait_until(lambda: far.ask("/readyz?check=in-sync"), PATIENCE_S, "the standby")

        def live_keys():
            page = far.ask(path("a/table", "/records?limit=10000"))
            return page and [key for key, one in {one["key"]: one for one in page["records"]}.items()
                             if not one.get("tombstone")]
        wait_until(lambda: live_keys() == ["last"], PATIENCE_S, "the standby's copy")

    def test_a_restart_gives_no_new_extra_room(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        api = Streams(node)
        api.call("PUT", path("b/x"), {"compact": True, "compact_lag_ms": 3_600_000}, 201)
        flood = [{"key": f"{n}{KB}", "tombstone": True} for n in range(1100)]
        for prefix in ("a/", "b/"):
            limit(api, prefix, 0)
            wait_kb(api, prefix, 0)
            put(api, prefix + "x", flood)
        node.stop()
        api = Streams(node.start())
        for prefix in ("a/", "b/"):
            wait_until(lambda prefix=prefix: used(api, prefix), PATIENCE_S, "a measurement")
            put(api, prefix + "x", flood, 409)

    def test_usage_tells_what_is_in_the_bucket(self):
        args = (*SMALL, "--history-target", DirectoryTarget(self.dir / "bucket").name)
        node = self.enterContext(Node(self.dir / "n1", args=args)).start()
        api = Streams(node)

        def wait_in_bucket(**wanted):
            def found():
                return {one["name"]: one["bucket_bytes"] // 10_000 for one in api.get("/v1/usage?prefix=t/")["parts"]}
            wait_until(lambda: found() == {f"t/{name}": tens for name, tens in wanted.items()}, PATIENCE_S, found)

        wait_moved([node], store(node, {f"t/{name}": [KB] * 200 for name in "abc"}))
        wait_in_bucket(a=20, b=20, c=20)
        self.assertRegex(said(node, "usage"), r"(?s)IN BUCKET.*t/ +0 B .* 59\d.* KiB")
        api.call("PATCH", "/v1/settings", {"history_after_ms": 3_600_000}, 200)
        api.call("POST", path("t/a", "/trim"), {"before_offset": 150}, 200)
        api.call("PATCH", path("t/b"), {"retention_ms": 1000}, 200)
        api.append_many({"t/c": [KB] * 100, "t/d": [KB] * 100})
        api.call("POST", path("t/d", "/trim"), {"before_offset": 50}, 200)
        wait_in_bucket(a=5, b=0, c=20, d=0)
        self.assertEqual(api.get("/v1/usage")["bucket_bytes"] // 10_000, 25)
        api.call("PUT", path("t/e"), {"compact": True}, 201)
        receipt = put(api, "t/e", [{"key": str(n % 100), "value": KB} for n in range(300)])
        api.call("PATCH", "/v1/settings", {"history_after_ms": 1000}, 200)
        wait_moved([node], receipt["appends"][0]["position"] + 300)
        wait_in_bucket(a=5, b=0, c=30, d=5, e=30)
        api.call("PATCH", path("t/e"), {"compact_within_ms": 1000}, 200)
        wait_in_bucket(a=5, b=0, c=30, d=5, e=10)

    @long
    def test_compression_frees_nothing_but_the_bucket_does(self):
        args = ("--segment-bytes", "64KiB", "--compress-after-ms", "1", "--history-target",
                DirectoryTarget(self.dir / "bucket").name)
        node = self.enterContext(Node(self.dir / "n1", args=args)).start()
        api = Streams(node)
        end = [store(node, {"a": [KB] * 20}) for _ in range(10)][-1]
        wait_until(lambda: api.get("/v1/log")["segments"][0].get("compressed"), PATIENCE_S, "compression")
        limit(api, "", 3000)
        api.call("POST", path("a", "/trim"), {"before_offset": 20}, 200)
        wait_kb(api, "", 180)
        api.call("POST", "/v1/trace", status=200)
        api.call("PATCH", "/v1/settings", {"history_after_ms": 1000}, 200)
        wait_moved([node], end)
        wait_kb(api, "", 0)
        api.append("a", 1)

    @long
    def test_a_full_disk_shows_its_usage_and_takes_a_quota(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 32))
        api = Streams(self.enterContext(Node(disk / "n1", args=("--segment-bytes", "1MiB"))).start())
        wait_until(lambda: api.append("a/x", os.urandom(100_000).hex(), None).status == 503, PATIENCE_S, "a full disk")
        self.assertEqual(limit(api, "a/", 1)["bytes"], api.get("/v1/usage")["parts"][0]["bytes"])
        api.append("a/x", 1, 409)

    @long
    def test_a_thousand_quotas_over_a_million_streams(self):
        node = self.enterContext(Node(self.dir / "n1")).start()
        api = Streams(node, PATIENCE_S)
        api.call("PUT", "/v1/defaults", {"prefix": "t/", "settings": {"retention_records": 1}}, 200)
        for team in range(1000):
            api.append_many({f"t/{team}/{n}": [1, 2] for n in range(1000)})
            limit(api, f"t/{team}/" if team else "t/", 10 ** 9)
        self.assertEqual(limit(api, "more", 1, 409)["code"], "limit-reached")
        limit(api, "t/7/", 1)
        for restarts in (True, False):
            node.wait_idle(5 * PATIENCE_S)
            api = Streams(node, PATIENCE_S)
            self.assertEqual(parts(api, "t"), [("t/", 10 ** 6, 10 ** 6)])
            self.assertEqual({used(api, "t/"), 1000 * used(api, "t/7/")}, {api.get("/v1/usage")["bytes"]})
            api.append("t/7/0", 1, 409)
            if restarts:
                node.stop()
                node.start()


if __name__ == "__main__":
    main()
