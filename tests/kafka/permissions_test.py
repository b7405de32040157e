#!/usr/bin/env python3
"""Every route, gRPC method and Kafka call, asked by every kind of subject. A new one needs a row here.

A row names the permissions that its request needs: actions, `group` for the Kafka group, `id` for the transactional id,
and `all` for all streams.
"""

import json
import re
import time

from harness.rpc import Client, grpc  # first, because it may start another Python

from google.protobuf import descriptor_pool, symbol_database
from harness.case import REPOSITORY, main
from harness.kafka import tools, transactions, wire
from harness.kafka.batch import batch
from harness.kafka.brokers import BrokerCase, SecureBroker
from harness.kafka.wire import Api, Connection, Error, one
from harness.secure import Certs, Issuer, bearer
from harness.streams import Streams

PREFIX, STREAM, GROUP = "hush.", "hush.a", "billing"
ON_STREAMS = ("read", "append", "manage")
PATTERNS = {"group": [f"kafka:group/{GROUP}, read"], "observe": ["**, observe"], "admin": ["**, admin"],
            "id": ["kafka:transaction/payer, append"],
            **{action: [f"{PREFIX}**, {action}", f"default, {action}"] for action in ON_STREAMS}}
SUBJECTS = {"nobody": "", "reader": "read", "writer": "append", "manager": "manage", "owner": "read append manage",
            "member": "group", "consumer": "read group", "observer": "observe", "operator": "admin",
            "holder": "id", "copier": "id read append group", "neighbour": "", "denied": ""}
POLICY = [*(f"p, {name}, {rule}" for name, has in SUBJECTS.items() for one in has.split() for rule in PATTERNS[one]),
          *(f"p, {name}, {pattern}, {action}" for name, pattern in (("neighbour", "other.**"), ("denied", "**"))
            for action in ON_STREAMS),
          *(f"p, denied, {rule}, deny" for one in (*ON_STREAMS, "group", "id") for rule in PATTERNS[one]),
          "r, lost"]
OPEN, ANY, VISIBLE = None, "", "read|append|manage"

