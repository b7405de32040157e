"""Finds out what a build offers, by using its programs. A fact is a pair: a subject, and one word about it.

A request or command that does not give the expected status adds no facts. So the tables below serve every release:
add rows for what is new, and never change or remove one.
"""

import json
import re
import shlex
import subprocess

from google.protobuf import descriptor_pb2

from .case import bin_dir, wait_until
from .kafka import wire
from .kafka.batch import Record, batch as kafka_batch
from .kafka.member import Member
from .library_interfaces import library_facts
from .node import Node, address_of, cairn, clean_environment
from .receiver import Receiver
from .secure import Certs, SecureNode
from .streams import Streams
from .subscriptions import NEVER_MS, Subscription

JSON = {"Content-Type": "application/json"}
NDJSON = {"Accept": "application/x-ndjson"}
EVENTS = {"Accept": "text/event-stream"}
PRODUCER = {"Cairn-Producer-Id": "p", "Cairn-Producer-Epoch": "0", "Cairn-Producer-Seq": "0"}
TRACE = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"}
PATH_WORDS = {"log": "default", "stream": "s", "path": "d", "offset": "0", "name": "c", "component": "raft"}


def record_requests(base):
    records = f"{base}/records"
    batch = {"Content-Type": "application/vnd.cairn.records+json"}
    return [
        (201, f"POST {records}?timeout_ms=30000", "1", {**JSON, "Cairn-Key": "k", "Cairn-Header-A": "b"}),
        (201, f"POST {records}", "text", {"Content-Type": "text/plain", "Idempotency-Key": "k"}),
        (201, f"POST {records} again", "text", {"Content-Type": "text/plain", "Idempotency-Key": "k"}),
        (422, f"POST {records}", "other", {"Content-Type": "text/plain", "Idempotency-Key": "k"}),
        (201, f"POST {records}", "1\n2\n", {"Content-Type": "application/x-ndjson", **PRODUCER}),
        (409, f"POST {records}", "1", {**JSON, **PRODUCER, "Cairn-Producer-Seq": "7"}),
        (201, f"POST {records}", '{"records":[{"value_base64":"/w==","key":"k","headers":{"a":"b"}}]}', batch),
        (412, f"POST {records}", "1", {**JSON, "Cairn-Expected-Offset": "999"}),
        (400, f"POST {records}", "{", JSON),
        (415, f"POST {records}", "1", {"Content-Type": "image/png"}),
        (200, f"GET {records}?from=0&limit=99&max_bytes=99999&wait_ms=1&consistency=linearizable"),
        (200, f"GET {records}?from_time=0 as lines", None, NDJSON),
        (200, f"GET {records} as events", None, {**EVENTS, "Last-Event-ID": "0"}),
        (404, f"GET {records}?from=999"),
        (200, f"GET {records}/{{offset}}?consistency=linearizable"),
        (200, f"GET {records}/{{offset}} as bytes", None, {"Accept": "application/octet-stream"}),
    ]


