#!/usr/bin/env python3
"""What a new user is likely to type either works, or gets a message that says what does."""

import json
import re

from harness.case import Case, main, wait_until
from harness.node import Node, cairn


class Commands(Case):
    server = ()

    def run_cairn(self, line, code=0):
        done = cairn(*self.server, *line.split(), cwd=self.dir, input=b"1\n")
        self.assertEqual(done.returncode, code, (line, done.stderr))
        return done

    def said(self, line, code=0):
        return self.run_cairn(line, code).stderr.decode()

    def data(self, line):
        return json.loads(self.run_cairn(line + " -o json").stdout)


class WithoutANode(Commands):
    def test_a_wrong_word_gets_the_nearest(self):
        for line, advice in (("streams create t --retention 7d", "--retention-ms"), ("read -all", "'--all'"),
                             ("streams create t --retention-days 7", "--retention-ms"),
                             ("subscriptions set s --attempts 3", "--max-attempts"), ("streams lst", "streams list'"),
                             ("certs revoke x", "under another name"), ("tokens delete x", "tokens revoke"),
                             ("streams list --format json", "--output"), ("--json streams list", "after the command")):
            self.assertIn(advice, self.said(line, 2))

    def test_each_command_has_an_example_of_its_own(self):
        lines = [""]
        for line in lines:
            text = self.run_cairn(line + " --help").stdout.decode()
            below = text.partition("Subcommands:\n")[2].split("\n\n")[0]
            lines += [f"{line} {name}" for name in re.findall(r"^  ([a-z-]+)", below, re.M)]
            with self.subTest(line):
                self.assertIn(line, text.partition("Example")[2])
        self.assertIn(" tokens show", lines)

    def test_a_whole_token_in_the_policy_is_told_its_id(self):
        self.assertIn("certs/ca.crt", self.data("certs init")["files"])
        self.assertTrue(self.data("auth can admin observe")["allowed"])
        made = self.data("tokens create --subject billing")
        (self.dir / "token").write_text(made["token"])
        self.assertEqual(self.data("tokens show token")["jti"], made["id"])
        for row, advice in (("r, {}", f"r, {made['id']}"), ("p, {}, **, read", "'billing'")):
            (self.dir / "policy").write_text(row.format(made["token"]))
            said = self.said("auth can --policy policy admin observe", 2)
            self.assertIn(advice, said)
            self.assertNotIn(made["token"][:20], said)


