"""Each change leaves one line in the audit log with its outcome and its values, whatever the protocol."""

import json

from harness.rpc import Client, grpc  # first, because it may start another Python

from google.protobuf import symbol_database
from harness.case import main, wait_until
from harness.kafka import wire
from harness.kafka.brokers import SecureBroker
from harness.node import cairn
from harness.secure import SecureCase
from harness.streams import Streams


class Outcomes(SecureCase):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(SecureBroker(self.certs, self.flags())).start()
        self.api = Streams(self.node)
        self.api.append("a", 1)
        self.seen = 0

    def flags(self):
        (self.dir / "webhook.key").write_text("5a" * 32)
        return ["--webhook-allow", "127.0.0.1:1", "--webhook-key-file", str(self.dir / "webhook.key"),
                "--election-ms", "5000"]

    def next_line(self):
        def lines():
            every = [json.loads(line) for line in self.node.output().split("\n")[:-1]]
            return [one for one in every if one.get("audit") in ("done", "failed", "unknown")][self.seen:]
        line = wait_until(lines, 60, self.node.output)[0]
        self.seen += 1
        return line

    def expect(self, outcome, change, **fields):
        wanted, line = {"audit": outcome, "change": change, "subject": "admin", **fields}, self.next_line()
        self.assertEqual({name: line.get(name) for name in wanted}, wanted, line)

    def test_http(self):
        hook = {"url": "http://127.0.0.1:1/hidden?hidden", "headers": {"authorization": "hidden"}}
        for request, body, outcome, change in (
                ("POST /v1/streams/a/trim", {"before_offset": 1}, "done", "trim before_offset=1"),
                ("POST /v1/streams/none/trim", {"before_offset": 7}, "failed", "trim before_offset=7"),
                ("POST /v1/streams/a/trim", {"before_offset": "hidden"}, "failed", None),
                ("PUT /v1/streams/b", {"retention_ms": 60000}, "done", "create retention_ms=60000"),
                ("PATCH /v1/streams/b", {"retention_records": 5}, "done", "configure retention_records=5"),
                ("PUT /v1/subscriptions/s", {"stream": "b", "paused": True, "webhook": hook}, "done",
                 'create subscription="s" stream="b" paused=true webhook url="http://127.0.0.1:1" headers'),
                ("POST /v1/subscriptions/s/seek", {"from": "latest"}, "done", 'seek subscription="s" from=LATEST'),
                ("DELETE /v1/subscriptions/s", None, "done", 'delete subscription="s"'),
                ("DELETE /v1/stream/b", None, "done", "delete"),
                ("PATCH /v1/settings", {"undo_ms": None}, "done", "set undo_ms=null"),
                ("PUT /v1/limits", {"streams_max": 99}, "done", "set streams_max=99"),
                ("PATCH /v1/quotas", {"prefix": "q/", "bytes_max": 9}, "done", 'quota prefix="q/" bytes_max=9'),
                ("PATCH /v1/quotas", {"prefix": "q/", "bytes_max": None}, "done", 'quota prefix="q/" bytes_max=null'),
                ("PATCH /v1/policy", {"add": ["r,1"], "expected": 9}, "failed", 'policy add="r, 1"'),
                ("POST /v1/log/leader", {"node": "n9"}, "failed", 'move leader node="n9"'),
                ("PUT /v1/log-levels/all", {"level": "off"}, "done", 'set log level component="all" level="off"'),
                ("PUT /v1/log-levels/raft?cluster=true", {"level": "info"}, "done",
                 'set log level component="raft" level="info" cluster=true')):
            self.api.call("GET", "/v1/removals", None, 200)  # neither of these is such a change
            self.api.append("a", 1)
            self.api.call(*request.split(), body)
            self.expect(outcome, change, protocol="http", request=request.partition("?")[0])
        self.assertNotIn("hidden", self.node.output())

    def test_a_long_change_takes_several_lines(self):
        rules = [f"p, ci, builds/{number}, read" for number in range(10, 50)]
        self.api.call("PATCH", "/v1/policy", {"add": rules}, 200)
        lines = [self.next_line() for _ in range(3)]
        self.assertEqual([one["part"] for one in lines], ["1/3", "2/3", "3/3"])
        self.assertEqual([rule for one in lines for rule in one["change"].split('"')[1::2]], rules)

    def test_a_change_without_a_majority_is_unknown(self):
        second = self.start("--join", self.node.ports["peer"], *self.flags(), node_id="n2")
        wait_until(lambda: self.api.call("POST", "/v1/streams/a/records", 1).json()["replicas"] == 2, 60, "a voter")
        second.pause()
        self.api.call("POST", "/v1/streams/a/trim?timeout_ms=500", {"before_offset": 1}, 504)
        self.expect("unknown", "trim before_offset=1", stream="a")

    def test_grpc_and_the_console(self):
        files = [(self.certs.dir / name).read_bytes() for name in ("ca.crt", "admin.key", "admin.crt")]
        channel = self.enterContext(Client(self.node, grpc.ssl_channel_credentials(*files)).channel)
        types = symbol_database.Default()
        request = types.GetSymbol(types.pool.FindMethodByName("cairn.v1.Cairn.TrimStream").input_type.full_name)
        for stream, outcome in (("none", "failed"), ("a", "done")):
            message = request(stream=stream, before_offset=1).SerializeToString()
            channel.unary_unary("/cairn.v1.Cairn/TrimStream").future(message).exception()
            self.expect(outcome, "trim before_offset=1", protocol="grpc", stream=stream)
        self.assertEqual(cairn(*self.node.as_admin(), "console", "-c", "trace").returncode, 0)
        self.expect("done", "trace", protocol="console")

    def test_kafka(self):
        kafka = self.enterContext(wire.Connection(self.node.kafka_address, self.certs.context("admin")))
        kafka.wait_coordinating()
        kafka.create("t", 2, {"retention.ms": "60000"})
        self.expect("done", 'create partitions=2 retention.ms="60000" retention_ms=60000', protocol="kafka", stream="t")
        kafka.create("t")
        self.expect("failed", "create", stream="t")
        for offset, outcome in ((9, "failed"), (1, "done")):
            kafka.call(wire.DELETE_RECORDS, topics=wire.one("a", 0, offset=offset))
            self.expect(outcome, f"trim before_offset={offset}", stream="a")
        kafka.commit("t", 0, 0, group="g")
        for outcome in ("done", "failed"):
            kafka.call(wire.DELETE_GROUPS, groups=["g"])
            self.expect(outcome, 'delete group="g"')
        kafka.call(wire.DELETE_TOPICS, names=["t", "none"])
        self.expect("failed", "delete", stream="none")
        self.expect("done", "delete", stream="t")


if __name__ == "__main__":
    main()
