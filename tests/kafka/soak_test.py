#!/usr/bin/env python3
"""soak_test.py [--minutes M] [--seed S] [--undo-ms T] [--bucket]

Idempotent producers and a group of consumers (librdkafka) run while nodes are killed, paused and cut off. Every record
must be stored once, in order, at the acknowledged offset. The group must see each partition in order without a gap,
repeat nothing that it has committed, and never find a committed offset lowered.

Transactions on a plain and a compacted topic run too (soak_transactions.py). Old records move to a directory, or with
--bucket to MinIO.
"""

import argparse
import collections
import random
import sys
import time
import unittest

from soak_clients import PARTITIONS, PATIENCE_S, TOPIC, Consumer, Ledger, Producer, Watcher, prepare
from soak_transactions import JOURNAL, Auditor, Transactor, check_table, prepare_transactions

from harness.case import Case, choose_seed, main, wait_until
from harness.cluster_case import CRASHES, say
from harness.faults.network import Network
from harness.kafka.brokers import BrokerCluster
from harness.streams import Streams
from harness.uploads import DirectoryTarget, MinioTarget, wait_history

FIRST_FAULTS = ["kill leader", "pause leader", "cut leader", "replace consumer"]
FAULTS = [*FIRST_FAULTS, "kill follower", "pause follower", "cut follower", "stop leader", "kill all"]
SHORT_MINUTES = 0.1  # a longer run takes a random seed
options = argparse.Namespace(minutes=SHORT_MINUTES, seed=None, bucket=False, undo_ms=None)


