#!/usr/bin/env python3
"""`cairn groups` and its routes, with real consumers."""

import json
import time
from datetime import datetime, timezone
from urllib.parse import quote

from harness.case import Case, main, wait_until
from harness.kafka.brokers import BrokerCluster, SecureBroker
from harness.kafka.clients import LIMIT_S, ClientCase, Rdkafka, wait_consumed, wait_shared
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection, Error
from harness.node import cairn
from harness.secure import SecureCase
from harness.streams import Streams


def spread(first, count, partitions=3):
    return [{"value": b"%d" % n, "partition": n % partitions} for n in range(first, first + count)]


def moves(answer):
    return [(one["partition"], one["old_offset"], one.get("offset")) for one in answer["offsets"]]


class OneNode(ClientCase):
    def setUp(self):
        super().setUp()
        self.rd.create(self.name, 3)
        self.rd.produce(self.name, spread(0, 6))
        self.kafka = self.enterContext(Connection(self.node.kafka_address))
        self.kafka.wait_coordinating()
        self.route = f"/v1/groups/{self.name}"

    def groups(self, *words, code=0):
        done = cairn("--server", self.node.url, "groups", *words)
        self.assertEqual(done.returncode, code, done)
        return (done.stderr if code else done.stdout).decode()

    def reset(self, *words):
        return json.loads(self.groups("reset", self.name, *words, "-o", "json"))

    def consume(self, count):
        member = self.rd.member(self.name, [self.name])
        wait_consumed([member], count)
        member.close()
        return sorted(map(int, member.values()))

    def commit(self, offset, partition=0, topic=None, group=None):
        self.assertEqual(self.kafka.commit(topic or self.name, offset, partition, group=group or self.name), Error.NONE)

    def test_a_consumer_goes_on_where_the_group_was_reset_to(self):
        time.sleep(0.002)  # the next record must have a later timestamp
        self.rd.produce(self.name, spread(6, 1))
        between = self.records(self.name)[-1]["timestamp"]
        self.rd.produce(self.name, spread(7, 2))
        self.assertEqual(self.consume(9), list(range(9)))
        self.assertEqual(moves(self.reset("--to", between)), [(0, 3, 2), (1, 3, 2), (2, 3, 2)])
        self.assertEqual(self.consume(3), [6, 7, 8])
        self.api.call("POST", f"/v1/streams/{self.name}~1/trim", {"before_offset": 1}, 200)
        self.assertEqual(moves(self.reset("--to", "earliest")), [(0, 3, 0), (1, 3, 1), (2, 3, 0)])
        self.assertEqual(self.consume(8), [0, 2, 3, 4, 5, 6, 7, 8])
        self.assertEqual(moves(self.reset("--to", "1h")), [(0, 3, 0), (1, 3, 1), (2, 3, 0)])
        self.assertEqual(moves(self.reset("--to", "2200-01-01")), [(0, 0, 3), (1, 1, 3), (2, 0, 3)])
        self.rd.produce(self.name, spread(9, 3))
        self.assertRegex(self.groups("reset", self.name, "--to", "latest"), rf"{self.name}~2 +3 +4\n")
        self.rd.produce(self.name, spread(12, 1))
        self.assertEqual(self.consume(1), [12])

    def test_partitions_without_an_offset_are_shown_and_move_too(self):
        self.commit(1, partition=1)
        self.assertRegex(self.groups(), rf"\n{self.name} +empty +0 +5 .* {self.name}\n")
        self.assertIn(self.name, [one["id"] for one in json.loads(self.groups("list", "-o", "json"))["groups"]])
        self.assertRegex(self.groups("describe", self.name),
                         rf"(?s)5 records.* 0 +{self.name} +- +2 +2\n.*~1 +1 +2 +1\n")
        self.api.call("PUT", f"/v1/streams/{self.name}~2/cursors/{self.name}", {"offset": 1}, 200)
        self.assertEqual(moves(self.reset("--to", "latest")), [(0, None, 2), (1, 1, 2), (2, 1, 2)])

    def test_a_topic_limits_the_reset_and_can_start_a_group(self):
        other = "_" + self.name
        self.rd.create(other)
        self.rd.produce(other, spread(0, 1))
        self.assertIn("does not exist", self.groups("reset", self.name, "--to", "latest", code=1))
        self.assertIn("topic 'none'", self.groups("reset", self.name, "--to", "latest", "--topic", "none", code=1))
        self.assertEqual(self.reset("--to", "latest", "--topic", other)["offsets"], [
            {"topic": other, "partition": 0, "stream": "kafka:" + other, "old_offset": None, "offset": 1}])
        self.assertEqual(len(self.reset("--to", "earliest", "--topic", self.name)["offsets"]), 3)
        self.assertEqual(self.kafka.committed(self.name, other), (Error.NONE, 1))
        self.assertEqual(len(self.reset("--to", "earliest")["offsets"]), 4)

    def test_a_deletion_tells_the_old_offsets_whatever_the_id(self):
        for group in (self.name, "a/b c?é\x1b", "..", "a/reset"):
            self.commit(2, 1, group=group)
            self.assertNotIn("\x1b", self.groups() + self.groups("describe", group))
            self.groups("reset", group, "--to", "latest")
            self.assertRegex(self.groups("delete", group), rf"{self.name}~1 +2 +-\n")
            self.assertEqual(self.kafka.committed(group, self.name, 1), (Error.NONE, -1))
            self.assertIn("does not exist", self.groups("delete", group, code=1))
        self.commit(1, group="a/b")
        self.assertEqual(self.api.call("DELETE", "/v1/groups/" + quote("a/b", safe=""), None, 200), {
            "group": "a/b", "offsets": [{"topic": self.name, "partition": 0, "stream": self.name, "old_offset": 1}]})

    def test_a_member_counts_from_its_join_on(self):
        self.commit(1)
        member = Member(self.kafka, self.name)
        self.assertEqual(member.begin_join()().error, Error.NONE)  # the log has no generation yet
        self.assertIn("1 member:", self.groups("reset", self.name, "--to", "latest", code=1))
        self.assertIn("1 member:", self.groups("delete", self.name, code=1))
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, 1))

    def test_an_open_transaction_keeps_its_offsets_and_records(self):
        self.commit(1)
        payer = Transactor(self.kafka, self.name)
        self.assertEqual([payer.init(), payer.add_group(self.name), payer.send_offset(self.name, 2, group=self.name)],
                         [Error.NONE] * 3)
        payer.write(self.name, b"1")
        self.assertIn("transaction", self.groups("reset", self.name, "--to", "earliest", code=1))
        self.assertIn("transaction", self.groups("delete", self.name, code=1))
        for other, to in (("2", "latest"), ("3", "2100-01-01T00:00:00Z")):
            ahead = self.api.call("POST", f"{self.route}{other}/reset", {"to": to, "topic": self.name}, 200)
            self.assertEqual(moves(ahead)[0], (0, None, 2))
        self.assertEqual(payer.commit(), Error.NONE)
        self.assertEqual(moves(self.reset("--to", "latest"))[0], (0, 2, 3))

    def test_bad_input_changes_nothing(self):
        self.commit(1)
        for body, named in (({}, "to"), ({"to": 5}, "to"), ({"to": "5"}, "to"), ({"to": "soon"}, "soon"),
                            ({"to": "latest", "topic": self.name + "~1"}, "topic"),
                            ({"to": "latest", "topic": ""}, "topic"), ({"to": "latest", "topics": []}, "topics")):
            self.assertIn(named, self.api.call("POST", self.route + "/reset", body, 400)["detail"])
        for word in ("97", "-10", "1767225600"):
            self.assertIn("streams cursors", self.groups("reset", self.name, "--to", word, code=2))
        self.assertIn("describe", self.groups(self.name, code=2))
        self.assertEqual(self.kafka.committed(self.name, self.name), (Error.NONE, 1))