S, SUB, LOG = "/v1/streams/{stream}", "/v1/subscriptions/{name}", "/v1/logs/{log}"
SETTINGS = {"prefix": PREFIX, "dead_letter": "default"}
PLACE = {"position": 0, "prefix": PREFIX}
ACKS = [{"lease": "none"}]
APPENDS = [{"stream": STREAM, "records": [{"value": 1}]}]
# A request is "METHOD PATTERN", or that with a body. {name} is `work`, and {name=x} is `x`.
ROUTES = {
    OPEN: ["GET /livez", "GET /readyz", "GET /openapi.json", "GET /ui", "GET /ui/", "GET /ui/{file}",
           "GET /healthz"],
    ANY: ["GET /v1/streams", "GET /v1/subscriptions", "GET /v1/log/cursors", "GET /v1/cursors", "GET /v1/groups",
          "GET /v1/cluster", "GET /v1/whoami", "GET /v1/removals"],
    "read": [f"GET {S}", f"GET {S}/records", f"GET {S}/records/{{offset=0}}", f"GET {S}/cursors",
             f"GET {S}/cursors/{{name={GROUP}}}", (f"PUT {S}/cursors/{{name}}", {"offset": 0}),
             f"DELETE {S}/cursors/{{name}}", ("GET /", {"offset": 0}), "GET /v1/stream/{path}",
             f"GET /v1/log/records?prefix={PREFIX}", f"GET /v1/log/records?prefix={STREAM}~",
             "GET /v1/log/records?from=cursor:work", f"GET /v1/log/last?prefix={PREFIX}",
             f"GET /v1/log/last?prefix={STREAM}~", f"GET {SUB}", f"GET {SUB}/pending", (f"POST {SUB}/pull", {}),
             (f"POST {SUB}/ack", {"acks": ACKS}), "GET /v1/log/cursors/{name}", "DELETE /v1/log/cursors/{name}",
             ("PUT /v1/log/cursors/{name}", {"position": 0}), ("PUT /v1/log/cursors/{name=new}", PLACE),
             ("POST /v1/append", {"appends": [{"stream": STREAM, "expected_offset": 0}]}),
             ("POST /v1/bulk", {"requests": [{"appends": [{"stream": STREAM, "expected_offset": 0}]}]}),
             "GET /v1/logs", f"GET {LOG}", f"GET {LOG}/records", f"GET {LOG}/records/{{offset=0}}"],
    "append": [(f"POST {S}/records", 1), ("POST /", {"record": {"value": "YQ=="}}), (f"POST {LOG}/records", 1),
               ("POST /v1/append", {"appends": APPENDS}), ("POST /v1/stream/{path}", 1),
               ("POST /v1/bulk", {"requests": [{"appends": APPENDS}]})],
    "manage": [(f"PUT {S}", {}), (f"PATCH {S}", {}), f"DELETE {S}", (f"POST {S}/trim", {"before_offset": 0}),
               "PUT /v1/stream/{path}", "DELETE /v1/stream/{path}", f"GET /v1/defaults?prefix={PREFIX}",
               ("PUT /v1/defaults", {"prefix": PREFIX, "settings": {}}), f"PUT {LOG}", f"PATCH {LOG}", f"DELETE {LOG}",
               f"POST {LOG}/trim", f"GET {LOG}/backup", f"POST {LOG}/restore"],
    "read append": [(f"POST {SUB}/ack", {"acks": ACKS, "appends": APPENDS})],
    "append manage": [("PUT /v1/stream/{path}", 1)],
    "read manage": [(f"PATCH {SUB}", {}), f"DELETE {SUB}", (f"POST {SUB}/resume", {}),
                    (f"POST {SUB}/seek", {"from": "latest"}), (f"POST {SUB}/redrive", {})],
    "read append manage": [(f"PUT {SUB}", SETTINGS)],
    "read|admin": [f"GET /v1/usage?prefix={prefix}" for prefix in (PREFIX, f"{STREAM}~", f"{STREAM}~1")],
    "group": [f"GET /v1/groups/{{id={GROUP}}}", f"DELETE /v1/groups/{{id={GROUP}}}"],
    "read group": [(f"PUT {S}/cursors/{{name={GROUP}}}", {"offset": 0}), f"DELETE {S}/cursors/{{name={GROUP}}}",
                   *((f"POST /v1/groups/{{id={GROUP}}}/reset", {"to": "earliest", **topic})
                     for topic in ({}, {"topic": STREAM})),
                   (f"PUT /v1/streams/{{stream={STREAM}~1}}/cursors/{{name={GROUP}}}", {"offset": 0})],
    "observe": ["GET /v1/log", "GET /v1/log/raft", "GET /v1/settings", "GET /v1/actors", "GET /v1/actors/{id=1}",
                "GET /v1/node", "GET /v1/log-levels", "GET /v1/recorder", "GET /v1/events", "GET /v1/explain",
                "GET /v1/samples", "GET /metrics", "GET /v1/transactions", "GET /v1/quotas", f"GET {LOG}/raft"],
    "admin": ["PUT /v1/limits", "POST /v1/cluster/members", "DELETE /v1/cluster/members/{id}", "POST /v1/log/leader",
              "POST /v1/log/history/takeover", "POST /v1/log/history/discard", "PATCH /v1/settings",
              "PUT /v1/log-levels/{component}", "POST /v1/trace", "POST /v1/transactions/{id}/abort",
              "PATCH /v1/quotas", "GET /v1/usage", f"POST {LOG}/leader"],
    "read append manage observe admin all": ["GET /v1/policy", ("PATCH /v1/policy", {}), "GET /v1/tokens",
                                             ("POST /v1/tokens", {"subject": "nobody"}), "DELETE /v1/tokens/{id}",
                                             "GET /v1/holdings?subjects=nobody", "POST /v1/restore/access",
                                             "POST /v1/restore/break"],
    "admin all": ["GET /v1/backup/streams", "GET /v1/backup/records", "GET /v1/backup/removed", "POST /v1/restore"],
}