# The expected status, "METHOD PATTERN[?QUERY] [note]", the body and the headers.
REQUESTS = [
    *record_requests("/v1/logs/{log}"), *record_requests("/v1/streams/{stream}"),
    (200, "POST /", '{"record":{"value":"YQ=="}}', JSON), (200, "GET /?offset=0"), (404, "GET /?offset=999"),
    (200, "GET /v1/logs"), (200, "GET /v1/logs/{log}"),
    (200, "GET /v1/logs/{log}/raft?node=n1"), (200, "GET /v1/logs/{log}/raft?cluster=true of all"),
    (200, "POST /v1/logs/{log}/leader?timeout_ms=30000", '{"node":"n1"}', JSON),
    *((501, f"{method} /v1/logs/{{log}}") for method in ("PUT", "PATCH", "DELETE")),
    (501, "POST /v1/logs/{log}/trim"), (501, "GET /v1/logs/{log}/backup"), (501, "POST /v1/logs/{log}/restore"),
    (201, "POST /v1/append", '{"appends":[{"stream":"a/b","expected_offset":0,"records":[{"value":1}]}]}', JSON),
    (200, "POST /v1/bulk", '{"requests":[{"appends":[{"stream":"a/b","records":[{"value":2}]}]},{}]}', JSON),
    (200, "GET /v1/streams?delimiter=/"), (200, "GET /v1/streams?limit=1"), (200, "GET /v1/streams/{stream}"),
    (200, "PUT /v1/streams/{stream}/cursors/{name}", '{"offset":1}', JSON),
    (412, "PUT /v1/streams/{stream}/cursors/{name}", '{"offset":2,"expected":0}', JSON),
    (200, "GET /v1/cursors"), (200, "PUT /v1/log/cursors/{name}", '{"position":0,"prefix":"a/"}', JSON),
    (412, "PUT /v1/log/cursors/{name}", '{"position":1,"expected":1}', JSON),
    (200, "GET /v1/log/cursors"), (200, "GET /v1/log/cursors/{name}"), (204, "DELETE /v1/log/cursors/{name}"),
    (201, "PUT /v1/subscriptions/{name}", '{"prefix":"a/","lease_ms":999999}', JSON),
    (200, "PATCH /v1/subscriptions/{name}", '{"dead_letter":"dead"}', JSON),
    (200, "POST /v1/subscriptions/{name}/pull", '{"wait_ms":30000,"worker":"w"}', JSON),
    (200, "POST /v1/subscriptions/{name}/ack", '{"acks":[{"lease":"x"}]}', JSON),
    (200, "GET /v1/subscriptions/{name}/pending?state=leased"),
    (200, "POST /v1/subscriptions/{name}/resume", "{}", JSON),
    (200, "POST /v1/subscriptions/{name}/seek", '{"from":"earliest"}', JSON),
    (200, "POST /v1/subscriptions/{name}/redrive", '{"limit":1}', JSON),
    (200, "GET /v1/subscriptions"), (200, "GET /v1/subscriptions/{name}"), (204, "DELETE /v1/subscriptions/{name}"),
    (200, "GET /v1/groups?details=true&limit=9"),
    (200, "GET /v1/transactions"), (404, "POST /v1/transactions/{id}/abort", "{}", JSON),
    (200, "GET /v1/streams/{stream}/cursors"), (200, "GET /v1/streams/{stream}/cursors/{name}"),
    (204, "DELETE /v1/streams/{stream}/cursors/{name}"),
    (200, "POST /v1/streams/{stream}/trim", '{"before_offset":1}', JSON),
    (410, "GET /v1/streams/{stream}/records?from=0"), (200, "GET /v1/log/records"), (200, "GET /v1/log/last?limit=1"),
    (200, "PATCH /v1/streams/{stream}", '{"retention_ms":9999999,"retention_bytes":9999,"retention_records":9}', JSON),
    (204, "DELETE /v1/streams/{stream}"), (404, "GET /v1/streams/{stream}"),
    (201, "PUT /v1/streams/{stream}", '{"expire_ms":9999999,"max_record_bytes":999}', JSON),
    (200, "PUT /v1/defaults", '{"prefix":"a/","settings":{"retention_records":9}}', JSON), (200, "GET /v1/defaults"),
    (200, "PUT /v1/limits", '{"streams_max":999}', JSON),
    (200, "GET /v1/settings"), (200, "PATCH /v1/settings", '{"backup_keep":9}', JSON),
    (200, "PATCH /v1/quotas", '{"prefix":"a/","bytes_max":1000000}', JSON), (200, "GET /v1/quotas"),
    (200, "GET /v1/usage"),
    (201, "PUT /v1/stream/{path}", "", JSON), (204, "POST /v1/stream/{path}", "1", JSON),
    (200, "GET /v1/stream/{path}"), (204, "DELETE /v1/stream/{path}"),
    (200, "GET /v1/log"), (200, "GET /v1/log/raft"), (200, "POST /v1/log/leader", '{"node":"n1"}', JSON),
    (200, "GET /v1/cluster"), (200, "GET /v1/node"), (200, "GET /v1/node?cluster=true of all"),
    (200, "GET /v1/actors"), (200, "GET /v1/actors/{id}"), (200, "GET /v1/recorder"), (200, "GET /v1/log-levels"),
    (200, "PUT /v1/log-levels/{component}", '{"level":"info"}', JSON), (200, "GET /v1/explain"),
    (200, "GET /v1/samples"), (200, "POST /v1/trace"), (200, "GET /livez"), (200, "GET /readyz"),
    (200, "GET /healthz"),
    *((200, f"GET /v1/events?follow=false&kind={kind} of {kind}")
      for kind in ("node", "election", "leader", "membership", "link", "segment")),
]

