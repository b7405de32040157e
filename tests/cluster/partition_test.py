#!/usr/bin/env python3
"""Network faults. Each node has its own network namespace, and the clients reach all nodes.

Covers one-way and two-way partitions, chains and rings of majorities, and delay with loss and duplicates. A minority
must not acknowledge appends or answer linearizable reads. The history checker sees all its responses.
"""

import os
import signal
import subprocess
import time

from harness.case import bin_dir, long
from harness.cluster import LOG, Cluster
from harness.cluster_case import ClusterCase, main, wait_until
from harness.faults.network import Network, faulty
from harness.history import OK
from harness.http import EventStream
from harness.node import STEADY_LEADER, clean_environment
from harness.streams import Streams
from harness.workload import RECORDS, append


class PartitionCase(ClusterCase):
    def begin_on_network(self, size=3, **load):
        self.size = size
        self.network = Network(size)
        self.network.__enter__()
        self.addCleanup(self.network.__exit__)
        self.begin(Cluster(self.dir, size, self.args, self.network), **load)

    def number(self, node):
        return int(node.node_id[1:])

    def wait_majority_writes(self, nodes, what):
        """Waits until each of the nodes accepts appends again."""
        for node in nodes:
            self.load.wait_progress(5, f"{what}: appends through {node.node_id}", via=node)


