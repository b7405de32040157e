"""What Kafka clients store, as HTTP, gRPC, webhooks, the command line and the metrics show it."""

import json
from urllib.parse import quote

from harness import rpc
from harness.case import main, wait_until
from harness.commands import RunsCairn
from harness.kafka.batch import Record, batch
from harness.kafka.brokers import SecureBroker
from harness.kafka.case import WireCase
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import LATEST, PATIENCE_S, SASL_AUTHENTICATE, SASL_HANDSHAKE, Connection, Error
from harness.receiver import Receiver
from harness.secure import SecureCase, bearer

JSON = {"Content-Type": "application/json"}
HEADERS = ((b"a\r\nb", b"\xff"), (b"", b"1"), (b"", b"2"), (b"none", None))
TOMBSTONE = Record(None, b"k", HEADERS, 1500)
SHOWN = {"producer_timestamp": "1970-01-01T00:00:01.500Z", "key": "k", "tombstone": True, "headers": {"": "2"},
         "headers_base64": {"a\r\nb": "/w=="},
         "header_list": [{"name": "a\r\nb", "value_base64": "/w=="}, {"name": "", "value": "1"},
                         {"name": "", "value": "2"}, {"name": "none", "value": None}]}


def content(record):
    places = {"offset", "timestamp", "position", "stream", "subscription", "attempt"}
    return {name: value for name, value in record.items() if name not in places}


class PortsCase(RunsCairn, WireCase):
    partitions = 3
    args = ("--webhook-allow", "127.0.0.1")

    def setUp(self):
        super().setUp()
        self.http = self.enterContext(self.node.client())
        self.first, self.second = f"/v1/streams/{self.name}", f"/v1/streams/{self.name}~1"

    def ask(self, status, method, target, body=None):
        answer = self.http.request(method, target, JSON, None if body is None else json.dumps(body).encode())
        self.assertEqual(answer.status, status, answer)
        return answer.json() if answer.body else None

    def get(self, target):
        return self.ask(200, "GET", target)


class Records(PortsCase):
    def test_every_reader_shows_the_same(self):
        self.store(batch(TOMBSTONE, Record(b'{"a":\r\n1}\n', time=-1)), 1)
        receiver = self.enterContext(Receiver()).start()
        stream = f"{self.name}~1"
        self.ask(201, "PUT", "/v1/subscriptions/pushed", {"stream": stream, "webhook": {"url": receiver.url}})
        for records in (self.get(self.second + "/records")["records"],
                        self.http.get(self.second + "/records", {"Accept": "application/x-ndjson"}).lines(),
                        self.get(f"/v1/log/records?prefix={self.name}")["records"],
                        self.get(f"/v1/stream/{stream}"),
                        [request.json for request in receiver.wait(2)],
                        map(json.loads, self.cairn("read", "--stream", stream).stdout.splitlines())):
            self.assertEqual([content(one) for one in records], [SHOWN, {"value": {"a": 1}}])
        self.assertEqual(self.cairn("read", "--stream", stream, "--format", "text").stdout, b'\n{"a":  1}\n')

        client = rpc.Client(self.node)
        self.addCleanup(client.channel.close)
        stored = client.read(stream=stream).records[0].record
        self.assertEqual((stored.tombstone, stored.producer_time_ms), (True, 1500))
        headers = tuple((one.name.encode(), None if one.is_null else one.value) for one in stored.headers)
        self.assertEqual(headers, HEADERS)

    def test_a_dead_letter_keeps_everything(self):
        self.store(batch(TOMBSTONE), 1)
        dead = f"{self.name}.dead"
        self.ask(201, "PUT", "/v1/subscriptions/dying", {"stream": f"{self.name}~1", "dead_letter": dead})
        lease, = self.ask(200, "POST", "/v1/subscriptions/dying/pull", {"wait_ms": 20_000})["leases"]
        self.assertEqual(content(lease["records"][0]), SHOWN)
        self.ask(200, "POST", "/v1/subscriptions/dying/ack", {"acks": [{"lease": lease["lease"], "action": "dead"}]})
        wait_until(lambda: self.kafka.offset_at(dead, LATEST) == (Error.NONE, 1), PATIENCE_S, "the dead letter")
        letter, = self.kafka.records(dead)
        self.assertEqual(letter._replace(headers=letter.headers[:len(HEADERS)]), TOMBSTONE)

    def test_a_fork_keeps_everything(self):
        source, fork = f"{self.name}.source", f"{self.name}.fork"
        sent = Record(b"[1]", b"k", HEADERS, 1500)
        self.ask(201, "PUT", f"/v1/stream/{source}")
        self.assertEqual(self.kafka.produce(source, batch(sent)), (Error.NONE, 0))
        forked = self.http.request("PUT", f"/v1/stream/{fork}", {**JSON, "Stream-Forked-From": f"/v1/stream/{source}"})
        self.assertEqual(forked.status, 201, forked)
        self.assertEqual(self.kafka.records(fork), [sent])


