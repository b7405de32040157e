"""What guarantees.md and appends.md promise holds on every node, after every kind of change of leader."""

from harness.access import Access, GuardedCluster, owner_rules
from harness.case import Case, main
from harness.cluster import Cluster
from harness.faults import leaders
from harness.identity import is_replay, key, producer
from harness.kafka.brokers import BrokerCluster
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.secure import SecureCase
from harness.streams import Streams, path
from harness.subscriptions import Subscription, places, result

OFFSET, STREAM_ID = "Cairn-Expected-Offset", "Cairn-Expected-Stream-Id"


class Promises(Case):
    def start(self, kind=Cluster):
        # A long timeout prevents accidental elections on a busy machine.
        self.cluster = self.enterContext(kind(self.dir, args=("--election-ms", "2000"))).start()
        return self.leader()

    def leader(self):
        return Streams(self.cluster.wait_leader())

    def after_each_change(self):
        """Yields a client of each node."""
        for change in (leaders.transfer, leaders.stop, leaders.kill):
            change(self.cluster)
            for node in self.cluster:
                yield Streams(node)

    def assert_replayed(self, api, value, identity, receipt):
        again = api.append("s", value, None, **identity)
        self.assertTrue(is_replay(again), again)
        self.assertEqual((again.status, again.json()["position"]), (201, receipt["position"]))

    def assert_refused(self, api, value, identity, status, **fields):
        told = api.append("s", value, status, **identity)
        self.assertEqual({name: told.get(name) for name in fields}, fields)

    def test_a_key_keeps_its_answer_until_its_stream_is_deleted(self):
        api = self.start()
        receipt = api.append("s", 0, **key("stored"))
        missed, unused = {**key("missed"), OFFSET: 2}, {**key("unused"), OFFSET: 2, "Cairn-Retry-Conflicts": "true"}
        api.append("s", 2, 412, **missed)
        api.append("s", 2, 412, **unused)
        api.append("s", 1)  # now both conditions hold
        api.call("POST", path("s", "/trim"), {"before_offset": 1}, 200)
        api.append("deleted", "old", **key("forgotten"))
        api.call("DELETE", path("deleted"), None, 204)
        for api in self.after_each_change():
            self.assert_replayed(api, 0, key("stored"), receipt)
            self.assert_refused(api, 9, key("stored"), 422, code="key-reused", offset=0, position=receipt["position"])
            api.append("s", 2, 412, **missed)
        api.append("s", 2, **unused)
        api.append("deleted", "new", **key("forgotten"))
        self.assertEqual((api.values("s"), api.values("deleted")), ([1, 2], ["new"]))

    def test_a_producer_keeps_its_receipts_its_number_and_its_fence(self):
        api = self.start()
        api.append("s", "fenced", **producer("p", 1, 0))
        receipts = [api.append("s", seq, **producer("p", 2, seq)) for seq in range(6)]
        for api in self.after_each_change():
            seq = len(receipts)
            self.assert_replayed(api, seq - 5, producer("p", 2, seq - 5), receipts[-5])
            self.assert_refused(api, "other", producer("p", 2, seq - 1), 422, code="key-reused")
            self.assert_refused(api, seq - 6, producer("p", 2, seq - 6), 409, code="sequence-too-old",
                                expected_seq=seq, outcome="unknown")
            self.assert_refused(api, 0, producer("p", 2, seq + 1), 409, code="sequence-gap", expected_seq=seq,
                                outcome="rejected")
            self.assert_refused(api, 0, producer("p", 1, 1), 409, code="producer-fenced", outcome="unknown")
            self.assert_refused(api, 0, producer("new", 1, 2), 409, code="sequence-gap", expected_seq=0,
                                outcome="unknown")
            receipts.append(api.append("s", seq, **producer("p", 2, seq)))
        self.assertEqual(api.values("s"), ["fenced", *range(len(receipts))])

    def test_conditions_see_every_earlier_write_and_refuse_a_whole_request(self):
        api = self.start()
        old = api.append("s", "deleted")["stream_id"]
        api.call("DELETE", path("s"), None, 204)
        new = api.append_many({"s": [0], "twin": [0]})["appends"][0]["stream_id"]
        api.call("PUT", "/v1/stream/d", None, 201)
        tags = []
        for value in (1, 2):
            api.call("POST", "/v1/stream/d", value, 204)
            tags.append(api.call("GET", "/v1/stream/d?offset=-1").headers["etag"])
        for end, api in enumerate(self.after_each_change(), 1):
            api.append("s", "late", 412, **{OFFSET: end - 1})
            api.append("s", "late", 412, **{STREAM_ID: old})
            api.call("PUT", path("s"), {}, 412, If_None_Match="*")
            api.call("PUT", path("missing"), {}, 412, If_Match="*")
            api.call("DELETE", path("s"), None, 400, If_Unmodified_Since="Sat, 01 Jan 2000 00:00:00 GMT")
            api.call("DELETE", "/v1/stream/d", None, 412, If_Match=tags[0])
            for expected, status in ((end - 1, 412), (end, 201)):
                appends = result(end, "twin") + result(end, "s", expected_offset=expected, expected_stream_id=new)
                api.call("POST", "/v1/append", {"appends": appends}, status)
            self.assertEqual([api.values("s"), api.values("twin")], [list(range(end + 1))] * 2)
        api.call("DELETE", "/v1/stream/d", None, 204, If_Match=tags[1])

    def test_a_lease_outlives_its_leader_and_its_results_are_stored_once(self):
        api = self.start()
        work = Subscription(None, api=api).create(stream="s", order="stream")
        api.append_many({"s": range(10)})
        lease = work.one(records=1)
        for offset, api in enumerate(self.after_each_change()):
            work = Subscription(None, api=api)
            self.assertEqual(places([lease]), [("s", [offset])])
            self.assertEqual(work.pull(), [])
            work.commit(lease, result(offset))
            work.commit(lease, result("twice"), 409)
            lease = work.one(records=1)
        self.assertEqual(api.values("results"), list(range(9)))

    def test_reads_end_at_an_open_transaction_until_it_commits(self):
        def dial():
            kafka = self.enterContext(Connection(self.cluster.wait_leader().kafka_address))
            kafka.wait_coordinating()
            return kafka

        def counts(api):
            return [len(api.get(f"{target}&consistency=linearizable")["records"])
                    for target in (path("job", "/records?from=0"), "/v1/log/records?from=0&prefix=job")]

        api = self.start(BrokerCluster)
        writer = Transactor(dial(), "t")
        self.assertEqual(writer.kafka.create("job"), Error.NONE)
        api.append("job", "before")
        before = counts(api)
        self.assertEqual((writer.init(timeout_ms=600_000), writer.write("job", b"open")), (Error.NONE, Error.NONE))
        api.append("job", "after")
        for api in self.after_each_change():
            self.assertEqual(counts(api), before)
        writer.kafka = dial()
        self.assertEqual(writer.commit(), Error.NONE)
        self.assertEqual(counts(api), [count + 2 for count in before])

    def test_without_a_majority_only_reads_that_may_be_stale_work(self):
        self.start().append("s", 1)
        leaders.transfer(self.cluster)
        api = self.leader()
        for node in self.cluster.followers():
            node.kill()
        self.assertEqual([record["value"] for record in api.get(path("s", "/records?from=0"))["records"]], [1])
        self.assertIn(api.get(path("s", "/records?from=0&consistency=linearizable"), None).status, (503, 504))


class Subjects(SecureCase):
    def test_keys_and_producers_still_belong_to_their_subject_under_the_next_leader(self):
        def offsets(api):
            return [api.append("s", 1, **one)["offset"] for one in (key("k"), producer("p", 1, 0))]

        cluster = self.enterContext(GuardedCluster(self.dir, self.certs, args=("--election-ms", "2000"))).start()
        old = cluster.wait_leader()
        admin = Access(old).wait_usable()
        admin.patch(*owner_rules("ada"))
        self.assertEqual(offsets(admin), [0, 1])
        old.stop()
        new = cluster.wait_leader(but=old)
        new.wait_idle()
        admin, ada = Access(new), Access(new, self.certs.token("ada"))
        self.assertEqual([offsets(api) for api in (ada, admin, ada)], [[2, 3], [0, 1], [2, 3]])


if __name__ == "__main__":
    main()
