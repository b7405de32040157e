#!/usr/bin/env python3
"""Data directories of all released versions still open and give the same answers.

`golden_test.py --write [RELEASE]` adds the archive for the cluster version of the programs in CAIRN_BIN_DIR.
It has a data directory, its bucket, a backup, and the answers of those programs. A second directory has stalled undos.
`golden_test.py --write-many-tables` adds one with so many run tables that a file of its own lists them.
"""

import contextlib
import json
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from harness.access import Access, auth_flags
from harness.case import REPOSITORY
from harness.cluster_case import Case, main, wait_until
from harness.faults.clocks import Clocks
from harness.kafka.golden import check_kafka, check_kafka_goes_on, connect, write_kafka
from harness.node import Node, address_of, cairn
from harness.receiver import Receiver
from harness.secure import Certs
from harness.stalled_undos import check_stalled_undos, write_stalled_undos
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, Subscription

GOLDEN = REPOSITORY / "tests/data/golden"
ARGS = ("--segment-bytes", "16KiB", "--kafka", "127.0.0.1:0")
KINDS = ("meta.toml", "hard_state", "durable.mark", "log.start", "log.configs", "*.store", "*.index", "manifest",
         "*.state", "*.runs", "*.cleaned")
PLACES = {"packed": "pack", "cleaned": "compressed", "checkpoint": "plain", "log": "plain"}  # by prefix
MANY_TABLES, JUNK = 300, range(1, 101)
PRODUCER = {"Cairn-Producer-Id": "p", "Cairn-Producer-Epoch": "1", "Cairn-Producer-Seq": "0"}


def write_all_commands(api, prefix):
    """Returns requests that show their effects without changing them: (method, target, body, headers)."""
    plain, durable = f"{prefix}/plain", f"/v1/stream/{prefix}/durable"
    record = {"key": "k", "value": {"é": [1.5, None]}, "headers": {"h": "v"}}
    repeatable = [("POST", path(plain, "/records"), "keyed", {"Idempotency-Key": "k"}),
                  ("POST", path(plain, "/records"), "produced", PRODUCER)]
    for method, target, body, headers in [
            ("PUT", "/v1/limits", {"streams_max": 1000 + len(prefix)}, {}),
            ("PATCH", "/v1/settings", {"backup_keep": 20 + len(prefix), "retention_ms": None}, {}),
            ("PUT", "/v1/defaults", {"prefix": prefix, "settings": {"retention_records": 50}}, {}),
            ("PUT", path(plain), {"retention_ms": 86_400_000}, {}),
            ("PATCH", path(plain), {"max_record_bytes": 5000}, {}),
            ("POST", "/v1/append", {"appends": [{"stream": plain, "expected_offset": 0, "records": [record] * 3},
                                                {"stream": f"{prefix}/gone", "records": [record]}]}, {}),
            ("POST", path(plain, "/records"), "bytes", {"Content-Type": "application/octet-stream"}),
            *repeatable,
            ("POST", path(plain, "/trim"), {"before_offset": 1}, {}),
            ("PUT", path(plain, "/cursors/kept"), {"offset": 2}, {}),
            ("PUT", path(plain, "/cursors/gone"), {"offset": 3}, {}),
            ("DELETE", path(plain, "/cursors/gone"), None, {}),
            ("DELETE", path(f"{prefix}/gone"), None, {}),
            ("PUT", durable, ["a", "b"], {"Stream-TTL": "86400"}),
            ("PUT", f"{durable}-fork", None, {"Stream-Forked-From": durable}),
            ("POST", f"{durable}-fork", ["c"], {"Stream-Closed": "true"}),
            ("DELETE", durable, None, {})]:
        response = api.call(method, target, body, **headers)
        assert response.status < 300, (method, target, response)
    reads = (path(plain), path(plain, "/records?from=earliest"), path(plain, "/cursors"), path(f"{prefix}/gone"),
             durable, f"{durable}-fork?offset=-1")
    return [*(("GET", target, None, {}) for target in reads), *repeatable, ("POST", f"{durable}-fork", ["d"], {})]