class Partitions(PortsCase):
    def test_a_partition_is_used_like_any_stream(self):
        stream = f"{self.name}~1"
        self.ask(201, "POST", self.second + "/records", 0)
        self.ask(201, "POST", "/v1/append", {"appends": [{"stream": stream, "records": [{"value": 1}]}]})
        self.cairn("append", "--stream", stream, input=b"2\n")
        client = rpc.Client(self.node)
        self.addCleanup(client.channel.close)
        client.append(b"3", stream=stream)
        self.assertEqual(self.kafka.values(self.name, 1), [b"0", b"1", b"2", b"3"])

        self.cairn("streams", "cursors", stream, "--set", "c", "--to", "3")
        self.assertEqual(self.cairn("tail", "--stream", stream, "--cursor", "c", "--format", "raw").stdout, b"3\n")
        trimmed = self.cairn("streams", "trim", stream, "--before", 2)
        self.assertIn(f"2 records of 4 from {stream}.".encode(), trimmed.stderr)
        listed = self.get(f"/v1/streams?prefix={self.name}~")["streams"]
        self.assertEqual([(one["stream"], one["lowest_offset"]) for one in listed],
                         [(stream, 2), (f"{self.name}~2", 0)])
        by_rpc = client.cairn.ListStreams(rpc.api.ListStreamsRequest(prefix=stream)).streams
        self.assertEqual([one.stream for one in by_rpc], [stream])

    def test_a_tilde_selects_the_whole_topic(self):
        whole = self.name + "~"
        streams = [self.name, whole + "1", whole + "2"]
        self.store(batch(b"0"), 0)
        self.ask(201, "POST", self.first + "-other/records", 9)
        self.assertEqual(self.cairn("subscriptions", "create", "whole", "--topic", self.name).stderr, b"")
        self.ask(200, "PUT", "/v1/log/cursors/whole", {"position": 0, "prefix": whole})
        for partition in (1, 2):
            self.store(batch(b"%d" % partition), partition)
        for target in (f"records?prefix={whole}", "records?from=cursor:whole", f"last?prefix={whole}"):
            self.assertEqual([one["stream"] for one in self.get("/v1/log/" + target)["records"]], streams)
        first = self.get(f"/v1/log/last?prefix={whole}&limit=1")
        rest = self.get(f"/v1/log/last?prefix={whole}&after={first['next']}")
        self.assertEqual([one["stream"] for one in first["records"] + rest["records"]], streams)
        self.assertEqual(self.cairn("read", "--topic", self.name, "--format", "text").stdout, b"0\n1\n2\n")
        self.assertIn(b"no topic typo", self.cairn("read", "--topic", "typo").stderr)
        work = ("work", "whole", "--until-empty", "--", "cat")
        self.assertEqual(sorted(b"".join(self.cairn(*work).stdout.split())), sorted(b"012"))
        self.store(batch(b"3"), 0)
        self.assertEqual(self.cairn(*work).stdout.strip(), b"3")

        self.ask(400, "PUT", "/v1/defaults", {"prefix": whole, "settings": {"retention_records": 1}})
        self.ask(400, "PUT", "/v1/subscriptions/loop", {"prefix": whole, "dead_letter": self.name})
        for wrong in ("~", whole + "~", whole + "1", whole + "1~", "a/~"):
            self.ask(400, "GET", "/v1/log/records?prefix=" + wrong)
        self.ask(204, "DELETE", self.first)
        events = self.get(f"/v1/log/records?prefix={whole}")["records"]
        self.assertEqual(sorted(one["stream"] for one in events), streams)

    def test_a_subscription_warns_if_it_selects_too_little(self):
        self.ask(201, "POST", "/v1/streams/users/ada/records", 1)
        for name, flag, value, text in (("zero", "--stream", self.name, f"prefix {self.name}~"),
                                        ("typo", "--prefix", "user/", "No stream starts with user/ yet"),
                                        ("folder", "--stream", "users", "did you mean the prefix users/?")):
            self.assertIn(text, self.cairn("subscriptions", "create", name, flag, value).stderr.decode())
            self.assertIn(text, self.cairn("subscriptions", "describe", name).stdout.decode())
            self.assertIn(text, self.cairn("work", name, "--until-empty", "--", "true").stderr.decode())
        self.ask(201, "POST", "/v1/streams/user/ada/records", 1)
        self.assertNotIn("warning", self.get("/v1/subscriptions/typo"))

    def test_only_kafka_clients_create_partitions(self):
        beyond = f"{self.name}~3"
        self.ask(400, "PUT", f"/v1/streams/{beyond}")
        self.ask(400, "PUT", f"/v1/stream/{beyond}")
        self.ask(404, "POST", f"/v1/streams/{beyond}/records", 1)
        self.ask(404, "POST", "/v1/append", {"appends": [{"stream": beyond, "records": [{"value": 1}]}]})
        self.ask(400, "PUT", "/v1/subscriptions/s", {"prefix": "a", "dead_letter": beyond})
        self.ask(404, "GET", f"/v1/streams/{beyond}")

    def test_the_first_stream_stands_for_the_topic(self):
        self.store(batch(b"1", b"2", b"3"), 1)
        self.store(batch(b"1", b"2"), 2)
        self.assertEqual(self.get(self.first)["partitions"], 3)
        self.assertNotIn("partitions", self.get(self.second))
        self.ask(400, "PATCH", self.second, {"retention_records": 1})
        self.ask(400, "DELETE", self.second)
        self.ask(400, "DELETE", f"/v1/stream/{self.name}~1")

        whole = f"from the 3 partitions of {self.name}".encode()
        changed = self.cairn("streams", "set", self.name, "--retention-records", 1)
        self.assertIn(b"3 records of 5 " + whole, changed.stderr)
        self.assertEqual(self.get(self.second)["lowest_offset"], 2)
        self.assertIn(b"2 records of 2 " + whole, self.cairn("streams", "delete", self.name).stderr)
        self.assertEqual(self.get(f"/v1/streams?prefix={self.name}")["streams"], [])

    def test_durable_streams_delete_the_whole_topic(self):
        self.ask(204, "DELETE", f"/v1/stream/{self.name}")
        self.assertEqual(self.get(f"/v1/streams?prefix={self.name}")["streams"], [])


