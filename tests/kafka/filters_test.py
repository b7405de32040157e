"""Filters on reads: every reader gets exactly the matches, wherever and however the records are stored."""

import json
import random
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from urllib.parse import urlencode

from harness import rpc
from harness.case import bin_dir, long, main, wait_until
from harness.http import EventStream
from harness.kafka.clients import LIMIT_S, ClientCase, confluent_kafka
from harness.node import Node, cairn, clean_environment
from harness.secure import SecureCase, bearer
from harness.uploads import DirectoryTarget, wait_moved

NDJSON = {"Accept": "application/x-ndjson"}
HIT = "value.hit=true"


def offsets(records):
    return [record["offset"] if isinstance(record, dict) else record.offset for record in records]


def where(*conditions):
    return urlencode({"where": conditions}, doseq=True)


class FilterCase(rpc.RpcCase):
    def use(self, node, name):
        self.node, self.name = node, name
        self.http = self.enterContext(node.client(LIMIT_S))
        self.grpc = self.connect(node)
        self.stream = f"/v1/streams/{name}"
        self.range = self.stream + "/records?"
        self.log = f"/v1/log/records?prefix={name}&"

    def get(self, target, headers=None, status=200):
        answer = self.http.get(target, headers)
        self.assertEqual(answer.status, status, answer)
        return answer

    def send(self, method, target, body, kind="application/json"):
        answer = self.http.request(method, target, {"Content-Type": kind}, json.dumps(body).encode())
        self.assertIn(answer.status, (200, 201), answer)
        return answer.json()

    def append(self, *records):
        return self.send("POST", self.stream + "/records", {"records": records}, "application/vnd.cairn.records+json")

    def fill(self, count, hits=(), size=0):
        for first in range(0, count, 500):
            receipt = self.append(*({"key": str(n % 7), "value": {"hit": n in hits, "pad": "x" * size}}
                                    for n in range(first, min(first + 500, count))))
        return receipt

    def printed(self, *words):
        done = cairn("--server", self.node.ports["http"], *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return offsets(map(json.loads, done.stdout.splitlines()))

    def spawn(self, *words):
        command = [bin_dir() / "cairn", "--server", self.node.ports["http"], *words]
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, env=clean_environment()))
        self.addCleanup(process.kill)
        return process

    def events(self, target, **options):
        return self.enterContext(EventStream(self.http.address, target, LIMIT_S, **options))

    def tails(self, *conditions):
        calls = (self.grpc.cairn.Tail(rpc.api.ReadRequest(stream=self.name, where=conditions), LIMIT_S),
                 self.grpc.cairn.TailLog(rpc.api.ReadLogRequest(prefix=self.name, where=conditions), LIMIT_S))
        for call in calls:
            self.addCleanup(call.cancel)
        return calls

    def by_links(self, target):
        while target:
            page = self.get(target, NDJSON)
            yield from page.lines()
            target = page.headers.get("link", "")[1:].partition(">")[0]

    def by_pages(self, target, unit):
        at, end = 0, 1
        while at < end:
            page = self.get(f"{target}&from={at}").json()
            yield from page["records"]
            at, end = page["next_" + unit], page["end_" + unit]

    def by_grpc(self, call, request, unit):
        while True:
            page = call(request, LIMIT_S)
            self.assertTrue(page.filtered)
            yield from page.records
            setattr(request, unit, getattr(page, "next_" + unit))
            if getattr(request, unit) >= getattr(page, "end_" + unit):
                return

    def check(self, wanted, *conditions, limit=2):
        """Every reader gets the records at these offsets."""
        for route, unit in ((self.range, "offset"), (self.log, "position")):
            target = route + where(*conditions)
            with self.events(target) as events:
                for records in (self.by_pages(target + "&limit=10000&max_bytes=16777216", unit),
                                self.by_pages(f"{target}&max_bytes={limit * 200}", unit),
                                self.by_links(f"{target}&limit={limit}"), self.get(target + "&limit=all").lines(),
                                islice(events.records(), len(wanted))):
                    self.assertEqual(offsets(records), wanted, target)
        asked, tails = {"where": conditions, "limit": limit}, self.tails(*conditions)
        for records in (
                self.by_grpc(self.grpc.cairn.Read, rpc.api.ReadRequest(stream=self.name, **asked), "offset"),
                self.by_grpc(self.grpc.cairn.ReadLog, rpc.api.ReadLogRequest(prefix=self.name, **asked), "position"),
                *(islice((one for page in tail for one in page.records), len(wanted)) for tail in tails)):
            self.assertEqual(offsets(records), wanted)
        flags = [word for one in conditions for word in ("--where", one)]
        self.assertEqual(self.printed("read", "--stream", self.name, *flags), wanted)
        self.assertEqual(self.printed("read", "--all", "--prefix", self.name, *flags), wanted)


