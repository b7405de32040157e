#!/usr/bin/env python3
"""The exact answers to the calls of consumer groups."""

from harness.case import main
from harness.kafka import wire
from harness.kafka.case import WireCase
from harness.kafka.member import Member
from harness.kafka.wire import OFFSET_FETCH, Error, only


class Groups(WireCase):
    partitions = 2

    def setUp(self):
        super().setUp()
        self.kafka.wait_coordinating()

    def member(self, instance=None):
        return Member(self.connect(), self.name, instance)

    def alone(self, instance=None, **fields):
        """The only member of a stable group."""
        member = self.member(instance)
        self.assertEqual(member.begin_join(**fields)().error, Error.NONE)
        self.assertEqual(member.send_sync([(member, b"all")])().assignment, b"all")
        return member

    def test_a_rebalance_step_by_step(self):
        first, second = self.alone(protocols=("sticky", "range")), self.member()
        second_join = second.begin_join()
        first.wait_rebalancing()
        self.assertEqual(first.commit(self.name, 1), Error.NONE)
        self.assertEqual(first.send_sync()().error, Error.REBALANCE_IN_PROGRESS)
        joins = [first.send_join(("sticky", "range"))(), second_join()]
        self.assertEqual([(each.error, each.generation, each.protocol, each.leader) for each in joins],
                         [(Error.NONE, 2, "range", first.id)] * 2)
        self.assertEqual([{member.id: member.metadata for member in each.members} for each in joins],
                         [{first.id: b"range", second.id: b"range"}, {}])
        self.assertEqual(first.commit(self.name, 2), Error.REBALANCE_IN_PROGRESS)
        syncs = [second.send_sync(), first.send_sync([(first, b"\xff1"), (second, b"\xff2")])]
        self.assertEqual([sync().assignment for sync in syncs], [b"\xff2", b"\xff1"])
        self.assertEqual([first.heartbeat(), second.heartbeat()], [Error.NONE] * 2)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, 1))
        self.assertEqual(second.leave(), Error.NONE)
        self.assertEqual([first.heartbeat(), second.heartbeat(), second.leave()],
                         [Error.REBALANCE_IN_PROGRESS, Error.UNKNOWN_MEMBER_ID, Error.UNKNOWN_MEMBER_ID])

    def test_another_generation_or_member_can_do_nothing(self):
        member = self.alone()
        for changes, error in (({"generation": 0}, Error.ILLEGAL_GENERATION),
                               ({"generation": 2}, Error.ILLEGAL_GENERATION),
                               ({"member": "stranger"}, Error.UNKNOWN_MEMBER_ID),
                               ({"member": "", "generation": -1}, Error.UNKNOWN_MEMBER_ID)):
            with self.subTest(changes):
                self.assertEqual([member.heartbeat(**changes), member.send_sync(**changes)().error,
                                  member.commit(self.name, 1, **changes)], [error] * 3)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, -1))
        self.assertEqual(member.heartbeat(), Error.NONE)

    def test_a_bad_join_does_not_disturb_the_group(self):
        member = self.alone()
        for fields, error in (({"group": ""}, Error.INVALID_GROUP_ID),
                              ({"session_ms": 0}, Error.INVALID_SESSION_TIMEOUT),
                              ({"session_ms": 2**31 - 1}, Error.INVALID_SESSION_TIMEOUT),
                              ({"member": "stranger"}, Error.UNKNOWN_MEMBER_ID),
                              ({"kind": "connect"}, Error.INCONSISTENT_GROUP_PROTOCOL),
                              ({"protocols": ()}, Error.INCONSISTENT_GROUP_PROTOCOL),
                              ({"protocols": ("other",)}, Error.INCONSISTENT_GROUP_PROTOCOL),
                              ({}, Error.MEMBER_ID_REQUIRED)):
            with self.subTest(fields):
                response = self.member().send_join(**fields)()
                self.assertEqual((response.error, response.generation), (error, -1))
        self.assertEqual(member.heartbeat(), Error.NONE)

    def test_a_member_that_does_not_join_again_is_left_out(self):
        late, new = self.alone(rebalance_ms=1000), self.member()
        self.assertEqual([member.id for member in new.begin_join(rebalance_ms=1000)().members], [new.id])
        self.assertEqual([late.heartbeat(), late.commit(self.name, 1)], [Error.UNKNOWN_MEMBER_ID] * 2)

    def test_a_static_member_fences_its_predecessor(self):
        old, new = self.alone("host-1"), self.member("host-1")
        self.assertEqual(new.begin_join()().generation, 1)
        self.assertEqual(new.send_sync()().assignment, b"all")
        self.assertEqual([old.heartbeat(), old.commit(self.name, 1), old.send_sync()().error, old.send_join()().error],
                         [Error.FENCED_INSTANCE_ID] * 4)
        self.assertEqual(new.commit(self.name, 2), Error.NONE)

    def test_only_an_empty_group_can_be_deleted(self):
        def delete():
            return self.kafka.call(wire.DELETE_GROUPS, groups=[self.name]).groups[0].error
        self.assertEqual(delete(), Error.GROUP_ID_NOT_FOUND)
        member = self.alone()
        self.assertEqual(member.commit(self.name, 1), Error.NONE)
        self.assertEqual(delete(), Error.NON_EMPTY_GROUP)
        self.assertEqual(member.leave(), Error.NONE)
        self.assertEqual(self.kafka.commit(self.name, 0, group=self.name), Error.NONE)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, 0))
        self.assertEqual(delete(), Error.NONE)
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, -1))

    def test_a_commit_keeps_its_text_and_may_be_beyond_the_end(self):
        self.assertEqual(self.kafka.commit(self.name, 2**62, 1, "ä" * 2048, group=self.name), Error.NONE)
        self.assertEqual(self.kafka.commit(self.name, 1, 1, "x" * 4097, group=self.name),
                         Error.OFFSET_METADATA_TOO_LARGE)
        answer = only(self.kafka.call(OFFSET_FETCH, group=self.name, topics=None))
        self.assertEqual((answer.index, answer.offset, answer.text), (1, 2**62, "ä" * 2048))

    def test_the_partitions_of_a_commit_fail_separately(self):
        topics = [{"name": self.name, "partitions": [{"index": index, "offset": 5} for index in (2, 1)]},
                  *wire.one(f"{self.name}.absent", offset=5)]
        response = self.kafka.call(wire.OFFSET_COMMIT, group=self.name, topics=topics)
        self.assertEqual({each.index: each.error for topic in response.topics for each in topic.partitions},
                         {2: Error.UNKNOWN_TOPIC_OR_PARTITION, 1: Error.NONE, 0: Error.UNKNOWN_TOPIC_OR_PARTITION})
        self.assertEqual([self.kafka.committed(self.name, self.name, index) for index in range(3)],
                         [(Error.NONE, -1), (Error.NONE, 5), (Error.NONE, -1)])

    def test_groups_with_similar_names_have_their_own_offsets(self):
        groups = ["a/b", "a=2Fb", "a=2fb", "_a", "=5Fa", "a b", "größe", ".", "..", "a~1", "a\n", "x" * 249]
        for offset, group in enumerate(groups):
            self.assertEqual(self.kafka.commit(self.name, offset, group=group), Error.NONE, group)
        self.assertEqual([self.kafka.committed(group, self.name) for group in groups],
                         [(Error.NONE, offset) for offset in range(len(groups))])

    def test_a_topic_created_again_has_no_commits(self):
        self.assertEqual(self.kafka.commit(self.name, 5, 1, group=self.name), Error.NONE)
        self.kafka.call(wire.DELETE_TOPICS, names=[self.name])
        self.assertEqual(self.kafka.create(self.name, 2), Error.NONE)
        self.assertEqual(self.kafka.committed(self.name, self.name, 1), (Error.NONE, -1))


if __name__ == "__main__":
    main()