class Groups(PortsCase):
    def test_lag_counts_the_records_that_exist(self):
        group = self.name
        for partition in range(3):
            self.store(batch(b"1", b"2", b"3", b"4"), partition)
        for partition, offset, text in ((2, 2**62, b"\xff"), (0, 1, "note"), (1, 0, "")):
            self.assertEqual(self.kafka.commit(self.name, offset, partition, text, group=group), Error.NONE)
        self.ask(200, "POST", self.second + "/trim", {"before_offset": 2})

        about = wait_until(lambda: (one := self.get(f"/v1/groups/{group}"))["lag_ms"] and one, PATIENCE_S, "an age")
        ages = [one.pop("lag_ms") for one in about["offsets"]]
        self.assertEqual((about["state"], about["members"], about["lag_records"], about["lag_ms"], ages[2]),
                         ("empty", [], 5, max(ages), 0))
        self.assertEqual(about["offsets"], [
            {"stream": self.name, "offset": 1, "next_offset": 4, "text": "note", "lag_records": 3},
            {"stream": f"{self.name}~1", "offset": 0, "next_offset": 4, "text": "", "lag_records": 2},
            {"stream": f"{self.name}~2", "offset": 2**62, "next_offset": 4, "text_base64": "/w==", "lag_records": 0}])
        beyond, = (one for one in self.get("/v1/cursors")["cursors"] if one["stream"] == f"{self.name}~2")
        self.assertEqual((beyond["offset"], beyond["lag_ms"]), (2**62, 0))

        self.node.wait_metric(f'cairn_kafka_group_lag_records{{group="{group}"}}', 5)
        self.node.wait_metric(f'cairn_kafka_group_lag_seconds{{group="{group}"}}', bool)

    def test_a_member_makes_it_stable(self):
        member = Member(self.kafka, self.name, "one")
        self.assertEqual(member.begin_join()().error, Error.NONE)
        self.assertEqual(member.send_sync([(member, b"all")])().error, Error.NONE)
        about = self.get(f"/v1/groups/{self.name}")
        self.assertEqual([about[name] for name in ("state", "generation", "protocol_type", "protocol")],
                         ["stable", 1, "test", "range"])
        self.assertEqual([(one["id"], one["instance_id"], one["client_id"]) for one in about["members"]],
                         [(member.id, "one", "wire")])
        self.node.wait_metric(f'cairn_kafka_group_members{{group="{self.name}"}}', 1)

    def test_ids_are_any_bytes(self):
        cursors = {b"a/b c": "a=2Fb=20c", b"a=20": "a=3D20", b"\xff\n\0": "=FF=0A=00", b"..": "=2E.", b"_": "=5F"}
        for group in cursors:
            self.assertEqual(self.kafka.commit(self.name, 0, group=group), Error.NONE)
        listed, page = [], {"next": ""}
        while "next" in page:
            page = self.get(f"/v1/groups?limit=1&details=false&after={quote(page['next'])}")
            listed += page["groups"]
        self.assertEqual([one["cursor"] for one in listed if one["cursor"] in cursors.values()],
                         [cursors[group] for group in sorted(cursors)])
        self.assertNotIn("offsets", listed[0])
        for group, cursor in cursors.items():
            about = self.get(f"/v1/groups/{cursor}?escaped=true")
            self.assertEqual((about["id"], len(about["offsets"])), (group.decode(errors="replace"), 1))
        for group in (b"a/b c", b"a=20"):
            self.assertEqual(self.get(f"/v1/groups/{quote(group, safe='')}")["cursor"], cursors[group])
        self.node.wait_metric('cairn_kafka_group_members{group="=FF=0A=00"}', 0)

        self.assertEqual(self.ask(404, "GET", "/v1/groups/nobody")["code"], "not-found")
        for wrong in ("/" + "a" * 501, "/a=2?escaped=true", "/a?escaped=1", "?after=%25", "?limit=0"):
            self.ask(400, "GET", "/v1/groups" + wrong)


