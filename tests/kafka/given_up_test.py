"""Idempotent producers that give up a batch, and go on with the next sequence number."""

import json
import subprocess
from pathlib import Path

from harness.kafka.clients import LIMIT_S, ClientCase

from confluent_kafka import KafkaException, Producer
from harness.buckets import fetched
from harness.case import Case, long, main, wait_until
from harness.kafka.batch import batch
from harness.kafka.brokers import Broker, BrokerCluster, SecureBroker
from harness.kafka.wire import DELETE_TOPICS, PRODUCE, Connection, Error, one, only
from harness.secure import Issuer, SecureCase
from harness.streams import Streams, path

RETRY, GAP, POLICY_VIOLATION = Error.NOT_ENOUGH_REPLICAS, Error.OUT_OF_ORDER_SEQUENCE_NUMBER, 44


def numbered(sequence, size=0, epoch=0):
    return batch(b"%d" % sequence + bytes(size), producer=7, epoch=epoch, sequence=sequence)


def errors(kafka, topic, *sequences, **fields):
    return [kafka.produce(topic, numbered(sequence, **fields))[0] for sequence in sequences]


def limit(api, prefix, bytes_max):
    api.call("PATCH", "/v1/quotas", {"prefix": prefix, "bytes_max": bytes_max}, 200)
    api.wait_for_quotas()


class OneNode(ClientCase):
    def setUp(self):
        super().setUp()
        self.kafka = self.enterContext(Connection(self.node.kafka_address))
        self.assertEqual(self.kafka.create(self.name, settings={"max.message.bytes": "100"}), Error.NONE)

    def send(self, *sequences, **fields):
        return errors(self.kafka, self.name, *sequences, **fields)

    def assert_stored(self, *sequences):
        self.assertEqual(self.kafka.values(self.name), [b"%d" % sequence for sequence in sequences])

    def test_after_a_full_quota(self):
        self.assertEqual(self.send(0), [Error.NONE])
        limit(self.api, self.name, 1)
        self.assertEqual(self.send(1, 2), [POLICY_VIOLATION] * 2)
        limit(self.api, self.name, None)
        self.assertEqual(self.send(3, 3, 3, 4), [RETRY] + [Error.NONE] * 3)
        self.assertEqual(self.send(1, 1, 2), [GAP] * 3)
        self.assert_stored(0, 3, 4)

    def test_after_the_first_batch_of_a_partition_or_an_epoch(self):
        for epoch in (0, 1):
            self.assertEqual(self.send(0, size=200, epoch=epoch), [Error.MESSAGE_TOO_LARGE])
            self.assertEqual(self.send(1, 1, epoch=epoch), [RETRY, Error.NONE])
        self.assert_stored(1, 1)

    def test_nothing_overtakes_a_refused_batch_that_comes_again(self):
        self.send(0)
        sent = [self.kafka.send(PRODUCE, topics=one(self.name, records=records))
                for records in (numbered(1, 200), numbered(2), numbered(3))]
        self.assertEqual([only(answer()).error for answer in sent], [Error.MESSAGE_TOO_LARGE, RETRY, RETRY])
        self.assertEqual(self.send(1, 2, 3), [Error.NONE] * 3)
        self.assert_stored(0, 1, 2, 3)

    def test_a_refusal_hides_no_earlier_gap(self):
        self.assertEqual(self.send(0) + self.send(2, size=200), [Error.NONE, Error.MESSAGE_TOO_LARGE])
        self.assertEqual(self.send(3, 3, 4, 4, 5, 5), [RETRY, GAP, RETRY, GAP, RETRY, Error.NONE])
        self.assert_stored(0, 5)

    def test_after_its_topic_was_missing(self):
        self.send(0)
        self.kafka.call(DELETE_TOPICS, names=[self.name])
        self.assertEqual(self.send(1), [Error.UNKNOWN_TOPIC_OR_PARTITION])
        self.kafka.create(self.name)
        self.assertEqual(self.send(2, 2, 3)[1:], [Error.NONE] * 2)
        self.assert_stored(2, 3)

    def test_librdkafka_goes_on_once_its_deleted_topic_exists_again(self):
        config = self.rd.config(enable_idempotence=True, topic_metadata_propagation_max_ms=100,
                                topic_metadata_refresh_interval_ms=500, allow_auto_create_topics=False)
        producer, reports = Producer(config), []

        def deliver(value):
            try:
                producer.produce(self.name, value, on_delivery=lambda error, _: reports.append(error))
            except KafkaException:  # it still takes the topic for missing
                return False
            self.assertEqual(producer.flush(LIMIT_S / 4), 0)
            return reports[-1] is None

        self.assertTrue(deliver(b"before"))
        self.api.call("DELETE", path(self.name), status=204)
        self.assertFalse(deliver(b"lost"))
        self.kafka.create(self.name)
        wait_until(lambda: deliver(b"after"), LIMIT_S, lambda: reports)
        self.assertEqual(self.kafka.values(self.name), [b"after"])