def write_consumers(node, prefix):
    """As write_all_commands(), for subscriptions and cursors on the log. Leaves a row in each lasting state."""
    api, jobs = Streams(node), f"{prefix}/jobs/"
    api.append_many({jobs + state: [0, 1] for state in ("done", "skipped", "parked", "delayed", "leased", "ready")})
    work = Subscription(node, f"{prefix}-work").create(prefix=jobs)
    leases = {one["stream"].removeprefix(jobs): one for one in work.pull(leases=6, records=2, worker="w")}
    results = [{"stream": f"{prefix}/results", "records": [{"value": "r"}]}]
    commit = ("POST", f"{work.path}/ack", {"acks": [{"lease": leases["done"]["lease"]}], "appends": results},
              {"Idempotency-Key": f"{prefix}-ack"})
    assert answer_to(api, *commit)["status"] == 201
    assert not (work.ack(leases["skipped"], leases["parked"], action="dead", next_offset=1, error="poison") +
                work.ack(leases["delayed"], action="retry", delay_ms=NEVER_MS, error="later") +
                work.ack(leases["leased"], action="extend", lease_ms=2 * NEVER_MS) +
                work.ack(leases["ready"], next_offset=1))
    work.call("POST", "/resume", {"stream": jobs + "skipped", "skip": True})
    work.call("PATCH", body={"max_attempts": 3})
    work.wait_for(leased=1, delayed=1, parked=1, skipped=1, lag_records=6)

    queue = Subscription(node, f"{prefix}-queue")
    queue.create(stream=jobs + "done", order="none", dead_letter=f"{prefix}/dead")
    queue.ack(queue.one(), action="dead", error="poison")
    queue.call("PATCH", body={"paused": True})
    queue.wait_for(dead=1, lag_records=1)
    gone = Subscription(node, f"{prefix}-gone").create(prefix=jobs, **{"from": "latest"})
    gone.call("DELETE", status=204)

    cursor = f"/v1/log/cursors/{prefix}"
    for name in (cursor, f"{cursor}-gone"):
        api.call("PUT", name, {"position": api.log(jobs)[3]["position"], "prefix": jobs}, 200)
    api.call("DELETE", f"{cursor}-gone", status=204)
    reads = (work.path, f"{work.path}/pending", queue.path, gone.path, path(f"{prefix}/dead", "/records?from=0"),
             cursor, f"{cursor}-gone", f"/v1/log/records?from=cursor:{prefix}")
    return [*(("GET", target, None, {}) for target in reads), commit], leases["leased"]


def restore_consumers(node, name):
    """As write_all_commands(), for the commands that restore a subscription and a cursor on the log."""
    api, cursor = Streams(node), f"/v1/log/cursors/{name}"
    receipt = api.append_many({name: [0, 1, 2]})["appends"][0]
    work = Subscription(node, name).create(stream=name)
    work.ack(work.one(records=3), action="dead", next_offset=1, error="poison")
    api.call("PUT", cursor, {"position": receipt["position"] + 1, "prefix": name}, 200)
    with tempfile.TemporaryDirectory() as target:
        cairn("-s", "%s:%d" % node.http_address, "backup", target, "--prefix", name, check=True)
        for one in (work.path, cursor, path(name)):
            api.call("DELETE", one, status=204)
        cairn("-s", "%s:%d" % node.http_address, "restore", target, "--prefix", name, check=True)
    work.wait_for(parked=1, lag_records=2)
    reads = (work.path, f"{work.path}/pending", cursor, f"/v1/log/records?from=cursor:{name}")
    return [("GET", target, None, {}) for target in reads]