class Soak(Case):
    def setUp(self):
        super().setUp()
        seed = choose_seed(options.seed, soak=options.minutes > SHORT_MINUTES)
        say(f"  Kafka soak: seed {seed}, {options.minutes} minutes")
        self.rng, self.ledger, self.clients = random.Random(seed), Ledger(), []
        target = MinioTarget(self) if options.bucket else DirectoryTarget(self.dir / "history")
        try:
            if options.bucket:
                raise unittest.SkipTest("they must reach MinIO on loopback")
            self.network = self.enterContext(Network(3))
        except unittest.SkipTest as reason:
            say(f"  Kafka soak: no node is cut off: {reason}")
            self.network = None
        args = ["--segment-bytes", "1MiB", "--history-target", target.name, "--history-after-ms", "20s"]
        args += ["--undo-ms", options.undo_ms] if options.undo_ms else []
        self.cluster = self.enterContext(BrokerCluster(self.dir, args=args, network=self.network,
                                                       environment=lambda _: target.env)).start()
        self.addresses = [node.kafka_address for node in self.cluster]
        prepare(self.cluster)
        self.producers = [self.begin(Producer, name, codec) for name, codec in (("a", "none"), ("b", "lz4"))]
        self.consumers = [self.begin(Consumer) for _ in range(2)]
        self.begin(Watcher)
        prepare_transactions(self.cluster)
        self.transactor, self.auditor = self.begin(Transactor), self.begin(Auditor)

    def begin(self, kind, *arguments):
        client = kind(self.addresses, self.ledger, random.Random(self.rng.random()), *arguments)
        self.clients.append(client)
        self.addCleanup(client.stopping.set)
        client.start()
        return client

    def wait(self, condition, what):
        wait_until(lambda: self.ledger.problems or condition(), PATIENCE_S,
                   lambda: f"{what}; {self.ledger}; {self.cluster.said()}")
        self.assertEqual(self.ledger.problems, [])

    def wait_progress(self, when):
        """Until the group has committed, in every partition, a record that was not yet acknowledged."""
        marks, counts = list(self.ledger.ends), [len(producer.receipts) for producer in self.producers]
        self.wait(lambda: all(self.ledger.committed[index] > mark for index, mark in enumerate(marks)) and
                  all(len(producer.receipts) > count for producer, count in zip(self.producers, counts, strict=True)),
                  f"progress {when}")
        committed = self.transactor.committed
        self.wait(lambda: min(self.auditor.counts) > committed, f"a transaction {when}")

    def inject(self, fault):
        action, whom = fault.split()
        if whom == "consumer":
            self.consumers.pop(0).stopping.set()
            self.consumers.append(self.begin(Consumer))
            return
        if whom == "all":
            for step in ("kill", "spawn", "wait_ready"):
                for node in self.cluster:
                    getattr(node, step)()
            return
        node = self.cluster.wait_leader() if whom == "leader" else self.rng.choice(self.cluster.followers())
        if action == "cut":
            self.network.isolate(int(node.node_id[1:]))
        else:
            getattr(node, action)()
        self.cluster.wait_leader(but=node)
        if action in ("kill", "stop"):
            self.wait_progress(f"without {node.node_id}")
            node.start()
        else:  # clients may wait for this node until their own timeouts
            time.sleep(self.rng.random() * self.hold_s)
            self.network.heal() if action == "cut" else node.resume()

    def test_no_record_is_lost_doubled_or_out_of_order(self):
        self.wait_progress("before any fault")
        begun, done, self.hold_s = time.monotonic(), collections.Counter(), 0.5
        deck = self.rng.sample(FIRST_FAULTS, len(FIRST_FAULTS))
        while self.hold_s < 1 and deck or time.monotonic() - begun < options.minutes * 60:
            if not deck:
                deck, self.hold_s = self.rng.sample(FAULTS, len(FAULTS)), self.rng.choice((1, 1, 4, 15))
                say(f"  Kafka soak: {time.monotonic() - begun:.0f} s, {sum(self.ledger.ends)} records")
            fault = deck.pop()
            if self.network or not fault.startswith("cut"):
                self.inject(fault)
                done[fault] += 1
                if fault != "replace consumer":  # else the next fault meets the rebalance
                    self.wait_progress(f"after '{fault}'")
                    check_table(self.cluster.wait_leader())
        self.finish([*self.producers, self.transactor])
        self.check_transactions()
        streams = self.check_streams()
        self.wait(lambda: self.ledger.committed == list(map(len, streams)), "the group has committed everything")
        self.finish(self.clients)
        self.assertEqual(self.ledger.seen, streams)
        self.assertGreater(self.ledger.looks, 0)
        for node in self.cluster:
            text = node.log.read_text(errors="replace")
            self.assertEqual([sign for sign in CRASHES if sign in text], [], node.log)
        say(f"  Kafka soak: CLEAN, {sum(map(len, streams))} records, {self.ledger.assignments} assignments, "
            f"{self.ledger.looks} looks at the commits, {self.transactor.committed} transactions committed and "
            f"{self.transactor.given_up} given up, faults {dict(done)}")

    def finish(self, clients):
        for client in clients:
            client.stopping.set()
        self.wait(lambda: not any(client.is_alive() for client in clients), "the clients end")

    def check_transactions(self):
        def is_compacted(node):
            about = check_table(node)
            return about and about["compacted_offset"] == about["next_offset"] and about["purged_offset"] > 0

        journal = [f"n{number}" for number in range(self.transactor.committed)]
        self.wait(lambda: self.auditor.counts == [len(journal)] * 2, "the auditor has read everything")
        for node in self.cluster:
            wait_history(node, local_from=bool)
            self.wait(lambda node=node: is_compacted(node), "the table is compacted")
            for name in (JOURNAL, f"{JOURNAL}~1"):
                self.assertTrue(Streams(node, PATIENCE_S).values(name) == journal, f"{name} on {node.node_id}")

    def check_streams(self):
        """Reads every node over HTTP, and returns the values of each partition."""
        names = [TOPIC, *(f"{TOPIC}~{index}" for index in range(1, PARTITIONS))]
        streams, *others = ([Streams(node, PATIENCE_S).values(name) for name in names] for node in self.cluster)
        self.assertTrue(all(other == streams for other in others), "the nodes differ")
        for producer in self.producers:
            self.assertEqual(len(producer.receipts), sum(producer.sent))
            for index, values in enumerate(streams):
                own = [value for value in values if value.startswith(producer.name)]
                self.assertTrue(own == [producer.value(index, number) for number in range(producer.sent[index])],
                                f"{names[index]} differs from what {producer.name} sent")
            for index, offset, value in producer.receipts:
                if offset is not None:  # librdkafka has none if only a later batch proved that this one is stored
                    self.assertEqual(streams[index][offset], value)
        self.assertEqual(sum(map(len, streams)), sum(sum(producer.sent) for producer in self.producers))
        return streams


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=options.minutes)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--bucket", action="store_true")
    parser.add_argument("--undo-ms")
    options, rest = parser.parse_known_args()
    sys.argv[1:] = rest
    main()