class Filters(ClientCase, FilterCase):
    def setUp(self):
        super().setUp()
        self.use(self.node, self.name)

    def test_keys_headers_and_values(self):
        odd = "a b+c&d=%é,>\r\n"
        self.append({"key": "ada", "headers": {"Type": "order.paid"}, "value": {"to": {"country": "DE"}}},
                    {"key": odd, "value": {"to": {"country": "FR"}}}, {"key": "ada", "tombstone": True},
                    {"key": odd, "headers": {"type": "order.sent"}, "value_base64": "/w=="})
        self.append({"key": odd, "value": [1]})
        self.check([1, 3, 4], "key=" + odd)
        self.check([0, 3], "header.TYPE^=order.", "key=ada", "key^=a ")
        self.check([1, 2, 3, 4], "value.to.country!=DE")
        self.check([], *(f"key={n}" for n in range(16)))
        self.assertEqual(offsets(self.get(self.range + "from=-3&where=key=ada").json()["records"]), [2])
        self.assertEqual(self.printed("tail", "--stream", self.name, "-n", 3, "--where", "key=ada"), [2])
        self.assertFalse(self.grpc.read(stream=self.name).filtered)

    def test_the_command_warns_of_habits_from_other_languages(self):
        self.fill(2, {1})
        good = (HIT, "value.id*=7", "value.a[]=7")
        for condition in (*good, "key==ada", "value.to = DE", 'key="ada"', "key=ad*", "value.items[0]=7",
                          "value.id!^=7", "key=ada AND value.id=7"):
            said = cairn("--server", self.node.ports["http"], "read", "--stream", self.name, "--where", condition,
                         text=True, check=True).stderr
            self.assertEqual(f"warning: --where {condition}: " in said, condition not in good, said)

    def test_a_tail_says_how_little_it_searches(self):
        self.fill(20, {1})
        done = cairn("--server", self.node.ports["http"], "tail", "--stream", self.name, "--where", HIT,
                     text=True, check=True)
        self.assertEqual(done.stdout, "")
        self.assertIn("last 10 offsets", done.stderr)

    def test_a_trim_does_not_count_as_a_match_of_the_command(self):
        self.fill(2)
        self.send("POST", self.stream + "/trim", {"before_offset": 1})
        self.fill(2, {0, 1})
        done = cairn("--server", self.node.ports["http"], "read", "--all", "--prefix", self.name, "--where", HIT,
                     "-n", 1, "--format", "raw", text=True, check=True)
        self.assertEqual([json.loads(line)["hit"] for line in done.stdout.splitlines()], [True])

    def test_bad_conditions_and_other_routes_are_refused(self):
        self.fill(1)
        for route in (self.range, self.log):
            for query, said in (("where=key=a&where=colour=red", r"where\[1\].*key=.*header\..*value\."),
                                ("where", r"where\[0\]"), ("where=key=%ff", r"where\[0\]"),
                                (where(*["key=a"] * 17), r"where\[16\]")):
                self.assertRegex(self.get(route + query, status=400).json()["detail"], said)
        for route in (self.stream + "/records/0", "/v1/log/last", "/v1/streams"):
            self.assertIn("'where'", self.get(route + "?where=key=a", status=400).json()["detail"])
        for call, kind in ((self.grpc.cairn.Read, rpc.api.ReadRequest),
                           (self.grpc.cairn.ReadLog, rpc.api.ReadLogRequest)):
            self.assertIn("where[0]", self.refused("INVALID_ARGUMENT", call, kind(where=["key"]))["detail"])
        for words in (("tail", "--stream", self.name, "--cursor", "c", "--where", "key"),
                      ("read", "--all", "--from", "last", "--where", HIT)):
            self.assertEqual(cairn("--server", self.node.ports["http"], *words).returncode, 2)
        self.get(self.stream + "/cursors/c", status=404)

    def test_a_page_ends_with_its_budget(self):
        self.fill(2000, {3, 900, 1990}, 10_000)
        for start, found in ((0, [3, 900]), (4, [900])):
            page = self.get(f"{self.range}where={HIT}&from={start}").json()
            message = self.grpc.read(stream=self.name, offset=start, where=[HIT])
            for records, resume in ((page["records"], page["next_offset"]), (message.records, message.next_offset)):
                self.assertIn(resume, range(start + 1, 1700))
                self.assertEqual(offsets(records), [offset for offset in found if offset < resume])
        empty = self.get(self.range + "where=key=none&wait_ms=60000", NDJSON)
        self.assertEqual(empty.body, b"")
        self.assertIn(int(empty.headers["cairn-resume-offset"]), range(1670, 1700))
        self.check([3, 900, 1990], HIT)
        self.assertEqual(self.printed("tail", "--stream", self.name, "--cursor", "c", "--where", "key=none"), [])
        self.assertEqual(self.get(self.stream + "/cursors/c").json()["offset"], 2000)

    def test_many_matches_and_other_readers_of_the_same_records(self):
        self.fill(1)
        hits = {n for n in range(1500) if n % 3 and not 600 < n < 900}
        wanted = {"": list(range(1501)), where(HIT): sorted(n + 1 for n in hits),
                  where("value.hit!=true"): [n for n in range(1501) if n - 1 not in hits]}
        readers = [(self.events(self.range + query).records(), query) for query in [*wanted] * 2]
        self.fill(1500, hits, 2000)
        for first in range(0, 1501, 100):
            for records, query in readers:
                part = wanted[query][first:first + 100]
                self.assertEqual(offsets(islice(records, len(part))), part)
        self.check(wanted[where(HIT)], HIT, limit=300)

    def test_a_wait_ends_only_with_a_match(self):
        self.fill(2)
        page = self.get(f"{self.range}where={HIT}&wait_ms=20").json()
        self.assertEqual((page["records"], page["next_offset"]), ([], 2))
        self.assertEqual(self.get(f"{self.range}where={HIT}&create=wait").json(), page)
        with ThreadPoolExecutor(4) as pool:
            polls = [pool.submit(self.enterContext(self.node.client(LIMIT_S)).get,
                                 f"{route}where={HIT}&wait_ms=60000", NDJSON)
                     for route in (self.range, self.log, self.range + "limit=all&from_time=1&")]
            call = pool.submit(self.grpc.read, stream=self.name, where=[HIT], wait_ms=60_000)
            for n in range(2, 21):
                self.append({"value": {"hit": n == 20}})
            for records in (call.result().records, *(poll.result().lines() for poll in polls)):
                self.assertEqual(offsets(records), [20])

    def test_followers_report_what_they_have_passed(self):
        self.fill(1)
        targets = [route + where(HIT) for route in (self.range, self.log)]
        readers, (tail, log_tail) = [self.events(target).bytes() for target in targets], self.tails(HIT)
        for hits in ((), {0}):
            receipt, ids = self.fill(3, hits), []
            for pieces, unit in zip(readers, ("offset", "position"), strict=True):
                text = ""
                while not (found := re.findall(r"id: ((\d+)\S*)\n\n", text)) or int(found[-1][1]) < receipt[unit] + 2:
                    text += next(pieces).decode()
                ids.append(found[-1][0])
            self.assertTrue(any(page.next_offset == receipt["offset"] + 3 for page in tail))
            self.assertTrue(any(page.next_position >= receipt["position"] + 3 for page in log_tail))
        self.fill(1, {0})
        for target, last in zip(targets, ids, strict=True):
            self.assertEqual(next(self.events(target, last_event_id=last).records())["offset"], 7)

    def test_cursors_move_without_a_match(self):
        self.fill(2, {1})
        followers = [self.spawn(*words, "-f", "--where", HIT) for words in (
            ("tail", "--stream", self.name), ("tail", "--stream", self.name, "--cursor", "c"),
            ("read", "--all", "--prefix", self.name, "--cursor", self.name))]
        self.assertEqual(offsets(json.loads(one.stdout.readline()) for one in followers), [1] * 3)
        position = self.fill(1)["position"]
        wait_until(lambda: self.get(self.stream + "/cursors/c").json()["offset"] == 3
                   and self.get(f"/v1/log/cursors/{self.name}").json()["position"] > position, LIMIT_S, "the cursors")
        self.fill(2, {1})
        self.assertEqual(offsets(json.loads(one.stdout.readline()) for one in followers), [4] * 3)

    def test_trims_and_deletions_pass(self):
        self.fill(5, {1, 3})
        self.send("POST", self.stream + "/trim", {"before_offset": 2})
        self.assertEqual(offsets(self.get(self.range + where(HIT)).json()["records"]), [3])
        self.get(f"{self.range}where={HIT}&from=1", status=410)
        self.assertEqual(self.http.request("DELETE", self.stream).status, 204)
        self.assertEqual([one["event"] for one in self.by_links(f"{self.log}where={HIT}&limit=1")],
                         ["trimmed", "deleted"])

    def test_compacted_records_do_not_match(self):
        self.fill(20, {2, 13, 15, 18})
        self.append({"key": "1", "tombstone": True})
        self.send("PATCH", self.stream, {"compact": True, "compact_within_ms": 1000})
        wait_until(lambda: self.get(self.stream).json().get("compacted_offset") == 21, LIMIT_S, "compaction")
        self.check([13, 18], HIT)
        self.check([20], "key=1")

    def test_only_committed_records_match(self):
        self.rd.create(self.name)
        producer = confluent_kafka.Producer(self.rd.config(transactional_id=self.name, transaction_timeout_ms=900_000))
        producer.list_topics(self.name, timeout=LIMIT_S)
        producer.init_transactions(LIMIT_S)
        for end in (producer.abort_transaction, producer.commit_transaction, lambda _: self.check([2], HIT)):
            producer.begin_transaction()
            producer.produce(self.name, b'{"hit":true}', headers=[("h", None)])
            producer.produce(self.name, b'{"hit":true', headers=[("h", b"1"), ("h", b"2")])
            self.assertEqual(producer.flush(LIMIT_S), 0)
            end(LIMIT_S)
        producer.commit_transaction(LIMIT_S)
        self.check([2, 4], HIT)
        self.check([3, 5], "header.h=1", "header.h=")

    def test_a_value_matches_if_reads_show_it_as_json(self):
        value = b'{"hit": true}'
        self.rd.create(self.name)
        self.kcat("-P", "-t", self.name, data=value)
        self.grpc.append(value, stream=self.name)
        for kind in ("application/x-www-form-urlencoded", "application/x-ndjson", "text/plain",
                     "application/octet-stream"):
            self.assertEqual(self.http.request("POST", self.range, {"Content-Type": kind}, value).status, 201)
        self.assertEqual([one.get("value") == {"hit": True} for one in self.records(self.name)],
                         [True] * 4 + [False] * 2)
        self.check([0, 1, 2, 3], HIT)

    def test_a_fork_has_the_matches_of_its_source(self):
        source, kind = f"/v1/stream/source-{self.name}", {"Content-Type": "application/json"}
        for target, headers in ((source, kind), (f"/v1/stream/{self.name}", {**kind, "Stream-Forked-From": source})):
            self.assertEqual(self.http.request("PUT", target, headers, b'[{},{"hit":true}]').status, 201)
        self.check([1, 3], HIT)


