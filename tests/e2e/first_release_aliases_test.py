"""The names of the first release do what they did. released_interfaces_test.py checks that all of them exist."""

import json
import re

from harness.case import Case, main
from harness.commands import RunsCairn
from harness.http import EventStream
from harness.node import Node, cairn
from harness.secure import SecureCase, bearer

RECORDS = "/v1/logs/default/records"
JSON = {"Content-Type": "application/json"}
LINES = {"Content-Type": "application/x-ndjson"}


def lines(numbers):
    return "".join(f'{{"n":{n}}}\n' for n in numbers).encode()


class WithNode(RunsCairn, Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1")).start()
        self.client = self.enterContext(self.node.client())

    def post(self, target, body, **headers):
        return self.client.request("POST", target, {**LINES, **{n.replace("_", "-"): v for n, v in headers.items()}},
                                   body)


class Routes(WithNode):
    def test_the_log_is_the_stream_default_and_counts_offsets(self):
        self.post("/v1/streams/other/records", lines(range(5)))
        stored = self.post(RECORDS, lines(range(3)))
        self.assertEqual((stored.status, stored.headers["location"]), (201, RECORDS + "/0"))
        self.assertTrue(stored.body.startswith(b'{"log":"default","offset":0,"count":3,'), stored)
        self.assertEqual(self.client.request("POST", "/v1/streams/default/trim", JSON, b'{"before_offset":1}').status,
                         200)
        today = self.client.get("/v1/streams/default/records")
        self.assertNotIn("log", today.json())
        self.assertEqual(self.client.get(RECORDS).body, today.body.replace(b'"stream":', b'"log":'))
        log = self.client.get("/v1/logs/default").json()
        self.assertEqual((log["lowest_offset"], log["next_offset"], log["replicas"][0]["match_offset"]), (1, 3, 3))
        self.assertEqual([(one["base_offset"], one["next_offset"]) for one in log["segments"]], [(1, 3)])
        self.assertEqual([one["log"] for one in self.client.get("/v1/logs").json()["logs"]], ["default"])
        missed = self.post(RECORDS, b"1", Cairn_Expected_Offset="0").json()
        self.assertLessEqual({"status": 412, "log": "default", "lowest_offset": 1, "next_offset": 3,
                              "outcome": "rejected"}.items(), missed.items())
        self.node.wait_metric('cairn_log_lowest_offset{log="default"}', 1)
        self.node.wait_metric('cairn_log_next_offset{log="default"}', 3)

    def test_a_refused_append_has_not_used_its_key(self):
        answers = [self.post(RECORDS, b"1", Idempotency_Key="k", Cairn_Expected_Offset=offset) for offset in "700"]
        self.assertEqual([(one.status, one.headers.get("cairn-replayed")) for one in answers],
                         [(412, None), (201, None), (201, "true")])

    def test_an_append_to_an_unknown_log_creates_nothing(self):
        refused = self.post("/v1/logs/typo/records", b"1").json()
        self.assertLessEqual({"status": 404, "log": "typo", "outcome": "rejected"}.items(), refused.items())
        self.assertEqual(self.client.request("PUT", "/v1/streams/typo").status, 201)
        self.assertEqual(self.post("/v1/logs/typo/records", b"1").json()["offset"], 0)

    def test_long_answers_change_only_in_names_and_ids(self):
        values = [{"stream": "id: 1.2\n" + "x" * (n * 37 % 900)} for n in range(2000)]
        self.post(RECORDS, "\n".join(map(json.dumps, values)).encode())
        page = self.client.get(f"{RECORDS}?limit=2000&max_bytes=9000000").json()
        self.assertEqual((page["log"], [one["value"] for one in page["records"]]), ("default", values))
        self.assertEqual(self.client.get(f"{RECORDS}/0", {"Accept": "application/octet-stream"}).json(), values[0])
        with EventStream(self.node.http_address, RECORDS, last_event_id=0) as events:
            records = events.records()
            for offset in range(1, len(values)):
                self.assertEqual((next(records)["value"], events.last_id), (values[offset], str(offset)))


class Commands(WithNode):
    def append_at(self, offset, body, code=0):
        done = self.cairn("append", "--at", offset, "--batch-records", 4, "--json", input=body, code=code)
        told = json.loads(done.stdout)
        return told["already_there"], told["stored"], told["next_line"]

    def test_append_at_can_be_repeated(self):
        self.cairn("append", "--unconditional", input=b"0\n")
        body = lines(range(9)) + b' {"n": 9}\r\n'
        self.assertEqual(self.append_at(1, lines(range(6))), (0, 6, 7))
        self.assertEqual(self.append_at(1, body), (6, 4, 11))
        self.assertEqual(self.append_at(1, body), (10, 0, 11))
        self.assertEqual(self.append_at(1, lines([0, 1, 7, 3]), code=1), (2, 0, 3))
        self.assertEqual(self.append_at(12, body, code=1), (0, 0, 1))
        self.assertEqual(self.append_at(12, b"", code=1), (0, 0, 1))
        stored = self.cairn("read", "--from", 1, "--format", "raw").stdout
        self.assertEqual([json.loads(line)["n"] for line in stored.splitlines()], list(range(10)))
        for other in (["--unconditional"], ["--producer", "p"], ["--idempotency-key", "k"]):
            self.cairn("append", "--at", 0, *other, input=b"", code=2)

    def test_log_names_the_stream(self):
        self.assertIn(b"not-found", self.cairn("append", "--log", "a", input=b"1\n", code=1).stderr)
        self.cairn("streams", "describe", "a", code=1)
        self.cairn("streams", "create", "a")
        self.cairn("append", "--log", "a", input=b"1\n", env={"CAIRN_STREAM": "b"})
        for command in ("read", "tail"):
            self.assertEqual(self.cairn(command, "-l", "a", "--format", "raw").stdout, b"1\n")
        self.cairn("read", "--log", "a", "--stream", "default", code=2)
        self.assertRegex(self.cairn("logs", "describe", "a").stdout.decode(), r"next offset +1\n")
        self.assertRegex(self.cairn("logs", "list").stdout.decode(), r"\ndefault +0 +0 .* n1\n")

    def test_console_commands_take_the_name_of_the_log(self):
        asked = ["raft default", "log default --node n1", "segments --all default", "where 0 default",
                 "explain --log default", "trace n1 --log=default"]
        done = self.cairn("console", "-o", "json", *(word for line in asked for word in ("-c", line)))
        told = [json.loads(line) for line in done.stdout.splitlines()]
        self.assertEqual([one["command"] for one in told], [line.split()[0] for line in asked])
        self.cairn("console", "-c", "raft other", code=2)

    def test_no_help_shows_the_old_names(self):
        shown = [self.cairn(*words, "--help").stdout for words in (
            [], ["append"], ["read"], ["tail"], ["bench"], ["console"], ["cluster", "transfer-leader"])]
        shown += [cairn("complete-words", *words).stdout for words in ([""], ["append", "--"], ["read", "--"])]
        shown += [self.cairn(*words, code=2).stderr for words in ([], ["logz"], ["read", "--lag"])]
        old_names = rb"--log\b|--at\b|--unconditional|(?:^|, |cairn ) *logs\b"
        self.assertEqual(re.findall(old_names, b"\n".join(shown), re.M), [])
        self.assertNotIn(b"/v1/logs", self.client.get("/openapi.json").body)


class Permissions(SecureCase):
    def test_old_routes_need_the_permissions_of_the_new(self):
        actions = ["append", "read", "manage", "observe", "admin"]
        self.certs.add_to_policy(*(f"p, only-{action}, **, {action}" for action in actions), "p, other, other, read")
        tokens = {action: bearer(self.certs.token(f"only-{action}")) for action in actions}
        tokens["other"] = bearer(self.certs.token("other"))
        client = self.enterContext(self.start().client(name=None))
        for method, target, needed in (
                ("POST", RECORDS, "append"), ("GET", RECORDS, "read"), ("GET", RECORDS + "/0", "read"),
                ("GET", "/v1/logs", "read"), ("GET", "/v1/logs/default", "read"), ("PUT", "/v1/logs/default", "manage"),
                ("GET", "/v1/logs/default/raft", "observe"), ("POST", "/v1/logs/default/leader", "admin")):
            self.assertEqual(client.request(method, target).status, 401, target)
            passed = [name for name, token in tokens.items() if client.request(method, target, token).status != 403]
            self.assertEqual(passed, [needed], target)
        self.assertEqual(client.get("/v1/logs/default", tokens["read"]).json(),
                         {"log": "default", "lowest_offset": 0, "next_offset": 0})
        self.assertNotIn("cairn-next-offset", client.get("/v1/logs/default/raft", tokens["observe"]).headers)


if __name__ == "__main__":
    main()
