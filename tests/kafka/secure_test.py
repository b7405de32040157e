"""TLS, tokens, client certificates and the policy, with real clients."""

import json
import time

from harness.kafka.clients import LIMIT_S, ClientCase, Rdkafka, numbered, results, run_kcat, take, wait_consumed

import confluent_kafka
import kafka
from harness.kafka.brokers import SecureBroker
from confluent_kafka import KafkaError
from harness.case import main, wait_until
from harness.secure import Certs
from harness.streams import path

POLICY = ("p, ada, test_*, append", "p, ada, test_*, read", "p, ada, kafka:group/test_*, read", "p, bob, test_*, read",
          "p, bob, kafka:group/unused, read")  # librdkafka looks for its group even if it never joins


class Token:
    """A token provider of kafka-python."""

    def __init__(self, text):
        self.text = text

    def token(self):
        return self.text


class Secure(ClientCase):
    @classmethod
    def make_node(cls, folder):
        cls.certs = Certs(folder / "certs")
        cls.certs.run("certs", "client", "ada")
        cls.certs.add_to_policy(*POLICY)
        cls.ca = str(cls.certs.dir / "ca.crt")
        cls.tokens = {subject: cls.certs.token(subject) for subject in ("ada", "bob")}
        return SecureBroker(cls.certs, ["--log-level", "debug"])

    def setUp(self):
        super().setUp()
        self.name = self.name[self.name.index("test_"):]

    def login(self, **settings):
        return Rdkafka(self, self.node.bootstrap, ssl_ca_location=self.ca, log_level=0, **settings)

    def plain(self, token):
        return self.login(security_protocol="SASL_SSL", sasl_mechanism="PLAIN", sasl_username="anything",
                          sasl_password=token)

    def assert_works(self, rd):
        """Produces, consumes in a group and commits."""
        rd.produce(self.name, numbered(2), enable_idempotence=True)
        member = rd.member(self.name, [self.name])
        wait_consumed([member], 2)
        member.close()
        self.assertEqual(member.values(), [b"0", b"1"])
        self.assertEqual(self.api.get(path(self.name, f"/cursors/{self.name}"))["offset"], 2)

    def first_error(self, rd, *codes):
        """Tries to produce, until the client reports one of these errors. Nothing is stored."""
        errors = []
        producer = confluent_kafka.Producer(rd.config(error_cb=errors.append))
        producer.produce(self.name, b"x")

        def reported():
            producer.poll(0.05)
            return [error for error in errors if error.code() in codes]
        found = wait_until(reported, LIMIT_S, lambda: errors)
        producer.purge()
        producer.flush(0)
        self.api.get(path(self.name), 404)
        return found[0]

    def test_plain_takes_a_token_as_the_password(self):
        self.assert_works(self.plain(self.tokens["ada"]))
        self.assertNotIn(self.tokens["ada"].split(".")[2], self.node.output())

    def test_a_client_certificate_needs_no_login(self):
        self.assert_works(self.login(security_protocol="SSL", ssl_certificate_location=str(self.certs.dir / "ada.crt"),
                                     ssl_key_location=str(self.certs.dir / "ada.key")))

    def test_oauthbearer(self):
        rd = self.login(security_protocol="SASL_SSL", sasl_mechanism="OAUTHBEARER",
                        oauth_cb=lambda _: (self.tokens["ada"], time.time() + 3600))
        producer = confluent_kafka.Producer(rd.config())
        producer.produce(self.name, b"x")
        self.assertEqual(producer.flush(LIMIT_S), 0)
        member = rd.member(self.name, [self.name])
        wait_consumed([member], 1)
        self.assertEqual(member.values(), [b"x"])

    def test_both_mechanisms_after_the_old_handshake_of_kafka_python(self):
        token = self.tokens["ada"]
        for mechanism, secrets in (("PLAIN", {"sasl_plain_username": "ada", "sasl_plain_password": token}),
                                   ("OAUTHBEARER", {"sasl_oauth_token_provider": Token(token)})):
            with self.subTest(mechanism):
                topic = f"{self.name}-{mechanism}"
                login = {"security_protocol": "SASL_SSL", "ssl_cafile": self.ca, "sasl_mechanism": mechanism, **secrets}
                self.python(kafka.KafkaProducer, **login).send(topic, b"x").get(LIMIT_S)
                consumer = self.python(kafka.KafkaConsumer, topic, auto_offset_reset="earliest", **login)
                self.assertEqual(take(consumer, 1)[0].value, b"x")

    def test_a_forged_token_is_refused(self):
        header, _, signature = self.tokens["bob"].split(".")
        self.first_error(self.plain(f"{header}.{self.tokens['ada'].split('.')[1]}.{signature}"),
                         KafkaError._AUTHENTICATION)

    def test_scram_is_refused_with_the_mechanisms_that_work(self):
        rd = self.login(security_protocol="SASL_SSL", sasl_mechanism="SCRAM-SHA-256", sasl_username="ada",
                        sasl_password="secret")
        error = self.first_error(rd, KafkaError._AUTHENTICATION)
        self.assertIn("PLAIN", error.str())
        self.assertIn("OAUTHBEARER", error.str())

    def test_a_client_without_a_login_or_without_tls_learns_nothing(self):
        for settings in (["-X", "security.protocol=SSL", "-X", f"ssl.ca.location={self.ca}"], []):
            done = run_kcat(self.node.bootstrap, "-L", "-m", 1, *settings)
            self.assertEqual((done.returncode, done.stdout), (1, b""))

    def test_a_listing_has_only_readable_topics(self):
        for stream in (self.name, "salaries"):
            self.api.append(stream, 1)
        topics = self.plain(self.tokens["bob"]).admin.list_topics(timeout=LIMIT_S).topics
        self.assertIn(self.name, topics)
        self.assertEqual([topic for topic in topics if not topic.startswith("test_")], [])

    def test_the_policy_refuses_and_the_log_names_the_subject(self):
        self.api.append(self.name, 1)
        self.api.append("salaries", 1)
        bob = self.plain(self.tokens["bob"])
        self.assertEqual(bob.read(self.name, 1)[0].value(), b"1")
        (report,) = bob.deliver(self.name, numbered(1))
        self.assertEqual(report.error().code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
        consumer = bob.consumer()
        self.assertEqual(consumer.list_topics("salaries", timeout=LIMIT_S).topics["salaries"].error.code(),
                         KafkaError.TOPIC_AUTHORIZATION_FAILED)
        self.assert_refused("TOPIC_AUTHORIZATION_FAILED", bob.create, f"{self.name}-new")
        self.assert_refused("TOPIC_AUTHORIZATION_FAILED", results, bob.admin.delete_topics([self.name]))
        member = bob.member(self.name, [self.name])
        wait_until(lambda: member.errors, LIMIT_S, member.__repr__)
        self.assertEqual((member.errors[0].code(), member.messages), (KafkaError.GROUP_AUTHORIZATION_FAILED, []))
        self.assertEqual(self.api.values(self.name), [1])
        wait_until(lambda: any(json.loads(line).get("subject") == "bob" and self.name in line
                               for line in self.node.output().split("\n")[:-1]), LIMIT_S, self.node.output)


if __name__ == "__main__":
    main()