class RealLogs(ClientCase, FilterCase):
    def setUp(self):
        super().setUp()
        self.use(self.node, self.name)

    def warnings(self, *conditions):
        """What each kind of reader is told. The log must have something to examine."""
        told = []
        for route in (self.range, self.log):
            target = route + where(*conditions)
            page = self.get(target)
            self.assertEqual("cairn-fields-found" in page.headers, "warning" not in page.json())
            told += [page.json().get("warning", ""), self.get(target, NDJSON).headers.get("cairn-warning", ""),
                     self.get(target + "&limit=all").headers.get("cairn-warning", "")]
        return {*told, self.grpc.read(stream=self.name, where=conditions).warning,
                self.grpc.cairn.ReadLog(rpc.api.ReadLogRequest(prefix=self.name, where=conditions), LIMIT_S).warning}

    def test_a_service_log(self):
        self.append({"value": {"log.level": "WARN", "tags": ["eu", "paid"], "after": {"id": 1}}},
                    {"value": {"log.level": "INFO", "tags": ["eu"], "after": {"id": 2}}})
        for condition in ("value.log.level=WARN", "value.tags[]=paid", "value*=WARN", "value.log.level*=AR"):
            self.check([0], condition)
            self.assertEqual(self.warnings(condition), {""})
        self.check([1], "value.tags[]!=paid")
        (told,) = self.warnings("value.tags=paid")
        self.assertIn("value.tags[]=paid", told)
        self.assertIn(told, cairn("--server", self.node.ports["http"], "read", "--stream", self.name, "--where",
                                  "value.tags=paid", text=True, check=True).stderr)
        self.assertNotIn("warning", self.get(self.range + "from=latest&where=value.tags=paid").json())
        self.get(self.range + "where_syntax=2")
        self.get(self.range + "where_syntax=3", status=400)

    def test_text_has_no_paths_but_can_be_searched(self):
        for line in ('{"level":"timeout"}', "all is well"):
            self.http.request("POST", self.stream + "/records", {"Content-Type": "text/plain"}, line.encode())
        self.check([0], "value*=timeout")
        (told,) = self.warnings("value.level=timeout")
        self.assertRegex(told, r"as text.*value\*=timeout")

    def test_a_long_read_warns_only_if_its_late_records_lack_the_field_too(self):
        self.fill(2000, size=300)
        (told,) = self.warnings("value.late=1")
        self.assertIn("hit, pad", told)
        self.append({"value": {"late": 2}})
        self.assertEqual(self.warnings("value.late=1"), {""})

    def test_readers_without_an_end_are_told_once(self):
        self.fill(2)
        tails = self.tails("value.Hit=true")
        with self.events(self.range + "where=value.Hit=true") as events:
            pieces, text = events.bytes(), b""
            while b"try value.hit=true\n" not in text:
                text += next(pieces)
            for tail in tails:
                self.assertIn("try value.hit=true", next(page.warning for page in tail if page.warning))
            self.fill(2)
            while b"id: 3." not in text:
                text += next(pieces)
        self.assertEqual(len(re.findall(b"^: warning: ", text, re.MULTILINE)), 1)
        self.assertEqual([next(tail).warning for tail in tails], ["", ""])

    def test_it_finds_what_jq_finds(self):
        dice = random.Random(1)

        def word():
            return dice.choice(("paid", "unpaid", "time out", "caf\u00e9", 'a"b\n', "7", 7, 70, True, None))

        def some(make):
            return [make() for _ in range(dice.randrange(4))]

        makers = {"log.level": word, "k8s": lambda: {"app.io/name": word()}, "tags": lambda: some(word),
                  "items": lambda: some(lambda: {"sku": word(), "parts": some(word)}),
                  "grid": lambda: some(lambda: some(word)), "message": word}
        documents = [{name: make() for name, make in makers.items() if dice.randrange(5)} for _ in range(300)]
        self.append(*({"value": one} for one in documents))
        paths = {"log.level": 'select(has("log.level"))["log.level"]', "tags[]": ".tags[]?",
                 "k8s.app.io/name": '(.k8s // empty)["app.io/name"]', "items[].sku": ".items[]?.sku",
                 "items[].parts[]": ".items[]?.parts[]", "grid[][]": ".grid[]?[]",
                 "message": 'select(has("message")).message'}
        signs = {"=": "any(. == $t)", "!=": "all(. != $t)", "^=": "any(startswith($t))", "*=": "any(contains($t))"}
        texts = ("paid", "7", "caf\u00e9", 'a"b\n', "null")
        cases = [(path, sign) for path in paths for sign in signs]
        program = ", ".join(f"($texts[] as $t | map([{paths[path]} | tostring] | {signs[sign]}) | indices(true))"
                            for path, sign in cases)
        found = subprocess.run(["jq", "-c", "--argjson", "texts", json.dumps(texts), program], check=True, text=True,
                               input=json.dumps(documents), capture_output=True).stdout.splitlines()
        conditions = [f"value.{path}{sign}{text}" for path, sign in cases for text in texts]
        for condition, line in zip(conditions, found, strict=True):
            self.assertNotEqual(line, "[]", condition)
            self.assertEqual(offsets(self.get(f"{self.range}limit=all&{where(condition)}").lines()),
                             json.loads(line), condition)