# Commands of `cairn` that exit with 0. They show the fields of JSON output, and options that the help hides.
COMMANDS = [
    "append --log default --at 0 --json", "append -l default --unconditional --json", "append --json",
    "read --log default", "read -l default", "tail --log default", "tail -l default", "read", "tail",
    "logs list -o json", "logs list --output json", "logs describe default -o json", "logs describe --output json",
    "streams list -o json", "streams describe -o json", "cluster members -o json", "cluster log -o json",
    "subscriptions create work --stream default -o json", "subscriptions list -o json",
    "subscriptions pending work -o json", "subscriptions resume work -o json", "subscriptions delete work --yes",
    "cluster transfer-leader n1 --log default", "log-level -o json", "settings -o json", "undo -o json",
    "bench read --log default -c 1 -b 1 -d 0.1 --warm-up 0 -o json",
    "bench read -l default -c 1 -b 1 -d 0.1 --warm-up 0 -o json",
    "bench read -c 1 -b 1 -d 0.1 --warm-up 0 -o json",
    *(f"console -o json -c '{line}'" for line in (
        "raft default", "log default", "segments default", "where 0", "where 0 default", "events", "explain",
        "explain --log default", "trace --log default")),
]

# The same for the node of optional_facts().
OPTIONAL_REQUESTS = [
    (200, "GET /v1/groups?details=true"), (200, "GET /v1/groups/{id}"), (200, "GET /v1/log"), (200, "GET /v1/cluster"),
    (200, "GET /v1/streams/{stream}"), (200, "GET /v1/streams/{stream}/records?from=0"),
    (200, "GET /v1/streams/{stream}/cursors"), (200, "GET /v1/subscriptions"),
    (200, "GET /v1/subscriptions/{name}"), (200, "PATCH /v1/subscriptions/{name}", "{}", JSON),
    (409, "POST /v1/subscriptions/{name}/pull", "{}", JSON),
    (409, "POST /v1/groups/{id}/reset?escaped=true", '{"to":"latest"}', JSON),
    (409, "DELETE /v1/groups/{id}?escaped=true"),
    (409, "POST /v1/log/history/discard", '{"unknown":9}', JSON), (202, "POST /v1/log/history/takeover"),
]
IDLE_GROUP_REQUESTS = [
    *[(200, "POST /v1/groups/{id}/reset", '{"to":"latest","topic":"s"}', JSON)] * 2,  # the second has old offsets
    (200, "DELETE /v1/groups/{id}"),
]
OPTIONAL_COMMANDS = [
    "subscriptions describe c -o json", "subscriptions pending work -o json", "subscriptions pause work -o json",
    "subscriptions unpause work -o json", "subscriptions set work --lease-ms 1h -o json", "streams cursors s -o json",
    "streams cursors --all -o json", "groups reset idle --topic s --to latest -o json", "groups list -o json",
    "groups describe g -o json", "groups delete idle -o json", "settings get undo_ms -o json",
]

# Below these members are the user's data, names of nodes and stages, or Protobuf messages.
OPAQUE = {"value", "headers", "failed", "latencies", "lag", "answers", "flags"}
COMMON_HEADERS = {"cairn-node", "cairn-cluster", "traceparent"}  # listed for /livez only
TYPES = {bool: "bool", int: "number", float: "number", str: "text", list: "list", dict: "object"}


def fields_of(value, path=""):
    """`.a.b` and `.a.b:TYPE` for each member that has no members itself. A null has no type."""
    is_open = path.rpartition(".")[2] not in OPAQUE
    if isinstance(value, dict) and is_open:
        return {word for name, one in value.items() for word in fields_of(one, f"{path}.{name}")} | {path}
    if isinstance(value, list) and is_open:
        return {word for one in value for word in fields_of(one, path + "[]")} | {path}
    return {path} if value is None else {path, f"{path}:{TYPES[type(value)]}"}


def fields_in(text):
    """The fields of all JSON objects that are a line of `text`, or the whole of it."""
    try:
        documents = [json.loads(text)]
    except ValueError:
        documents = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
    return {word for one in documents if isinstance(one, dict) for word in fields_of(one)} - {""}


def first_event(client, target, headers):
    """The status, the headers and the words for the first server-sent event that has data."""
    status, fields = client.stream(target, headers)
    text, found = "", None
    chunks = client.chunks() if status == 200 else ()
    for chunk in chunks:
        text += chunk.decode()
        if found := re.search(r"id: (.*)\ndata: (.*)\n\n", text):
            break
    client.close()
    return status, fields, found and {"id:" + re.sub(r"\d+", "N", found[1]), *fields_in(found[2])}


