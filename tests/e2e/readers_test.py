#!/usr/bin/env python3
"""Readers that page or reconnect miss no record and mix no streams."""

import contextlib
import http.client
import itertools
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time

from harness.backups import BackupCase
from harness.case import Case, bin_dir, main, wait_until
from harness.http import EventStream
from harness.node import Node, cairn, clean_environment
from harness.secure import SecureCase, bearer
from harness.streams import Streams, path

NDJSON = "application/x-ndjson"
FAILED = 1


def first_event_id(node, target, **options):
    """Connects, and leaves before any record."""
    with EventStream(node.http_address, target, **options) as events:
        assert events.status == 200, events.status
        event = next(events.bytes()).split(b"\n\n")[0].decode()
    assert re.fullmatch(r"id: \S+", event), event
    return event[4:]


def resumed(node, target, event_id):
    """The first value after the event, or the status of the refusal."""
    with EventStream(node.http_address, target, last_event_id=event_id) as events:
        return next(events.records())["value"] if events.status == 200 else events.status


def next_link(response):
    link = response.headers.get("link")
    return link and re.fullmatch(r'<(.*)>; rel="next"', link)[1]


def start_cairn(case, *words):
    process = case.enterContext(subprocess.Popen([bin_dir() / "cairn", *words, "--format", "raw"],
                                                 stdout=subprocess.PIPE, env=clean_environment()))
    case.addCleanup(process.kill)
    return process


