#!/usr/bin/env python3
"""`cairn read`, `tail` and `append` take a stream, a prefix or a topic, and say what a form really means."""

import datetime
import json
import subprocess
import urllib.parse

from harness.case import Case, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment

SERVICE_LOG = (b'{"log.level":"WARN","tags":["eu","paid"],"after":{"id":1}}\n'
               b'{"log.level":"INFO","tags":["eu"],"after":{"id":2}}\n')


class Command(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1")).start()

    def run_cairn(self, *arguments, code=0, data=b"", env=None):
        done = cairn("-s", self.node.url, *arguments, input=data, env=env, cwd=self.dir)
        self.assertEqual(done.returncode, code, done.stderr)
        self.said = done.stderr.decode()
        return done.stdout

    def append(self, stream, *values):
        self.run_cairn("append", "--stream", stream, data="".join(json.dumps(one) + "\n" for one in values).encode())

    def records(self, *arguments, **options):
        return [json.loads(line) for line in self.run_cairn(*arguments, **options).splitlines()]

    def values(self, *arguments, **options):
        return [one["value"] for one in self.records(*arguments, **options)]


class Reading(Command):
    def fill(self):
        self.run_cairn("streams", "create", "t", "--partitions", 2)
        for number, stream in enumerate(("o/1", "t", "o/2", "t~1", "o/1", "t")):
            self.append(stream, number)
        self.append("t2", *range(100, 130))

    def test_both_commands_take_every_choice_and_it_overrides_the_variable(self):
        self.fill()
        for command in ("read", "tail"):
            for choice, wanted in ((("o/1",), [0, 4]), (("--stream", "o/1"), [0, 4]), (("o/",), [0, 2, 4]),
                                   (("--prefix", "o/"), [0, 2, 4]), (("--topic", "t"), [1, 3, 5])):
                with self.subTest(command=command, choice=choice):
                    self.assertEqual(self.values(command, *choice, env={"CAIRN_STREAM": "t2"}), wanted)
                    self.assertEqual(self.said, "")

    def test_a_bare_word_may_be_the_name_of_a_command(self):
        self.append("work", 1)
        self.assertEqual(self.values("read", "work"), [1])

    def test_two_choices_are_refused(self):
        for words in ("read a --stream b", "read a --prefix b", "read a --topic b", "read a --all", "tail -5",
                      "read --stream a --prefix b", "tail --stream a --topic b", "tail --prefix a --topic b",
                      "append --stream a --topic b", "append --atomic --topic b"):
            with self.subTest(words):
                self.run_cairn(*words.split(), code=2)

    def test_tail_counts_the_records_of_a_prefix_or_topic(self):
        self.fill()
        self.assertEqual(self.values("tail", "--prefix", "o/", "-n", 2), [2, 4])
        self.assertEqual(self.values("tail", "--topic", "t", "-n", 2), [3, 5])
        self.assertEqual(self.values("tail", "--topic", "t", "-n", 0), [])
        self.assertEqual(self.values("tail", "--prefix", ""), list(range(120, 130)))
        self.assertEqual([self.values("tail", "--topic", "t", "--cursor", "c", "-n", 2) for _ in range(2)],
                         [[1, 3], [5]])

    def test_both_commands_follow_every_choice(self):
        self.fill()
        followers = []
        for command, (*choice, last) in ((command, choice) for command in ("read", "tail") for choice in (
                ("o/1", b"4"), ("--prefix", "o/", b"4"), ("--topic", "t", b"5"))):
            out = self.dir / f"out{len(followers)}"
            with out.open("wb") as file:
                process = self.enterContext(subprocess.Popen(
                    [bin_dir() / "cairn", "-s", self.node.url, command, *choice, "-f", "--format", "raw"],
                    stdout=file, env=clean_environment()))
            self.addCleanup(process.kill)
            wait_until(lambda out=out, last=last: last in out.read_bytes().split(), 60, "the old records")
            followers.append((out, out.read_bytes()))
        self.append("t2", 6)
        self.append("o/1", 7)
        self.append("t~1", 7)
        for out, before in followers:
            wait_until(lambda out=out, before=before: out.read_bytes() == before + b"7\n", 60, "the new record")
        self.assertEqual(self.values("read", "o/1", "-f", "-n", 2), [0, 4])

    def test_since_and_until_take_times_and_ages(self):
        for number in range(4):
            self.append("o/1", number)
        times = [one["timestamp"] for one in self.records("read", "o/1")]
        between = [number for number, time in enumerate(times) if times[1] <= time < times[3]]
        for choice in ("o/1", "o/"):
            for words, wanted in ((("--since", times[1], "--until", times[3]), between),
                                  (("--since", "1h"), [0, 1, 2, 3]), (("--since", "1h30m", "-n", 1), [0]),
                                  (("--until", "1h"), []), (("--since", "2999-01-01"), []),
                                  (("--until", "2999-01-01", "-n", 2), [0, 1])):
                with self.subTest(choice=choice, words=words):
                    self.assertEqual(self.values("read", choice, *words), wanted)
        for words in ("--since 5", "--since 1800000000", "--since soon", "--since 1h --until 2h", "--until 1h -f",
                      "--since 1h --from 0", "--until 1h --cursor c"):
            with self.subTest(words):
                self.run_cairn("read", "o/1", *words.split(), code=2)

    def test_a_form_that_surprises_keeps_its_meaning_and_says_so(self):
        self.fill()
        self.run_cairn("tail", "o/1", "--cursor", "c")
        for words, wanted, advice in (("read --topic t --from -10", [], "cairn tail --topic t -n 10"),
                                      ("read --all --prefix o/ --from -3", [], "cairn tail --prefix o/ -n 3"),
                                      ("read --topic t --from 1", [1, 3, 5], "not an offset"),
                                      ("read --topic t --stream t2", [1, 3, 5], "--stream is ignored"),
                                      ("read --all --prefix o/ --stream t2", [0, 2, 4], "--stream is ignored"),
                                      ("tail --stream t --cursor c", [1, 5], "--topic t"),
                                      ("tail --stream o/1 --cursor c --from 1", [], "cursor c exists"),
                                      ("read --prefix p/", [], "no stream starts with p/")):
            with self.subTest(words):
                self.assertEqual(self.values(*words.split()), wanted)
                self.assertIn(advice, self.said)
        for words, advice in (("tail -2 t", "use -n"), ("read t t2", "one stream at a time")):
            self.run_cairn(*words.split(), code=2)
            self.assertIn(advice, self.said)
        self.run_cairn("read", "o", code=1)
        self.assertIn("--prefix o/", self.said)

    def test_a_field_that_no_record_has_is_named_once(self):
        self.run_cairn("append", "--stream", "o/1", data=SERVICE_LOG)
        for words in ("read o/1", "read o/", "tail o/1", "tail o/", "tail o/1 --cursor c", "read o/ --cursor c"):
            with self.subTest(words):
                self.assertEqual(self.values(*words.split(), "--where", "value.tags=paid"), [])
                self.assertEqual(self.said.count("value.tags[]=paid"), 1, self.said)
        for condition, count in (("value.tags[]=paid", 1), ("value.log.level=WARN", 1), ("value*=INFO", 1),
                                 ("value.after.id=3", 0)):
            self.assertEqual((len(self.values("read", "o/1", "--where", condition)), self.said), (count, ""))

    def test_two_conditions_in_one_stay_literal_and_every_reader_is_told(self):
        self.append("s", {"a": 1, "b": 2}, {"a": "bad key=7"})

        def page(condition):
            with self.node.client() as client:
                return client.get("/v1/streams/s/records?where=" + urllib.parse.quote(condition)).json()

        for condition in ("value.a=1 value.b=2", "value.a=1,value.b!=3", "value.a^=1 && key=k", "value.a!=1 value*=2",
                          "value.a=1 or header.type=paid", "value.a=1 value.b>1"):
            with self.subTest(condition):
                self.run_cairn("read", "s", "--where", condition)
                self.assertRegex(self.said, r"\A.*repeat --where.*\n\Z")
                self.assertIn("repeat where", page(condition)["warning"])
        self.assertEqual(self.values("read", "s", "--where", "value.a=bad key=7"), [{"a": "bad key=7"}])
        for condition in ("value.a=bad key=7", "value.a=monkey=1", "value.a=no value. Sorry"):
            self.assertNotIn("warning", page(condition))

    def test_a_second_condition_with_a_bare_field_gets_a_warning_unless_a_record_has_the_text(self):
        self.append("s", {"a": 1, "b": 2}, {"a": "a monkey=1"})
        self.assertEqual((len(self.values("read", "s", "--where", "value.a=a monkey=1")), self.said), (1, ""))
        for condition in ("value.a=1 b=2", "value.a=1,b!=3", "value.a=1 and b > 1"):
            self.assertEqual(self.values("read", "s", "--where", condition), [])
            self.assertIn("repeat where", self.said)

    def test_a_field_that_only_an_earlier_page_has_gets_no_warning(self):
        self.append("o/1", {"rare": 1}, {"rare": 2})
        self.append("o/1", *["x" * 900_000] * 20)
        for choice in ("o/1", "o/"):
            for condition, count in (("value.rare=1", 1), ("value.rare=3", 0)):
                self.assertEqual((len(self.values("read", choice, "--where", condition)), self.said), (count, ""))


class Times(Command):
    EAST = {"TZ": "IST-5:30"}
    CHANGES = ("groups reset g --topic s --to", "streams cursors s --set c --to", "streams cursors --all --set c --to",
               "subscriptions create w --stream s --from", "subscriptions seek w --from", "tail s --cursor d --since",
               "read s --cursor e --from", "read s --cursor f --from-time")

    def setUp(self):
        super().setUp()
        self.append("s", 1, 2)
        zone = datetime.timezone(datetime.timedelta(hours=5, minutes=30))
        self.recently = f"{datetime.datetime.now(zone) - datetime.timedelta(minutes=10):%Y-%m-%d %H:%M}"

    def test_a_recent_local_time_moves_nothing_and_the_advice_keeps_the_backlog(self):
        for words in (*self.CHANGES, "restore backups --time", "undo --prefix s --since"):
            with self.subTest(words):
                self.run_cairn(*words.split(), self.recently, env=self.EAST, code=2)
                self.assertIn(f"'{self.recently}+05:30'", self.said)
        self.assertEqual(self.records("streams", "cursors", "s", "-o", "json"), [{}])
        for words in self.CHANGES[:2]:
            self.run_cairn(*words.split(), self.recently + "+05:30", env=self.EAST)
            self.assertNotIn("UTC", self.said)
        self.assertEqual(self.records("streams", "cursors", "s", "-o", "json"), [{"c": 0, "g": 0}])
        self.assertEqual(self.values("read", "s", "--cursor", "c", "--from", self.recently, env=self.EAST), [1, 2])

    def test_other_future_times_and_reads_get_one_warning(self):
        self.run_cairn(*self.CHANGES[3].split(), self.recently + "Z", code=1)  # the node refuses it for subscriptions
        cases = [(words, self.recently + "Z") for words in self.CHANGES if "subscriptions" not in words]
        cases += [(self.CHANGES[0], "2200-01-01"), ("read s --since", self.recently), ("read s --until", self.recently)]
        for words, time in cases:
            with self.subTest(words=words, time=time):
                self.run_cairn(*words.split(), time, env=self.EAST)
                self.assertEqual(self.said.count("in the future"), 1, self.said)

    def test_a_past_time_gets_a_note_with_the_offset_of_its_own_season(self):
        for time, offset in (("2020-01-15 12:00", "-05:00"), ("2020-07-15 12:00", "-04:00"),
                             ("2020-11-01 01:30", "-04:00")):
            self.run_cairn(*self.CHANGES[1].split(), time, env={"TZ": "EST5EDT,M3.2.0,M11.1.0"})
            self.assertIn(f"'{time}{offset}'", self.said)
        self.run_cairn(*self.CHANGES[1].split(), "2020-01-15 12:00", env={"TZ": "UTC0"})
        self.assertEqual(self.said, "")


class Appending(Command):
    def test_a_bare_word_is_always_a_file_and_the_error_names_the_option(self):
        self.append("orders", 1)
        for data in (b"", b"2\n"):
            self.run_cairn("append", "orders", data=data, code=1)
            self.assertIn("--stream orders", self.said)
        self.assertEqual(self.values("read", "orders"), [1])

    def test_a_key_comes_from_a_path_unless_a_member_has_the_whole_name(self):
        self.run_cairn("append", "--key-field", "after.id", "--batch-bytes", "1MiB",
                       data=SERVICE_LOG + b'{"after":{"id":3},"after.id":"whole"}\n'
                       b'{"after":{"id":4,"id":5}}\n{"after.id":6,"after.id":7}\n')
        self.assertEqual([one["key"] for one in self.records("read")], ["1", "2", "whole", "5", "6"])

    def test_options_that_are_easily_mistaken_get_a_warning(self):
        self.run_cairn("append", "--record-key", "id", data=b'{"id":1}\n')
        self.assertIn("--key-field", self.said)
        self.run_cairn("append", "--atomic", "--stream", "a", data=b'{"stream":"b","records":[{"value":1}]}\n')
        self.assertIn("--stream is ignored", self.said)
        self.run_cairn("append", "--stream", "c", data=self.run_cairn("read", "b"))
        self.assertIn("--format records", self.said)
        self.run_cairn("streams", "create", "d", "--tombstone-ms", "1h")
        self.assertIn("without --compact", self.said)

    def test_what_read_printed_is_loaded_as_it_was(self):
        body = (rb'{"records":[{"key":"k","headers":{"a":"b","c":""},"value":{"a": 1.10,"a":1e999,"b":"\u00e9"}},'
                rb'{"value":"\u0041\n"},{"value":null},{"value_base64":"/wA="},{"value_base64":""},'
                rb'{"key":"","tombstone":true},{"key_base64":"/w==","value":[]}]}')
        with self.node.client() as client:
            answer = client.request("POST", "/v1/streams/s/records",
                                    {"Content-Type": "application/vnd.cairn.records+json"}, body)
        self.assertEqual(answer.status, 201, answer)

        def contents(stream):
            return [line.split(b'Z"', 1)[1] for line in self.run_cairn("read", stream).splitlines()]

        self.assertEqual(len(contents("s")), 7)
        for copy, words in enumerate(("read s", "read s --format json", "read --prefix s")):
            self.run_cairn("-q", "append", "--stream", copy, "--format", "records", data=self.run_cairn(*words.split()))
            self.assertRegex(self.said, r"\A[^\n]* strings are stored as JSON[^\n]*\n\Z")
            self.assertEqual(contents(copy), contents("s"))

    def test_strings_are_loaded_as_the_kind_that_is_named(self):
        self.append("s", "a")
        for kind, stored in (("text", b"a"), ("json", b'"a"')):
            self.run_cairn("-q", "append", "--stream", kind, "--format", "records", "--strings", kind,
                           data=self.run_cairn("read", "s"))
            self.assertEqual(self.said, "")
            with self.node.client() as client:
                answer = client.request("GET", f"/v1/streams/{kind}/records/0", {"Accept": "application/octet-stream"})
            self.assertEqual(answer.body, stored)

    def test_lines_for_a_topic_get_a_warning_unless_their_kind_is_named(self):
        for number, (words, partitions, stored) in enumerate((
                ("", 1, b'"a b"'), ("--strings json", 1, b'"a b"'), ("--strings text", 1, b"a b"),
                ("--strings text", 3, b"a b"))):
            self.run_cairn("streams", "create", number, "--partitions", partitions)
            self.run_cairn("append", "--topic", number, "--format", "text", *words.split(), data=b"a b\n")
            self.assertEqual("--strings text" in self.said, not words)
            [record] = self.records("read", "--topic", number)
            with self.node.client() as client:
                answer = client.get(f"/v1/streams/{record['stream']}/records/0", {"Accept": "application/octet-stream"})
            self.assertEqual(answer.body, stored)

    def test_a_copy_of_a_topic_keeps_its_partitions_or_warns(self):
        dump = (b'{"stream":"users~3","key":"user-4","value":1}\n{"stream":"users~3","key":"user-5","value":2}\n'
                b'{"stream":"users","value":3}\n{"stream":"users~5","value":4}\n')

        def load(topic, partitions, *words, data=dump, code=0):
            self.run_cairn("streams", "create", topic, "--partitions", partitions)
            self.run_cairn("-q", "append", "--topic", topic, "--format", "records", *words, data=data, code=code)
            return self.said

        self.assertEqual(load("spread", 6).count("--keep-partitions"), 1)
        self.assertEqual(load("same", 6, data=self.run_cairn("read", "--topic", "spread", "--where", "key^=u")), "")
        self.assertEqual(load("copy", 6, "--keep-partitions"), "")
        self.assertEqual([self.values("read", stream) for stream in ("copy~3", "copy", "copy~5")], [[1, 2], [3], [4]])
        self.assertIn("only 3 partitions", load("small", 3, "--keep-partitions", code=1))
        self.assertIn("'stream'", load("bare", 6, "--keep-partitions", data=b'{"value":1}\n', code=1))

    def test_records_of_several_streams_and_deletions_are_mentioned(self):
        for number in range(3):
            self.append(f"o/{number}", number)
        self.run_cairn("streams", "delete", "o/0", "--yes")
        self.run_cairn("append", "--format", "records", data=self.run_cairn("read", "o/"))
        self.assertIn("another stream", self.said)
        self.assertIn("deletion", self.said)
        self.assertEqual(self.values("read"), [1, 2])

    def test_other_input_is_not_loaded_as_records(self):
        for line, cause in ((b'{"value":1,"unit":"kg"}', "'unit'"), (b"1", "no value"), (b'{"key":"k"}', "no value"),
                            (b'{"key":1,"value":1}', "string"), (b'{"value":1,"value":2}', "repeated"),
                            (b'{"event":"deleted"}', "'event'"), (b'{"key_base64":"?","value":1}', "base64"),
                            (b'{"header_list":[{"name":"a"}],"value":1}', "value_base64"),
                            (b'{"value_text":"a","value":1}', "excludes"), (b'[{"value":1}]', "jq -c"),
                            (b'{"producer_timestamp":"soon","value":1}', "RFC 3339")):
            with self.subTest(line):
                self.run_cairn("append", "--format", "records", data=line, code=1)
                self.assertIn("line 1", self.said)
                self.assertIn(cause, self.said)
        self.run_cairn("append", "--format", "records", "--record-key", "k", code=2)
        self.assertEqual(self.values("read"), [])

    def test_a_comment_is_not_taken_for_a_header(self):
        table = b"# exported by the shop, weekly\nname,city\nann,Rome\n"
        self.run_cairn("append", "--format", "csv", data=table, code=1)
        self.assertRegex(self.said, "line 1: [^-]*--header-line 2")
        self.run_cairn("append", "--format", "csv", "--header-line", 2, data=table)
        self.run_cairn("append", "--format", "csv", data=b"# of items,name\n3,ann\n")
        self.assertEqual(self.values("read"), [{"name": "ann", "city": "Rome"}, {"# of items": "3", "name": "ann"}])
        self.run_cairn("append", "--stream", "b", "--format", "csv", data=b"# Full Name,City\nann,Rome\n")
        self.assertIn("line 1 is taken as the header", self.said)
        self.assertEqual(self.values("read", "b"), [{"# Full Name": "ann", "City": "Rome"}])

    def test_rows_may_end_with_cr_and_the_file_with_lf(self):
        self.run_cairn("append", "--format", "csv", data=b"a,b\r1,2\r3,4\n")
        self.run_cairn("append", "--format", "csv", "--no-header", "--columns", "a,b", data=b'5,"x\ry"\n')
        self.assertEqual(self.values("read"), [{"a": "1", "b": "2"}, {"a": "3", "b": "4"}, {"a": "5", "b": "x\ry"}])

    def test_the_advice_for_lines_of_key_tab_and_value_stores_them_all(self):
        lines = b'ada\t{"id":1,"a":"x"}\nbob\t{"id":2,"a":"y"}\n'
        self.run_cairn("append", "--format", "csv", "--delimiter", "tab", data=lines, code=1)
        self.run_cairn("append", data=lines, code=1)
        self.run_cairn("append", *self.said.partition(" use ")[2].partition(")")[0].split(), data=lines)
        self.assertEqual([(one["key"], one["value"]["value"]) for one in self.records("read")],
                         [("ada", '{"id":1,"a":"x"}'), ("bob", '{"id":2,"a":"y"}')])


main()