def request_facts(client, path_words, status, line, body=None, headers=None):
    method, target, *note = line.split(" ")
    pattern, _, query = target.partition("?")
    target, headers = target.format(**path_words), {**TRACE, **(headers or {})}
    if headers.get("Accept") == EVENTS["Accept"]:
        got, fields, words = first_event(client, target, headers)
    else:
        answer = client.request(method, target, headers, None if body is None else body.encode())
        got, fields, words = answer.status, answer.headers, set()
        if "json" in fields.get("content-type", ""):
            words = fields_in(answer.body.decode())
        if got >= 400:
            problem = answer.json()
            if got == 404 and "stream" not in problem and "log" not in problem:
                return set()  # there is no such route
            words.add("code=" + problem["code"])
    if got != status:
        return set()
    words |= fields.keys() - {"date", "content-length", "transfer-encoding", "content-type"}
    words -= set() if pattern == "/livez" else COMMON_HEADERS
    words |= {fields["content-type"].split(";")[0]} if "content-type" in fields else set()
    taken = {"exists", *re.findall(r"(\w+)=", query), *headers} - {"Accept", "Content-Type"}
    return {(f"route {method} {pattern}", word) for word in taken} | {
        (" ".join(["answer", method, pattern, str(status), *note]), word) for word in words}


def described_fields(document, schema, path=""):
    """`.a.b` for each member that a schema of openapi.json names."""
    if "$ref" in schema:
        yield from described_fields(document, document["components"]["schemas"][schema["$ref"].split("/")[-1]], path)
    for one in (*schema.get("allOf", ()), *schema.get("anyOf", ()), *schema.get("oneOf", ())):
        yield from described_fields(document, one, path)
    if "items" in schema:
        yield from described_fields(document, schema["items"], path + "[]")
    for name, one in schema.get("properties", {}).items():
        yield f"{path}.{name}"
        yield from described_fields(document, one, f"{path}.{name}")


def described_routes(client):
    document = client.get("/openapi.json").json()
    for pattern, operations in document["paths"].items():
        common = operations.pop("parameters", [])
        for method, operation in operations.items():
            subject = f"route {method.upper()} {pattern}"
            yield subject, "exists"
            for one in common + operation.get("parameters", []):
                named = document["components"]["parameters"][one["$ref"].split("/")[-1]] if "$ref" in one else one
                if named["in"] != "path":
                    yield subject, named["name"]
            for body in operation.get("requestBody", {}).get("content", {}).values():
                yield from ((subject, word) for word in described_fields(document, body.get("schema", {})))


def metric_facts(client):
    text = client.get("/metrics").body.decode()
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)$", text, re.M):
        yield f"metric {name}", kind
        for labels in re.findall(rf"^{name}(?:_count)?{{(.*)}} ", text, re.M):
            yield from ((f"metric {name}", label + "=") for label in re.findall(r'(\w+)="[^"]*"', labels))


def help_facts(*command):
    """The commands, options and variables in the help of `command`, and of those below it."""
    done = subprocess.run([bin_dir() / command[0], *command[1:], "--help"], capture_output=True, text=True,
                          env=clean_environment(), timeout=120, check=True)
    subject = "command " + " ".join(command)
    yield subject, "exists"
    for names in re.findall(r"^  (-[-\w,]+)", done.stdout, re.M):
        yield from ((subject, name) for name in names.split(",") if name not in ("-h", "--help"))
    yield from ((subject, name) for name in re.findall(r"\(Env:(\w+)\)", done.stdout))
    for name in re.findall(r"^  (\w\S*)", done.stdout.partition("\nSubcommands:\n")[2].split("\n\n")[0], re.M):
        yield from help_facts(*command, name)
    if command == ("cairnd",):
        for name in ("recover", "accept-loss"):
            if f"cairnd {name}" in done.stdout:
                yield from help_facts("cairnd", name)


