#!/usr/bin/env python3
"""Traces of appends, as an OTLP collector receives them."""

import base64
import http.server
import json
import re
import threading

from harness.case import cache_dir
from harness.cluster import Cluster
from harness.cluster_case import main, wait_until
from harness.node import STEADY_LEADER, Node
from harness.rpc import RpcCase, generate, produced

from google.protobuf import json_format

CALLER = "00f067aa0ba902b7"
ON_LEADER = ["queue", "write", "sync", "replicate", "replicate", "commit", "answer"]


def attributes(of):
    return {one["key"]: next(iter(one["value"].values())) for one in of["attributes"]}


def traceparent(number, flags="01"):
    return f"00-{number:032x}-{CALLER}-{flags}"


def append(node, count=1, **headers):
    """The last response."""
    headers = {"Content-Type": "text/plain", **{name.replace("_", "-"): value for name, value in headers.items()}}
    with node.client() as client:
        return [client.request("POST", "/v1/streams/default/records", headers, b"x") for _ in range(count)][-1]


class Collector(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.working.wait()
        if (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/json"):
            self.server.batches.append(body)
        self.send_response_only(200)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Tracing(RpcCase):
    def setUp(self):
        super().setUp()
        self.collector = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector))
        self.collector.batches, self.collector.working = [], threading.Event()
        self.collector.working.set()
        threading.Thread(target=self.collector.serve_forever, args=[0.05]).start()
        self.addCleanup(self.collector.shutdown)
        self.flags = ["--trace-endpoint", "http://%s:%d" % self.collector.server_address]

    def spans(self):
        return [{**span, **attributes(span), "node": attributes(resource["resource"])["service.instance.id"],
                 "start": int(span["startTimeUnixNano"]), "end": int(span["endTimeUnixNano"])}
                for batch in self.collector.batches for resource in batch["resourceSpans"]
                for span in resource["scopeSpans"][0]["spans"]]

    def trace(self, number):
        """Its spans by time, the root first."""
        found = wait_until(lambda: [span for span in self.spans() if int(span["traceId"], 16) == number], 30, number)
        return sorted(found, key=lambda span: (span["start"], -span["end"]))

    def test_an_append_has_a_span_for_each_stage_on_each_node(self):
        cluster = self.enterContext(Cluster(self.dir, 3, (*self.flags, *STEADY_LEADER))).start()
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        append(follower, 10)
        answer = append(follower, traceparent=traceparent(1))
        self.connect(leader).append(b"1", metadata=[("traceparent", traceparent(2))])
        for number, entry, protocol, own in ((1, follower, "http", ["gateway", "forward"]),
                                             (2, leader, "grpc", ["gateway"])):
            root, *rest = spans = self.trace(number)
            self.assertEqual((root["node"], root["parentSpanId"], root["cairn.protocol"], int(root["cairn.offset"])),
                             (entry.node_id, CALLER, protocol, 9 + number))
            self.assertCountEqual([(span["node"], span["name"]) for span in rest],
                                  [(entry.node_id, name) for name in own] + [(leader.node_id, n) for n in ON_LEADER])
            for span in rest:
                [parent] = [one for one in spans if one["spanId"] == span["parentSpanId"]]
                self.assertLessEqual(parent["start"], span["start"])
                if span["name"] in ("queue", "commit", "answer"):  # the slowest disk may finish later
                    self.assertLessEqual(span["end"], parent["end"])
        root = self.trace(1)[0]
        self.assertEqual(answer.headers["traceparent"], f"00-{root['traceId']}-{root['spanId']}-01")
        for span in self.trace(1):
            self.note("%-9s %s %6d us %6d us %s" % (
                span["name"], span["node"], (span["start"] - root["start"]) / 1000,
                (span["end"] - span["start"]) / 1000, span.get("cairn.follower", "")))

    def test_the_caller_or_the_share_decides_and_a_stop_sends_the_rest(self):
        (self.dir / "node.toml").write_text("trace_sample = 0.25")
        self.start(*self.flags, "--config", str(self.dir / "node.toml"))
        append(self.node, 50, traceparent=traceparent(1, "00"))
        append(self.node, 400)
        append(self.node, traceparent=traceparent(2), Cairn_Expected_Offset="0")
        self.assertEqual(self.node.stop(), 0)
        traces = {int(span["traceId"], 16) for span in self.spans()}
        self.assertNotIn(1, traces)
        self.assertIn(len(traces), range(50, 160))
        failed = self.trace(2)[0]
        self.assertEqual((failed["status"], failed["error.type"]), ({"code": 2}, "expected-offset-missed"))

    def test_a_collector_that_hangs_costs_only_traces(self):
        self.collector.working.clear()
        produce = self.start(*self.flags, "--trace-sample", "1").log.Produce

        def drops():
            for call in [produce.future(produced(b"x"), 30) for _ in range(200)]:
                call.result()
            return self.node.metric('cairn_traces_total{result="dropped"}')
        wait_until(drops, 100, "traces are dropped")
        self.assertEqual(self.node.stop(), 0)

    def test_bad_settings_are_refused(self):
        for flag in ("--trace-sample=1.5", "--trace-sample=nan", "--trace-endpoint=host", "--trace-endpoint=http://"):
            with Node(self.dir / "n1", args=[flag]) as node:
                self.assertEqual(node.spawn().wait(30), 2)
                self.assertIn(flag.split("=")[0], node.output())

    def test_batches_match_the_published_definitions(self):
        protos = cache_dir() / "otlp"
        if not protos.exists():
            self.skipTest("no definitions of OTLP: scripts/setup --test fetches them")
        service, _ = generate(protos, *(f"opentelemetry/proto/{name}" for name in (
            "collector/trace/v1/trace_service", "trace/v1/trace", "common/v1/common", "resource/v1/resource")))
        self.start(*self.flags)
        for number in (1, 2):
            append(self.node, traceparent=traceparent(number), Cairn_Expected_Offset="0")
            self.trace(number)
        spans = []
        for batch in self.collector.batches:
            # OTLP writes ids in hexadecimal, where Protobuf's JSON has base64. Unknown fields fail.
            text = re.sub(r'(?<=Id": ")\w+', lambda id_: base64.b64encode(bytes.fromhex(id_[0])).decode(),
                          json.dumps(batch))
            spans += json_format.Parse(text, service.ExportTraceServiceRequest()).resource_spans[0].scope_spans[0].spans
        self.assertEqual({(len(span.trace_id), len(span.span_id)) for span in spans}, {(16, 8)})
        self.assertEqual([span.status.code == span.status.STATUS_CODE_ERROR for span in spans
                          if span.kind == span.SPAN_KIND_SERVER], [False, True])


if __name__ == "__main__":
    main()
