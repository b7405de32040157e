#!/usr/bin/env python3
"""`cairn append` takes files as people save them, and its advice gets them further."""

import base64
import bz2
import gzip
import io
import itertools
import json
import lzma
import random
import re
import subprocess
import tarfile
import zipfile

from harness.case import Case, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment, have

VALUES = [{"a": 1}, {"b": ["é 😀", {}]}, [3]]
TEXT = "".join(json.dumps(value, ensure_ascii=False) + "\n" for value in VALUES)
CLEAN = TEXT.encode()
INDENTED = "".join(json.dumps(value, indent=2) + "\n" for value in VALUES).encode()


def zstd(data):
    """A frame with one uncompressed block (RFC 8878)."""
    return b"\x28\xb5\x2f\xfd\x00\x58" + (len(data) << 3 | 1).to_bytes(3, "little") + data


def tar_of(data, mode):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode=mode) as archive:
        entry = tarfile.TarInfo("events")
        entry.size = len(data)
        archive.addfile(entry, io.BytesIO(data))
    return out.getvalue()


def zip_of(name, data):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        archive.writestr(name, data)
    return out.getvalue()


class Input(Case):
    def setUp(self):
        super().setUp()
        self.node = Node(self.dir / "n1").start()
        self.addCleanup(self.node.close)
        self.names = (f"s{n}" for n in itertools.count())
        self.file = self.dir / "it's a file"

    def append(self, data, *arguments, code=0, stream=None):
        """Appends a file to a new stream, and returns stderr."""
        self.stream = stream or next(self.names)
        self.file.write_bytes(data)
        done = cairn("-s", self.node.url, "append", "--stream", self.stream, *arguments, self.file)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr.decode()

    def stored(self):
        with self.node.client() as client:
            page = client.get(f"/v1/streams/{self.stream}/records?limit=10000").json()
        return [one["value"] if "value" in one else base64.b64decode(one["value_base64"])
                for one in page.get("records", [])]

    def shell(self, command, code=0):
        environment = clean_environment()
        environment["PATH"] = f"{bin_dir().resolve()}:{environment['PATH']}"
        done = subprocess.run(["sh", "-c", command], capture_output=True, env=environment, timeout=120)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr.decode()

    def follow_advice(self, said, code=0):
        (command,) = re.findall(r"^ +(cairn append .*)$", said, re.M)
        return self.shell(command, code)

    def test_every_form_of_a_file_gives_the_same_records(self):
        first, rest = TEXT.split("\n", 1)
        forms = {
            "mark": TEXT.encode("utf-8-sig"),
            "joined marks": (first + "\n").encode("utf-8-sig") + rest.encode("utf-8-sig") + "".encode("utf-8-sig"),
            "joined UTF-16": (first + "\r\n").encode("utf-16") + rest.encode("utf-16"),
            "CRLF": CLEAN.replace(b"\n", b"\r\n"),
            "CR": CLEAN.replace(b"\n", b"\r"),
            "no last newline": CLEAN[:-1],
            "gzip members": gzip.compress(CLEAN[:5]) + gzip.compress(CLEAN[5:]),
            "zstd frames": zstd(CLEAN[:5]) + zstd(CLEAN[5:]),
            "gzip of UTF-16": gzip.compress(TEXT.encode("utf-16")),
            **{name: TEXT.encode(name) for name in ("utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-be")}}
        for name, data in forms.items():
            with self.subTest(name):
                self.append(data)
                self.assertEqual(self.stored(), VALUES)
                self.append(data, "--format", "text")
                self.assertEqual(self.stored(), TEXT.splitlines())
        for data in (b"\n \t\r\n" + CLEAN.replace(b"\n", b"\n\n"), INDENTED, INDENTED.decode().encode("utf-16")):
            self.append(data)
            self.assertEqual(self.stored(), VALUES)

    def test_a_second_argument_gets_advice_that_tells_the_file_from_the_stream(self):
        self.file.write_bytes(CLEAN)
        meant = f"'cairn append --stream orders {self.file}'"
        for words, advice in ((("orders", self.file), meant), ((self.file, "orders"), meant),
                              ((self.file, self.file), "one file at a time"), (("orders", "{}"), "standard input")):
            with self.subTest(words):
                done = cairn("-s", self.node.url, "append", *words)
                self.assertEqual(done.returncode, 2)
                self.assertIn(advice, done.stderr.decode())

    def test_only_indented_values_lose_their_white_space(self):
        self.append(b'{"a": 1.50}\n{\n  "b c": [\n\n    1.50,\n    "\\u00e9 \\" "\n  ]\n}\n')
        read = cairn("-s", self.node.url, "read", "--stream", self.stream, "--format", "raw")
        self.assertEqual(read.stdout, b'{"a": 1.50}\n{"b c":[1.50,"\\u00e9 \\" "]}\n')

    def test_text_keeps_its_blank_lines_and_control_characters(self):
        self.append(b"1%\r2%\r3%\n\n \n\0\x01\x02\x03\x04\x05\x1b\n", "--format", "text")
        self.assertEqual(self.stored(), ["1%\r2%\r3%", "", " ", "\0\x01\x02\x03\x04\x05\x1b"])

    def test_lines_that_are_not_utf8_are_bytes_with_one_warning(self):
        data, expected = b"one\ncaf\xe9\r\nthree\n\xff\n", ["one", b"caf\xe9", "three", b"\xff"]
        for arguments in ((), ("--batch-records", 1), ("--producer", "p")):
            said = self.append(data, "--format", "text", *arguments)
            self.assertEqual(re.findall(r"warning: .*(line \d+)", said), ["line 2"])
            self.assertEqual(self.stored(), expected)
        for again in (("--producer", "p"), ("--at", 0)):
            self.append(data, "--format", "text", *again, stream=self.stream)
            self.assertEqual(self.stored(), expected)

    def test_garbage_does_not_make_a_log_a_binary_file(self):
        garbage = b"\x01\x02\x03\x04\x05\xff"
        self.append(b"ok\n" + garbage + b"\nok\n", "--format", "text")
        self.assertEqual(self.stored(), ["ok", garbage, "ok"])
        self.append(garbage + b"\nok\n", "--format", "text", "--from-line", 2)
        self.assertEqual(self.stored(), ["ok"])

    def test_an_open_pipe_holds_no_complete_record_back(self):
        for pieces in ([b"1\n", b'{\n "a": 1\n}\n{\n'], ["1\n".encode("utf-16"), '{"a":1}\n'.encode("utf-16-le")],
                       [gzip.compress(b"1\n"), gzip.compress(b'{"a":1}\n')]):
            self.stream = next(self.names)
            with subprocess.Popen([bin_dir() / "cairn", "-s", self.node.url, "append", "--stream", self.stream],
                                  stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, env=clean_environment()) as writer:
                for piece, expected in zip(pieces, ([1], [1, {"a": 1}]), strict=True):
                    writer.stdin.write(piece)
                    writer.stdin.flush()
                    wait_until(lambda expected=expected: self.stored() == expected, 60, f"{expected} is stored")

    def test_the_advice_skips_exactly_the_invalid_record(self):
        for bad, lines in ((b"{bad}\n", "line 3"), (b'{"cut":\n', "line 3"), (b'{"cut":"str\n', "line 3"),
                           (b'"caf\xe9"\n', "line 3"), (b"{}{}\n", "line 3"), (b"\0\0\0\n", "line 3"),
                           (b'{\n  "a": 1,,\n  "b": [\n    7\n  ]\n}\n', "lines 3 to 8"),
                           (b'[\n  "\\x"\n]\n', "lines 3 to 5")):
            for arguments in ((), ("--producer", "p")):
                with self.subTest(bad=bad, arguments=arguments):
                    said = self.append(b"0\n\n" + bad + INDENTED, *arguments, code=1)
                    self.assertIn(", line 3: ", said)
                    self.assertIn(f"To skip {lines} ", said)
                    self.follow_advice(said)
                    self.assertEqual(self.stored(), [0, *VALUES])

    def test_the_advice_gets_past_a_record_that_is_too_large(self):
        data = b'1\n2\n\n3\n"' + b"x" * 200 + b'"\n4\n5\n'
        for stream, arguments in (("plain", ()), ("numbered", ("--producer", "p"))):
            cairn("-s", self.node.url, "streams", "create", stream, "--max-record-bytes", 100)
            said = self.append(data, *arguments, code=1, stream=stream)
            if arguments:
                said = self.follow_advice(said, code=1)
            self.assertIn("To skip line 5 ", said)
            self.follow_advice(said)
            self.assertEqual(self.stored(), [1, 2, 3, 4, 5])
        said = self.append(b'1\n"' + b"x" * (17 << 20) + b'"\n2\n', code=1)
        self.follow_advice(said)
        self.assertEqual(self.stored(), [1, 2])

    def test_the_programs_that_the_advice_names_mend_the_file(self):
        cairn("-s", self.node.url, "streams", "defaults", "s", "--max-record-bytes", 100)
        for data, expected in ((json.dumps([1] * 60, indent=2).encode(), [1] * 60), (b"{}{}\n", [{}, {}]),
                               (b'{"a":"caf\xe9"}\n', [{"a": "café"}])):
            said = self.append(data, code=1)
            (command,) = re.findall(r"[\"']((?:jq|iconv) .*) FILE", said)
            if have(command.split()[0]):
                self.shell(f'{command} "{self.file}" | cairn -s {self.node.url} append --stream {self.stream}')
                self.assertEqual(self.stored(), expected)
        self.assertIn("unexpected 'NaN}'", self.append(b'{"a":NaN}\n', code=1))
        self.assertIn("use --format text", self.append(b"[info] text\n", code=1))
        self.append(b"[info] text\n", "--format", "text")
        self.assertEqual(self.stored(), ["[info] text"])

    def test_a_damaged_file_stores_nothing_and_a_damaged_pipe_warns(self):
        packed = gzip.compress(b"".join(b"%d\n" % n for n in range(100_000, 200_000)), compresslevel=0)
        for wrong in (b"100999", b"10x100"):  # still JSON, and not
            damaged = packed.replace(b"100100", wrong)
            self.assertIn("the gzip data is damaged", self.append(damaged, code=1))
            self.assertEqual(self.stored(), [])
            said = self.shell(f'cat "{self.file}" | cairn -s {self.node.url} append --stream {self.stream}', 1)
            self.assertIn("They may be wrong", said)
        self.append(packed + b"rubbish", code=1)
        self.assertEqual(len(self.stored()), 10_000)  # a page of them

    def test_a_truncated_file_stores_its_complete_lines_and_can_be_continued(self):
        numbers = list(range(1000, 3000))
        text = "".join(f"{n}\n" for n in numbers)
        for name, whole in (("gzip", gzip.compress(text.encode())), ("UTF-16", text.encode("utf-16")),
                            ("zstd", zstd(text[:1002].encode()) + zstd(text[1002:].encode()))):
            with self.subTest(name):
                said = self.append(whole[:len(whole) // 2 + 2 | 1], "--producer", "p", code=1)
                count = len(self.stored())
                self.assertIn(name, said)
                self.assertIn(f"All lines before line {count + 1} are stored", said)
                self.assertGreater(count, 0)
                self.file.write_bytes(whole)
                self.follow_advice(said)
                self.assertEqual(self.stored(), numbers)

    def test_other_files_are_named_and_nothing_is_stored(self):
        for name, data in (("xz", lzma.compress(CLEAN)), ("bzip2", bz2.compress(CLEAN)), ("zip", zip_of("a", CLEAN)),
                           ("tar", tar_of(CLEAN, "w")), ("tar", tar_of(CLEAN, "w:gz")),
                           ("gzip", gzip.compress(gzip.compress(CLEAN))), ("binary", random.Random(1).randbytes(9000)),
                           ("spreadsheet", zip_of("[Content_Types].xml", b"<a/>"))):
            for form in ("text", "json"):
                with self.subTest(name=name, form=form):
                    said = self.append(data, "--format", form, code=1)
                    self.assertRegex(said, f"found (an? )?{name}")
                    self.assertEqual(self.stored(), [])
            for unpacker in re.findall(r"'(.*) FILE'", said.split("found")[1]):
                if have(unpacker.split()[0]):
                    self.shell(f'{unpacker} "{self.file}" | cairn -s {self.node.url} append --stream {self.stream}')
                    self.assertEqual(self.stored(), VALUES)

    def test_a_joined_file_of_another_kind_is_named(self):
        for name, data in (("UTF-16", TEXT.encode("utf-16")), ("gzip", gzip.compress(CLEAN, mtime=0))):
            for form, first in (("json", 1), ("text", "1")):
                said = self.append(b"1\n" + data, "--format", form, code=1)
                self.assertRegex(said, f"line 2: a {name} file starts here")
                self.assertNotIn("--from-line", said)
                self.assertEqual(self.stored(), [first])

    def test_an_exported_array_gets_a_note(self):
        self.assertIn("jq -c '.[]'", self.append(b'[\n {"a":1},\n {"a":2}\n]\n'))
        self.assertEqual(self.stored(), [[{"a": 1}, {"a": 2}]])
        self.assertNotIn("jq", self.append(b"[1]\n[2]\n"))

    def csv(self, data, *arguments, code=0):
        return self.append(data.encode() if isinstance(data, str) else data, "--format", "csv", *arguments, code=code)

    def test_csv_as_spreadsheets_save_it(self):
        plain = 'item,price\nthé €,"1,50"\nmug,007\n'
        semicolons = "item;price\nthé €;1,50\nmug;007\n"
        for data, *arguments in (
                [plain], [semicolons], [semicolons.replace(";", "\t").encode("utf-16")], [plain.encode("utf-8-sig")],
                [gzip.compress(plain.encode())], [plain.rstrip()], ["sep=|\n" + semicolons.replace(";", "|")],
                *([plain.replace("\n", end)] for end in ("\r\n", "\r", "\r\r\n", ",,\n", "\n \n,\n")),
                ['item , "price"\nthé €, "1,50"\nmug, 007\n'], ["Sales, May;\nby Ada;\n;\n" + semicolons],
                ["Sales, May\nby Ada, Bo\n\n" + semicolons],
                [plain.encode("cp1252"), "--encoding", "Windows-1252"], ['"a,b\n' + plain, "--header-line", "2"]):
            with self.subTest(data):
                self.csv(data, *arguments)
                self.assertEqual(self.stored(), [{"item": "thé €", "price": "1,50"}, {"item": "mug", "price": "007"}])
        self.assertIn("the header is in line 3", self.csv("Sales\n\n" + plain))

    def test_csv_values_stay_as_typed(self):
        upper = bytes(range(128, 256)).decode("cp1252", "ignore")
        for data, expected, *arguments in (
                ('a,b\r\n"x\r\n\n""y""", 5" \r\n', [{"a": 'x\r\n\n"y"', "b": ' 5" '}]), ("", []), ("a,b\n", []),
                (",a\n0,x\n", [{"index": "0", "a": "x"}]), ("a\nx;y\n\nz\n", [{"a": "x;y"}, {"a": "z"}]),
                ("a,b;c\n1;2\n", [{"a,b": "1", "c": "2"}]),
                ("a,b\nx,N/A\ny,1\nz,2\n", [{"a": "x", "b": "N/A"}, {"a": "y", "b": "1"}, {"a": "z", "b": "2"}]),
                (f"a\n{upper}\n".encode("cp1252"), [{"a": upper}], "--encoding", "windows-1252"),
                (b"a\nx\x81y\n", [{"a": "x\x81y"}], "--encoding", "cp1252"),
                # The second byte of the Japanese letter is a '|'. Hebrew's converter holds back the last letter.
                *((f"a|b\n1|{word}".encode(name), [{"a": "1", "b": word}], "--encoding", name) for name, word in (
                    ("windows-1250", "Částka"), ("windows-1251", "Сумма"), ("cp932", "ポ"), ("cp1255", "שלום")))):
            with self.subTest(data):
                self.csv(data, *arguments)
                self.assertEqual(self.stored(), expected)

    def test_csv_with_a_doubtful_header_stores_nothing(self):
        table = "a;b;c\n1;2;3\n4;5;6\n"
        for data, said in (
                *((above + table, "--header-line 2") for above in ("Sales\n", "Sales, May\n", "x;;y\n", "x;y;z\n")),
                ("Account;17\nOwner;Ada\n\n" + table, "--header-line 4"), ("a,b;c\n1,2;3\n", "--delimiter"),
                ("Account,17\n\nday,sum\n1,5\n", "--header-line 3"), (",a,b\n,sum,mean\nx,1,2\n", "--header-line 2"),
                ("a,b,c\n,,kg\nx,y,1\n", "--header-line 1, .* --from-line 3"),
                ("a,a\n1,2\n", "line 1: the name 'a' is repeated"), ('"a,b\n1,2\n', "line 1: a quote is left open"),
                (b"a,b\n1,2\n\xe9,3\n", "line 3: .*--encoding windows-1252"), ("Sales\n\na;b\n", "--header-line 3"),
                ("Řád;b\n1;2\n".encode("cp1250"), "'Řád' with --encoding windows-1250, .*'Øád' with")):
            with self.subTest(data):
                self.assertRegex(self.csv(data, code=1), said)
                self.assertEqual(self.stored(), [])
        for data in (b"a,b\n", b'"a","b"\n', b'"a"\t"b"\n', b"2024;2025\n"):
            self.assertIn("--format csv", self.append(data, code=1))
        self.assertIn("needs --format csv", self.append(b"", "--delimiter", ";", code=2))
        self.assertRegex(self.csv(b"a,b\n1,\x83\n", "--encoding", "cp932", code=1), "line 2: .*--encoding")
        for name in ("utf-16le", "ibm037", "latin1//IGNORE", "czech"):
            self.assertIn("windows-1250", self.csv("a,b\n", "--encoding", name, code=2))

    def test_csv_as_programs_write_it(self):
        for data in ("id|name\n1|ann\n2|bob\n", "id | name\n1| ann\n2| bob\n", "id,name\n1,ann,\n2,bob,\n",
                     "id,name\n1,ann\n2,bob,,\n", "id,name,\n1,ann\n2,bob\n", "id\tname\n1\tann\t\r\n2\tbob\t\r\n",
                     "|id|name|\n|1|ann|\n|2|bob|\n", "id,name\nid,name\n1,ann\n2,bob\n",
                     'id,name\n1,ann\n\n\ufeff"id","name"\r\n2,bob\n'):
            with self.subTest(data):
                said = self.csv(data)
                self.assertEqual(self.stored(), [{"id": "1", "name": "ann"}, {"id": "2", "name": "bob"}])
                self.assertEqual("repeats the header" in said, data.count("id") > 1)

    def test_csv_that_only_looks_odd_is_stored_without_a_warning(self):
        for data in ("a,b\nx,Парк\ny,Мира 5\nz,Мира 7", "a,b\nx,公園\ny,5号\nz,7号", "a,b\nx,none yet\ny,T1\nz,T2",
                     "land,2023,2024\nDE,1500,1600", "2023,2024\n5,6", "land,2026-01-01\nDE,5", "tags\na|b\nc|d",
                     "a,b|c\n1,2|3", "age,65+,(1)\nx,5,6", "q0.25,FY 2024\n1.5,2",
                     "kind,age\ncat,old\ncat,3\ndog,4", 'film\tyear\n"Jaws" II\t1978'):
            with self.subTest(data):
                self.assertNotIn("warning", self.csv(data))
                names, *rows = (re.split("[,\t]", line) for line in data.split("\n"))
                self.assertEqual(self.stored(), [dict(zip(names, row, strict=True)) for row in rows])

    def test_csv_without_a_header_loses_no_row(self):
        for data in ("2026-01-01,20.5\n2026-01-02,21.0", "ann,31\nbob,27", "1,1,a\n2,,b", "-1.5\n20",
                     "ann,a@example.com\nbob,b@example.com", "1999,,x\n2000,4,y"):
            with self.subTest(data):
                self.assertIn("--no-header", self.csv(data, code=1))
                self.assertEqual(self.stored(), [])
                self.csv(data, "--no-header")
                self.assertEqual([",".join(row.values()) for row in self.stored()], data.split("\n"))
        for first, usual in (("€-12.40", "€8.00"), ("-$5", "$1,200"), ("(12.40)", "8.00"), ("12,40-", "8,00"),
                             ("−12,40 €", "1\u00a0200,00 €"), ("1.234.567,00", "8,00"), ("1'200.50", "8.00"),
                             ("12.40 DR", "8.00"), ("£12.40", "EUR 8.00"), ("-12,40 Kč", "8 Kč")):
            with self.subTest(first):
                data = f"CAFE;{first}\nBOOKS;{usual}\nFUEL;{usual}\n"
                self.assertIn("--no-header", self.csv(data, "--delimiter", ";", code=1))
                self.assertEqual(self.stored(), [])
        for doubtful in ("03/02/2027,12.40*\n03/04/2027,8.00\n", "0,1,2\n5,3,1\n", "ann,rome\nbob,rome\n", "1,2\n"):
            self.assertRegex(self.csv(doubtful), "warning: .*--no-header")
        self.follow_advice(self.csv("1,2\nx\n3,4\n", "--no-header", "--columns", "a,b", code=1))
        self.assertEqual(self.stored(), [{"a": "1", "b": "2"}, {"a": "3", "b": "4"}])
        self.assertIn("--columns names 1", self.csv("1,2\n", "--no-header", "--columns", "a", code=1))

    def test_csv_gets_only_advice_that_stores_all_rows(self):
        for data, expected in (
                ("a,a\n1,2\n", [{"a": "1", "a_2": "2"}]), ("a,a,a_2\nx,y,z\n", [{"a": "x", "a_2_": "y", "a_2": "z"}]),
                ("a,,c\nu,v,w\nx,y,z\n", [{"a": "u", "column_2": "v", "c": "w"},
                                          {"a": "x", "column_2": "y", "c": "z"}]),
                ("# by Ada\n# May, 2026\na,b,c\n1,2,3\n", [{"a": "1", "b": "2", "c": "3"}]),
                ("Sales\na,a\n1,2\n", [{"a": "1", "a_2": "2"}]),
                ("Staff,,\na,b,c\nx,y,z\n", [{"a": "x", "b": "y", "c": "z"}]),
                ("a,b\nx,few\ny,1\nz,2\n", [{"a": "x", "b": "few"}, {"a": "y", "b": "1"}, {"a": "z", "b": "2"}]),
                ("a,b\n1,2,3\n4,5,6\n", None), ("a,b\nu,v,w\nx,y,z\n", None), ("Sales\n1,2\n3,4\n", None),
                ("Sales\na,b\n" + "1,2\n" * 200 + "1,2,3\n", None), ("a,b\n1,2\n3,4\n\nc,d,e\n5,6,7\n", None)):
            with self.subTest(data):
                advice = re.search(r"use ((?:--[a-z-]+ ?\d* ?)+)", self.csv(data, code=1))
                self.assertEqual(self.stored(), [])
                if advice:
                    self.csv(data, *advice[1].split())
                self.assertEqual(advice and self.stored(), expected)

    def test_advice_about_the_encoding_stores_no_row_twice(self):
        data = b"a,b\n" + b"x,1\n" * 150 + b"\xe9,2\n"
        advice = re.search(r"'é' with (--encoding \S+)\. Add (.*)", self.csv(data, code=1)).expand(r"\1 \2")
        self.append(data, "--format", "csv", *advice.split(), stream=self.stream)
        self.assertEqual(self.stored()[149:], [{"a": "x", "b": "1"}, {"a": "é", "b": "2"}])
        self.assertNotIn("--encoding", self.csv(b"\xef\xbb\xbf" + data, code=1))

    def test_csv_never_puts_a_value_under_another_name(self):
        self.assertIn("line 3: the row has 4", self.csv("id,name,note\n1,Bo,\n2,Lee, Ann,\n", code=1))
        self.assertIn("--header-line 3", self.csv("id,name\n1,ann\nname,id\nbob,2\n", code=1))
        self.assertEqual(self.stored(), [{"id": "1", "name": "ann"}])

    def test_the_name_of_a_table_gives_the_format_unless_it_holds_json(self):
        for name, data, expected, is_json in (
                ("a.csv", b"a,b\n1,2\n", [{"a": "1", "b": "2"}], False),
                ("a.csv", b'"a"\n1\nx\n', [{"a": "1"}, {"a": "x"}], False),
                ("A.CSV.gz", gzip.compress(b"a\n1\n"), [{"a": "1"}], False),
                ("a.tsv", b"a,b\tc\n1,2\t3\n", [{"a,b": "1,2", "c": "3"}], False),
                ("a.csv", b"1\n2\n", [1, 2], True), ("a.tsv", CLEAN, VALUES, True)):
            with self.subTest(name=name, data=data):
                self.file = self.dir / name
                self.assertEqual("--format csv" in self.append(data), is_json)
                self.assertEqual(self.stored(), expected)

    def labels(self):
        with self.node.client() as client:
            return [(one.get("key"), one.get("headers") or {})
                    for one in client.get(f"/v1/streams/{self.stream}/records?limit=all").lines()]

    def test_records_get_keys_and_headers(self):
        self.append(b"a\n\xff\n", "--format", "text", "--record-key", 'k"', "--header", "a=b:c", "--header", "d: e=f")
        self.assertEqual((self.stored(), self.labels()), (["a", b"\xff"], [('k"', {"a": "b:c", "d": "e=f"})] * 2))
        self.csv("id,at\n7,noon\n8,\n", "--key-field", "id", "--header-field", "due=at")
        self.assertEqual(self.labels(), [("7", {"due": "noon"}), ("8", {})])
        data = b'{"x":{"id":0}, "\\u0069d" : 1.50}\n{"x":1}\n{"id":"b"}\n'
        self.follow_advice(self.append(data, "--key-field", "id", "--header", "a=b c", code=1))
        self.assertEqual(self.labels(), [("1.50", {"a": "b c"}), ("b", {"a": "b c"})])
        for data in (b"{}", b"[1]", b'{"id":null}', b'{"id":[]}'):
            self.assertRegex(self.append(data, "--key-field", "id", code=1), "line 1: .*'id'")
        self.append(b"1", "--header", "due", code=2)

    def test_keys_stay_with_their_records_when_a_batch_is_split(self):
        cairn("-s", self.node.url, "streams", "create", "kv", "--compact", "--max-record-bytes", 100)
        self.assertIn("--key-field", self.append(b"1\n2\n", stream="kv", code=1))
        data = b'{"k":1}\n{"k":2}\n{"k":3,"x":"' + b"x" * 200 + b'"}\n{"k":4}\n'
        self.follow_advice(self.append(data, "--key-field", "k", stream="kv", code=1))
        self.assertEqual(self.labels(), [("1", {}), ("2", {}), ("4", {})])
        self.assertRegex(self.append(b"1", "--key", "user-7"), "warning: .*--record-key")

    def test_csv_continues_after_a_bad_row(self):
        for bad in (b"x\n", b'"x\ny"|2|3\n', b'"x|2\n'):
            said = self.csv(b"junk\na|b\n1|2\n" + bad + b"\xe9|4\n", "--delimiter", "|", "--header-line", "2",
                            "--encoding", "windows-1252", code=1)
            self.assertIn("line 4: ", said)
            self.shell(re.search(r"^ +(cairn append .*)", said, re.M)[1])
            self.assertEqual(self.stored(), [{"a": "1", "b": "2"}, {"a": "é", "b": "4"}])
        self.csv(gzip.compress(b"a,b\n1,2\n")[:-4], code=1)
        self.assertEqual(self.stored(), [{"a": "1", "b": "2"}])

    def test_csv_from_a_pipe_is_stored_as_it_comes(self):
        self.stream = "piped"
        with subprocess.Popen([bin_dir() / "cairn", "-s", self.node.url, "append", "-q", "--stream", self.stream,
                               "--format", "csv"], stdin=subprocess.PIPE, bufsize=0, env=clean_environment()) as child:
            child.stdin.write(b"a,b\n1,2\n3,")
            wait_until(lambda: self.stored() == [{"a": "1", "b": "2"}], 60, "the first row")
            child.stdin.write(b"4\n")
        self.assertEqual(self.stored(), [{"a": "1", "b": "2"}, {"a": "3", "b": "4"}])


if __name__ == "__main__":
    main()