class Permissions(SecureCase):
    def test_after_a_missing_permission(self):
        issuer = Issuer(self.dir / "issuer", "EdDSA")
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": [issuer.jwk]}))
        node = self.enterContext(SecureBroker(self.certs)).start()
        Streams(node).call("PUT", path("t"), {}, 201)
        kafka = self.enterContext(Connection(node.kafka_address, self.certs.context()))
        self.assertEqual(kafka.log_in(issuer.token(sub="bob")), Error.NONE)
        self.assertEqual(errors(kafka, "t", 0), [Error.TOPIC_AUTHORIZATION_FAILED])
        self.certs.add_to_policy("p, bob, t, append")
        wait_until(lambda: kafka.describe("t").error == Error.NONE, LIMIT_S, "the permission")
        self.assertEqual(errors(kafka, "t", 1, 1), [RETRY, Error.NONE])


class Clusters(Case):
    def test_an_older_cluster_version_answers_as_kafka_does(self):
        node = self.enterContext(Broker(self.dir / "n1", ["--max-cluster-version", "14"])).start()
        kafka = self.enterContext(Connection(node.kafka_address))
        kafka.create("t", settings={"max.message.bytes": "100"})
        self.assertEqual(errors(kafka, "t", 0) + errors(kafka, "t", 1, size=200) + errors(kafka, "t", 2, 2),
                         [Error.NONE, Error.MESSAGE_TOO_LARGE, RETRY, GAP])

    @long
    def test_aiokafka_goes_on(self):
        python = fetched("aiokafka", "conda", "bin", "python")
        cluster = self.enterContext(BrokerCluster(self.dir)).start()
        api = Streams(cluster.followers()[0])
        api.call("PUT", path("t"), {"max_record_bytes": 100}, 201)
        command = [python, "-I", Path(__file__).with_name("aio_producer.py"), cluster.bootstrap, "t"]
        producer = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(producer.kill)

        def send(*lines):
            producer.stdin.write("".join(f"{line}\n" for line in lines).encode())
            producer.stdin.flush()
            return [int(producer.stdout.readline()) for _ in lines]

        self.assertEqual(send("a", "x" * 200, "b"), [0, Error.MESSAGE_TOO_LARGE, 0])
        limit(api, "t", 1)
        self.assertEqual(send("x", "x"), [POLICY_VIOLATION] * 2)
        limit(api, "t", None)
        self.assertEqual(send("c", "d"), [0, 0])
        limit(api, "t", 1)
        self.assertEqual(send("x"), [POLICY_VIOLATION])
        limit(api, "t", None)
        leader = cluster.wait_leader()
        leader.kill()
        leader = cluster.wait_leader(but=leader)
        self.assertEqual(send("x", "x", "e", "f"), [GAP, GAP, 0, 0])
        self.assertEqual(Streams(leader).values("t"), list("abcdef"))


if __name__ == "__main__":
    main()
