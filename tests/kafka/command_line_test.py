#!/usr/bin/env python3
"""`cairn` creates topics, appends to them as Java's producer would, and copies what Kafka's clients wrote."""

from harness.kafka.clients import LIMIT_S, ClientCase, results  # isort: skip

import json
import shlex
import subprocess

import kafka
from confluent_kafka.admin import NewPartitions
from harness.case import bin_dir, main, wait_until
from harness.node import cairn, clean_environment
from harness.streams import path


def lines_of(values):
    return "".join(json.dumps(value) + "\n" for value in values).encode()


class Command(ClientCase):
    def run_cairn(self, *arguments, code=0, data=b""):
        done = cairn("-s", self.node.url, *arguments, input=data)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def create(self, partitions, suffix=""):
        self.run_cairn("streams", "create", self.name + suffix, "--partitions", partitions)
        return self.name + suffix

    def read(self, topic):
        return [json.loads(line) for line in self.run_cairn("read", "--topic", topic).stdout.splitlines()]

    def partitions_by_key(self, topic):
        return {(one.get("key", one.get("key_base64")), int(one["stream"].partition("~")[2] or 0))
                for one in self.read(topic)}


class Topics(Command):
    def test_a_topic_is_created_once_with_its_settings_on_every_partition(self):
        words = ("streams", "create", self.name, "--partitions", 3, "--retention-records", 5, "--compact")
        self.assertIn(b"was created", self.run_cairn(*words).stdout)
        self.assertIn(b"already exists", self.run_cairn(*words).stdout)
        self.assertEqual(len(self.rd.admin.list_topics(self.name, timeout=LIMIT_S).topics[self.name].partitions), 3)
        settings = json.loads(self.run_cairn("streams", "describe", self.name + "~2", "-j").stdout)["settings"]
        self.assertEqual((settings["retention_records"], settings["compact"]), (5, True))
        self.assertIn(b"partitions is 3", self.run_cairn(*words[:4], 4, code=1).stderr)
        self.assertIn(b"other settings", self.run_cairn(*words[:6], 6, code=1).stderr)

    def test_a_topic_that_cannot_be_is_not_created(self):
        self.run_cairn("streams", "create", self.name, "--partitions", 0, code=2)
        self.run_cairn("streams", "create", self.name, "--partitions", 2, "--expire-ms", "1h", code=1)
        self.run_cairn("streams", "create", "team/" + self.name, "--partitions", 2)  # as CreateTopics allows
        self.run_cairn("groups", "reset", self.name, "--topic", "team/" + self.name, "--to", "latest", "--yes")
        for name in ("a" * 250, "kafka:__consumer_offsets"):
            self.run_cairn("streams", "create", name, "--partitions", 2, code=1)
        for body, fields in (({"partitions": 0}, {}), ({"partitions": 10_001}, {}), ({"partitions": "2"}, {}),
                             ({"partitions": 2, "retention_ms": 1}, {}), ({"partitions": 2}, {"If-None-Match": "*"})):
            answer = self.api.http.request("PUT", path(self.name), fields, json.dumps(body).encode())
            self.assertEqual(answer.status, 400, answer)
        self.assertEqual(self.api.http.get(path(self.name)).status, 404)

    def test_keys_go_where_two_clients_with_javas_partitioner_put_them(self):
        keys = ["", *("é😀k"[:n % 4] + str(n) * (n % 7) for n in range(200))]
        ours, by_rdkafka, by_python = (self.create(6, suffix) for suffix in "abc")
        self.run_cairn("append", "--topic", ours, "--key-field", "of.key",
                       data=lines_of({"of": {"key": key}} for key in keys))
        self.rd.produce(by_rdkafka, [{"key": key.encode(), "value": b"1"} for key in keys], partitioner="murmur2")
        producer = self.python(kafka.KafkaProducer)
        for sent in [producer.send(by_python, key=key.encode(), value=b"1") for key in keys]:
            sent.get(LIMIT_S)
        found = self.partitions_by_key(ours)
        self.assertEqual({partition for _, partition in found}, set(range(6)))
        self.assertEqual(found, self.partitions_by_key(by_rdkafka))
        self.assertEqual(found, self.partitions_by_key(by_python))

    def test_records_without_a_key_reach_all_partitions_and_a_repeat_stores_nothing(self):
        topic = self.create(3)
        for identity in (("--producer", "p", "--batch-records", 40), ("--idempotency-key", "k")):
            for stored in (600, 0):
                done = self.run_cairn("append", "--topic", topic, *identity, "-j", data=lines_of(range(600)))
                told = json.loads(done.stdout)
                self.assertEqual((told["stored"], told["already_there"], told["first_offset"]),
                                 (stored, 600 - stored, None))
        self.assertEqual([len(self.records(topic + suffix)) for suffix in ("", "~1", "~2")], [400] * 3)

    def test_a_batch_may_have_more_keys_than_an_append_has_streams(self):
        topic = self.create(1100)
        self.run_cairn("append", "--topic", topic, "--key-field", "n", data=lines_of({"n": n} for n in range(4000)))
        self.assertEqual(len(self.read(topic)), 4000)

    def test_an_import_survives_a_killed_node_and_its_own_death(self):
        topic, count = self.create(4), 20_000
        file = self.dir / "input"
        file.write_bytes(lines_of({"k": n % 50, "n": n} for n in range(count)))
        words = ("--retry", "120", "append", "--topic", topic, "--key-field", "k", "--producer", "p",
                 "--batch-records", "10", file)
        self.node.keep_address()

        def stored():
            return self.api.get(path(topic))["next_offset"]

        def start():
            before = stored()
            command = self.enterContext(subprocess.Popen([bin_dir() / "cairn", "-q", "-s", self.node.url, *words],
                                                         env=clean_environment()))
            self.addCleanup(command.kill)
            wait_until(lambda: stored() > before + 100, LIMIT_S, "more records")
            self.assertIsNone(command.poll(), "it was done before it could be disturbed")
            return command

        first = start()
        first.kill()
        first.wait()
        second = start()
        self.node.kill()
        self.node.start()
        self.assertEqual(second.wait(LIMIT_S), 0)
        by_key = {}
        for one in self.read(topic):
            by_key.setdefault(int(one["key"]), []).append(one["value"]["n"])
        self.assertEqual(by_key, {key: list(range(key, count, 50)) for key in range(50)})

    def grow(self, topic, partitions):
        results(self.rd.admin.create_partitions([NewPartitions(topic, partitions)]))

    def test_an_import_continues_after_the_topic_has_grown_but_not_with_other_input(self):
        words = ("append", "--topic", self.create(1), "--key-field", "n", "--producer", "p", "--batch-records", 10)
        for partitions, count in ((3, 20), (5, 90), (6, 100)):
            self.run_cairn(*words, data=lines_of({"n": n} for n in range(count)))
            self.grow(self.name, partitions)
        self.assertIn(b"differ", self.run_cairn(*words, data=lines_of({"n": -n} for n in range(110)), code=1).stderr)
        self.assertEqual(sorted(one["value"]["n"] for one in self.read(self.name)), list(range(100)))

    def test_a_pipe_uses_new_partitions(self):
        words = ("-q", "-s", self.node.url, "append", "--topic", self.create(1), "--key-field", "n")
        with subprocess.Popen([bin_dir() / "cairn", *words], stdin=subprocess.PIPE, bufsize=0,
                              env=clean_environment()) as command:
            def reaches(stream):
                command.stdin.write(lines_of({"n": n} for n in range(10)))
                return self.api.get(path(stream))["next_offset"] > 0

            wait_until(lambda: reaches(self.name), LIMIT_S, "the first records")
            self.grow(self.name, 2)
            wait_until(lambda: reaches(self.name + "~1"), LIMIT_S, "records in the new partition")
        self.assertEqual(command.returncode, 0)

    def test_the_advice_after_a_record_that_is_too_large_stores_the_rest_in_the_topic(self):
        self.run_cairn("streams", "create", self.name, "--partitions", 3, "--max-record-bytes", 100)
        file = self.dir / "input"
        file.write_bytes(lines_of({"k": n, "v": "x" * 200 * (n == 7)} for n in range(20)))
        said = self.run_cairn("append", "--topic", self.name, "--key-field", "k", file, code=1).stderr.decode()
        (advice,) = [shlex.split(line) for line in said.splitlines() if line.startswith("    cairn ")]
        self.assertEqual(cairn(*advice[1:]).returncode, 0)
        self.assertEqual(sorted(one["value"]["k"] for one in self.read(self.name)), [*range(7), *range(8, 20)])

    def test_a_key_for_the_stream_of_a_topic_still_goes_to_partition_0_with_a_warning(self):
        topic = self.create(6)
        done = self.run_cairn("append", "--stream", topic, "--record-key", "K", data=b"1\n")
        self.assertIn(f"cairn append --topic {topic}".encode(), done.stderr)
        self.assertEqual(self.partitions_by_key(topic), {("K", 0)})

    def test_a_missing_topic_gets_one_partition_with_a_warning(self):
        self.assertIn(b"--partitions", self.run_cairn("append", "--topic", self.name, data=b"1\n").stderr)
        self.assertEqual(len(self.records(self.name)), 1)