class Followers(Case):
    def test_every_node_refuses_members_and_changes_an_empty_group(self):
        cluster = self.enterContext(BrokerCluster(self.dir)).start()
        cluster.wait_leader()
        rd = Rdkafka(self, cluster.bootstrap)
        rd.create("t", 3)
        rd.produce("t", spread(0, 6))
        member = rd.member("g", ["t"])
        wait_shared([member], 3)
        wait_consumed([member], 6)
        nodes = [Streams(node) for node in cluster]
        for api in nodes:
            for method, target, body in (("POST", "/reset", {"to": "earliest"}), ("DELETE", "", None)):
                self.assertEqual(api.call(method, "/v1/groups/g" + target, body, 409)["code"], "group-not-empty")
        member.close()
        wait_until(lambda: not nodes[0].get("/v1/groups/g?consistency=linearizable")["members"], LIMIT_S, "no member")
        soon = datetime.fromtimestamp(time.time() + 3600, timezone.utc).isoformat()
        for api in nodes:
            for to, old, new in (("earliest", 2, 0), (soon, 0, 2)):
                self.assertEqual(moves(api.call("POST", "/v1/groups/g/reset", {"to": to}, 200)),
                                 [(n, old, new) for n in range(3)])
        self.assertEqual(moves(Streams(cluster.followers()[0]).call("DELETE", "/v1/groups/g", None, 200)),
                         [(n, 2, None) for n in range(3)])
        for api in nodes:
            api.call("DELETE", "/v1/groups/g", None, 404)


class Permissions(SecureCase):
    def test_a_topic_that_the_subject_may_not_read_stops_the_whole_reset(self):
        self.certs.add_to_policy("p, ada, kafka:group/g, read", "p, ada, open, read")
        token = {"Authorization": "Bearer " + self.certs.token("ada")}
        node = self.enterContext(SecureBroker(self.certs)).start()
        kafka = self.enterContext(Connection(node.kafka_address, self.certs.context("admin")))
        kafka.wait_coordinating()
        for topic in ("open", "secret"):
            self.assertEqual([kafka.create(topic, 1), kafka.commit(topic, 5, group="g")], [Error.NONE] * 2)
        http = self.enterContext(node.client(60, None))
        refused = http.request("POST", "/v1/groups/g/reset", token, b'{"to":"earliest"}')
        self.assertEqual((refused.status, b"secret" in refused.body), (403, False))
        self.assertEqual(kafka.committed("g", "open"), (Error.NONE, 5))
        allowed = http.request("POST", "/v1/groups/g/reset", token, b'{"to":"earliest","topic":"open"}')
        self.assertEqual(moves(allowed.json()), [(0, 5, 0)])
        deleted = http.request("DELETE", "/v1/groups/g", token)
        self.assertEqual([one["topic"] for one in deleted.json()["offsets"]], ["open"])
        wait_until(lambda: "commit offsets group" in node.output(), LIMIT_S, "the audit line")


if __name__ == "__main__":
    main()
