#!/usr/bin/env python3
"""bank_soak_test.py [--minutes M] [--seed S] [--undo-ms T]

Bank transfers (bank.py) go on through many lives of a cluster, with history and backups in MinIO. In each life, a
leader is killed and all members are replaced. Then every kind of restore is tried, and the next life starts from one.
Each member and each restore must have whole, committed transfers, and all that were acknowledged before its point.
"""

import argparse
import collections
import contextlib
import datetime
import itertools
import random
import shutil
import sys
import time

from bank import CLERK, TELLERS, TOPICS, Clerk, Teller, audit

from harness.case import Case, choose_seed, main, wait_until
from harness.cluster_case import CRASHES, say
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.wire import Connection, Error
from harness.node import cairn
from harness.subscriptions import Subscription
from harness.uploads import MinioTarget, wait_moved

PATIENCE_S = 180
options = argparse.Namespace(minutes=0, seed=None, undo_ms=None)
# The arguments of `cairn restore`, and the least and the most transfers that it may have of each client.
Point = collections.namedtuple("Point", "arguments least most")


class BankSoak(Case):
    def setUp(self):
        super().setUp()
        seed = choose_seed(options.seed, soak=options.minutes > 0)
        say(f"  bank soak: seed {seed}, {options.minutes} minutes")
        self.rng, self.target, self.counts = random.Random(seed), MinioTarget(self), collections.Counter()

    def command(self, node, *words):
        return cairn("-s", node.url, *words, env=self.target.env, timeout_s=PATIENCE_S)

    def wait(self, condition, what):
        wait_until(lambda: any(one.problem for one in self.clients) or condition(), PATIENCE_S,
                   lambda: f"{what}; {self.cluster.said()}")
        self.assertEqual([one.problem for one in self.clients if one.problem], [])

    def done(self, more=0):
        return {client.name: client.done + more for client in self.clients}

    def work_a_while(self):
        wanted = self.done(self.rng.randint(2, 40 if options.minutes else 5))
        self.wait(lambda: all(client.done >= wanted[client.name] for client in self.clients), "more transfers")

    def open_bank(self, node):
        with Connection(node.kafka_address) as kafka:
            kafka.wait_coordinating()
            errors = {kafka.create(name, 1, settings) for name, settings in TOPICS.items()}
            self.assertEqual(errors | {kafka.commit("debits", 0, group=name) for name in TELLERS}, {Error.NONE})
        Subscription(node).create(prefix="book/")  # a backup then takes more steps
        return dict.fromkeys((*TELLERS, CLERK), 0)

    def restore(self, node, point, is_backup=True):
        """Between backups, compaction may have removed balances. A restore must then say so."""
        done = self.command(node, "restore", *point.arguments)
        lacks_keys = not is_backup and done.returncode == 1 and b": 'balances'\n" in done.stderr
        if lacks_keys:
            done = self.command(node, "restore", *point.arguments, "--accept-gaps")
        self.assertEqual(done.returncode, 0, done)
        counts = audit(node, has_offsets="--history" not in point.arguments, has_keys=not lacks_keys)
        self.assertTrue(all(point.least[name] <= counts[name] <= point.most[name] for name in counts), (point, counts))
        self.counts["restores that said they lack keys" if lacks_keys else "whole restores"] += 1
        return counts

    def back_up(self, backups, number):
        least = self.done()
        done = self.command(self.cluster.wait_leader(), "backup", backups)
        self.assertEqual(done.returncode, 0, done)
        return Point([backups, "--backup", str(number)], least, self.done(1))

    def note_moment(self, backups):
        least = self.done()
        self.work_a_while()
        now = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
        position = self.cluster.describe()["next_position"]
        self.work_a_while()
        return [Point([backups, *words], least, self.done(1))
                for words in (["--time", now], ["--before-position", str(position)])]

    def add_member(self):
        self.cluster.make().spawn().wait_listening(PATIENCE_S)
        self.cluster.wait_voters(self.cluster.nodes, PATIENCE_S)

    def replace(self, old):
        """It goes as soon as its successor votes."""
        self.add_member()
        self.wait(lambda: self.cluster.command("cluster", "remove", old.node_id, "--yes").returncode == 0 or
                  old.node_id not in self.cluster.members(), f"the removal of {old.node_id}")
        self.cluster.forget(old)
        self.counts["members replaced"] += 1

    def live(self, folder, origin, cleanup):
        """Returns the points of two backups, and other points."""
        history, backups = (f"s3://{self.target.bucket}/{folder.name}/{part}" for part in ("history", "backups"))
        args = ["--segment-bytes", "256KiB", "--history-target", history, "--history-after-ms", "3s"]
        args += ["--undo-ms", options.undo_ms] if options.undo_ms else []
        self.cluster = cleanup.enter_context(BrokerCluster(folder, 1, args, environment=lambda _: self.target.env))
        [first] = self.cluster.start()
        begun = self.restore(first, origin) if origin else self.open_bank(first)
        self.clients = [(Clerk if name == CLERK else Teller)(name, done, self.cluster, random.Random(self.rng.random()))
                        for name, done in begun.items()]
        for client in self.clients:
            cleanup.callback(client.stopping.set)
            client.start()
        self.work_a_while()
        early = self.cluster.describe()["next_position"]
        self.replace(first)
        self.add_member()
        self.add_member()
        saved = [self.back_up(backups, 1)]
        leader = self.cluster.wait_leader()
        leader.kill()
        self.work_a_while()
        leader.start()
        for old in self.rng.sample(list(self.cluster), 3):
            self.replace(old)
        wait_moved(self.cluster, early)
        others = self.note_moment(backups)
        saved.append(self.back_up(backups, 2))
        for client in self.clients:
            client.stopping.set()
        self.wait(lambda: not any(client.is_alive() for client in self.clients), "the clients end")
        self.assertEqual([audit(node) for node in self.cluster], [self.done()] * 3)
        self.counts["transfers"] += sum(self.done().values()) - sum(begun.values())
        return saved, [*others, Point(["--history", history], dict.fromkeys(begun, 0), self.done())]

    def test_every_member_and_every_restore_has_whole_transfers(self):
        end, origin = time.monotonic() + options.minutes * 60, None
        for life in itertools.count(1):
            folder = self.dir / f"life{life}"
            folder.mkdir()
            with contextlib.ExitStack() as cleanup:
                saved, others = self.live(folder, origin, cleanup)
            origin, other = self.rng.sample(saved, 2)
            for number, point in enumerate([other, *others]):
                with Broker(folder / f"restored{number}") as node:
                    self.restore(node.start(), point, point is other)
            for log in folder.glob("*.log"):
                self.assertEqual([sign for sign in CRASHES if sign in log.read_text(errors="replace")], [], log)
            shutil.rmtree(folder)
            say(f"  bank soak: life {life} is clean; {dict(self.counts)}")
            if life >= 2 and time.monotonic() >= end:
                break


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=options.minutes)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--undo-ms")
    options, rest = parser.parse_known_args()
    sys.argv[1:] = rest
    main()