OF_STREAM, OF_PREFIX, WORK = {"stream": STREAM}, {"prefix": PREFIX}, {"name": "work"}
APPEND = {"stream": STREAM, "records": [{"value": b"1"}]}
METHODS = {
    OPEN: ["Check", "Watch"],
    ANY: ["GetServers", "GetCluster", "ListStreams", "ListSubscriptions", "ListLogCursors", "ListStreamCursors",
          "ServerReflectionInfo"],
    "read": ["Consume", "ConsumeStream", *((name, OF_STREAM) for name in ("Read", "Tail", "GetStream", "GetCursors")),
             *((name, OF_PREFIX) for name in ("ReadLog", "TailLog", "ReadLast")), ("ReadLog", {"cursor": "work"}),
             ("TailLog", {"cursor": "work"}), ("SetCursor", OF_STREAM | WORK), ("DeleteCursor", OF_STREAM | WORK),
             *((name, WORK) for name in ("GetSubscription", "Pull", "ListPending", "GetLogCursor", "DeleteLogCursor")),
             ("Acknowledge", WORK | {"acks": ACKS}), ("SetLogCursor", WORK | {"change": {"position": 0}})],
    "append": ["Produce", "ProduceStream", ("Append", APPEND), ("AppendMany", {"appends": [APPEND]})],
    "manage": [(name, OF_STREAM) for name in ("CreateStream", "UpdateStream", "SetDefaults", "TrimStream",
                                              "DeleteStream")],
    "read append": [("Acknowledge", WORK | {"acks": ACKS, "appends": [APPEND]})],
    "read manage": [*((name, WORK) for name in ("UpdateSubscription", "DeleteSubscription", "Resume", "Redrive")),
                    ("Seek", WORK | {"options": {"from_position": 0}})],
    "read append manage": [("CreateSubscription", WORK | {"settings": SETTINGS})],
    "read group": [(name, OF_STREAM | {"name": GROUP}) for name in ("SetCursor", "DeleteCursor")],
    "admin": ["AddMember", "RemoveMember", "MoveLeader"],
}

ALTERED = "throttle:i32 resources:{error:i16 message:str kind:i8 name:str}"
ALTER_CONFIGS, ALTER_SOME = (Api(key, 0, "resources:{kind:i8=2 name:str settings:[str]} checks:i8", ALTERED)
                             for key in (33, 44))
DESCRIBE_CONFIGS = Api(32, 0, "resources:{kind:i8=2 name:str keys:[str]=null}",
                       ALTERED[:-1] + " settings:{name:str value:str fixed:i8 default:i8 hidden:i8}}")
DESCRIBE_GROUPS = Api(15, 0, "groups:[str]", "groups:{error:i16 id:str state:str kind:str protocol:str members:[str]}")
LIST_GROUPS = Api(16, 0, "", "error:i16 groups:{id:str kind:str}")
OFFSET_DELETE = Api(47, 0, "group:str topics:{name:str partitions:[i32]}",
                    "error:i16 throttle:i32 topics:{name:str partitions:{index:i32 error:i16}}")
DESCRIBE_CLUSTER = Api(60, 0, "operations:i8", """throttle:i32 error:i16 message:str cluster:str controller:i32
    brokers:{id:i32 host:str port:i32 rack:str} operations:i32""", True)
DELETE_BY_ID = Api(20, 6, "topics:{name:str=null id:uuid} timeout_ms:i32=30000",
                   "throttle:i32 topics:{name:str id:uuid error:i16 message:str}", True)