def command_facts(node, line):
    words = shlex.split(line)
    if words[0] == "console":  # that of the first release ignores --server
        words[1:1] = ["--node", node.ports["peer"]]
    done = cairn("--server", node.url, *words, input=b'{"a":1}\n')
    if done.returncode != 0:
        return
    names = words[:2] if words[0] in ("logs", "streams", "cluster", "subscriptions") else words[:1]
    for count in range(len(names)):
        yield "command cairn " + " ".join(names[:count + 1]), "exists"
    yield from (("command cairn " + " ".join(names), word) for word in words if word.startswith("-"))
    asked = words[-1].split() if words[0] == "console" else []
    if asked:
        yield from ((f"console {asked[0]}", word) for word in asked[1:] if word == "default" or word[0] == "-")
    yield from ((" ".join(["output cairn", *names, *asked[:1]]), word) for word in fields_in(done.stdout.decode()))


def console_facts(node):
    listed = cairn("console", "--help").stdout.decode().partition("\nCommands:\n")[2].lstrip("\n").split("\n\n")[0]
    names = re.findall(r"^([a-z]+) ", listed, re.M)
    assert "help" in names, listed
    done = cairn("console", "--node", node.ports["peer"], *(word for name in names for word in ("-c", f"help {name}")))
    assert done.returncode == 0, done
    for name in names:
        usage = re.search(rf"^{name}((?: \[.*| [A-Z].*)?)$", done.stdout.decode(), re.M)
        yield f"console {name}", "exists"
        yield from ((f"console {name}", word) for word in re.findall(r"--[a-z-]+", usage[1]))


def protobuf_facts(source):
    """Each field, value and method. A reserved number is listed as `NUMBER:reserved`."""
    names = [path.relative_to(source) for path in sorted(source.glob("proto/**/*.proto"))]
    done = subprocess.run(["protoc", "-I.", "-o/dev/stdout", *names], cwd=source, capture_output=True, check=True)

    def inside(scope, messages, enums):
        for enum in enums:
            yield from ((f"protobuf {scope}.{enum.name}", f"{one.number}:{one.name}") for one in enum.value)
        for message in messages:
            subject = f"protobuf {scope}.{message.name}"
            for one in message.field:
                kind = one.type_name.rpartition(".")[2] or one.Type.Name(one.type).removeprefix("TYPE_").lower()
                yield subject, f"{one.number}:{one.name}:{kind}{'[]' if one.label == one.LABEL_REPEATED else ''}"
            for span in message.reserved_range:
                yield from ((subject, f"{number}:reserved") for number in range(span.start, span.end))
            yield from inside(f"{scope}.{message.name}", message.nested_type, message.enum_type)

    for file in descriptor_pb2.FileDescriptorSet.FromString(done.stdout).file:
        yield from inside(file.package, file.message_type, file.enum_type)
        for service in file.service:
            for one in service.method:
                asked, given = (name.rpartition(".")[2] + "*" * many for name, many in (
                    (one.input_type, one.client_streaming), (one.output_type, one.server_streaming)))
                yield f"protobuf {file.package}.{service.name}", f"{one.name}({asked}):{given}"


def node_facts(directory):
    """Starts two nodes in `directory`, and uses them."""
    flags = ["--segment-bytes", "4KiB", "--prefill-bytes", "64KiB", "--election-ms", "5s"]
    with Node(directory / "n1", args=flags) as node, Node(directory / "n2", "n2", flags) as other:
        other.spawn([word for word in other.command() if word != "--bootstrap"] + ["--join", "none"])
        with node.start().client() as client:
            path_words = {**PATH_WORDS, "id": client.get("/v1/actors").json()["actors"][0]["id"]}
            member = json.dumps({"id": "n2", "peer": other.wait_listening().ports["peer"]})
            yield from request_facts(client, path_words, 201, "POST /v1/cluster/members", member, JSON)
            other.wait_ready()
            wait_until(lambda: b"n2" in client.get("/v1/events?follow=false&kind=membership").body, 60, "n2 joins")
            for line in COMMANDS:
                yield from command_facts(node, line)
                if line.startswith("subscriptions create"):  # the leader counts its records afterwards
                    wait_until(lambda: client.get("/v1/subscriptions/work").json()["lag_records"] is not None,
                               60, "the count")
            for _ in range(3):  # for a second segment
                client.request("POST", "/", JSON, json.dumps({"record": {"value": "YWFh" * 1000}}).encode())
            # The first sample is taken before the election, and the next a second later.
            wait_until(lambda: b'"leader":"n1"' in client.get("/v1/samples").body, 60, "a sample with a leader")
            # The clients are listed once a second. Early releases have no such list.
            wait_until(lambda: client.get("/v1/node").json().get("clients") != [], 60, "a listed client")
            for request in REQUESTS:
                yield from request_facts(client, path_words, *request)
            yield from (("file ports.json", name) for name in node.ports)
            yield from described_routes(client)
            yield from metric_facts(client)
            yield from console_facts(node)
            yield from request_facts(client, {"id": "n2"}, 200, "DELETE /v1/cluster/members/{id}")


