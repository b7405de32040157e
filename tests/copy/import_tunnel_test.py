"""`cairn kafka import` through a tunnel that changes its target, or shows the groups of Kafka 4."""

from harness.kafka.moving import ImportCase, Tunnel

from harness.case import main
from harness.kafka import wire
from harness.kafka.brokers import Broker
from harness.kafka.clients import LIMIT_S
from harness.streams import Streams


class BehindATunnel(ImportCase):
    def start_kafka(self):
        self.tunnel = Tunnel(self)
        node = self.enterContext(Broker(self.dir / "kafka", ["--kafka-advertise", self.tunnel.bootstrap])).start()
        self.tunnel.target = node.kafka_address
        return node

    def finish_after(self, change):
        """Calls change() once, after the checks and before the first record is read."""
        changes = [change]

        def step(target, body):
            if target.startswith("/v1/restore") and changes:
                changes.pop()()
            return body
        return self.finish_through("import", step)

    def test_a_broker_is_checked_again_after_a_lost_connection(self):
        other = self.enterContext(Broker(self.dir / "other", ["--kafka-advertise", self.tunnel.bootstrap])).start()
        Streams(self.kafka.node).append("t", 1)
        Streams(other).append("t", 2)

        def lead_elsewhere():
            self.tunnel.target = other.kafka_address
            self.tunnel.disconnect()
        code, printed = self.finish_after(lead_elsewhere)
        self.assertEqual((code, Streams(self.node).log("t")), (1, []), printed)
        self.assertIn(f"advertises {self.tunnel.bootstrap}, where another cluster answers", printed)

        self.tunnel.target = self.kafka.node.kafka_address
        code, printed = self.finish_after(self.tunnel.disconnect)
        self.assertEqual(code, 0, printed)
        self.assertEqual(self.cairn.numbers("t"), [1])

    def join_new_kind_of_group(self, group, kind):
        """Kafka 4 lists such a group, but its DescribeGroups reports it as dead, without a type or members."""
        def texts(*values):
            return b"".join(len(value).to_bytes(2) + value.encode() for value in values)
        joined = self.kafka.wire.call(wire.JOIN_GROUP, group=group, instance="one", kind=kind,
                                      protocols=[{"name": "any", "metadata": b""}])
        member = {"group": group, "generation": joined.generation, "member": joined.member}
        self.assertEqual(self.kafka.wire.call(wire.SYNC_GROUP, **member).error, 0)
        self.kafka.wire.write(wire.sized(wire.header(15, 0) + (1).to_bytes(4) + texts(group)))
        description = self.kafka.wire.read_frame()[10:]  # after the correlation id, the count and the error
        self.tunnel.edits = {**self.tunnel.edits, description: texts(group, "Dead", "", "") + bytes(4)}
        (seen,) = self.kafka.rd.admin.list_groups(group, timeout=LIMIT_S)
        self.assertEqual((seen.state, seen.members), ("Dead", []))

    def test_a_share_group_stops_the_finish_unless_it_is_forced(self):
        self.begin()
        code, printed = self.finish_after(lambda: self.join_new_kind_of_group("jobs", "share"))
        self.assertEqual(code, 1, printed)
        self.assertIn("group 'jobs' is new", printed)
        self.assertRegex(self.move_in("--dry-run"), "'jobs' is left out.*share group")
        self.assertRegex(self.move_in("--finish", code=1), "(?s)share group.*'jobs'.*--force")
        self.assert_unfinished("t")
        self.assertRegex(self.move_in("--finish", "--force"), "warning.*share group.*\n.*'jobs'")
        self.assert_same("t")

    def test_other_groups_of_the_new_protocols_are_not_taken_for_share_groups(self):
        self.begin()
        self.kafka.commit("counts", "t", 2)
        self.join_new_kind_of_group("counts", "streams")
        self.join_new_kind_of_group("elsewhere", "consumer")
        self.assertIn("cannot see whether group 'counts' has members", self.move_in("--finish"))
        self.assertEqual(self.cairn.committed("counts", "t")[0], 2)


if __name__ == "__main__":
    main()