class Transactions(PortsCase):
    def test_an_operator_finds_the_oldest_and_aborts_it(self):
        self.kafka.wait_coordinating()
        old, young = Transactor(self.kafka, "z/old"), Transactor(self.kafka, "young")
        for one in (old, young):
            self.assertEqual((one.init(), one.write(self.name, b"open")), (Error.NONE,) * 2)
        self.ask(201, "POST", self.first + "/records", "behind")
        page = self.get("/v1/transactions?limit=1")
        (listed,) = page["transactions"]
        self.assertEqual((page["open"], listed["id"], listed["streams"]),
                         (2, "z=2Fold", [{"stream": self.name, "offset": 0}]))
        rest = self.get("/v1/transactions?after=" + page["next"])
        self.assertEqual(([one["id"] for one in rest["transactions"]], rest.get("next")), (["young"], None))
        self.assertRegex(self.cairn("transactions").stdout.decode(), rf"z=2Fold .* 15 min .*{self.name}.*\nyoung ")
        self.node.wait_metric("cairn_kafka_transactions_open", 2)
        self.node.wait_metric("cairn_kafka_oldest_transaction_seconds", bool)
        wait_until(lambda: "oldest open transaction, z=2Fold" in str(self.get("/v1/explain")), PATIENCE_S, "a finding")

        self.ask(400, "GET", "/v1/transactions?after=young")
        self.ask(400, "POST", "/v1/transactions/young/abort", {"position": "1"})
        self.ask(404, "POST", "/v1/transactions/young/abort", {"position": listed["position"]})
        self.cairn("transactions", "abort", listed["id"], "--position", listed["position"])
        self.assertEqual((old.commit(), self.get(self.first + "/records")["records"]), (90, []))
        for status in (200, 404):
            self.ask(status, "POST", "/v1/transactions/young/abort")
        self.assertEqual([one["value"] for one in self.get(self.first + "/records")["records"]], ["behind"])
        self.assertEqual(self.cairn("transactions").stdout, b"No transaction is open.\n")
        self.node.wait_metric("cairn_kafka_oldest_transaction_seconds", 0)