def write_schedule(node, name):
    """As write_all_commands(), for a seek, a redrive, a delay and a due time, on a whole topic."""
    api = Streams(node)
    records = [*({"value": n} for n in range(3)), {"value": 3, "headers": {"due": "2999-01-01T00:00:00Z"}}]
    api.call("POST", "/v1/append", {"appends": [{"stream": name, "records": records}]}, 201)
    work = Subscription(node, name).create(prefix=f"{name}~", order="none", due_header="due",
                                           dead_letter=f"dead/{name}", from_time="2020-01-01T00:00:00Z")
    work.call("POST", "/seek", {"from_position": api.log(name)[1]["position"]})
    dead, delayed = work.pull(leases=3)
    assert not work.ack(dead, action="dead", error="poison") + work.ack(delayed, action="delay", delay_ms=NEVER_MS)
    work.wait_for(dead=1)
    assert work.call("POST", "/redrive", {})["redriven"] == 1
    work.wait_for(delayed=2, lag_records=3)
    reads = (work.path, f"{work.path}/pending", path(f"dead/{name}", "/cursors"), f"/v1/log/last?prefix={name}")
    return [("GET", target, None, {}) for target in reads]


def write_gaps(node, name):
    """As write_all_commands(), for replaced records, a purged tombstone, and the settings of compaction."""
    api = Streams(node)
    settings = {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 0}
    api.call("PUT", "/v1/defaults", {"prefix": name, "settings": settings}, 200)
    for keys in ("aa", "abc", "Ca"):
        records = [{"key": key.lower(), **({"tombstone": True} if key.isupper() else {"value": 1})} for key in keys]
        api.call("POST", "/v1/append", {"appends": [{"stream": name, "records": records}]}, 201)
    wait_until(lambda: api.get(path(name))["purged_offset"] == 6, 60, "a purge")
    node.wait_idle()
    work = Subscription(node, name).create(stream=name, span_gaps=True)
    lease = work.one(records=2)  # it spans a gap
    extension = {"acks": [{"lease": lease["lease"], "action": "extend"}]}
    return [*(("GET", path(name, rest), None, {}) for rest in ("", "/records?from=0", "/records/5")),
            ("POST", f"{work.path}/ack", extension, {})]


def write_count(node, name):
    """As write_all_commands(), for a counted stream whose retention takes a parked record."""
    api, work = Streams(node), Subscription(node, name).create(stream=name)
    api.call("PUT", path(name), {"compact": True, "compact_lag_ms": NEVER_MS, "retention_records": 2}, 201)
    api.append(name, 0, Cairn_Key="a")
    work.ack(work.one(), action="dead")
    records = [{"key": key, "value": 1} for key in "bccc"]
    api.call("POST", "/v1/append", {"appends": [{"stream": name, "records": records}]}, 201)
    work.wait_for(parked=0, expired=1)
    return [("GET", target, None, {}) for target in (path(name, "/records?from=earliest"), work.path)]


def write_merge(node, name):
    """As write_all_commands(), for a merge that a subscription passes over, and for the border of a break."""
    api, work = Streams(node), Subscription(node, name).create(stream=name)
    api.append_many({name: [0, 1], "default": [name]})
    work.ack(work.one())
    api.call("DELETE", path(name), status=204)
    api.append(name, 2)
    cairn("-s", "%s:%d" % node.http_address, "undo", name, "--merge", check=True)
    work.wait_for(lag_records=2)
    return [("GET", target, None, {}) for target in (path(name, "/records?from=0"), f"{work.path}/pending",
                                                     path("default", "/records?from=1&stream_id=1"))]


def write_pieces(node, name):
    """As write_all_commands(), for an append of several runs. Retention by size ends inside it."""
    api = Streams(node)
    api.call("PUT", path(name), {"retention_bytes": 1000}, 201)
    api.append_many({name: [f"{number:12000}" for number in range(4)]})
    return [("GET", path(name, rest), None, {}) for rest in ("", "/records?from=earliest", "/records/3")]