class Copies(Command):
    def test_kafka_reads_the_same_bytes_from_a_copy(self):
        source, copy = self.create(3, "a"), self.create(3, "b")
        values = (b"text", b'"quoted"', b"12", b'{"a": 1.10, "a":1e999}', b"\xff\0", b"", None, "é\n\t".encode())
        headers = ([], [("a", b"1"), ("a", b"2")], [("a", None)], [("b", b"\xff"), ("c", b"")], [("a b", b"1")],
                   [("A", b"1"), ("a", b"2")], [(f"h{n}", b"") for n in range(70)])
        records = [{"key": key, "value": value, "headers": one, "timestamp": 1_600_000_000_123}
                   for key in (b"k", b"\xff\xfe", b"", b'"\\') for value in values for one in headers]
        self.rd.produce(source, records, partitioner="murmur2")
        printed = self.run_cairn("read", "--topic", source).stdout
        self.run_cairn("append", "--topic", copy, "--format", "records", data=printed)

        def seen(topic):
            counts = [len(self.records(topic + suffix)) for suffix in ("", "~1", "~2")]
            return [(partition, one.key(), one.value(), one.headers(), one.timestamp())
                    for partition, count in enumerate(counts) if count for one in self.rd.read(topic, count, partition)]

        self.assertEqual(len(seen(source)), len(records))
        self.assertEqual(seen(copy), seen(source))

    def test_a_record_without_key_and_value_is_copied(self):
        self.rd.produce(self.name, [{"value": None}])
        self.run_cairn("append", "--stream", self.name + "b", "--format", "records",
                       data=self.run_cairn("read", self.name).stdout)
        (copied,) = self.rd.read(self.name + "b", 1)
        self.assertEqual((copied.key(), copied.value()), (None, None))


main()
