#!/usr/bin/env python3
"""History in MinIO and in a directory: reads, outages, new members, erasure, and wrong settings."""

import concurrent.futures
import json
import secrets
import shutil
import threading

from harness.buckets import Front
from harness.case import long
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.mounts import tmpfs
from harness.node import STEADY_LEADER, Node, cairn, have
from harness.streams import Streams, disk_bytes, path
from harness.uploads import PATIENCE_S, SMALL, MinioTarget, history_of, holds, wait_moved, wait_trouble


def fill(node):
    """Returns the position after the records."""
    api = Streams(node)
    for first in range(0, 3000, 30):
        api.append_many({f"orders/{i % 3}": [{"order": i + 3 * k, "note": secrets.token_hex(100)} for k in range(10)]
                         for i in range(first, first + 3)})
    return api.log()[-1]["position"] + 1


class InMinio(Case):
    def setUp(self):
        super().setUp()
        self.target = MinioTarget(self)
        self.front = self.enterContext(Front(self.target.minio))
        self.args = [*SMALL, "--history-target", self.target.name]
        self.env = {**self.target.env, "AWS_ENDPOINT_URL": self.front.url}

    def cluster(self, size, *more):
        args = [*self.args, *STEADY_LEADER, *more]
        return self.enterContext(Cluster(self.dir, size, args, environment=lambda _: self.env)).start()

    def test_every_kind_of_reader_gets_the_same_answers_and_a_new_member_copies_nothing(self):
        cluster = self.cluster(3)
        self.front.fault = lambda *_: (503, {}, b"")  # nothing moves before we have the answers
        api = Streams(cluster["n1"])
        end = fill(cluster["n1"])
        middle = api.get(path("orders/1", "/records?from=500&limit=1"))["records"][0]
        reads = [path("orders/1", f"/records?{query}&limit=50")
                 for query in ("from=0", "from=634", "from=-70", f"from_time={middle['timestamp']}")]
        answers, records = [api.get(target) for target in reads], api.log()
        self.front.fault = None
        wait_moved(cluster, end)
        for node in cluster:
            wait_until(lambda node=node: Streams(node).get("/v1/log")["bytes"] < 200_000, PATIENCE_S, "the space")

        new = cluster.make().start()
        cluster.wait_voters(["n1", "n2", "n3", "n4"])
        self.assertLess(new.wait_idle().metric('cairn_streams_copied_bytes_total{log="default"}'), 20_000)
        for node in cluster:
            self.assertEqual([Streams(node).get(target) for target in reads], answers)
            self.assertEqual(Streams(node).log(), records)
        self.assertTrue(any(actor["state"].startswith("in the bucket") for actor in api.get("/v1/actors")["actors"]))

        api.call("PUT", "/v1/subscriptions/all", {"prefix": "orders/"}, 201)
        leases = api.call("POST", "/v1/subscriptions/all/pull", {"leases": 3, "wait_ms": 20_000}, 200)["leases"]
        self.assertEqual(sorted(lease["records"][0]["value"]["order"] for lease in leases), [0, 1, 2])
        self.assertIn(b"in the bucket", cairn("-s", new.url, "doctor").stdout)

        for number in range(3):
            api.call("POST", path(f"orders/{number}", "/trim"), {"before_offset": 15 + 300 * number}, 200)
        cairn("-s", new.url, "backup", self.dir / "backup", check=True)
        with Node(self.dir / "restored").start() as restored:
            cairn("-s", restored.url, "restore", self.dir / "backup", check=True)
            self.assertEqual(Streams(restored).log_by_stream(), api.log_by_stream())

        self.assertEqual(cluster["n2"].stop(), 0)
        verify = ("verify", cluster["n2"].directory, "--history-target", self.target.name)
        cairn(*verify, env=self.env, check=True)
        # The trims may have replaced the oldest packs. With an empty bucket, it names those that are needed.
        (self.dir / "empty").mkdir()
        needed = cairn(*verify[:-1], self.dir / "empty").stdout.decode()
        lost = min(pack for pack in self.target.packs() if f"{pack}: missing" in needed)
        self.target.delete(lost)
        damaged = cairn(*verify, env=self.env)
        self.assertEqual(damaged.returncode, 1)
        self.assertIn(f"{lost}: missing".encode(), damaged.stdout)

    def test_while_the_bucket_fails_only_old_records_are_unavailable(self):
        node = self.cluster(1, "--history-cache-bytes", "0")["n1"]
        end = fill(node)
        values = Streams(node).values("orders/0")
        wait_moved([node], end)
        hang = threading.Event()
        self.addCleanup(hang.set)
        faults = {
            "down": lambda *_: (503, {}, b""),
            "forbidden": lambda *_: (403, {}, b"<Error><Code>AccessDenied</Code></Error>"),
            "lost": lambda *_: (404, {}, b"<Error><Code>NoSuchKey</Code></Error>"),
            "wrong bytes": lambda _, forward: (lambda status, fields, body: (status, fields, body[::-1]))(*forward()),
            "silent": lambda *_: hang.wait() and None,
        }
        for name, fault in faults.items():
            with self.subTest(name):
                self.front.fault = fault
                self.assertEqual(node.stop(), 0)  # also with requests that hang
                api = Streams(node.start())
                with concurrent.futures.ThreadPoolExecutor(8) as pool:
                    old = [pool.submit(Streams(node).call, "GET", target)
                           for target in (path("orders/0", "/records?from=0"), "/v1/log/records?from=0",
                                          "/v1/stream/orders/0?offset=-1&live=sse") * 2]
                    offset = api.append("orders/0", name)["offset"]
                    values.append(name)
                    self.assertEqual(api.values("orders/0", offset), [name])
                    api.get("/v1/streams")
                    self.assertEqual(api.call("GET", "/readyz").status, 200)
                    for answer in (one.result() for one in old):
                        self.assertEqual((answer.status, answer.headers.get("retry-after")), (503, "1"), answer)
                        self.assertIn("bucket", answer.json()["detail"])
        self.front.fault = faults["forbidden"]
        self.assertEqual(node.stop(), 0)
        said = cairn("-s", node.start().url, "--retry", "0", "read", "--stream", "orders/0").stderr
        self.assertIn(b"from the bucket", said)
        self.assertNotIn(b"one node", said)
        wait_trouble(node, "AccessDenied")
        self.assertIn(b"permissions to list", cairn("-s", node.url, "doctor").stdout)
        self.assertEqual(node.stop(), 0)
        self.front.fault = None
        self.assertEqual(Streams(node.start()).values("orders/0"), values)

    def test_a_read_does_not_get_the_answer_of_one_that_began_before_a_write(self):
        node = self.cluster(1)["n1"]
        end = fill(node)
        Streams(node).call("POST", path("orders/0", "/trim"), {"before_offset": 5}, 200)
        wait_moved([node], end)
        self.assertEqual(node.stop(), 0)
        api, asked, go_on = Streams(node.start()), threading.Event(), threading.Event()
        self.addCleanup(go_on.set)
        self.front.fault = lambda _, forward: (asked.set(), go_on.wait(), forward())[-1]

        def reads():
            return sum(int(actor["state"].split(" waiting")[0].split()[-1]) for actor in api.get("/v1/actors")["actors"]
                       if actor["state"].startswith("in the bucket"))
        target = path("orders/0", "?consistency=linearizable")
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            pool.submit(Streams(node).get, target)
            wait_until(lambda: asked.is_set() and reads() == 1, PATIENCE_S, "the first read")
            offset = api.append("orders/0", "new")["offset"]
            second = pool.submit(Streams(node).get, target)
            wait_until(lambda: second.done() or reads() == 2, PATIENCE_S, "the second read")
            go_on.set()
            self.assertEqual(second.result()["next_offset"], offset + 1)

    def test_a_wrong_key_shows_before_any_record_is_old(self):
        self.env["AWS_SECRET_ACCESS_KEY"] = "wrong"
        wait_trouble(self.cluster(1)["n1"], "SignatureDoesNotMatch")


