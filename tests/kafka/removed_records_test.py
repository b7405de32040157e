#!/usr/bin/env python3
"""Waiting jobs and figures whose record has been removed."""

from harness.case import main, wait_until
from harness.kafka.case import WireCase
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Error
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription


class Removed(WireCase):
    def setUp(self):
        super().setUp()
        self.api = Streams(self.node)

    def test_aborted_records_have_no_age(self):
        self.kafka.wait_coordinating()
        ada, work = Transactor(self.kafka, self.name), Subscription(self.node, self.name).create(stream=self.name)
        self.assertEqual({self.kafka.commit(self.name, 0, group=self.name), ada.init(),
                          ada.write(self.name, b"no", b"no"), ada.abort()}, {Error.NONE})
        for about in (self.api.get(f"/v1/groups/{self.name}"), work.describe()):
            self.assertEqual((about["lag_ms"], about["lag_records"]), (0, 0), about)
        receipt = self.api.append(self.name, "yes")
        oldest = work.describe()["oldest"]
        self.assertEqual((oldest["offset"], oldest["timestamp"]), (2, receipt["timestamp"]))

    def test_the_metric_of_a_backlog_falls_when_all_of_it_is_gone(self):
        Subscription(self.node, self.name).create(stream=self.name)
        self.api.append_many({self.name: [1, 2, 3]})
        sample = f'cairn_subscription_lag_records{{subscription="{self.name}"}}'
        self.node.wait_metric(sample, 3)
        self.api.call("POST", path(self.name, "/trim"), {"before_offset": 3}, 200)
        wait_until(lambda: self.node.metric(sample) == 0, PATIENCE_S, "no backlog")

    def test_a_parked_or_delayed_record_that_is_gone_frees_its_stream(self):
        causes = {"count": {"retention_records": 1}, "bytes": {"retention_bytes": 1}, "age": {"retention_ms": 1},
                  "round": {"compact": True, "compact_within_ms": 1000}, "none": {"retention_records": 2}}
        for cause in causes:
            self.api.append(f"jobs/{cause}", "old", Cairn_Key="k")
        works = {state: Subscription(self.node, state).create(prefix="jobs/") for state in ("parked", "delayed")}
        acks = ({"action": "dead"}, {"action": "delay", "delay_ms": NEVER_MS})
        for work, ack in zip(works.values(), acks, strict=True):
            self.assertEqual(work.ack(*work.pull(leases=5), **ack), [])
        for cause, settings in causes.items():
            if cause != "age":
                self.api.append(f"jobs/{cause}", "new", Cairn_Key="k")
            self.api.call("PATCH", path(f"jobs/{cause}"), settings, 200)
        for state, work in works.items():
            work.wait_for(expired=4, **{state: 1})
            self.assertEqual([row["stream"] for row in work.pending(state)], ["jobs/none"])
            self.assertEqual(work.drain(), {f"jobs/{cause}": ["new"] for cause in ("count", "bytes", "round")})


if __name__ == "__main__":
    main()
