#!/usr/bin/env python3
"""What readers and operators see while a pack is lost, a proxy answers, or STS or the bucket is down."""

import re
import threading

from harness.buckets import Front, Minio
from harness.case import long
from harness.cluster_case import Case, main, wait_until
from harness.node import Node, cairn
from harness.streams import Streams, path

PATIENCE_S = 60
VALUES = [f"{number:1000}" for number in range(600)]


class Reads(Case):
    def start(self, target, env=None):
        """Returns once all records are only in the bucket."""
        args = ["--segment-bytes", "64KiB", "--history-after-ms", "1s", "--history-target", str(target)]
        self.node = self.enterContext(Node(self.dir / "n1", args=args, env=env)).start()
        self.api = Streams(self.node)
        for first in range(0, len(VALUES), 10):
            self.api.append_many({"orders": VALUES[first:first + 10]})
        end = self.api.log()[-1]["position"] + 1
        wait_until(lambda: self.history()["local_from"] >= end, PATIENCE_S, lambda: str(self.history()))

    def empty_cache(self):
        self.assertEqual(self.node.stop(), 0)
        self.api = Streams(self.node.start())

    def history(self):
        return self.api.get("/v1/log")["history"]

    def trouble(self, pattern):
        return wait_until(lambda: re.search(pattern, self.history()["trouble"] or ""), PATIENCE_S,
                          lambda: str(self.history()))

    def test_a_lost_pack_hides_only_the_offsets_that_the_advice_names(self):
        self.start(self.dir / "bucket")
        sorted((self.dir / "bucket").glob("*.pack"))[1].unlink()
        self.empty_cache()
        page = self.api.get(path("orders", "/records?from=earliest&limit=1000"))
        first, last = map(int, self.trouble(r"offsets (\d+) to (\d+) of orders").groups())
        self.assertEqual([record["value"] for record in page["records"]], VALUES[:first])
        self.assertEqual((page["next_offset"], page["end_offset"]), (first, len(VALUES)))
        for offset in (first, last):
            self.api.get(path("orders", f"/records?from={offset}"), 503)
        self.assertEqual(self.api.values("orders", last + 1), VALUES[last + 1:])
        self.assertEqual(len(self.api.get("/v1/log/records?from=0&limit=1000")["records"]), first)
        self.assertEqual(len(self.api.get("/v1/stream/orders?offset=-1")), first)

    def test_packs_of_the_wrong_size_are_noticed_without_a_read(self):
        bucket = self.dir / "bucket"
        self.start(bucket)
        self.assertEqual(self.node.stop(), 0)
        whole = {pack: pack.read_bytes() for pack in sorted(bucket.glob("*.pack"))[1:4]}
        for (pack, data), size in zip(whole.items(), (0, -2, None), strict=True):
            pack.write_bytes((data + b"x")[:size])
        self.api = Streams(self.node.start())
        wait_until(lambda: self.history()["missing"] == 3, PATIENCE_S, lambda: str(self.history()))
        self.trouble(f"{min(whole).name} is damaged: its size is 0 bytes.* of orders")
        doctor = cairn("-s", self.node.url, "doctor")
        self.assertNotEqual(doctor.returncode, 0)
        self.assertIn(b"missing 3 packs", doctor.stdout)
        for pack, data in whole.items():
            pack.write_bytes(data)
        self.empty_cache()
        wait_until(lambda: self.history()["missing"] == 0, PATIENCE_S, lambda: str(self.history()))
        self.assertEqual(self.api.values("orders"), VALUES)

    @long
    def test_a_catalog_of_the_wrong_size_is_written_again(self):
        bucket = self.dir / "bucket"
        self.start(bucket)
        self.node.wait_idle()
        catalog = max(bucket.glob("catalog-*"))
        catalog.write_bytes(b"")
        wait_until(lambda: max(bucket.glob("catalog-*")) > catalog, PATIENCE_S, "a new catalog")

    def start_with_sts(self):
        (self.dir / "minio").mkdir()
        minio = self.enterContext(Minio(self.dir / "minio", "us-east-1"))
        self.front, self.sts = self.enterContext(Front(minio)), self.enterContext(Front(minio))
        self.sts.fault = lambda *_: (200, {}, minio.temporary_key())
        (self.dir / "token").write_text("a.b.c")
        self.start(f"s3://{minio.bucket()}/history", {
            "HOME": str(self.dir), "AWS_ENDPOINT_URL": self.front.url, "AWS_ENDPOINT_URL_STS": self.sts.url,
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(self.dir / "token"), "AWS_ROLE_ARN": "arn:aws:iam::1:role/r"})

    def test_a_proxy_loses_nothing_a_key_outlasts_sts_and_silence_shows(self):
        self.start_with_sts()
        self.front.fault = lambda *_: (404, {}, b"<html>Not Found</html>")
        self.empty_cache()
        with self.subTest("a proxy's 404"):
            self.assertIn("proxy", self.api.get(path("orders", "/records?from=0"), 503)["detail"])
            self.assertNotIn("trim", self.trouble("404").string)

        with self.subTest("STS is down"):
            self.front.fault, self.sts.fault = None, lambda *_: (503, {}, b"")
            self.assertEqual(self.api.values("orders"), VALUES)

        with self.subTest("the bucket is silent"):
            hang = threading.Event()
            self.addCleanup(hang.set)
            self.front.fault = lambda *_: hang.wait() and None
            self.api.append("orders", "one more")
            self.trouble("has not served a request")
            self.assertGreater(self.history()["delay_ms"], 0)
            self.node.wait_metric('cairn_history_delay_seconds{log="default"}', lambda seconds: seconds > 0)


if __name__ == "__main__":
    main()