def kafka_facts(kafka):
    """The versions of each call. Leaves the topic `s`, and the group `g` with a member that lags."""
    for api in kafka.call(wire.API_VERSIONS).apis:
        yield from ((f"kafka api {api.key}", f"v{version}") for version in range(api.lowest, api.highest + 1))
    kafka.wait_coordinating()
    member = Member(kafka, "g", instance="static")
    records = kafka_batch(Record(b"1", b"\xff", ((b"h", b"\xff"), (b"h", None))), Record(None, b"k"))
    errors = [kafka.create("s", 2, {"retention.ms": "86400000"}), kafka.produce("s", records)[0],
              member.begin_join()().error, member.send_sync([(member, b"")])().error, member.commit("s", 1, text="t")]
    assert not any(errors), errors
    kafka.describe("missing")  # for the metric of errors


def optional_facts(directory):
    """Starts a node with Kafka, webhooks, a bucket and scheduled backups, and uses them."""
    (directory / "bucket").mkdir()
    with Receiver().start() as receiver, Node(directory / "optional", args=[
            "--kafka", "127.0.0.1:0", "--webhook-allow", receiver.host, "--history-target", str(directory / "bucket"),
            "--backup-target", str(directory / "backups")]) as node, node.start().client() as client:
        with wire.Connection(address_of(node.ports, "kafka")) as kafka:
            yield from kafka_facts(kafka)
        Streams(node).call("PUT", "/v1/log/cursors/c", {"position": 0}, 200)
        Subscription(node, "c").create(stream="s", webhook={"url": receiver.url}).wait_for(done=2)
        work = Subscription(node).create(stream="s")
        work.ack(work.one(), action="retry", delay_ms=NEVER_MS, error="later")
        work.wait_for(lag_records=2)
        for name in (b"cairn_kafka_group_lag_seconds", b"cairn_subscription_retention_seconds"):
            wait_until(lambda name=name: name in client.get("/metrics").body, 60, f"the background search for {name}")
        yield from metric_facts(client)
        yield from (("file ports.json", name) for name in node.ports)
        for request in OPTIONAL_REQUESTS:
            yield from request_facts(client, {**PATH_WORDS, "id": "g"}, *request)
        for request in IDLE_GROUP_REQUESTS:
            yield from request_facts(client, {"id": "idle"}, *request)
        for line in OPTIONAL_COMMANDS:
            yield from command_facts(node, line)


def access_facts(directory):
    """Starts a node with a policy, and uses its rules and tokens."""
    with SecureNode(Certs(directory / "certs"), "secure") as node, node.start().client() as client:
        wait_until(lambda: client.get("/v1/policy").status == 200, 60, "the cluster version")
        words = {"id": Streams(node).call("POST", "/v1/tokens", {"subject": "a"}, 201)["id"]}
        for request in ((200, "PATCH /v1/policy", '{"add":["r, a"]}', JSON), (200, "GET /v1/policy"),
                        (412, "PATCH /v1/policy", '{"expected":0}', JSON), (200, "GET /v1/whoami"),
                        (201, "POST /v1/tokens", '{"subject":"a"}', JSON), (200, "GET /v1/tokens?limit=1"),
                        (200, "DELETE /v1/tokens/{id}")):
            yield from request_facts(client, words, *request)
        if "/v1/holdings" in client.get("/openapi.json").json()["paths"]:
            yield from request_facts(client, words, 200, "GET /v1/holdings?subjects=admin")


def survey(source, directory):
    """All facts about the programs in bin_dir(), which were built from `source`. `directory` is for data."""
    directory.mkdir()
    facts = {*help_facts("cairn"), *help_facts("cairnd"), *protobuf_facts(source), *library_facts(source),
             *node_facts(directory)}
    if ("command cairnd", "--history-target") in facts:
        facts.update(optional_facts(directory))
    if ("route GET /v1/policy", "exists") in facts:
        facts.update(access_facts(directory))
    return facts