TOPIC, PARTITION, CONFIG = {"topics": [{"name": STREAM}]}, {"topics": one(STREAM, 1)}, {"resources": [{"name": STREAM}]}
OFFSETS = {"group": GROUP, "topics": [{"name": STREAM, "partitions": [1]}]}
SENDER, INDEXES = {"transaction": "payer"}, {"topics": OFFSETS["topics"]}
CALLS = {
    OPEN: [wire.API_VERSIONS, (wire.SASL_HANDSHAKE, {"mechanism": "none"}), wire.SASL_AUTHENTICATE],
    ANY: [(wire.METADATA, {"topics": None}), (tools.log_dirs_api(4), {"topics": None}), *tools.acl_apis(3),
          tools.LIST_REASSIGNMENTS, tools.DESCRIBE_QUOTAS[1], transactions.LIST_TRANSACTIONS, LIST_GROUPS,
          DESCRIBE_CLUSTER, tools.NEW_HEARTBEAT[1]],
    VISIBLE: [(wire.METADATA, TOPIC), (wire.METADATA, {"topics": [{"id": None}]}), (DESCRIBE_CONFIGS, CONFIG)],
    "read": [(wire.FETCH, PARTITION), (wire.FETCH_BY_ID, {"topics": [{"id": None, "partitions": [{}]}]}),
             (wire.LIST_OFFSETS, PARTITION), (transactions.DESCRIBE_PRODUCERS, INDEXES)],
    "append": [(wire.PRODUCE, {"topics": one(STREAM, 1, records=batch(b"1"))})],
    "append|id|neighbour|denied": [wire.INIT_PRODUCER_ID],  # to any stream
    "manage": [(wire.CREATE_TOPICS, TOPIC), (wire.CREATE_PARTITIONS, TOPIC), (wire.DELETE_RECORDS, PARTITION),
               (wire.DELETE_TOPICS, {"names": [STREAM]}), (DELETE_BY_ID, {"topics": [{"id": None}]}),
               (ALTER_CONFIGS, CONFIG), (ALTER_SOME, CONFIG)],
    "group": [(wire.FIND_COORDINATOR, {"key": GROUP}), (DESCRIBE_GROUPS, {"groups": [GROUP]}),
              (wire.DELETE_GROUPS, {"groups": [GROUP]}), (wire.OFFSET_FETCH, {"group": GROUP, "topics": None}),
              *((api, {"group": GROUP})
                for api in (wire.JOIN_GROUP, wire.SYNC_GROUP, wire.HEARTBEAT, wire.LEAVE_GROUP))],
    "read group": [(wire.OFFSET_COMMIT, {"group": GROUP} | PARTITION), (wire.OFFSET_FETCH, OFFSETS),
                   (OFFSET_DELETE, OFFSETS)],
    "id": [(wire.FIND_COORDINATOR, {"key": SENDER["transaction"], "kind": 1}), (wire.INIT_PRODUCER_ID, SENDER),
           (transactions.END[3], SENDER), (transactions.DESCRIBE_TRANSACTIONS, {"names": [SENDER["transaction"]]})],
    "id append": [(transactions.ADD_PARTITIONS[3], SENDER | INDEXES), (wire.PRODUCE, SENDER | PARTITION)],
    "id group": [(transactions.ADD_OFFSETS[3], SENDER | {"group": GROUP})],
    "id read group": [(transactions.COMMIT_OFFSETS[3], SENDER | {"group": GROUP} | PARTITION)],
}
DELETING_CALLS = (wire.DELETE_TOPICS, DELETE_BY_ID, wire.DELETE_GROUPS, OFFSET_DELETE)


def rows_of(table):
    return [(needs, *(row if isinstance(row, tuple) else (row, None))) for needs, rows in table.items() for row in rows]


def found_in(pattern, *files):
    return {found for file in files for found in re.findall(pattern, (REPOSITORY / file).read_text())}


