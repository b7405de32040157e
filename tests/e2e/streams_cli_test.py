#!/usr/bin/env python3
"""Streams and cursors from the command line."""

import json
import signal
import subprocess

from harness.case import Case, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment

OK, FAILED, INTERRUPTED = 0, 1, 130
NAME = "users/ada+1@example:x=y"
PATH = "/v1/streams/users%2Fada%2B1@example:x=y"


class Streams(Case):
    def setUp(self):
        super().setUp()
        self.node = Node(self.dir / "n1").start()
        self.addCleanup(self.node.close)

    def cairn(self, *arguments, code=OK, **options):
        done = cairn("--server", self.node.url, *arguments, **options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout.decode()

    def start(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            [bin_dir() / "cairn", "-s", self.node.url, *arguments, "--stream", NAME],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=clean_environment()))
        self.addCleanup(process.kill)
        return process

    def append(self, numbers, *arguments, stream=NAME):
        self.cairn("append", "--stream", stream, *arguments, input="".join(f"{n}\n" for n in numbers).encode())

    def values(self, *arguments):
        return [int(line) for line in self.cairn(*arguments, "--stream", NAME, "--format", "raw").split()]

    def streams(self, *arguments):
        return json.loads(self.cairn("streams", *arguments, "-o", "json"))

    def get(self, target):
        with self.node.client() as client:
            return client.get(target).json()

    def test_an_atomic_append_stores_all_or_nothing(self):
        lines = (b'{"stream":"a","records":[{"value":1.50},{"value":2}]}\n'
                 b'{"stream":"b","expected_offset":0,"records":[{"value":3}]}\n')
        self.cairn("append", "--atomic", input=lines + b"{\n", code=FAILED)
        for replayed in (False, True):
            told = self.cairn("append", "--atomic", "--idempotency-key", "k", input=lines)
            self.assertEqual([json.loads(line) for line in told.split()],
                             [{"offset": 0, "count": count, "replayed": replayed, "stream_id": stream_id}
                              for count, stream_id in ((2, 2), (1, 3))])
        self.cairn("append", "--atomic", input=lines, code=FAILED)
        self.assertEqual(self.cairn("read", "--all", "--format", "raw"), "1.50\n2\n3\n")

    def test_the_whole_log_is_read_in_pages_with_its_events(self):
        self.assertEqual(self.cairn("read", "--all"), "")
        self.append(range(10_005))
        self.append([7], stream="gone")
        self.cairn("streams", "trim", NAME, "--before", "2")
        self.cairn("streams", "delete", "gone")
        self.assertEqual(self.values("read", "--all", "--prefix", NAME), list(range(2, 10_005)))
        self.assertEqual(self.values("read", "--all", "--prefix", "nothing"), [])
        *_, record, trim, deletion = json.loads(self.cairn("read", "--all", "--format", "json"))
        self.assertEqual((record["offset"], trim["event"], deletion["event"]), (10_004, "trimmed", "deleted"))
        reader = self.start("read", "--all", "-f", "-n", "2", "--from", str(deletion["position"]))
        self.assertEqual(json.loads(reader.stdout.readline()), deletion)
        self.append([8], stream="new")
        self.assertEqual((json.loads(reader.stdout.readline())["stream"], reader.wait(30)), ("new", OK))

    def test_cursors_are_listed(self):
        self.cairn("streams", "cursors", NAME, code=FAILED)
        for name in ("a", "b"):
            self.append([1])
            self.values("tail", "--cursor", name)
        self.assertEqual(self.streams("cursors", NAME), {"a": 1, "b": 2})
        self.assertEqual(self.cairn("streams", "cursors", NAME).split()[2:], ["a", "1", "b", "2"])
        self.cairn("streams", "cursors", NAME, "--delete", "a")
        self.assertEqual(self.streams("cursors", NAME), {"b": 2})

    def test_the_life_of_a_stream(self):
        for _ in range(2):
            self.cairn("streams", "create", NAME, "--retention-ms", "7d", "--max-record-bytes", "1KiB")
        self.cairn("streams", "create", NAME, "--retention-ms", "8d", code=FAILED)
        self.assertEqual(self.streams("describe", NAME)["settings"]["retention_ms"], 7 * 86_400_000)
        self.cairn("streams", "set", NAME, "--retention-ms", "none", "--retention-records", "1,000")
        settings = {name: value for name, value in self.streams("describe", NAME)["settings"].items() if value}
        self.assertEqual(settings, {"retention_records": 1000, "max_record_bytes": 1024, "tombstone_ms": 86_400_000})
        self.append(range(10))
        self.cairn("streams", "trim", NAME, "--before-offset", "7")
        self.assertEqual(self.values("read"), [7, 8, 9])
        self.cairn("read", "--stream", NAME, "--from", "0", code=FAILED)
        self.cairn("streams", "delete", NAME)
        self.cairn("streams", "describe", NAME, code=FAILED)
        self.cairn("streams", "defaults", "users/", "--expire-ms", "1h")
        self.assertIn("3600000", self.cairn("streams", "defaults", "users/"))
        self.append([1])
        again = self.streams("describe", NAME)
        self.assertEqual((again["next_offset"], again["settings"]["expire_ms"]), (1, 3_600_000))

    def test_a_producer_belongs_to_its_stream(self):
        for stream in ("a", "b", "a"):
            self.append(range(3), "--producer", "p", stream=stream)
            self.assertEqual(self.streams("describe", stream)["next_offset"], 3)

    def test_an_open_pipe_continues_after_its_stream_is_deleted(self):
        writer = self.start("append", "-q")
        for count in (1, 2, 3):
            writer.stdin.write(b"0\n")
            writer.stdin.flush()
            wait_until(lambda: self.get(PATH).get("next_offset") == count, 30, f"{count} records")
        self.cairn("streams", "delete", NAME)
        writer.communicate(b"7\n", timeout=30)
        self.assertEqual((writer.returncode, self.values("read")), (OK, [7]))

    def test_bench_spreads_appends_and_list_reads_all_pages(self):
        self.cairn("bench", "--stream", "b", "--streams", "150", "-c", "150", "-d", "2", "--warm-up", "0")
        names = sorted(f"b/{n}" for n in range(150))
        self.assertEqual([one["stream"] for one in self.streams("list", "--prefix", "b/")["streams"]], names)
        self.assertEqual(len(self.cairn("streams", "list", "--prefix", "b/").splitlines()), 1 + 150)
        after = self.streams("list", "--prefix", "b/", "--limit", "7")["next"]
        self.assertEqual(self.streams("list", "--after", after, "--limit", "1")["streams"][0]["stream"], names[7])
        self.assertEqual(self.streams("list", "--delimiter", "/")["groups"], ["b/"])

    def test_a_cursor_continues_after_the_last_printed_record(self):
        self.cairn("tail", "--stream", NAME, "--cursor", "c", code=FAILED)
        self.append(range(30))
        self.assertEqual(self.values("tail", "--cursor", "c"), list(range(30)))
        self.assertEqual(self.values("tail", "--cursor", "c"), [])
        self.assertEqual(self.values("tail", "--cursor", "late", "--from", "latest"), [])
        tail = self.start("tail", "-f", "--cursor", "c")
        self.append([30])
        self.assertEqual(json.loads(tail.stdout.readline())["offset"], 30)
        tail.send_signal(signal.SIGINT)
        self.assertEqual(tail.wait(30), INTERRUPTED)
        self.assertEqual(self.get(PATH + "/cursors/c"), {"stream": NAME, "name": "c", "offset": 31})
        self.assertEqual(self.values("tail", "--cursor", "late", "--from", "latest"), [30])

    def test_a_killed_reader_skips_nothing(self):
        self.append(range(30_000))
        tail = self.start("tail", "--cursor", "c")
        for _ in range(15_000):
            tail.stdout.readline()
        tail.kill()
        printed = 15_000 + tail.stdout.read().count(b"\n")
        rest = self.values("tail", "--cursor", "c")
        self.assertTrue(0 < rest[0] <= printed, (rest[0], printed))
        self.assertEqual(rest, list(range(rest[0], 30_000)))

    def test_a_follower_does_not_resume_in_another_stream_of_the_same_name(self):
        self.node.keep_address()
        self.append([0])
        tail = self.start("tail", "-f", "--retry", "60", "--format", "raw")
        self.assertEqual(tail.stdout.readline(), b"0\n")
        tail.send_signal(signal.SIGSTOP)
        self.node.kill()
        self.node.start()
        self.cairn("streams", "delete", NAME)
        self.append(range(5))
        tail.send_signal(signal.SIGCONT)
        self.assertEqual((tail.wait(30), tail.stdout.read()), (FAILED, b""))


if __name__ == "__main__":
    main()
