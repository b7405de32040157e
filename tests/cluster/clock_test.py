#!/usr/bin/env python3
"""Wall clocks jump, or run fast or slow, on one node at a time. This must not affect elections, order, retention or
idempotency keys."""

from datetime import datetime, timedelta, timezone

from harness.cluster import LOG, STREAM, Cluster
from harness.cluster_case import Case, ClusterCase, main, wait_until
from harness.faults import leaders
from harness.faults.clocks import Clocks
from harness.history import OK, History
from harness.identity import append_as, is_replay, key, place_of, producer
from harness.node import Node
from harness.streams import Streams
from harness.workload import append, read_values

PATIENCE_S = 60
SMALL = ("--segment-bytes", "65536", "--retention-check-ms", "100")


class ClockJumps(ClusterCase):
    def test_jumps_and_drifts(self):
        clocks = Clocks(self.dir)
        self.begin(Cluster(self.dir, self.size, self.args, environment=clocks.environment))
        for words in ("+1h", "-1h", "+1d", "-5s", "+0s x2", "-1d", "+0s"):
            leader = self.cluster.wait_leader()
            for node in (leader, self.rng.choice(self.cluster.followers())):
                clocks.set(node, words)
                self.load.wait_progress(30, f"appends after the clock of {node.node_id} was set to {words}")
        for node, words in zip(self.cluster, ("-1d", "+1d", "-1h")):
            clocks.set(node, words)
        leader = self.cluster.wait_leader()
        self.kill(leader)  # the next leader's clock may be days behind
        self.load.wait_progress(30, "appends under a leader with another clock")
        self.restart(leader)
        self.conclude()

    def judge_history(self, finals):
        """Timestamps are RFC 3339 in UTC with a fixed length, so they sort as text."""
        super().judge_history(finals)
        times = [record["timestamp"] for record in next(iter(finals.values()))]
        falls = [(a, b) for a, b in zip(times, times[1:]) if b < a]
        self.assertEqual(falls[:3], [], "timestamps go back")


class IdleNode(Case):
    def test_a_record_is_accepted_after_any_clock_jump(self):
        """Records are accepted weeks or years after the log was created, or after the previous record."""
        clocks = Clocks(self.dir)
        times = ["+51d", "+400d", "-1d", "+900d"]
        with Node(self.dir / "n1", env=clocks.environment("n1")).start() as node:
            for words in times:
                clocks.set(node, words)
                with node.client() as client:
                    entry, _ = append(client, History(), [words])
                self.assertEqual(entry.outcome, OK, words)
            self.assertEqual(read_values(node.http_address), times)
            node.kill()
            node.start()
            self.assertEqual(read_values(node.http_address), times)
            self.assertEqual(node.stop(), 0, node.output())


class WrongClocks(Case):
    def begin(self, *args, segments=SMALL):
        self.clocks = Clocks(self.dir)
        self.cluster = Cluster(self.dir, 3, (*segments, *args), environment=self.clocks.environment)
        self.addCleanup(self.cluster.__exit__)
        self.cluster.start()

    def stored(self, text, identity=None):
        """The answer of any node."""
        def answer():
            found = (append_as(node, identity or {}, text, timeout_ms=3000) for node in self.cluster.live())
            return next((one for one in found if one is not None and one.status == 201), None)
        return wait_until(answer, PATIENCE_S, lambda: f"an append; {self.cluster.said()}")

    def lowest(self):
        """The start of the log on each node."""
        return [(node.ask(STREAM) or {}).get("lowest_offset") for node in self.cluster]

    def wait_told(self, node, wrong):
        """Waits until the leader reports the wrong clock. By then retention has run many times."""
        def told():
            leader = self.cluster.leader()
            raft = leader and leader.ask(f"{LOG}/raft")
            return raft and [one["node"] for one in raft["wrong_clocks"]] == ([node.node_id] if wrong else [])
        wait_until(told, PATIENCE_S, lambda: f"{node.node_id} is {'' if wrong else 'not '}told to have a wrong clock")

    def assert_all_is_kept(self, first):
        """Nothing has expired, the first key is known, and a new record has the right time."""
        before = datetime.now(timezone.utc)
        for _ in range(3):
            receipt = self.stored("x" * 40_000).json()  # starts another segment
        stamp, error = datetime.fromisoformat(receipt["timestamp"]), timedelta(seconds=30)
        self.assertTrue(before - error < stamp < datetime.now(timezone.utc) + error, receipt)
        again = self.stored("first", key("k"))
        self.assertTrue(is_replay(again), again)
        self.assertEqual(place_of(again), first)
        self.assertEqual(self.lowest(), [0, 0, 0])

    def test_one_wrong_clock_expires_nothing(self):
        self.begin("--retention-ms", "1h")
        first = place_of(self.stored("first", key("k")))
        self.assert_all_is_kept(first)
        for words in ("+365d", "-20000d"):
            for pick in (self.cluster.wait_leader, lambda: self.cluster.followers()[0]):
                node = pick()
                self.clocks.set(node, words)
                self.stored("one append")
                self.wait_told(node, True)
                self.assert_all_is_kept(first)
                if words.startswith("-"):  # as if it booted in 1970
                    node.kill()
                    self.cluster.restart(node)
                    node.wait_ready()
                    self.stored("one append")
                    self.wait_told(node, True)
                    self.assert_all_is_kept(first)
                self.clocks.set(node, "+0s")
                self.stored("one append")
                self.wait_told(node, False)
                self.assert_all_is_kept(first)

    def test_keys_and_producers_keep_their_age_when_the_leader_changes(self):
        def replays_after(minutes, *identities):
            due = datetime.now(timezone.utc) + timedelta(minutes=minutes)
            for node in self.cluster:
                self.clocks.set(node, f"+{minutes}m")
            leaders.transfer(self.cluster)
            wait_until(lambda: datetime.fromisoformat(self.stored("tick").json()["timestamp"]) >= due, PATIENCE_S,
                       "the log's time follows the clocks")
            for _ in range(4):  # one entry forgets at most 16,384 keys
                self.stored("tick")
            return [is_replay(self.stored("x", one)) for one in identities]

        self.begin("--election-ms", "2000", segments=())
        old, latest, numbered = key("old"), key("latest"), producer("p", 1, 0)
        self.stored("x", old)
        self.stored("x", numbered)
        # Only the latest 65,536 keys outlast 10 minutes, and a key counts once for each stream.
        wide = {"appends": [{"stream": f"s{i}", "records": [{"value": 1}]} for i in range(1000)]}
        api = Streams(self.cluster.wait_leader())
        for i in range(66):
            wait_until(lambda: api.call("POST", "/v1/append", wide, **key(str(i))).status == 201, PATIENCE_S, "201")
        self.stored("x", latest)
        self.assertEqual(replays_after(7, old, numbered), [True, True])
        self.assertEqual(replays_after(23 * 60, old, latest), [False, True])
        self.assertEqual(replays_after(25 * 60, latest, numbered), [False, True])

    def test_a_wrong_clock_keeps_nothing_for_ever(self):
        self.begin("--retention-ms", "3s")
        for words in ("+1h", "-1h"):
            node = self.cluster.wait_leader()
            self.clocks.set(node, words)
            for _ in range(5):
                offset = self.stored("x" * 40_000).json()["offset"]
            wait_until(lambda: self.lowest() == [offset + 1] * 3, PATIENCE_S,
                       lambda: f"all records up to {offset} expire: {self.lowest()}")
            self.clocks.set(node, "+0s")


if __name__ == "__main__":
    main()