class InDirectory(Case):
    def setUp(self):
        super().setUp()
        self.target = self.dir / "history"
        self.args = [*SMALL, "--history-target", str(self.target)]

    def places_with(self, text):
        found = set()
        for file in (one for one in self.dir.rglob("*") if one.is_file()):
            try:
                data = file.read_bytes()
            except FileNotFoundError:
                continue
            if holds(data, text):
                found.add(file.suffix)
        return found

    def test_a_deleted_stream_leaves_all_objects_and_caches(self):
        if not have("zstd"):
            self.skipTest("zstd is not installed")
        cluster = self.enterContext(Cluster(self.dir, 3, [*self.args, "--erase-within-ms", "4s"])).start()
        api, mark = Streams(cluster["n1"]), secrets.token_hex(16)
        api.append_many({"user": [mark * 10], "kept": ["stays"]})
        wait_moved(cluster, api.log()[-1]["position"] + 1)
        for node in cluster:
            self.assertEqual(node.stop(), 0)
            self.assertEqual(Streams(node.start()).values("user"), [mark * 10])
        self.assertLessEqual({".pack", ".cache"}, self.places_with(mark))

        api = Streams(cluster["n1"])
        api.call("DELETE", path("user"), status=204)
        end = api.get("/v1/log/records?from=latest&consistency=linearizable")["end_position"]
        wait_until(lambda: api.get("/v1/log")["erased_to"] >= end, PATIENCE_S,
                   lambda: json.dumps(api.get("/v1/log")) + cluster.said())
        self.assertEqual(self.places_with(mark), set())
        self.assertEqual(api.log_by_stream(), {"kept": ["stays"]})

    def test_an_existing_directory_moves_over_and_then_needs_the_target(self):
        node = self.enterContext(Node(self.dir / "n1", args=SMALL)).start()
        end = fill(node)
        records, before = Streams(node).log(), disk_bytes(node.wait_idle().directory)
        self.assertIsNone(history_of(node))
        self.assertEqual(node.stop(), 0)
        node.args = [*self.args, "--history-cache-bytes", "0"]
        wait_moved([node.start()], end)
        wait_until(lambda: disk_bytes(node.directory) < before / 2, PATIENCE_S, "the space")
        self.assertEqual(Streams(node).log(), records)

        self.assertEqual(node.stop(), 0)
        node.args = list(SMALL)
        api = Streams(node.spawn().wait_listening())
        wait_until(lambda: b"--history-target" in api.call("GET", "/readyz").body, PATIENCE_S, node.output)
        self.assertIn("--history-target", api.get(path("orders/0", "/records?from=0"), 503)["detail"])

    @long
    def test_a_node_holds_ten_times_its_disk(self):
        """With the default age and cache, so it is the lack of space that moves records and shrinks the cache."""
        disk_mb, record_bytes = 8, 64 * 1024
        disk = self.enterContext(tmpfs(self.dir / "disk", disk_mb))
        args = ("--segment-bytes", "256KiB", "--history-target", str(self.target))
        api = Streams(self.enterContext(Node(disk / "n1", args=args)).start())

        def store(value):
            answer = api.call("POST", path("big", "/records"), value)
            self.assertTrue(answer.status == 201 or answer.json()["code"] == "disk-full", answer)
            return answer.status == 201
        values = [secrets.token_hex(record_bytes // 2) for _ in range(10 * disk_mb * 2**20 // record_bytes)]
        for value in values:
            wait_until(lambda value=value: store(value), PATIENCE_S, lambda: str(api.get("/v1/log")))
        self.assertTrue(api.values("big") == values, "the records differ")
        wait_until(lambda: store("after the cache has filled"), PATIENCE_S, lambda: str(api.get("/v1/log")))

    def test_a_started_snapshot_leaves_the_packs_alone(self):
        self.check_snapshot("foreign catalog")

    @long
    def test_so_it_does_in_a_cluster_version_without_catalogs(self):
        self.check_snapshot("a copy of the cluster", "--max-cluster-version", "6")

    def check_snapshot(self, trouble, *more):
        node = self.enterContext(Node(self.dir / "n1", args=[*self.args, *more])).start()
        wait_moved([node], fill(node))
        self.assertEqual(node.stop(), 0)
        shutil.copytree(node.directory, self.dir / "snapshot")
        wait_moved([node], fill(node.start()))
        records = Streams(node).log()
        self.assertEqual(node.stop(), 0)

        node.directory.rename(self.dir / "original")
        (self.dir / "snapshot").rename(node.directory)
        objects = sorted(self.target.iterdir())
        wait_trouble(node.start(), trouble)
        self.assertEqual(node.stop(), 0)
        self.assertEqual(sorted(self.target.iterdir()), objects)

        shutil.rmtree(node.directory)
        (self.dir / "original").rename(node.directory)
        self.assertEqual(Streams(node.start()).log(), records)
        wait_moved([node], fill(node))

    def test_a_member_that_cannot_see_the_packs_keeps_its_records(self):
        cluster = self.enterContext(Cluster(self.dir, 3, [*self.args, *STEADY_LEADER]))
        cluster["n2"].args = [*SMALL, *STEADY_LEADER, "--history-target", str(self.dir / "not-shared")]
        end = fill(cluster.start()["n1"])
        wait_moved([cluster["n1"], cluster["n3"]], end)
        wait_trouble(cluster["n2"], "all nodes share")
        self.assertEqual(history_of(cluster["n2"])["local_from"], 0)
        self.assertEqual(Streams(cluster["n2"]).log(), Streams(cluster["n1"]).log())

    def test_nothing_moves_while_a_rollback_is_possible(self):
        node = self.enterContext(Node(self.dir / "n1", args=[*self.args, "--max-cluster-version", "5"])).start()
        Streams(node).append("s", 1)
        wait_trouble(node, "cluster version 6")
        self.assertFalse(self.target.exists())

    def test_settings_that_would_lose_records_are_refused(self):
        for more, text in (((self.target, "--retention-bytes", "1GiB"), "--retention-ms"),
                           ((self.target, "--backup-target", f"{self.target}/"), "its own path"),
                           ((self.target, "--history-after-ms", "7"), "at least 1s"),
                           (("bucket/path",), "s3://BUCKET"), (("bucket/a:b",), "s3://BUCKET"),
                           (("https://s3.example/bucket",), "s3://BUCKET"),
                           ((self.dir / "n1/old",), "outside --data-dir")):
            args = ("--history-target", *map(str, more))
            with self.subTest(more), Node(self.dir / "n1", args=args).spawn() as node:
                self.assertEqual(node.process.wait(PATIENCE_S), 2)
                self.assertIn(text, node.output())


if __name__ == "__main__":
    main()