class Permissions(SecureCase):
    def test_a_subject_sees_its_groups_and_streams(self):
        self.certs.add_to_policy("p, ada, kafka:group/ours, read", "p, ada, open, read", "p, ada, **, observe")
        node = self.enterContext(SecureBroker(self.certs)).start()
        kafka = self.enterContext(Connection(node.kafka_address, self.certs.context()))
        kafka.call(SASL_HANDSHAKE, mechanism="PLAIN")
        self.assertEqual(kafka.call(SASL_AUTHENTICATE, data="\0admin\0" + self.certs.token("admin")).error, Error.NONE)
        for topic in ("open", "secret"):
            self.assertEqual(kafka.create(topic, 2), Error.NONE)
            self.assertEqual(kafka.produce(topic, batch(b"1"), 1), (Error.NONE, 0))
            for group in ("ours", "theirs"):
                self.assertEqual(kafka.commit(topic, 0, 1, group=group), Error.NONE)

        ada = bearer(self.certs.token("ada"))
        listed, = node.get("/v1/groups", ada).json()["groups"]
        for about in (listed, node.get("/v1/groups/ours", ada).json()):
            self.assertEqual((about["id"], about["lag_records"], [one["stream"] for one in about["offsets"]]),
                             ("ours", 1, ["open~1"]))
        self.assertEqual([node.get(f"/v1/groups/{group}", ada).status for group in ("theirs", "nobody")], [403, 403])
        self.assertEqual(node.get("/v1/streams?prefix=secret~", ada).json()["streams"], [])
        self.assertRegex(self.certs.run("auth", "can", "ada", "read", "open~1"), "^yes")

        writer = Transactor(kafka, "x")
        self.assertEqual((writer.init(), writer.add("secret"), writer.add("open")), (Error.NONE,) * 3)
        listed, = node.get("/v1/transactions", ada).json()["transactions"]
        self.assertEqual((listed["stream_count"], listed["streams"]), (2, [{"stream": "open"}]))


if __name__ == "__main__":
    main()