def write_transactions(node, name):
    """As write_all_commands(), for an aborted and a committed transaction."""
    from harness.kafka.clients import LIMIT_S, confluent_kafka  # only writing an archive needs it
    Streams(node).call("PUT", path(name), {}, 201)
    producer = confluent_kafka.Producer({"bootstrap.servers": "%s:%d" % address_of(node.ports, "kafka"),
                                         "transactional.id": name, "log_level": 0})
    producer.list_topics(name, LIMIT_S)
    producer.init_transactions(LIMIT_S)
    for end in (producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce(name, b"1")
        assert producer.flush(LIMIT_S) == 0
        end(LIMIT_S)
    return [("GET", path(name, rest), None, {}) for rest in ("/records?from=0", "/records/0")]


def write_webhook(node, name):
    """As write_all_commands(). The webhook is left paused, because a later run does not own its port."""
    hook = Subscription(node, name).create(stream=name, webhook={"url": node.receiver.url})
    Streams(node).append(name, "sent")
    hook.wait_for(done=1)
    hook.call("PATCH", body={"paused": True})
    Streams(node).append(name, "waiting")
    hook.wait_for(lag_records=1)
    return [("PATCH", hook.path, {}, {})]  # shows the secret


def write_and_restore(node, prefix, leases, topics):
    """As write_all_commands(), and restores a copy of its streams. Adds to `leases` and `topics`."""
    requests = write_pieces(node, f"large-{prefix}") + write_all_commands(Streams(node), prefix)
    with connect(node) as kafka:
        more, topics[prefix] = write_kafka(node, kafka, f"topic-{prefix}")
    requests += more
    more, leases[prefix] = write_consumers(node, prefix)
    requests += more + restore_consumers(node, f"restored-{prefix}") + write_webhook(node, f"hook-{prefix}")
    requests += write_schedule(node, f"schedule-{prefix}") + write_transactions(node, f"paid-{prefix}")
    requests += write_count(node, f"counted-{prefix}") + write_merge(node, f"merged-{prefix}")
    Streams(node).call("PATCH", "/v1/quotas", {"prefix": f"limited-{prefix}/", "bytes_max": 0}, 200)
    requests.append(("POST", path(f"limited-{prefix}/a", "/records"), 1, {}))
    with tempfile.TemporaryDirectory() as target:
        for words in (["backup", target], ["restore", target, "--as", f"copy/{prefix}"]):
            cairn("-s", "%s:%d" % node.http_address, *words, "--prefix", prefix, check=True)
    reads = [path(f"copy/{prefix}/plain", part) for part in ("/records?from=earliest", "/cursors")]
    return requests + [("GET", one, None, {}) for one in (*reads, f"/v1/stream/copy/{prefix}/durable-fork?offset=-1")]


def answer_to(api, method, target, body, headers):
    response = api.call(method, target, body, **headers)
    return {"status": response.status, "body": response.json() if response.status < 300 else None}


@contextlib.contextmanager
def node_in(folder, **options):
    """A node that allows webhooks to a port of this test. Its key never changes, so neither may their secrets."""
    with Receiver().start() as receiver:
        (folder / "key").write_text("the key of the golden data directories")
        args = (*ARGS, "--webhook-allow", receiver.host, "--webhook-key-file", str(folder / "key"))
        if (folder / "bucket").exists():
            args += ("--history-target", str(folder / "bucket"))
        with Node(folder / "data", args=args, **options) as node:
            node.receiver = receiver
            yield node


def records_by_stream(api):
    names = [one["stream"] for one in api.get("/v1/streams?limit=1000&consistency=linearizable")["streams"]]
    return {name: list(api.pages(path(name, "/records?limit=1000"), "offset", "earliest")) for name in names}


def move_to_bucket(node):
    """Restarts the node, and returns when it reads all its records from the bucket."""
    assert node.stop() == 0
    usual, node.args = node.args, [*node.args, "--history-after-ms", "1s"]
    api = Streams(node.start())
    node.args, last = usual, api.log()[-1]["position"]
    wait_until(lambda: api.get("/v1/log")["history"]["local_from"] > last, 60, lambda: api.get("/v1/log"))


@contextlib.contextmanager
def with_policy(node):
    """Runs a stopped node with authentication, and kills it. Yields an owner's client."""
    with tempfile.TemporaryDirectory() as scratch:
        certs = Certs(Path(scratch) / "certs")
        token = cairn("tokens", "create", "--subject", "admin", "--dir", certs.dir, env=node.env, check=True).stdout
        usual, node.args = node.args, [*node.args, *auth_flags(certs)]
        yield Access(node.start(), token.decode().strip())
        node.kill()
        node.args = usual


def write_access(node, name):
    """Returns tokens, each with the status that it gets for the stream `default`."""
    with with_policy(node) as owner:
        owner.patch(f"p, {name}, default, read", f"p, former-{name}, default, read")
        owner.patch(remove=[f"p, former-{name}, default, read"])
        owner.revoke(lost := owner.issue(name))
        return {lost["token"]: 401, owner.issue(name)["token"]: 200, owner.issue(f"former-{name}")["token"]: 403}


def replace_cluster(node):
    """As write_access(), for `cairn restore --replace`. The node must be new."""
    with tempfile.TemporaryDirectory() as scratch:
        old = Node(Path(scratch) / "old")
        with with_policy(old) as owner:
            owner.wait_usable().patch("p, replaced, default, read")
            issued = owner.issue("replaced")["token"]
            cairn("-s", old.url, "backup", Path(scratch) / "backup", check=True,
                  env={"CAIRN_TOKEN": owner.headers["Authorization"].split()[1]})
        cairn("-s", node.url, "restore", Path(scratch) / "backup", "--replace", check=True)
    return {issued: 200}


def write_archive(folder, *release):
    """Each command occurs four times: in packs, compressed, in a checkpoint, and only in the killed node's log."""
    (folder / "bucket").mkdir()
    write_stalled_undos(folder / "stalled")
    with node_in(folder) as node:
        leases, topics = {}, {}
        tokens = replace_cluster(node.start())
        requests = write_and_restore(node, "packed", leases, topics)
        requests += write_gaps(node, "table-packed")
        move_to_bucket(node)
        node.stop()
        usual, node.args = node.args, [*node.args, "--compress-after-ms", "1", "--erase-within-ms", "1s"]
        api = Streams(node.start())
        requests += write_and_restore(node, "cleaned", leases, topics) + write_gaps(node, "table-cleaned")
        for _ in range(40):
            api.append("junk", "x" * 4000)
        api.call("DELETE", path("junk"), status=204)
        end = api.get("/v1/log")["next_position"]
        wait_until(lambda: api.get("/v1/log")["erased_to"] >= end, 60, "the cleaner")
        assert api.get("/v1/log")["segments"][0]["compressed"]
        node.stop()
        node.args = usual
        tokens |= write_access(node, "checkpoint")
        api = Streams(node.start())
        requests += write_and_restore(node, "checkpoint", leases, topics)
        for _ in range(40):
            api.append("filler", "y" * 4000)
        node.stop()
        tokens |= write_access(node, "log")
        api = Streams(node.start())
        requests += write_and_restore(node, "log", leases, topics)
        reads = ("/v1/log/records?from=0", "/v1/streams", "/v1/defaults", "/v1/settings", "/v1/removals")
        requests += [("GET", target, None, {}) for target in reads]
        api.wait_for_quotas()
        answers = [(request, answer_to(api, *request)) for request in requests]
        for _, answer in answers:  # the log grows with the repeated appends
            if isinstance(answer["body"], dict):
                answer["body"].pop("next_position", None)
                answer["body"].pop("end_position", None)
                answer["body"].pop("lag_ms", None)
                if "lag_records" in answer["body"]:  # a subscription passes the records of other streams by itself
                    del answer["body"]["position"]
                if "secret" in answer["body"]:  # a later run allows another port, and its leader reports that
                    del answer["body"]["last_error"], answer["body"]["last_error_time"]
        recorded = {"time": int(time.time()), "answers": answers, "leases": leases, "topics": topics,
                    "log": api.log(), "streams": records_by_stream(api), "tokens": tokens}
        cairn("-s", node.url, "backup", folder / "backup", check=True)
        (folder / "answers.json").write_text(json.dumps(recorded, indent=1))
        version = api.get("/v1/cluster").get("cluster_version", 1)
        node.kill()
        assert not (missing := [kind for kind in KINDS if not list(folder.rglob(kind))]), missing
        with tarfile.open(GOLDEN / ("_".join([f"cluster_v{version}", *release]) + ".tar.xz"), "x:xz") as archive:
            for part in ("data", "bucket", "backup", "stalled", "answers.json"):
                archive.add(folder / part, part)


def segment_filler(number):
    return f"{number:016}" * 1024


def write_many_tables(folder):
    """The manifest names a list of the tables, and has later edits of it: new tables, and cleaned ones."""
    with node_in(folder) as node:
        api = Streams(node.start())
        api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        for number in range(MANY_TABLES):
            api.append("junk" if number in JUNK else "many", segment_filler(number))
            node.wait_idle()
        api.call("DELETE", path("junk"), status=204)
        wait_until(lambda: list(folder.rglob("*.cleaned")), 60, "the cleaner")
        version = api.get("/v1/cluster")["cluster_version"]
        node.wait_idle().kill()
        with tarfile.open(GOLDEN / f"many_tables_v{version}.tar.xz", "x:xz") as archive:
            archive.add(folder / "data", "data")


def known_part(now, then):
    """`now` without the fields that later versions have added."""
    if isinstance(now, dict) and isinstance(then, dict):
        return {key: known_part(value, then[key]) for key, value in now.items() if key in then}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return [known_part(*pair) for pair in zip(now, then)]
    return now


def correct_oldest(recorded):
    """Release 0.6.0 gave a subscription's oldest record in a pack the pack's last time. We expect its own.

    Of rows with the same time, that release named the last in a pack, but the first on the disk.
    """
    times = {(one["stream"], one.get("offset")): one["timestamp"] for one in recorded.get("log", [])}
    for _, then in recorded["answers"]:
        if times and isinstance(then["body"], dict) and (oldest := then["body"].get("oldest")):
            oldest["stream"] = oldest["stream"].replace("packed/jobs/ready", "packed/jobs/parked")
            oldest["timestamp"] = times[oldest["stream"], oldest["offset"]]


class Golden(Case):
    def unpack(self, name):
        """Returns the folder, the recorded answers, and an environment with the clock of that time."""
        folder = self.dir / name.name
        with tarfile.open(name) as archive:
            archive.extractall(folder)
        recorded = json.loads((folder / "answers.json").read_text())
        clocks = Clocks(folder)  # otherwise keys, events and records would have expired
        clocks.write("n1", f"{recorded['time'] + 2 - int(time.time()):+}s")
        return folder, recorded, clocks.environment("n1")

    def each_archive(self, pattern, check, without="none"):
        archives = sorted(name for name in GOLDEN.glob(pattern) if not name.match(without))
        self.assertTrue(archives)
        for name in archives:
            with self.subTest(name.name):
                check(*self.unpack(name))

    def assert_same(self, now, then):
        self.assertEqual(len(now), len(then))
        self.assertEqual(known_part(now, then), then)

    def run_cairn(self, *words):
        done = cairn(*words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def check(self, folder, recorded, env):
        correct_oldest(recorded)
        if (folder / "stalled").exists():
            check_stalled_undos(self, folder / "stalled", env)
        with node_in(folder, env=env) as node:
            for life in range(2):  # the second run reads what this build has added
                self.run_cairn("verify", node.directory)
                api = Streams(node.start())
                api.get("/v1/streams?consistency=linearizable")
                if any("/limited-" in request[1] for request, _ in recorded["answers"]):  # old ones have no quotas
                    api.wait_for_quotas()
                for request, then in recorded["answers"]:
                    self.assertEqual(known_part(answer_to(api, *request), then), then, request)
                wait_until(lambda: (now := api.get("/v1/cluster"))["cluster_version"] ==
                           now["members"][0]["max_cluster_version"], 60, "the cluster version rises")
                with connect(node) as kafka:
                    for written in recorded.get("topics", {}).values():
                        check_kafka(self, kafka, written)
                if life == 1:
                    self.assertEqual(api.append("cleaned/plain", "more")["offset"], 6)
                    self.check_subscriptions(node, recorded.get("leases", {}))
                    for (_, target, body, _), _ in recorded["answers"]:
                        if target == (table := Subscription(node, "table-cleaned")).path + "/ack":
                            self.assertEqual(table.ack(*body["acks"]), [])
                            table.wait_for(done=2, expired=5, lag_records=0)
                    if any(request[1] == "/v1/removals" for request, _ in recorded["answers"]):
                        for name in ("checkpoint/gone", "log/gone"):
                            self.run_cairn("-s", node.url, "undo", name)
                            self.assertEqual(api.values(name), [{"é": [1.5, None]}])
                self.assertEqual(node.stop(), 0)
            if "tokens" in recorded:
                with with_policy(node):
                    for token, status in recorded["tokens"].items():
                        Access(node, token).get(path("default"), status)

    def check_subscriptions(self, node, leases):
        """A new subscription gets the stored records, and the stored subscriptions go on."""
        new, records = Subscription(node, "new").create(stream="cleaned/plain"), []
        while got := new.pull(records=100):
            records += got[0]["records"]
            new.ack(*got)
        self.assertEqual(records, Streams(node).get(path("cleaned/plain", "/records"))["records"])
        for prefix, lease in leases.items():
            work = Subscription(node, f"{prefix}-work")
            self.assertEqual(work.ack(lease), [])
            self.assertEqual(work.call("POST", "/resume", {}), {"resumed": 1})
            self.assertEqual(work.drain(), {f"{prefix}/jobs/parked": [1], f"{prefix}/jobs/ready": [1]})

    def check_places(self, api):
        """The records are where write_archive() says, so reading them does test packs and compressed segments."""
        log = api.get("/v1/log")

        def place(position):
            if position < log["history"]["local_from"]:
                return "pack"
            segment = [one for one in log["segments"] if one["base_position"] <= position][-1]
            return "compressed" if segment.get("compressed") else "plain"
        self.assertEqual({prefix: {place(one["position"]) for one in api.log(f"{prefix}/")} for prefix in PLACES},
                         {prefix: {expected} for prefix, expected in PLACES.items()})

    def check_consumers_go_on(self, node, recorded, prefix):
        """Dead letters, cursors, the webhook and the Kafka group are there, and each takes its next step."""
        api, queue = Streams(node), Subscription(node, f"{prefix}-queue")
        self.assertEqual(api.values(f"{prefix}/dead"), [0])
        queue.call("PATCH", body={"paused": False})
        queue.ack(queue.one(), action="dead", error="poison")
        queue.wait_for(dead=2, lag_records=0)
        self.assertEqual(api.values(f"{prefix}/dead"), [0, 1])

        api.call("PUT", path(f"{prefix}/plain", "/cursors/kept"), {"offset": 3, "expected": 2}, 200)
        self.assertEqual(api.get(f"/v1/log/records?from=cursor:{prefix}")["records"], api.log(f"{prefix}/jobs/")[3:])

        hook = Subscription(node, f"hook-{prefix}")
        [secret] = [answer["body"]["secret"] for request, answer in recorded["answers"] if request[1] == hook.path]
        node.receiver.requests.clear()
        hook.call("PATCH", body={"paused": False, "webhook": {"url": node.receiver.url}})
        hook.wait_for(done=2)
        [sent] = node.receiver.requests
        self.assertEqual((sent.json["value"], sent.headers["webhook-signature"]), ("waiting", sent.signature(secret)))
        [then] = [answer["body"]["settings"] for request, answer in recorded["answers"] if request[1] == queue.path]
        queue.create(200, stream=then["stream"], order="none", dead_letter=then["dead_letter"])
        self.assertEqual(queue.describe()["settings"]["span_gaps"], then.get("span_gaps"))  # 0.14.0 has set it unasked
        with connect(node) as kafka:
            check_kafka_goes_on(self, kafka, recorded["topics"][prefix])

    def check_release(self, folder, recorded, env):
        verify = ("verify", folder / "data", "--history-target", folder / "bucket")
        self.run_cairn(*verify)
        with node_in(folder, env=env) as node:
            api = Streams(node.start())
            self.assert_same(api.log(), recorded["log"])
            self.assert_same(records_by_stream(api), recorded["streams"])
            self.check_places(api)
            for prefix in PLACES:
                Subscription(node, f"{prefix}-work").wait_for(leased=1, delayed=1, parked=1, skipped=1)
                self.check_consumers_go_on(node, recorded, prefix)
            self.run_cairn("-s", node.url, "backup", folder / "backup")
            self.run_cairn("backup", "verify", folder / "backup", "--all")
            records = records_by_stream(api)
            move_to_bucket(node)
            self.assertEqual(records_by_stream(Streams(node)), records)
            self.assertEqual(node.stop(), 0)
        self.run_cairn(*verify)

    def check_backup(self, folder, recorded, env):
        (folder / "new").mkdir()
        with node_in(folder / "new", env=env) as node:
            self.run_cairn("-s", node.start().url, "restore", folder / "backup")
            self.assert_same(records_by_stream(Streams(node)), recorded["streams"])
            for prefix in PLACES:
                self.assertEqual(Subscription(node, f"{prefix}-work").drain(),  # a restore ends leases
                                 {f"{prefix}/jobs/leased": [0, 1], f"{prefix}/jobs/ready": [1]})
                self.check_consumers_go_on(node, recorded, prefix)

    def test_every_released_directory_gives_its_answers(self):
        self.each_archive("cluster_v*.tar.xz", self.check)

    def test_the_data_of_a_release_opens_whole_and_work_goes_on(self):
        self.each_archive("cluster_v*_*.tar.xz", self.check_release)

    def test_every_backup_restores_whole_and_work_goes_on(self):
        self.each_archive("cluster_v*.tar.xz", self.check_backup, without="cluster_v[1-6].tar.xz")  # those have none

    def test_a_directory_with_many_tables_opens_whole(self):
        written = [segment_filler(number) for number in range(MANY_TABLES) if number not in JUNK]
        archives = sorted(GOLDEN.glob("many_tables_v*.tar.xz"))
        self.assertTrue(archives)
        for name in archives:
            with tarfile.open(name) as archive:
                archive.extractall(folder := self.dir / name.name)
            self.assertTrue(list(folder.rglob("*.tables")))
            self.run_cairn("verify", folder / "data")
            with node_in(folder) as node:
                api = Streams(node.start())
                self.assertEqual(api.values("many"), written)
                self.assertEqual(api.append("many", "more")["offset"], len(written))


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        with tempfile.TemporaryDirectory() as scratch:
            write_archive(Path(scratch), *sys.argv[2:])
    elif sys.argv[1:] == ["--write-many-tables"]:
        with tempfile.TemporaryDirectory() as scratch:
            write_many_tables(Path(scratch))
    else:
        main()
