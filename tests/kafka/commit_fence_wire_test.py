#!/usr/bin/env python3
"""Offset commits during a rebalance. They must not overwrite the offset of a partition's new owner."""

from concurrent.futures import ThreadPoolExecutor

from harness.case import main
from harness.kafka.case import WireCase
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Error
from harness.shim import Shim


class UnstoredGeneration(WireCase):
    """Two members have joined generation 2, and the log still has generation 1."""

    @classmethod
    def make_node(cls, folder):
        cls.shim = Shim(folder)
        node = super().make_node(folder)
        node.env.update(cls.shim.env)
        return node

    def setUp(self):
        super().setUp()
        self.kafka.wait_coordinating()
        self.first, self.second = self.member(), self.member()
        self.assertEqual(self.first.begin_join()().error, Error.NONE)
        self.assertEqual(self.first.send_sync([(self.first, b"all")])().assignment, b"all")
        second_join = self.second.begin_join()
        self.first.wait_rebalancing()
        self.assertEqual([self.first.send_join()().generation, second_join().generation], [2, 2])

    def member(self):
        return Member(self.connect(), self.name)

    def start_next_rebalance(self):
        self.member().begin_join()
        self.second.wait_rebalancing()

    def test_its_members_can_commit(self):
        self.start_next_rebalance()
        self.assertEqual([self.second.commit(self.name, 1), self.first.commit(self.name, 2)], [Error.NONE] * 2)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, 2))

    def overtake(self, commit):
        """Returns the result of `commit`, which enters the log right behind the assignments of generation 2."""
        queued = 'cairn_log_queued_appends{log="default"}'
        with ThreadPoolExecutor(1) as pool:
            self.shim.say("hold .store 1")
            try:
                sync = self.first.send_sync([(self.second, b"all")])
                self.node.wait_metric(queued, 1)
                self.start_next_rebalance()
                self.assertEqual(sync().error, Error.REBALANCE_IN_PROGRESS)
                late = pool.submit(commit)
                self.node.wait_metric(queued, 2)
            finally:
                self.shim.say("ok")
            return late.result()

    def test_a_commit_is_refused_if_new_assignments_overtake_it(self):
        self.assertEqual(self.overtake(lambda: self.first.commit(self.name, 1)), Error.REBALANCE_IN_PROGRESS)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, -1))

    def test_a_transactions_offset_is_refused_if_new_assignments_overtake_it(self):
        producer = Transactor(self.connect(), self.name)
        self.assertEqual([producer.init(), producer.add_group(self.name)], [Error.NONE] * 2)
        error = self.overtake(lambda: producer.send_offset(self.name, 1, **self.first.identity))
        self.assertEqual(error, Error.ILLEGAL_GENERATION)
        self.assertEqual(producer.commit(), Error.NONE)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, -1))


if __name__ == "__main__":
    main()