class OneNode(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1", args=["--segment-bytes", "4MiB"])).start()
        self.api = Streams(self.node)

    def reload(self, stream, values):
        self.api.call("DELETE", path(stream), status=204)
        self.api.append_many({stream: values})


class Events(OneNode):
    def test_a_reader_that_reconnects_before_its_first_record_starts_at_the_same_place(self):
        self.api.append_many({"full": ["a", "b", "c"]})
        self.api.call("PUT", path("empty"), status=201)
        self.api.call("PUT", path("full", "/cursors/c"), {"offset": 1}, 200)
        firsts = {path("full", "/records?from=latest"): "d", path("full", "/records?from=-1"): "c",
                  path("full", "/records?from=-9"): "a", path("full", "/records?from=cursor:c"): "b",
                  path("empty", "/records?from=latest"): "e", path("later", "/records?from=latest&create=wait"): "l",
                  "/v1/log/records?from=latest": "d", "/v1/log/records?from=latest&prefix=e": "e",
                  "/v1/log/records?from=-9": "a"}
        ids = {target: first_event_id(self.node, target) for target in firsts}
        self.api.append_many({"full": ["d"] + ["x"] * 9, "empty": ["e", "x"], "later": ["l", "x"]})
        self.api.call("PUT", path("full", "/cursors/c"), {"offset": 5}, 200)
        for _ in range(2):  # the first id of a resumed reader is as good
            self.assertEqual({target: resumed(self.node, target, ids[target]) for target in firsts}, firsts)
            ids = {target: first_event_id(self.node, target, last_event_id=ids[target]) for target in firsts}
        self.reload("empty", ["other"])
        target = path("empty", "/records?from=latest")
        self.assertEqual(resumed(self.node, target, ids[target]), 410)

    def test_a_start_time_holds_across_reconnects(self):
        self.api.append("s", "old")
        future_ms = int(time.time() * 1000) + 3_600_000
        for target in (path("s", f"/records?from_time={future_ms}"), f"/v1/log/records?from_time={future_ms}"):
            event_id = first_event_id(self.node, target)
            self.api.append("s", "too early")
            with EventStream(self.node.http_address, target, last_event_id=event_id) as events:
                text, pieces = b"", events.bytes()
                while b"data:" not in text and b":\n\n" not in text:  # a comment: nothing to send
                    text += next(pieces)
            self.assertNotIn(b"data:", text)
        start_ms = int(time.time() * 1000) + 50
        target = path("s", f"/records?from_time={start_ms}")
        event_id = first_event_id(self.node, target)
        wait_until(lambda: time.time() * 1000 > start_ms + 50, 30, "the time passes")
        self.api.append_many({"s": ["due", "x"]})
        self.assertEqual(resumed(self.node, target, event_id), "due")

    def test_malformed_event_ids_are_refused(self):
        for event_id in ("-2.1", "t.1", "t-1.1", "0.", ".1", "0.1.1", "t" + "9" * 19):
            self.assertEqual(resumed(self.node, path("default", "/records"), event_id), 400, event_id)


class Pages(OneNode):
    def follow_links(self, target, accept):
        pages = []
        while target:
            page = self.api.call("GET", target, Accept=accept)
            self.assertEqual(page.status, 200, page)
            pages.append([one["value"] for one in (page.lines() if accept == NDJSON else page.json()["records"])])
            target = next_link(page)
        return pages

    def test_links_lead_through_every_record(self):
        small, large = list(range(1500)), [f"{n:<20000}" for n in range(120)]
        self.api.append_many({"a+b/records": small})
        for value in large:
            self.api.append_many({"large": [value], "other": [0]})
        for accept in (NDJSON, "application/json"):
            for target, values, first_page in ((path("a+b/records", "/records"), small, 100),
                                               (path("a+b/records", "/records?limit=750"), small, 750),
                                               (path("a+b/records", "/records?from=-150"), small[-150:], 100),
                                               (path("large", "/records"), large, 52),
                                               (path("large", "/records?max_bytes=1"), large, 1),
                                               ("/v1/log/records?prefix=a%2B&limit=700", small, 700),
                                               ("/v1/log/records?prefix=l", large, 52)):
                pages = self.follow_links(target, accept)
                self.assertEqual((len(pages[0]), [one for page in pages for one in page] == values),
                                 (first_page, True), target)
        self.assertEqual(self.api.call("GET", path("a+b/records", "/records")).headers["cairn-next-offset"], "1500")
        self.assertEqual(self.follow_links(path("large", "/records?from=latest"), NDJSON), [[]])

    def test_a_page_of_the_log_has_every_record_of_a_sparse_prefix(self):
        with Node(self.dir / "small", args=["--segment-bytes", "4KiB"]).start() as node:
            api = Streams(node)
            checkpoints = 'cairn_streams_checkpoints_total{log="default"}'
            for number in range(40):
                before = node.metric(checkpoints)
                api.append("other", "x" * 3000)
                api.append("rare", number)
                api.append("other", "x" * 3000)
                # So that most reads of the node find one record.
                node.wait_metric(checkpoints, lambda count, before=before: count > before)
            self.assertEqual([record["value"] for record in api.log("rare")], list(range(40)))

    def test_limit_all_reads_up_to_the_end_that_the_request_found(self):
        values = [f"{n:<700}" for n in range(12_000)]
        self.api.append_many({"s": values})
        for target in (path("s", "/records?"), "/v1/log/records?prefix=s&"):
            with self.node.client() as slow:
                status, headers = slow.stream(target + "limit=all&max_bytes=1", {"Accept": NDJSON})
                self.api.append("s", "later")
                lines = slow.read_body(status, headers).splitlines()
            self.assertTrue([json.loads(line)["value"] for line in lines] == values, (target, len(lines)))
            self.assertNotIn("link", headers)
            values.append("later")
        self.assertEqual(self.follow_links(path("default", "/records?limit=all"), NDJSON), [[]])
        self.assertIn("limit", self.api.get(path("s", "/records?limit=all"), 400, Accept="application/json")["detail"])

    def test_a_stream_id_keeps_every_read_out_of_a_successor(self):
        self.api.append_many({"s": range(3)})
        self.api.call("PUT", path("s", "/cursors/c"), {"offset": 0}, 200)
        old = self.api.get(path("s"))["stream_id"]
        page = self.api.call("GET", path("s", "/records?limit=1"))
        self.assertEqual([page.json()["stream_id"], int(page.headers["cairn-stream-id"]),
                          self.api.get("/v1/streams?prefix=s")["streams"][0]["stream_id"]], [old] * 3)
        targets = [path("s", f"{rest}?stream_id={old}") for rest in ("", "/records", "/records/1", "/cursors/c")]
        for target in (*targets, next_link(page)):
            self.api.get(target)
        self.reload("s", range(5))
        for target in (*targets, next_link(page), path("s", f"/records?stream_id={1 << 50}")):
            self.assertEqual(self.api.get(target, 410)["code"], "stream-deleted")
        for event_id in (None, 0, f"0.{self.api.get(path('s'))['stream_id']}"):
            self.assertEqual(resumed(self.node, targets[1], event_id), 410)
        self.api.get(path("s", "/records?stream_id=x"), 400)

    def test_a_fork_of_a_fork_refuses_the_offsets_that_its_parent_refuses(self):
        def write(method, name, body, **headers):
            return self.api.call(method, "/v1/stream/" + name, body, **headers).headers["stream-next-offset"]
        shared = write("PUT", "a", [1])
        write("PUT", "b", [20, 30], Stream_Forked_From="/v1/stream/a")
        only_in_a = write("POST", "a", [2])
        write("PUT", "c", [400], Stream_Forked_From="/v1/stream/b")
        self.api.get(f"/v1/stream/b?offset={only_in_a}", 410)

        def check():
            self.assertEqual(self.api.get(f"/v1/stream/c?offset={shared}"), [20, 30, 400])
            self.api.get(f"/v1/stream/c?offset={only_in_a}", 410)
            self.api.call("PUT", "/v1/stream/d", None, 409, Stream_Forked_From="/v1/stream/c",
                          Stream_Fork_Offset=only_in_a)
        check()
        self.api.call("DELETE", "/v1/stream/b", status=204)
        check()
        self.assertEqual(self.node.stop(), 0)
        self.api = Streams(self.node.start())
        check()


class Restores(BackupCase):
    def test_no_stream_id_returns_in_a_restored_cluster(self):
        api = self.cluster()
        api.append_many({"kept": ["a", "b"]})
        ids = [api.get(path("kept"))["stream_id"]]
        self.cairn("backup", self.target)
        for generation in range(3):
            api.append_many({"s": ["a", "b"]})
            self.assertEqual(resumed(self.node, path("kept", "/records"), f"0.{ids[0]}"), "b")
            for old in ids:
                self.assertEqual(resumed(self.node, path("s", "/records"), f"0.{old}"), 410)
            ids.append(api.get(path("s"))["stream_id"])
            self.assertLess(ids[-1], 1 << 53)
            if generation == 2:  # a backup passes the gap
                self.target = self.dir / "second"
                self.cairn("backup", self.target)
            self.node.kill()
            api = self.restored()
        self.assertEqual(resumed(self.node, path("s", "/records"), f"0.{ids[-1]}"), "b")


class CuttingProxy:
    """Closes its first connection in the middle of a long response, as a node does to a slow reader."""

    def __init__(self, address, before_cut):
        self.address, self.before_cut = address, before_cut
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.serve, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    @staticmethod
    def copy(source, sink, bytes_max=float("inf")):
        try:
            while bytes_max > 0 and (piece := source.recv(4096)):
                sink.sendall(piece)
                bytes_max -= len(piece)
        except OSError:
            pass  # the other side has left

    def serve(self):
        first = True
        while True:
            try:
                client = self.listener.accept()[0]
            except OSError:
                return
            with client, socket.create_connection(self.address) as node:
                threading.Thread(target=self.copy, args=(client, node), daemon=True).start()
                self.copy(node, client, 20_000 if first else float("inf"))
                if first:
                    self.before_cut()
                    client.shutdown(socket.SHUT_RDWR)
                first = False


class CommandLine(OneNode):
    def values(self, *words, server=None, code=0):
        done = cairn("-s", server or self.node.url, *words, "--stream", "s", "--format", "raw")
        self.assertEqual(done.returncode, code, done.stderr)
        return [int(line) for line in done.stdout.split()]

    def start(self, *words):
        return start_cairn(self, "-s", self.node.url, *words)

    def cursor(self):
        return self.api.get(path("s", "/cursors/w"))["offset"]

    def test_a_cursor_moves_by_the_number_of_lines(self):
        self.api.append_many({"s": range(100)})
        for count, expected in ((1, [0]), (0, []), (3, [1, 2, 3]), (1000, list(range(4, 100)))):
            self.assertEqual(self.values("tail", "--cursor", "w", "-n", str(count)), expected)
        self.assertEqual(self.cursor(), 100)
        self.assertEqual(self.values("tail", "--cursor", "other", "--from", "7", "-n", "2"), [7, 8])
        waiting = self.start("tail", "-f", "--stream", "s", "--cursor", "w", "-n", "2")
        self.api.append("s", 100)
        self.api.append_many({"s": range(101, 105)})
        self.assertEqual((waiting.stdout.read(), waiting.wait(30), self.cursor()), (b"100\n101\n", 0, 102))
        self.assertIn("pipe count as read", " ".join(cairn("tail", "--help").stdout.decode().split()))

    def test_a_closed_output_moves_no_cursor(self):
        self.api.append_many({"s": range(3)})
        done = cairn("-s", self.node.url, "tail", "--stream", "s", "--cursor", "w", preexec_fn=lambda: os.close(1))
        self.assertEqual(done.returncode, FAILED, done.stderr)
        self.assertEqual(self.values("tail", "--cursor", "w"), [0, 1, 2])

    def test_no_command_continues_in_a_stream_that_was_loaded_again(self):
        old = [f"{n:<50}" for n in range(21_000)]  # the command blocks within its first page
        for words in (("read",), ("tail", "-n", "21000"), ("tail", "--cursor", "w")):
            self.api.append_many({"s": old})
            reader = self.start(*words, "--stream", "s")
            printed = reader.stdout.readline()
            self.reload("s", ["new"] * 30_000)
            self.api.call("PUT", path("s", "/cursors/w"), {"offset": 0}, 200)
            printed = [json.loads(line) for line in (printed + reader.stdout.read()).splitlines()]
            self.assertTrue(printed == old[:len(printed)], words)
            self.assertEqual((reader.wait(30), self.cursor()), (FAILED, 0), words)
            self.api.call("DELETE", path("s"), status=204)

    def test_a_page_that_is_cut_continues_but_only_in_its_stream(self):
        values = list(range(3000))
        self.api.append_many({"s": values})
        for before_cut, code in ((lambda: None, 0), (lambda: self.reload("s", [7] * 3000), FAILED)):
            proxy = CuttingProxy(self.node.http_address, before_cut)
            self.addCleanup(proxy.close)
            printed = self.values("read", server=proxy.url, code=code)
            self.assertEqual(printed, values[:len(printed)] if code else values)

    def test_followers_survive_a_restart_of_the_only_node(self):
        self.node.keep_address()
        self.api.append("s", 0)
        readers = [self.start(*words) for words in (("tail", "-f", "--stream", "s"), ("read", "--all", "-f"),
                                                    ("tail", "-f", "--stream", "s", "--cursor", "w"))]
        self.assertEqual([one.stdout.readline() for one in readers], [b"0\n"] * 3)
        self.assertEqual(self.node.stop(), 0)
        Streams(self.node.start()).append("s", 1)
        self.assertEqual([one.stdout.readline() for one in readers], [b"1\n"] * 3)

    def test_a_follower_of_the_log_keeps_its_start_time(self):
        self.api.append("s", 0)
        future_ms = str(int(time.time() * 1000) + 3_600_000)
        reader = self.start("read", "--all", "-f", "--from-time", future_ms)
        witness = self.start("read", "--all", "-f")
        for n in range(10):
            self.assertEqual(witness.stdout.readline(), b"%d\n" % n)
            self.api.append("s", n + 1)
        reader.send_signal(signal.SIGINT)
        self.assertEqual(reader.stdout.read(), b"")


class Tokens(SecureCase):
    def test_a_follower_continues_with_a_new_token(self):
        self.certs.add_to_policy("p, reader, *, read")
        node = self.start()
        api, file = Streams(node), self.dir / "token"
        api.append("default", 0)
        lasting = self.certs.token("reader")
        file.write_text(self.certs.token("reader", "--expires", "5s"))
        reader = start_cairn(self, "-s", node.url.replace("http:", "https:"), "--ca", self.certs.dir / "ca.crt",
                             "--token-file", file, "tail", "-f")
        self.assertEqual(reader.stdout.readline(), b"0\n")
        expiring = bearer(file.read_text())
        file.write_text(lasting)
        with node.client(name=None) as witness:  # the node ends both in the same round
            self.assertEqual(witness.get(path("default", "/records?from=latest&wait_ms=20000"), expiring).status, 401)
        for n in (1, 2, 3):
            api.append("default", n)
            self.assertEqual(reader.stdout.readline(), b"%d\n" % n)


class RarePrefix(Case):
    def test_a_read_from_any_position_has_each_record_once(self):
        node = self.enterContext(Node(self.dir / "node", args=["--segment-bytes", "65536"])).start()
        api = Streams(node)
        streams = {f"t/{n}": [n] for n in range(20)} | {f"other/{n}": ["x" * 200] for n in range(400)}
        for _ in range(80):
            api.append_many(streams)
        expected = [record["position"] for record in api.log() if record["stream"].startswith("t/")]
        self.assertEqual(len(expected), 1600)
        for first in range(0, 1600, 157):
            with contextlib.closing(http.client.HTTPConnection(*node.http_address, timeout=60)) as link:
                link.request("GET", f"/v1/log/records?prefix=t/&limit=all&from={expected[first]}",
                             headers={"Accept": NDJSON})
                found = [json.loads(line)["position"] for line in itertools.islice(link.getresponse(), 1601)]
            self.assertTrue(found == expected[first:], f"{len(found)} records from position {expected[first]}")


if __name__ == "__main__":
    main()