class Partitions(PartitionCase):
    least_terms = 2

    def test_a_leader_alone_neither_acknowledges_nor_reads(self):
        self.begin_on_network()
        for _ in range(2):
            leader = self.cluster.wait_leader()
            others = [node for node in self.cluster if node is not leader]
            with faulty(self.network):
                self.network.isolate(self.number(leader))
                self.wait_majority_writes(others, "the leader is cut off")
                self.assert_serves_nothing_new(leader)
                self.wait_majority_writes(others, "and still")
            self.load.wait_progress(5, "appends through the old leader", via=leader)
        self.conclude()

    def assert_serves_nothing_new(self, node):
        """A node without a majority refuses requests. The checker verifies that rejected appends are never stored."""
        with node.client(30) as client:
            def refused():
                entry, response = append(client, self.history, [f"alone/{len(self.history.appends)}"], timeout_ms=2000)
                self.assertNotEqual(entry.outcome, OK, "a node without a majority has acknowledged")
                return response is not None and response.status in (503, 504)
            wait_until(refused, 30, "the node that is alone refuses appends")
            response = client.get(f"{RECORDS}?from=earliest&limit=1&consistency=linearizable",
                                  {"Accept": "application/json"})
            self.assertIn(response.status, (503, 504), f"a linearizable read without a majority: {response}")
            self.assertEqual(client.get(f"{RECORDS}/0").status, 200, "a plain read of what it has")
            self.assertEqual(client.get("/livez").status, 200)

    @long
    def test_watchers_leave_a_node_that_is_cut_off(self):
        self.least_terms = 1
        self.begin_on_network()
        api, alone = Streams(self.cluster.wait_leader()), self.cluster.followers()[0]
        Streams(alone).append("watched", "before")
        commands = (["tail", "--stream", "watched"], ["read", "--all", "--prefix", "watched"],
                    ["tail", "--stream", "watched", "--cursor", "c"])
        outputs = [self.dir / f"watcher{n}" for n in range(len(commands))]
        for words, output in zip(commands, outputs):
            watcher = self.enterContext(subprocess.Popen([bin_dir() / "cairn", "--server", alone.url, *words, "-f"],
                                                         stdout=self.enterContext(output.open("w")),
                                                         env=clean_environment()))
            self.addCleanup(watcher.kill)

        def wait_lines(count):
            wait_until(lambda: all(one.read_text().count("\n") == count for one in outputs), 90,
                       lambda: [one.read_text() for one in outputs])

        wait_lines(1)
        target = "/v1/streams/watched/records?consistency=linearizable"
        with EventStream(alone.http_address, target, 90) as events, faulty(self.network):
            self.network.isolate(self.number(alone))
            api.append("watched", "after")
            wait_lines(2)
            self.assertRegex(b"".join(events.bytes()), b"event: error\ndata: .*no leader")

    @long
    def test_a_follower_alone_comes_back_without_disturbing(self):
        self.least_terms = 1
        self.begin_on_network()
        for _ in range(2):
            leader = self.cluster.wait_leader()
            follower = self.rng.choice(self.cluster.followers())
            term = leader.ask(LOG)["term"]
            with faulty(self.network):
                self.network.isolate(self.number(follower))
                self.load.wait_progress(100, "appends without the follower")
                self.load.wait_a_moment(2.5)  # time to stand for election, more than once
            self.load.wait_progress(5, "appends through the follower", via=follower)
            self.assertLessEqual(self.cluster.describe()["term"], term + 1, "a node that came back raised the term")
        self.conclude()

    @long
    def test_one_that_is_removed_while_it_is_cut_off_disturbs_nobody(self):
        """A node that missed its removal stands for election when it returns, and is ignored (known bug 18)."""
        # A long timeout prevents accidental elections on a busy machine.
        self.args = (*self.args, "--election-ms", "1500")
        self.begin_on_network()
        leader = self.cluster.wait_leader()
        gone = self.rng.choice(self.cluster.followers())
        rest = [node for node in self.cluster if node is not gone]
        with faulty(self.network):
            self.network.isolate(self.number(gone))
            self.load.shut(gone)
            self.load.wait_a_moment(4)  # time to stand for election, more than once
            answer = self.cluster.remove(gone.node_id)
            self.assertEqual(answer.status // 100, 2, answer)
            self.wait_majority_writes(rest, "it is removed")
        term = leader.ask(LOG)["term"]
        self.load.wait_a_moment(4)  # likewise
        self.wait_majority_writes(rest, "it is back")
        self.assertEqual(leader.ask(LOG)["term"], term, f"the removed node raised the term; {self.cluster.said()}")
        self.assertIs(self.cluster.wait_leader(), leader)
        wait_until(lambda: "state=removed" in gone.output(), 60,
                   lambda: f"it is told: {gone.output()}")
        with gone.client() as client:
            self.assertEqual(client.get("/readyz").status, 503)
        self.cluster.forget(gone)
        self.least_terms = 1
        self.conclude()

    @long
    def test_nobody_reaches_anybody(self):
        self.begin_on_network()
        with faulty(self.network):
            self.network.split([1], [2], [3])
            self.load.wait_a_moment(3)
            for node in self.cluster:
                self.assert_serves_nothing_new(node)
        self.least_terms = 1
        self.conclude()


class OneWay(PartitionCase):
    @long
    def test_hosts_that_hear_but_are_not_heard(self):
        """Each direction, for the leader and for a follower. The term stays bounded."""
        self.begin_on_network()
        first_term = self.cluster.describe()["term"]
        for deaf in (True, False):
            for pick in ("leader", "follower"):
                leader = self.cluster.wait_leader()
                node = leader if pick == "leader" else self.rng.choice(self.cluster.followers())
                others = [other for other in self.cluster if other is not node]
                with faulty(self.network):
                    for other in others:
                        if deaf:
                            self.network.deafen(self.number(node), self.number(other))
                        else:
                            self.network.deafen(self.number(other), self.number(node))
                    self.wait_majority_writes(others, f"the {pick} {'hears nobody' if deaf else 'is not heard'}")
                    self.load.wait_a_moment(1.5)
                self.load.wait_progress(5, "appends through it after healing", via=node)
        self.assertLess(self.cluster.describe()["term"] - first_term, 30, "terms run away")
        self.conclude()

    def test_one_direction_of_one_pair(self):
        self.begin_on_network()
        for _ in range(3):
            one, other = self.rng.sample(list(self.cluster), 2)
            with faulty(self.network):
                self.network.deafen(self.number(one), self.number(other))
                self.load.wait_progress(100, f"appends while {one.node_id} does not hear {other.node_id}")
                self.load.wait_a_moment(1)
        self.conclude()


class Rings(PartitionCase):
    def test_a_chain_of_three(self):
        self.begin_on_network()
        with faulty(self.network):
            self.network.ring()
            self.load.wait_progress(200, "appends in a chain")
            self.load.wait_a_moment(3)
            before = self.cluster.describe()["term"]
            self.load.wait_a_moment(4)
            self.load.wait_progress(50, "appends in a chain, later")
            self.assertLessEqual(self.cluster.describe()["term"] - before, 3, "leaders come and go in a chain")
        self.conclude()

    @long
    def test_a_ring_of_five_each_with_a_majority(self):
        self.begin_on_network(5)
        with faulty(self.network):
            self.network.ring()
            self.load.wait_progress(200, "appends in a ring")
            self.load.wait_a_moment(3)
            self.load.wait_progress(50, "appends in a ring, later")
        self.conclude()


class BadLinks(PartitionCase):
    def test_a_leader_with_slow_links_hands_over_and_explain_names_them(self):
        self.begin_on_network()
        slow = self.cluster.wait_leader()
        with faulty(self.network):
            self.network.delay(self.number(slow), 100)
            wait_until(lambda: "links are slow" in slow.output(), 90, "the leader's warning")
            successor = self.cluster.wait_leader(but=slow)
            self.assertRegex(str(successor.ask("/v1/explain")), rf"The link between[ \w]* {slow.node_id} [ \w]*is slow")
        self.conclude()

    def test_nodes_that_are_paused_in_turns_keep_their_leader(self):
        """A container's limit on processor time pauses like this. The leader never runs when its followers do."""
        cluster = self.enterContext(Cluster(self.dir, 3, STEADY_LEADER)).start()
        leader, followers = cluster.wait_leader(), cluster.followers()
        term = cluster.describe()["term"]
        try:
            for paused, running in [([leader], followers), (followers, [leader])] * 150:
                for node in paused:
                    node.process.send_signal(signal.SIGSTOP)
                for node in running:
                    node.resume()
                time.sleep(0.05)
        finally:
            for node in cluster:
                node.resume()
        self.assertNotIn("links are slow", leader.output())
        self.assertEqual(cluster.describe()["term"], term)

    def test_delay_loss_and_duplicates(self):
        self.run_with_losses(5)

    @long
    def test_a_loss_that_grows_to_a_quarter(self):
        self.run_with_losses(5, 25)

    def run_with_losses(self, *losses_pct):
        self.begin_on_network()
        for loss_pct in losses_pct:
            with faulty(self.network):
                for node in self.cluster:
                    self.network.delay(self.number(node), 10, 30, loss_pct, 5, self.rng.randrange(1 << 30))
                self.load.wait_progress(50, f"appends over links that lose {loss_pct} %", timeout_s=120)
                self.load.wait_a_moment(3)
        self.conclude()


class LargePackets(PartitionCase):
    least_terms = 2

    def test_a_node_that_has_joined_but_has_no_entries_starts_again(self):
        with Network(2) as network, Cluster(self.dir, 1, self.args, network).start() as cluster:
            with cluster.wait_leader().client() as client:
                self.assertEqual(append(client, self.history, [os.urandom(2500).hex()])[0].outcome, OK)
            leader = cluster.wait_leader()
            self.assertEqual(leader.stop(), 0)
            cluster.restart(leader)  # now it sends all its entries in one large message
            new = cluster.make()
            with faulty(network):
                network.lose_large(1, 1000)
                new.spawn()
                new.wait_listening()
                # The node reports its readiness in the same periodic step that used to mark its log as begun.
                wait_until(lambda: any(event["fields"].get("state") in ("ready", "not ready") for event in
                                       new.ask("/v1/events?follow=false&kind=node")["events"]), 30, new.output)
                self.assertEqual(new.ask(f"{LOG}/raft")["last_index"], 0)
                self.assertEqual(new.stop(), 0)
            new.start()
            cluster.wait_voters([node.node_id for node in cluster])

    def test_a_leader_whose_large_packets_are_lost_is_replaced(self):
        """The leader's heartbeats arrive but its entries do not, so no follower times out."""
        self.begin_on_network()
        leader = self.cluster.wait_leader()
        others = [node for node in self.cluster if node is not leader]
        with faulty(self.network):
            self.network.lose_large(self.number(leader))
            with leader.client(10) as client:
                append(client, self.history, ["lost/" + "x" * 2000], timeout_ms=5000)
            new = self.cluster.wait_leader(but=leader)
            self.wait_majority_writes(others, "large packets of the old leader are lost")
            with new.client(10) as client:
                def taken():
                    value = f"large/{len(self.history.appends)}/" + "y" * 2000
                    return append(client, self.history, [value])[0].outcome == OK
                wait_until(taken, 30, "a large append")
            causes = [election["cause"] for election in leader.ask(f"{LOG}/raft")["elections"]]
            self.assertIn("commit-stalled", causes)
        self.conclude()


class Alone(PartitionCase):
    """The same checks with a single node."""

    size = 1

    @long
    def test_one_host(self):
        self.begin_on_network(1)
        with faulty(self.network):
            self.network.isolate(1)
            self.load.wait_progress(100, "appends")
        self.conclude()


if __name__ == "__main__":
    main()