def expected(subject, needs):
    if needs is OPEN or subject in ("certificate", "admin"):
        return "allowed"
    if subject not in SUBJECTS:
        return "unknown"
    has = {subject, *SUBJECTS[subject].split()}
    return "allowed" if any(set(way.split()) <= has for way in needs.split("|")) else "forbidden"


class Everything(BrokerCase):
    maxDiff = None

    @classmethod
    def make_node(cls, folder):
        cls.certs, issuer = Certs(folder / "certs"), Issuer(folder / "issuer", "EdDSA")
        cls.certs.add_to_policy(*POLICY)
        (cls.certs.dir / "jwks.json").write_text(json.dumps({"keys": [issuer.jwk]}))
        cls.tokens = {name: issuer.token(sub=name, exp=time.time() + 86400) for name in (*SUBJECTS, "admin")}
        cls.tokens |= {"certificate": None, "anonymous": None, "revoked": issuer.token(jti="lost"),
                       "expired": issuer.token(exp=1), "foreign": issuer.token(aud="another")}
        return SecureBroker(cls.certs)

    def setUp(self):
        super().setUp()
        self.admin = Streams(self.node)
        self.kafka = self.enterContext(Connection(self.node.kafka_address, self.certs.context("admin")))
        self.kafka.wait_coordinating()
        self.admin.append("default", 1)
        self.create_all()

    def create_all(self):
        self.kafka.create(STREAM, 2)
        self.assertEqual([self.kafka.commit(STREAM, 0, n, group=GROUP) for n in (0, 1)], [Error.NONE] * 2)
        self.assertIn(self.admin.call("PUT", "/v1/subscriptions/work", SETTINGS).status, (200, 201))
        self.admin.call("PUT", "/v1/log/cursors/work", PLACE, 200)

    def check(self, rows, ask):
        """`ask` returns the verdict, the request and the answer as text."""
        wrong = []
        for needs, what, body in rows:
            for subject in self.tokens:
                verdict, sent, answer = ask(subject, what, body)
                if verdict != expected(subject, needs):
                    wrong.append(f"{subject}, {sent}: {verdict}: {answer[:200]}")
                may_see = expected(subject, VISIBLE if verdict == "allowed" else "read") == "allowed"
                may_see |= verdict == "allowed" and what in ("GET /v1/removals", "GET /v1/usage")  # admins see all
                if PREFIX in answer and PREFIX not in sent and not may_see:
                    wrong.append(f"{subject}, {sent}: learns a name: {answer[:200]}")
                if verdict == "allowed" and (what in DELETING_CALLS or "delete" in str(what).lower()):
                    self.create_all()
        self.assertEqual(len(wrong), 0, "\n" + "\n".join(wrong))

    def test_http(self):
        clients = {known: self.enterContext(self.node.client(60, "admin" if known else None)) for known in (0, 1)}

        def ask(subject, what, body):
            usual = {"stream": STREAM, "path": STREAM, "log": "default"}
            what = re.sub(r"\{(\w+)=?(.*?)\}", lambda part: part[2] or usual.get(part[1], "work"), what)
            what = what.replace("GET /v1/events", "HEAD /v1/events")  # its body has no end
            headers = {"Content-Type": "application/json", **(bearer(token) if (token := self.tokens[subject]) else {})}
            got = clients[subject == "certificate"].request(*what.split(), headers,
                                                            None if body is None else json.dumps(body).encode())
            status = got.json()["results"][0]["status"] if (what, got.status) == ("POST /v1/bulk", 200) else got.status
            return {401: "unknown", 403: "forbidden"}.get(status, "allowed"), f"{what} {body}", str(got.body)
        self.check(rows_of(ROUTES), ask)
        served = found_in(r'\{(get|put|post|patch|del),\s+"(/[^"]*)"', *(REPOSITORY / "net/http").rglob("*routes.cpp"))
        self.assertEqual({re.sub(r"\?.*|=[^}]*", "", what) for _, what, _ in rows_of(ROUTES)},
                         {f"{method.replace('del', 'delete').upper()} {pattern}" for method, pattern in served})

    def test_grpc(self):
        files = [(self.certs.dir / name).read_bytes() for name in ("ca.crt", "admin.key", "admin.crt")]
        channels = [self.enterContext(Client(self.node, grpc.ssl_channel_credentials(*files[:count])).channel)
                    for count in (1, 3)]

        def ask(subject, path, fields):
            message = b""
            if fields:
                _, service, name = path.split("/")
                kind = descriptor_pool.Default().FindServiceByName(service).methods_by_name[name].input_type
                message = symbol_database.Default().GetSymbol(kind.full_name)(**fields).SerializeToString()
            metadata = [("authorization", f"Bearer {token}")] if (token := self.tokens[subject]) else []
            call = channels[subject == "certificate"].unary_stream(path)(message, 60, metadata)
            try:
                return "allowed", f"{path} {fields}", str(next(call))
            except grpc.RpcError as error:
                verdicts = {"UNAUTHENTICATED": "unknown", "PERMISSION_DENIED": "forbidden"}
                return (verdicts.get(error.code().name, "allowed"), f"{path} {fields}",
                        f"{error.details()} {error.trailing_metadata()}")
            finally:
                call.cancel()
        served = found_in(r'\{"(/[\w.]+/(\w+))"', "net/grpc/methods.cpp")
        self.check([(needs, path, fields) for needs, wanted, fields in rows_of(METHODS)
                    for path, name in sorted(served) if name == wanted], ask)
        self.assertEqual({name for _, name, _ in rows_of(METHODS)}, {name for _, name in served})

    def test_a_transaction_shows_only_to_those_who_may_use_it(self):
        payer = transactions.Transactor(self.kafka, **SENDER)
        self.assertEqual([payer.init(), payer.add(STREAM)], [Error.NONE] * 2)
        for subject, ids, topics in (("owner", [], []), ("holder", ["payer"], []), ("copier", ["payer"], [STREAM])):
            payer.kafka = self.enterContext(Connection(self.node.kafka_address, self.certs.context(None)))
            payer.kafka.log_in(self.tokens[subject])
            self.assertEqual([each.name for each in payer.kafka.call(transactions.LIST_TRANSACTIONS).found], ids)
            self.assertEqual([each.name for each in payer.describe().topics], topics)
        self.assertEqual(payer.abort(), Error.NONE)

    def test_kafka(self):
        contexts, connections = [self.certs.context(None), self.certs.context("admin")], {}

        def ask(subject, api, fields):
            fields = fields or {}
            if "id" in (topic := (fields.get("topics") or [{}])[0]):
                fields = {"topics": [topic | {"id": self.kafka.describe(STREAM).id}]}
            is_open = (OPEN, api) in (row[:2] for row in rows_of(CALLS))
            try:
                if is_open or not (kafka := connections.get(subject)):
                    kafka = self.enterContext(Connection(self.node.kafka_address, contexts[subject == "certificate"]))
                    if self.tokens[subject] and not is_open:
                        kafka.log_in(self.tokens[subject])
                answer = str(kafka.call(api, **fields))
            except wire.Closed:
                return "unknown", f"{api.key} {fields}", ""
            if not is_open:
                connections[subject] = kafka
            refused = re.search(r"error=(29|30|31|53)\b", answer)  # for a topic, a group, the cluster, an id
            return "forbidden" if refused else "allowed", f"{api.key} {fields}", answer
        self.check(rows_of(CALLS), ask)
        self.assertEqual({api.key for _, api, _ in rows_of(CALLS)},
                         {api.key for api in self.kafka.call(wire.API_VERSIONS).apis})


if __name__ == "__main__":
    main()
