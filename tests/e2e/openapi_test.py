"""Real answers of every route are as openapi.json describes them, and gRPC describes a stream as HTTP does."""

import contextlib
import json
import re
from datetime import datetime
from unittest import mock

from harness import rpc  # first: it changes to the Python that has Protobuf
from harness.case import REPOSITORY, Case, main, wait_until
from harness.http import Http
from harness.interfaces import NDJSON, access_facts, node_facts, optional_facts
from harness.kafka import wire
from harness.kafka.batch import Record
from harness.kafka.transactions import Transactor
from harness.node import Node, address_of
from harness.openapi import Description
from harness.streams import Streams, path

DESCRIPTION = Description(json.loads((REPOSITORY / "net/openapi.json").read_text()))
STREAM = DESCRIPTION.document["components"]["schemas"]["Stream"]
EMPTY_RESTORE = bytes([1, 1, *[0] * 10])
TIMES = {"created", "last_append", "expires"}  # gRPC has them in milliseconds


@contextlib.contextmanager
def node_with_rare_streams(directory):
    """It has a stream for each optional field, and the open transaction `t`."""
    (directory / "rare-bucket").mkdir()
    args = ["--kafka", "127.0.0.1:0", "--history-target", str(directory / "rare-bucket")]
    with Node(directory / "rare", args=args) as node:
        api = Streams(node.start())
        api.call("PUT", path("table"), {"compact": True}, 201)
        api.append("table", 1, Cairn_Key="k")
        api.call("PUT", "/v1/stream/idle", [1], 201, Stream_TTL="9999", Stream_Closed="true")
        api.call("PUT", "/v1/stream/dated", [1], 201, Stream_Expires_At="2200-01-01T00:00:00Z")
        with wire.Connection(address_of(node.ports, "kafka")) as kafka:
            kafka.wait_coordinating()
            writer = Transactor(kafka, "t")
            errors = [kafka.create("topic", 2), writer.init(), writer.write("topic", Record(b"1"))]
            assert not any(errors), errors
        yield node


def ask_the_rest(api):
    """What the survey of released interfaces leaves out."""
    for target in ("/v1/streams", "/v1/transactions", "/v1/explain", "/v1/log/last"):
        api.get(target)
    api.call("POST", "/v1/transactions/t/abort", {}, 200)
    api.call("GET", path("topic", "/records/0"))
    api.call("POST", path("table", "/trim"), {"before_offset": 1}, 200)
    api.call("DELETE", path("table"), status=204)
    api.call("POST", "/v1/log/history/discard", {"unknown": 0})
    api.http.request("POST", "/v1/restore", {}, EMPTY_RESTORE)
    api.http.request("POST", "/v1/restore/access?dry_run=true", {}, b"\x0a\x01m")
    api.http.get("/v1/log/records?from=0", NDJSON)
    script = re.search(r'([-\w]+\.js)"', api.http.get("/ui/").body.decode())[1]
    for target in ("/ui", f"/ui/{script}", "/v1/backup/streams", "/v1/backup/records?from=0&to=1", "/v1/backup/removed",
                   "/v1/removals", "/v1/log/records?from=0", "/v1/log", "/v1/events?follow=false"):
        api.http.get(target, {"Accept-Encoding": "gzip"} if target.startswith("/ui") else {})


class Answers(Case):
    def test_every_route_answers_as_described(self):
        faults, unseen, request = set(), set(DESCRIPTION.operations), Http.request

        def checked_request(client, method, target, headers=None, body=None):
            answer = request(client, method, target, headers, body)
            is_bare_value = (headers or {}).get("Accept") == "application/octet-stream"  # it may be any JSON
            if (route := DESCRIPTION.route_of(method, target)) and not is_bare_value:
                faults.update(f"{route} {answer.status}: {one}" for one in DESCRIPTION.faults_of(route, answer))
                if answer.status < 400:
                    unseen.discard(route)
            return answer

        with mock.patch.object(Http, "request", checked_request):
            list(node_facts(self.dir))
            list(optional_facts(self.dir))
            list(access_facts(self.dir))
            with node_with_rare_streams(self.dir) as node:
                ask_the_rest(Streams(node))
            with Node(self.dir / "new").start() as node, node.client() as http:
                # A new node is ready just before its log has the cluster version, and answers 503 until then.
                step = b"\x0a\x01m\x12\x00\x18\x80\x80\x80\x80\x01"
                wait_until(lambda: http.request("POST", "/v1/restore/break", {}, step).status != 503, 60, node.output)
        faults.update(f"{route}: no request has succeeded; add one to harness/interfaces.py" for route in unseen)
        if faults:
            self.fail("\n" + "\n".join(sorted(faults)))

    def test_the_check_finds_each_kind_of_difference(self):
        one = {"type": "object", "properties": {"a": {"type": "integer", "minimum": 0}}, "required": ["a"]}
        schema = {"items": {"anyOf": [{"type": "null"}, {"allOf": [one, {"properties": {"b": {"enum": ["x"]}}}]}]}}
        self.assertEqual(DESCRIPTION.faults_in([None, {"a": 1, "b": "x"}], schema), [])
        for wrong in (1, {}, {"a": True}, {"a": -1}, {"a": 1, "b": "y"}, {"a": 1, "c": 1}):
            self.assertEqual(len(DESCRIPTION.faults_in([wrong], schema)), 1, wrong)

    def test_grpc_shows_all_fields_of_a_stream(self):
        self.assertEqual({name + "_ms" * (name in TIMES) for name in STREAM["properties"]},
                         set(rpc.api.Stream.DESCRIPTOR.fields_by_name))
        with node_with_rare_streams(self.dir) as node, (client := rpc.Client(node)).channel:
            for shown in Streams(node).get("/v1/streams")["streams"]:
                got = client.cairn.GetStream(rpc.api.GetStreamRequest(stream=shown["stream"]))
                settings = shown.pop("settings")
                self.assertEqual({name: getattr(got.settings, name) for name in settings}, settings)
                for name in TIMES:
                    text = shown.pop(name, None)
                    shown[f"{name}_ms"] = round(datetime.fromisoformat(text).timestamp() * 1000) if text else 0
                for moving in {"compacted_offset", "purged_offset", "live_bytes"} & shown.keys():  # a round may run
                    del shown[moving]
                self.assertEqual({name: getattr(got, name) for name in shown}, shown)
                self.assertEqual(got.live_bytes > 0, got.stream == "table")


if __name__ == "__main__":
    main()
