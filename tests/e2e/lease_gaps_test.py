#!/usr/bin/env python3
"""Leases span the gaps that compaction and aborted transactions leave."""

import itertools
import re
from concurrent.futures import ThreadPoolExecutor

from harness.case import main, wait_until
from harness.kafka.batch import Record
from harness.kafka.case import WireCase
from harness.kafka.transactions import Transactor
from harness.node import Node, cairn
from harness.streams import Streams, path
from harness.subscriptions import PATIENCE_S, Subscription

ORDERS = ("stream", "none")
NUMBERS = itertools.count()


def offsets_of(*leases):
    return [record["offset"] for lease in leases for record in lease["records"]]


class LeaseGaps(WireCase):
    def compacted(self, gaps, streams=("",), due=lambda _: "2000-01-01T00:00:00Z"):
        """Gives each stream a record behind each of these numbers of removed ones. Returns their offsets."""
        api, names = Streams(self.node), [self.name + one for one in streams]
        records = [{"key": str(n), "value": n, "headers": {"due": due(n)}}
                   for n, gap in enumerate(gaps) for _ in range(gap + 1)]
        for name in names:
            for first in range(0, len(records), 333):
                append = {"stream": name, "records": records[first:first + 333]}
                api.call("POST", "/v1/append", {"appends": [append]}, 201)
            api.call("PATCH", path(name), {"compact": True, "compact_within_ms": 1000}, 200)
        wait_until(lambda: all(api.get(path(name))["compacted_offset"] == len(records) for name in names),
                   PATIENCE_S, "compaction")
        return [end - 1 for end in itertools.accumulate(gap + 1 for gap in gaps)]

    def subscribe(self, selector="stream", asks=True, **settings):
        settings |= {"span_gaps": True} if asks else {}
        work = Subscription(self.node, f"work{next(NUMBERS)}").create(**{selector: self.name}, **settings)
        wait_until(lambda: work.describe()["lag_records"] is not None, PATIENCE_S, "the count")
        return work

    def work_off(self, work, **options):
        """Returns the offsets of each pull."""
        pulls = []
        while leases := work.pull(**options):
            self.assertLessEqual(max(len(one["records"]) for one in leases), options.get("records", 1))
            self.assertEqual({one["attempt"] for one in leases}, {1})
            pulls.append(offsets_of(*leases))
            self.assertEqual(work.ack(*leases), [])
        return pulls

    def check_pulls(self, kept, end):
        """Pulls are as full as without gaps."""
        shapes = [("stream", 1, 100), ("stream", 1, 1000), ("none", 1, 100), ("none", 5, 20), ("none", 100, 1)]
        for selector, (order, leases, records) in itertools.product(("stream", "prefix"), shapes):
            with self.subTest(selector=selector, order=order, leases=leases, records=records):
                work, size = self.subscribe(selector, order=order), leases * records
                pulls = self.work_off(work, leases=leases, records=records)
                self.assertEqual(list(map(len, pulls)), [len(kept[n:n + size]) for n in range(0, len(kept), size)])
                self.assertEqual((list if order == "stream" else sorted)(itertools.chain(*pulls)), kept)
                work.wait_for(done=len(kept), expired=end - len(kept), lag_records=0)

    def test_compaction_leaves_pulls_full(self):
        kept = self.compacted([1] * 200 + [0] * 120 + [20_000] + [n % 7 for n in range(179)])
        self.check_pulls(kept, kept[-1] + 1)

        work = self.subscribe(order="none")
        with ThreadPoolExecutor() as pool:
            workers = [Subscription(self.node, work.describe()["name"]) for _ in range(4)]
            pulls = itertools.chain(*pool.map(lambda one: self.work_off(one, leases=2, records=7), workers))
        self.assertEqual(sorted(itertools.chain(*pulls)), kept)
        work.wait_for(done=500, expired=kept[-1] - 499, lag_records=0)

    def test_aborts_leave_pulls_full(self):
        api, producer, kept = Streams(self.node), Transactor(self.kafka, "t"), []
        self.assertFalse(producer.init(timeout_ms=600_000))
        for n in range(120):
            kept.append(api.append(self.name, n)["offset"])
            self.assertFalse(producer.write(self.name, Record(b"1"), Record(b"2")))
        self.assertFalse(producer.abort())
        self.check_pulls(kept, 360)

    def test_each_of_many_streams_gets_a_full_lease(self):
        kept = self.compacted([2] * 10, [f"/{n}" for n in range(12)])
        self.assertEqual(self.work_off(self.subscribe("prefix"), leases=2, records=10), [kept * 2] * 6)

    def test_a_failure_is_that_of_the_named_record(self):
        self.assertEqual(self.compacted([2] * 5), [2, 5, 8, 11, 14])
        for order, named in itertools.product(ORDERS, (6, 8)):
            work = self.subscribe(order=order, dead_letter=f"dead/{order}{named}")
            lease = work.one(records=4)
            work.call("POST", "/ack", {"acks": [{"lease": lease["lease"], "next_offset": 13}]}, 400)
            work.ack(lease, action="dead", next_offset=named)
            work.wait_for(done=2, dead=1)
            self.assertEqual(Streams(self.node).values(f"dead/{order}{named}"), [2])
            self.assertEqual(sorted(work.drain()[self.name]), [3, 4])
            work.wait_for(done=4, dead=1, expired=10, lag_records=0)

    def test_a_lease_ends_before_a_record_that_is_not_due(self):
        kept = self.compacted([3] * 9, due=lambda n: f"{2200 if n == 4 else 2000}-01-01T00:00:00Z")
        for order, pulls in (("stream", [kept[:4]]), ("none", [kept[:4], kept[5:]])):
            work = self.subscribe(order=order, due_header="due")
            self.assertEqual(self.work_off(work, records=100), pulls)
            self.assertEqual([(row["offset"], row["attempt"]) for row in work.pending("delayed")], [(kept[4], 0)])

    def test_offsets_stay_consecutive_by_default(self):
        self.assertEqual(self.compacted([1, 0, 1, 1]), [1, 2, 4, 6])
        work = self.subscribe(asks=False).create(200, stream=self.name, span_gaps=False)
        work.create(409, stream=self.name, span_gaps=True)
        self.assertEqual(offsets_of(lease := work.one(records=10)), [1, 2])
        work.ack(lease)
        work.call("PATCH", body={"span_gaps": True})
        work.create(200, stream=self.name)
        self.assertEqual(self.work_off(work, records=10), [[4, 6]])

    def test_the_doctor_advises_the_setting_where_gaps_slow_a_subscription(self):
        def advised():
            return re.findall(r"set\s+(\S+)\s+--span-gaps", cairn("-s", self.node.url, "doctor", text=True).stdout)

        self.compacted([1] * 20)
        self.compacted([0] * 20 + [5000] + [0] * 20, ["/one-gap"])
        rare = Subscription(self.node, "rare").create(stream=f"{self.name}/one-gap")
        slow = self.subscribe(asks=False)
        for work in (rare, self.subscribe(), slow):
            self.work_off(work, records=10, wait_ms=300)
        self.assertEqual(wait_until(advised, PATIENCE_S, "the advice"), [slow.describe()["name"]])
        slow.call("PATCH", body={"span_gaps": True})
        wait_until(lambda: not advised(), PATIENCE_S, advised)

    def test_a_value_is_kept_from_version_14_on_and_through_a_restore(self):
        def check(node, expected):
            for name, spans in (("asked", True), ("unasked", False)):
                Subscription(node, name).create(expected, stream="s", **{"span_gaps": True} if spans else {})
                self.assertIs(Subscription(node, name).create(200, stream="s").describe()["settings"]["span_gaps"],
                              spans)

        with Node(self.dir / "held", args=("--max-cluster-version", "14")).start() as node:
            check(node, 201)
            self.assertEqual(node.stop(), 0)
            node.args = []
            api = Streams(node.start())
            wait_until(lambda: api.get("/v1/cluster")["cluster_version"] > 14, PATIENCE_S, "the upgrade")
            check(node, 200)
            cairn("-s", node.url, "backup", self.dir / "backup", check=True)
        with Node(self.dir / "restored").start() as node:
            cairn("-s", node.url, "restore", self.dir / "backup", check=True)
            check(node, 200)

    def test_an_upgrade_does_not_change_a_subscription(self):
        with Node(self.dir / "old", args=("--max-cluster-version", "13")).start() as node:
            Subscription(node).create(501, stream="s", span_gaps=True).create(stream="s")
            self.assertEqual(node.stop(), 0)
            node.args = []
            api = Streams(node.start())
            wait_until(lambda: api.get("/v1/cluster")["cluster_version"] > 13, PATIENCE_S, "the upgrade")
            work = Subscription(node).create(200, stream="s")
            self.assertIsNone(work.describe()["settings"]["span_gaps"])


if __name__ == "__main__":
    main()
