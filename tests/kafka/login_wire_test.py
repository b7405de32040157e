#!/usr/bin/env python3
"""What a connection may do before its login, after it, and when its token expires."""

import struct

from harness.case import main, wait_until
from harness.kafka import wire
from harness.kafka.batch import MIB, batch
from harness.kafka.brokers import BrokerCase, SecureBroker
from harness.kafka.wire import (API_VERSIONS, FETCH, LATEST, METADATA, PATIENCE_S, PRODUCE, SASL_AUTHENTICATE,
                                SASL_HANDSHAKE, Connection, Error, header, one, only, sized)
from harness.secure import Certs


def plain(token, user="any"):
    return f"\0{user}\0{token}".encode()


def oauth(token):
    return f"n,,\1auth=Bearer {token}\1\1".encode()


def log_in(kafka, data, mechanism="PLAIN"):
    assert kafka.call(SASL_HANDSHAKE, mechanism=mechanism).error == Error.NONE
    return kafka.call(SASL_AUTHENTICATE, data=data)


class Login(BrokerCase):
    @classmethod
    def make_node(cls, folder):
        cls.certs = Certs(folder / "certs")
        cls.certs.add_to_policy("p, ada, Login.*, append", "p, ada, Login.*, read", "p, bob, Login.*, read",
                                "p, ada, kafka:group/Login.*, read")
        cls.ada, cls.bob = cls.certs.token("ada", "--expires", "1h"), cls.certs.token("bob")
        return SecureBroker(cls.certs)

    def setUp(self):
        super().setUp()
        self.admin = self.connect(certificate="admin")
        self.assertEqual(self.admin.create(self.name, 2), Error.NONE)

    def connect(self, token=None, certificate=None):
        kafka = self.enterContext(Connection(self.node.kafka_address, self.certs.context(certificate)))
        if token:
            self.assertEqual(log_in(kafka, plain(token)).error, Error.NONE)
        return kafka

    def short_login(self):
        """Returns a connection whose token expires soon, and the token. A busy machine needs a longer one."""
        for seconds in (2, 8, 32):
            token, kafka = self.certs.token("ada", "--expires", f"{seconds}s"), self.connect()
            if log_in(kafka, plain(token)).error == Error.NONE:
                return kafka, token
        self.fail("every token was refused")

    def assert_cannot_produce(self, kafka):
        kafka.send(PRODUCE, topics=one(self.name, records=batch(b"a")))
        self.assertTrue(kafka.is_closed())
        self.assertEqual(self.admin.values(self.name), [])

    def test_before_the_login_every_other_call_closes_the_connection(self):
        allowed = (API_VERSIONS.key, SASL_HANDSHAKE.key, SASL_AUTHENTICATE.key)
        for api in vars(wire).values():
            if isinstance(api, wire.Api) and api.key not in allowed:
                with self.subTest(api.key), self.connect() as kafka:
                    self.assertEqual(kafka.call(API_VERSIONS).error, Error.NONE)
                    kafka.send(api)
                    self.assertTrue(kafka.is_closed())

    def test_a_token_may_be_the_whole_content_of_its_file(self):
        for login in ([plain(self.ada + "\n")], [plain(f"\ufeff{self.ada} \r\n")],
                      [oauth(self.ada + "\n"), "OAUTHBEARER"]):
            kafka = self.connect()
            self.assertEqual(log_in(kafka, *login).error, Error.NONE)
            self.assertEqual(kafka.produce(self.name, batch(b"a"))[0], Error.NONE)
        for token in ("\n", self.ada + "\nx"):
            self.assertEqual(self.connect().log_in(token), Error.SASL_AUTHENTICATION_FAILED)

    def test_a_handshake_is_no_login(self):
        kafka = self.connect()
        kafka.call(SASL_HANDSHAKE, mechanism="PLAIN")
        self.assert_cannot_produce(kafka)

    def test_before_the_login_a_large_request_closes_the_connection(self):
        kafka = self.connect()
        kafka.write(struct.pack(">i", MIB) + header(SASL_AUTHENTICATE.key, SASL_AUTHENTICATE.version) + bytes(MIB - 14))
        self.assertTrue(kafka.is_closed())

    def test_the_steps_must_come_in_order_and_name_a_known_mechanism(self):
        refused = self.connect().call(SASL_HANDSHAKE, mechanism="SCRAM-SHA-256")
        self.assertEqual((refused.error, sorted(refused.mechanisms)),
                         (Error.UNSUPPORTED_SASL_MECHANISM, ["OAUTHBEARER", "PLAIN"]))
        self.assertEqual(self.connect().call(SASL_AUTHENTICATE, data=plain(self.ada)).error, Error.ILLEGAL_SASL_STATE)

    def test_a_failed_login_ends_the_connection(self):
        forged = self.ada.rsplit(".", 1)[0] + "." + self.bob.rsplit(".", 1)[1]
        for mechanism, data in (("PLAIN", plain(forged)), ("PLAIN", plain("")), ("PLAIN", b""), ("PLAIN", b"\0\xff"),
                                ("OAUTHBEARER", oauth(forged)), ("OAUTHBEARER", b"n,,\1\1"), ("OAUTHBEARER", b"")):
            with self.subTest(mechanism=mechanism, data=data[:20]):
                kafka = self.connect()
                refused = log_in(kafka, data, mechanism)
                self.assertEqual(refused.error, Error.SASL_AUTHENTICATION_FAILED)
                self.assertTrue(refused.message)
                self.assertNotIn(forged, refused.message)
                self.assert_cannot_produce(kafka)

    def test_both_mechanisms_report_the_rest_of_the_lifetime(self):
        for mechanism, data in (("PLAIN", plain(self.ada)), ("OAUTHBEARER", oauth(self.ada))):
            kafka = self.connect()
            self.assertIn(log_in(kafka, data, mechanism).lifetime_ms, range(1_800_000, 3_600_001))
            self.assertEqual(kafka.produce(self.name, batch(b"a"))[0], Error.NONE)

    def test_after_handshake_0_the_token_comes_without_a_header(self):
        good, bad = self.connect(), self.connect()
        for kafka, token in ((good, self.ada), (bad, "wrong")):
            self.assertEqual(kafka.call(wire.SASL_HANDSHAKE_0, mechanism="PLAIN").error, Error.NONE)
            kafka.write(sized(plain(token)))
        self.assertTrue(bad.is_closed())
        self.assertEqual(good.read_frame(), b"")
        self.assertEqual(good.produce(self.name, batch(b"a")), (Error.NONE, 0))

    def test_expiry_closes_the_connection_even_during_a_fetch(self):
        kafka, token = self.short_login()
        kafka.send(FETCH, topics=one(self.name), max_wait_ms=600_000)
        if not kafka.is_closed():  # the wait may end with an answer
            self.assertTrue(kafka.is_closed())
        wait_until(lambda: log_in(self.connect(), plain(token)).error == Error.SASL_AUTHENTICATION_FAILED,
                   PATIENCE_S, "the token is refused")

    def test_a_new_login_replaces_the_lifetime(self):
        for _ in range(10):
            kafka, _ = self.short_login()
            try:
                self.assertGreater(log_in(kafka, plain(self.ada)).lifetime_ms, 1_800_000)
                break
            except wire.Closed:
                continue  # too late
        self.assertTrue(self.short_login()[0].is_closed())  # so the first token has expired too
        self.assertEqual(kafka.produce(self.name, batch(b"a")), (Error.NONE, 0))

    def test_a_new_login_cannot_change_the_subject(self):
        kafka = self.connect(self.bob)
        self.assertEqual(log_in(kafka, plain(self.ada)).error, Error.SASL_AUTHENTICATION_FAILED)
        self.assert_cannot_produce(kafka)

    def test_a_forbidden_topic_looks_the_same_whether_it_exists_or_not(self):
        self.assertEqual(self.admin.create("secret", 2), Error.NONE)
        kafka, forbidden = self.connect(self.ada), Error.TOPIC_AUTHORIZATION_FAILED
        for topic, index in (("secret", 0), ("secret", 1), ("secret", 2), ("absent", 0)):
            with self.subTest(topic=topic, index=index):
                self.assertEqual(kafka.produce(topic, batch(b"a"), index), (forbidden, -1))
                self.assertEqual(kafka.offset_at(topic, LATEST, index), (forbidden, -1))
                self.assertEqual([kafka.fetch(topic, 0, index).error, kafka.describe(topic, create=True).error,
                                  kafka.create(topic), kafka.commit(topic, 1, index, group=self.name),
                                  kafka.committed(self.name, topic, index)[0],
                                  kafka.call(wire.DELETE_TOPICS, names=[topic]).topics[0].error], [forbidden] * 6)
        secret_id = self.admin.describe("secret").id
        by_id = kafka.call(METADATA, topics=[{"id": secret_id}]).topics[0]
        self.assertEqual((by_id.error, by_id.name or None), (forbidden, None))
        self.assertEqual(only(kafka.call(wire.FETCH_BY_ID, topics=[{"id": secret_id, "partitions": [{}]}])).error,
                         forbidden)
        listed = {topic.name for topic in kafka.call(METADATA, topics=None).topics}
        self.assertEqual(listed & {self.name, "secret"}, {self.name})

    def test_the_authorized_operations_follow_the_policy(self):
        read, write, describe = 1 << 3, 1 << 4, 1 << 8 | 1 << 10
        for token, expected in ((self.ada, read | write | describe), (self.bob, read | describe)):
            answer = self.connect(token).call(METADATA, topics=[{"name": self.name}], operations=True)
            self.assertEqual(answer.topics[0].operations, expected)

    def test_removals_name_their_subject(self):
        self.assertEqual(self.admin.produce(self.name, batch(b"a", b"b"), 1), (Error.NONE, 0))
        self.admin.call(wire.DELETE_RECORDS, topics=one(self.name, 1, offset=1))
        self.admin.call(wire.DELETE_TOPICS, names=[self.name])
        listed = self.node.get(f"/v1/removals?prefix={self.name}", name="admin").json()["removals"]
        self.assertEqual([(found["kind"], found["stream"], found["partitions"], found["subject"]) for found in listed],
                         [("delete", self.name, 2, "admin"), ("trim", f"{self.name}~1", 1, "admin")])

    def test_a_reader_changes_nothing(self):
        kafka, forbidden = self.connect(self.bob), Error.TOPIC_AUTHORIZATION_FAILED
        self.assertEqual(self.admin.produce(self.name, batch(b"a"), 1), (Error.NONE, 0))
        self.assertEqual(kafka.produce(self.name, batch(b"b"), 1), (forbidden, -1))
        self.assertEqual(only(kafka.call(wire.DELETE_RECORDS, topics=one(self.name, 1, offset=1))).error, forbidden)
        self.assertEqual(kafka.call(wire.CREATE_PARTITIONS, topics=[{"name": self.name, "count": 3}]).topics[0].error,
                         forbidden)
        self.assertEqual(kafka.describe(f"{self.name}.new", create=True).partitions, [])
        self.assertEqual(self.admin.describe(f"{self.name}.new").error, Error.UNKNOWN_TOPIC_OR_PARTITION)
        self.assertEqual(kafka.values(self.name, 1), [b"a"])

    def test_a_group_needs_its_own_permission(self):
        kafka, group = self.connect(self.bob), {"group": self.name}
        self.admin.wait_coordinating()
        self.assertEqual(self.connect(self.ada).commit(self.name, 0, **group), Error.NONE)
        errors = [kafka.call(api, **group).error
                  for api in (wire.JOIN_GROUP, wire.SYNC_GROUP, wire.HEARTBEAT, wire.LEAVE_GROUP)]
        errors += [kafka.commit(self.name, 1, **group), kafka.committed(self.name, self.name)[0],
                   kafka.call(wire.DELETE_GROUPS, groups=[self.name]).groups[0].error]
        self.assertEqual(errors, [Error.GROUP_AUTHORIZATION_FAILED] * 7)


if __name__ == "__main__":
    main()