class WithANode(Commands):
    def setUp(self):
        super().setUp()
        self.node = Node(self.dir / "n1").start()
        self.addCleanup(self.node.close)
        self.server = ("-s", self.node.url)

    def ask(self, status, method, target, body=None, headers=None):
        with self.node.client() as client:
            answer = client.request(method, target, {"Content-Type": "application/json", **(headers or {})},
                                    None if body is None else json.dumps(body).encode())
        self.assertEqual(answer.status, status, answer)
        return answer

    def test_json_has_the_same_spellings_everywhere(self):
        self.said("append --stream a")
        self.said("backup saved")
        for line in ("append", "read", "tail", "streams list", "streams list --largest", "streams describe",
                     "streams create b", "streams defaults x/", "streams cursors --set c --to 0", "subscriptions list",
                     "cluster members", "cluster version", "cluster log", "settings", "transactions", "ready",
                     "log-level", "backup saved", "backup list saved", "backup verify saved",
                     "backup prune saved --keep 9", "restore saved --prefix a --as z --dry-run"):
            for flag in ("-o json", "--json"):
                with self.subTest(line=line, flag=flag):
                    self.assertTrue(json.loads(self.run_cairn(f"{line} {flag}").stdout))
        self.assertEqual(self.data("tail --stream a -f --cursor c -n 1")["value"], 1)

    def test_a_bare_number_that_is_too_small_gets_a_warning(self):
        for line, meaning in (("streams create a --retention-ms 7", "7 ms"),
                              ("streams set a --retention-bytes 10", "10 bytes"),
                              ("streams defaults x/ --expire-ms 604800", "10 min"),
                              ("read --from-time 1790000000", "1970"),
                              ("subscriptions create s --stream a --retry-ms 30", "30 ms"),
                              ("settings set retention_ms 30", "30 ms")):
            self.assertRegex(self.said(line), f"warning: .*{meaning}")
        for value in ("7d", "7ms", "604800000", "0", "none"):
            self.assertNotIn("warning", self.said(f"streams set a --retention-ms {value}"))

    def test_a_command_says_what_it_drops(self):
        for line in ("append --stream a", "streams defaults x/ --retention-records 5",
                     "streams cursors a --set c --to 1",
                     "subscriptions create s --stream a"):
            self.said(line)
        self.assertEqual(re.findall("dropped the default (.*)", self.said("streams defaults x/ --expire-ms 7d")),
                         ["retention_records 5"])
        self.assertIn("offset 1", self.said("streams cursors a --delete c"))
        self.assertIn("unfinished record", self.said("subscriptions delete s"))
        self.assertIn("latest record of each key", self.said("streams set a --compact"))

    def test_the_largest_streams_count_what_compaction_has_left(self):
        self.said("streams create kv --compact --compact-within-ms 1s")
        counts = {"kv": 200, "z": 20, **{f"a/{n}": 1 for n in range(30)}}
        self.ask(201, "POST", "/v1/append", {"appends": [
            {"stream": name, "records": [{"key": "k", "value": "x" * 1000}] * count}
            for name, count in counts.items()]})
        wait_until(lambda: self.data("streams list --largest")["parts"][0]["name"] == "z", 120, "compaction")
        found = self.data("streams list --largest --delimiter / -n 3")
        self.assertEqual([(one["name"], one["streams"], one["compacted"]) for one in found["parts"]],
                         [("a/", 30, 0), ("z", 1, 0), ("kv", 1, 1)])
        self.assertEqual(found["bytes"], sum(one["bytes"] for one in found["parts"]))

    def test_headers_of_an_append_count_with_an_x(self):
        records = "/v1/streams/a/records"
        for _ in range(2):
            self.ask(201, "POST", records, 1,
                     {"X-Cairn-Key": "k", "X-Cairn-Header-h": "v", "X-Idempotency-Key": "once"})
        for name in ("X-Cairn-Expected-Offset", "x-expected-offset", "Expected-Offset"):
            self.ask(412, "POST", records, 2, {name: "0"})
        self.ask(201, "POST", records, 3,
                 {"X-Cairn-Expected-Offset": "1", "Cairn-Expected-Offset": "1", "X-Cairn-Own": "1"})
        for accept in ({}, {"Accept": "*/*"}, {"Accept": "application/json, */*"}):
            first, second = self.ask(200, "GET", records + "?limit=all", None, accept).lines()
            self.assertEqual((first["key"], first["headers"], second["value"]), ("k", {"h": "v"}, 3))

    def test_a_refusal_shows_the_right_form(self):
        for kind in ("text/csv; charset=utf-8", "text/tab-separated-values"):
            self.assertIn(b"cairn append",
                          self.ask(415, "POST", "/v1/streams/a/records", 1, {"Content-Type": kind}).body)
        self.ask(201, "PUT", "/v1/subscriptions/s", {"stream": "a"})
        for status, body, advice in ((400, {"webhook": "x"}, '{"url":'),
                                     (400, {"webhook": {"headers": []}}, '{"Name":'),
                                     (400, [], "lease_ms"), (409, {"stream": "b"}, "shared by all teams")):
            self.assertIn(advice, self.ask(status, "PUT", "/v1/subscriptions/s", body).json()["detail"])
        body = {"appends": [{"stream": "a", "records": [{"value": 1, "key": 7}]}]}
        self.assertIn(b"expected a string", self.ask(400, "POST", "/v1/append", body).body)

    def test_doctor_advises_on_all_that_is_not_good(self):
        findings = json.loads(cairn(*self.server, "doctor", "--json").stdout)["findings"]
        # The notes on nodes and writes quote events and the queue.
        open_ones = [one for one in findings if one["severity"] != "good" and one["topic"] not in ("nodes", "writes")]
        self.assertTrue(open_ones)
        self.assertEqual([one for one in open_ones if not one["advice"]], [])


if __name__ == "__main__":
    main()
