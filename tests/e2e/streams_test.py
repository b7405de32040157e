#!/usr/bin/env python3
"""Streams on one node: the whole API, retention, and a full disk."""

from harness.case import Case, main, wait_until
from harness.http import EventStream
from harness.mounts import tmpfs
from harness.node import Node
from harness.streams import Streams, path


class Api(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1"))
        self.restart()

    def restart(self, *args):
        self.node.kill()
        self.node.args = ["--segment-bytes", "1MiB", *args]
        self.node.start()
        self.api = Streams(self.node)

    def events(self, target, **options):
        return self.enterContext(EventStream(self.node.http_address, target, **options))

    def test_names_that_look_alike_are_different_streams(self):
        names = ["a/b", "a/B", "a+b", "a", "a/b/records", "x" * 512, "x" * 511]
        for name in names:
            location = self.api.append(name, name, None).headers["location"]
            self.assertEqual(self.api.get(location)["value"], name)
        self.restart()
        self.assertEqual(self.api.log_by_stream(), {name: [name] for name in names})
        for name in ("x" * 513, "a%2Fb", "a//b", "_a", "a/../b", "a/"):
            self.assertEqual(self.api.append(name, 1, 400)["outcome"], "rejected")
            self.api.append_many({name: [1]}, 400)

    def test_settings_defaults_and_limits(self):
        self.restart("--auto-create", "false")
        api = self.api
        api.append("chat/1", 1, 404)
        api.call("PUT", "/v1/defaults", {"prefix": "chat/", "settings": {"max_record_bytes": 5}}, 200)
        self.assertEqual([one["prefix"] for one in api.get("/v1/defaults")["defaults"]], ["chat/"])
        self.assertEqual(api.get("/v1/defaults?prefix=d")["defaults"], [])
        api.call("PUT", path("default"), api.get(path("default"))["settings"], 200)
        for status in (201, 200):
            settings = api.call("PUT", path("chat/1"), {"retention_records": 2}, status)["settings"]
            self.assertEqual((settings["retention_records"], settings["max_record_bytes"]), (2, 5))
        api.call("PUT", path("chat/1"), {"retention_records": 3}, 409)
        api.append("chat/1", "too long", 413)
        api.append_many({"default": [1], "chat/1": ["too long"]}, 413)
        api.call("PATCH", path("chat/1"), {"max_record_bytes": None}, 200)
        api.append_many({"chat/1": ["too long", 2, 3]})
        self.assertEqual(api.log_by_stream(), {"chat/1": [2, 3]})
        for bad in ({"retention": 1}, {"expire_ms": -1}, {"expire_ms": "1"}, {"retention_ms": 1 << 63}, []):
            api.call("PUT", path("other"), bad, 400)
        api.call("PATCH", path("other"), {}, 404)
        api.call("DELETE", path("default"), status=400)
        api.call("PUT", "/v1/limits", {"streams_max": 2}, 200)
        self.assertEqual(api.call("PUT", path("other"), status=409)["code"], "too-many-streams")

    def test_an_append_to_several_streams_is_atomic(self):
        self.api.append("guard", 0)
        body = {"appends": [{"stream": "a", "records": [{"value": 1}, {"value": 2}]},
                            {"stream": "guard", "expected_offset": 0, "records": []},
                            {"stream": "b", "records": [{"value": 3}]}]}
        missed = self.api.call("POST", "/v1/append", body, 412)
        self.assertEqual((missed["stream"], missed["next_offset"]), ("guard", 1))
        self.api.get(path("a"), 404)
        body["appends"][1]["expected_offset"] = 1
        first = self.api.call("POST", "/v1/append", body, 201, Idempotency_Key="k")
        self.assertEqual(self.api.call("POST", "/v1/append", body, 201, Idempotency_Key="k"), first)
        self.assertEqual([r["position"] for r in self.api.log("b")], [first["appends"][2]["position"]])
        for bad in ([], body["appends"] * 2, [{"stream": "a", "records": []}], [{"records": [{"value": 1}]}]):
            self.api.call("POST", "/v1/append", {"appends": bad}, 400)

    def test_lists_are_paged_and_grouped(self):
        self.api.append_many({name: [1] for name in ("p/a", "p/a/1", "p/a/2", "p/a0", "p/b/c/d", "p/c", "q")})
        for query, expected in (("", ["p/a", "p/a/1", "p/a/2", "p/a0", "p/b/c/d", "p/c"]),
                                ("&delimiter=/", ["p/a", "p/a/", "p/a0", "p/b/", "p/c"])):
            names, page = [], {"next": ""}
            while "next" in page:
                page = self.api.get(f"/v1/streams?prefix=p/&limit=1&after={page['next']}{query}")
                names += page.get("groups", []) + [stream["stream"] for stream in page["streams"]]
            self.assertEqual(names, expected)

    def test_trims_cursors_and_the_whole_log(self):
        api = self.api
        api.append_many({"s": range(5), "gone": [1]})
        api.call("PUT", path("s", "/cursors/c"), {"offset": 3}, 200)
        self.assertEqual(api.call("PUT", path("s", "/cursors/c"), {"offset": 4, "expected": 2}, 412)["offset"], 3)
        api.call("POST", path("s", "/trim"), {"before_offset": 6}, 400)
        self.assertEqual(api.call("POST", path("s", "/trim"), {"before_offset": 2}, 200)["lowest_offset"], 2)
        api.call("DELETE", path("gone"), status=204)
        self.assertEqual(api.get(path("s", "/records/1"), 410)["lowest_offset"], 2)
        self.assertEqual([api.values("s", start) for start in ("cursor:c", "-1", "-9")], [[3, 4], [4], [2, 3, 4]])
        for limit in (1, 100):
            self.assertEqual([r.get("event", r.get("offset")) for r in api.log(limit=limit)],
                             [2, 3, 4, "trimmed", "deleted"])
        api.call("DELETE", path("s", "/cursors/c"), status=204)
        self.assertEqual(api.get(path("s", "/cursors"))["cursors"], [])
        api.get(path("s", "/records?from=cursor:c"), 404)
        api.call("PUT", path("s", "/cursors/c"), {"offset": 4, "expected": 0}, 412)

    def test_an_empty_page_of_the_log_says_where_to_continue(self):
        self.api.append_many({"a": range(5)})
        page = self.api.call("GET", "/v1/log/records?prefix=b", Accept="application/x-ndjson")
        self.assertEqual((page.body, page.headers["cairn-next-position"]), (b"", "5"))

    def test_deleted_records_count_as_dead_before_a_checkpoint(self):
        self.api.append("big", "x" * 100_000)
        self.api.call("DELETE", path("big"), status=204)
        wait_until(lambda: self.api.get("/v1/log")["live_bytes"] < 10_000, 30, "live_bytes falls")

    def test_space_comes_back_from_batches_that_are_partly_trimmed(self):
        self.api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        values = [f"{n:1000}" for n in range(300)]
        for n in range(50):
            self.api.append_many({f"s{n}": values})
            self.api.call("POST", path(f"s{n}", "/trim"), {"before_offset": 298}, 200)
        wait_until(lambda: self.api.get("/v1/log")["bytes"] < 4 << 20, 60, "space comes back")
        self.restart()
        self.assertEqual(self.api.log_by_stream(), {f"s{n}": values[298:] for n in range(50)})
        self.assertEqual(self.api.get(path("s0", "/records/299"))["value"], values[299])

    def test_an_identity_ends_with_the_last_of_its_streams(self):
        producer = {"Cairn_Producer_Id": "p", "Cairn_Producer_Epoch": "0", "Cairn_Producer_Seq": "0"}
        for a, b, identity in (("a", "b", {"Idempotency_Key": "k"}), ("c", "d", producer)):
            self.api.append_many({a: [1], b: [1]}, **identity)
            for deleted, status_of_first in ((a, 404), (b, 200)):
                self.api.call("DELETE", path(deleted), status=204)
                self.api.append_many({a: [1], b: [1]}, **identity)
                self.api.get(path(a), status_of_first)
                self.assertEqual(self.api.values(b), [1])

    def test_no_reader_confuses_a_stream_with_its_successor(self):
        reader = self.events(path("s", "/records?create=wait"))
        everything = self.events("/v1/log/records?prefix=s").records()
        records = reader.records()
        self.api.append_many({"other": [0], "s": ["old"]})
        self.assertEqual((next(records)["value"], next(everything)["value"]), ("old", "old"))
        old_id = reader.last_id
        self.api.call("DELETE", path("s"), status=204)
        self.assertEqual((next(records)["status"], next(everything)["event"]), (410, "deleted"))
        self.assertEqual(self.api.append_many({"s": ["new", "newer"]})["appends"][0]["offset"], 0)
        self.assertEqual(self.events(path("s", "/records"), last_event_id=old_id).status, 410)
        self.assertEqual(next(self.events(path("s", "/records"), last_event_id=0).records())["value"], "newer")

    def test_records_and_streams_expire_on_an_idle_node(self):
        self.api.call("PUT", path("aging"), {"retention_ms": 300}, 201)
        self.api.append_many({"aging": [1, 2], "idle": [1], "kept": [1]})
        self.api.call("PATCH", path("idle"), {"expire_ms": 300}, 200)
        wait_until(lambda: self.api.log_by_stream() == {"kept": [1]}, 30, "expiry")
        self.restart()
        self.api.get(path("idle"), 404)
        self.assertEqual(self.api.get(path("aging", "/records?from=0"), 410)["lowest_offset"], 2)
        self.assertEqual(self.api.get(path("aging"))["bytes"], 0)


class FullDisk(Case):
    def test_deleting_works_on_a_full_disk_and_makes_room(self):
        with tmpfs(self.dir / "disk", 40), Node(self.dir / "disk" / "n1", args=["--segment-bytes", "1MiB"],
                                                log=self.dir / "n1.log") as node:
            node.start()
            api, kept = Streams(node), []
            for _ in range(2):
                for size in (100_000, 2000, 1):
                    while api.append_many({"junk": ["x" * size], "kept": [len(kept)]}, None).status == 201:
                        kept.append(len(kept))
                self.assertEqual(api.append("junk", "x" * 1000, 503)["code"], "disk-full")
                api.call("DELETE", path("junk"), status=204)
                wait_until(lambda: api.get("/v1/log")["bytes"] < 4 << 20, 60, node.output)
                wait_until(lambda: api.append("junk", "x" * 100_000, None).status == 201, 60, node.output)
            self.assertEqual(api.values("kept"), kept)

    def test_deletes_continue_when_they_have_filled_the_index_of_a_segment(self):
        with tmpfs(self.dir / "disk", 24), Node(self.dir / "disk" / "n1", args=["--segment-bytes", "256KiB"],
                                                log=self.dir / "n1.log").start() as node:
            api = Streams(node)
            for first in range(0, 1500, 500):
                api.append_many({f"s{n}": [1] for n in range(first, first + 500)})
            while api.append("big", "x" * 50_000, None).status == 201:
                pass
            for n in range(1500):
                api.call("DELETE", path(f"s{n}"), status=204)


if __name__ == "__main__":
    main()