class OldRecords(FilterCase):
    def start_with(self, *flags):
        self.use(self.enterContext(Node(self.dir / "n1", args=["--segment-bytes", "64KiB", *flags])).start(), "old")
        return self.fill(2000, {0, 777, 778, 1999}, 300)["position"]

    def test_in_the_bucket(self):
        end = self.start_with("--history-target", DirectoryTarget(self.dir / "bucket").name, "--history-after-ms", "1s")
        wait_moved([self.node], end)
        self.check([0, 777, 778, 1999], HIT)

    @long
    def test_compressed(self):
        self.start_with("--compress-after-ms", "1")
        wait_until(lambda: self.get("/v1/log").json()["segments"][0]["compressed"], 240, "compression")
        self.check([0, 777, 778, 1999], HIT)


class Permissions(SecureCase):
    def test_a_filter_needs_the_permission_to_read_all_along(self):
        self.certs.add_to_policy("p, reader, default, read")
        node, token = self.start(), bearer(self.certs.token("reader"))
        target = f"/v1/streams/default/records?where={HIT}"
        targets = (target, target.replace("default", "other"), f"/v1/log/records?where={HIT}")
        self.assertEqual([node.get(one, token).status for one in targets], [200, 403, 403])
        self.certs.add_to_policy("p, reader, default, read, deny")
        self.assertEqual(node.get(target + "&wait_ms=20000", token).status, 403)


main()
