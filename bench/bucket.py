#!/usr/bin/env python3
"""Measures history in a bucket: MinIO, behind a relay that adds 30 ms to each request.

The records are Debian's package index, as in compression.py. scripts/test fetches MinIO.
"""

import argparse
import contextlib
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from statistics import median

import compression
from compare import clusters, rounds
from harness.buckets import KEY, SECRET, Minio

DELAY_MS = 30
PARTS = ("space", "replay", "slow", "appends")


@contextlib.contextmanager
def distant_bucket(options: argparse.Namespace) -> Iterator[str]:
    """Yields the bucket's name. Nodes that start meanwhile inherit its address and key."""
    with contextlib.ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=clusters.data_parent(options))))
        try:
            minio = stack.enter_context(Minio(work, "us-east-1"))
        except unittest.SkipTest as missing:
            print(f"skipped: {missing}")
            sys.exit(77)
        command = [options.bin / "delay_relay", str(DELAY_MS // 2), str(minio.port)]
        relay = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        stack.callback(relay.kill)
        if relay.stdout is None or relay.stdout.readline() != b"ready\n":
            sys.exit("error: delay_relay did not start")
        for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
            del os.environ[name]
        os.environ.update(HOME=str(work), AWS_ENDPOINT_URL=f"http://{clusters.RELAY_HOST}:{minio.port}",
                          AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET)
        yield minio.bucket()


def uploading(bucket: str, age: str = "1s") -> list[str]:
    return ["--history-target", f"s3://{bucket}/{secrets.token_hex(4)}", "--history-after-ms", age,
            "--bucket-settle-ms", "0"]


def restart(node: clusters.Cairn) -> None:
    """Empties its cache."""
    node.stop()
    node.start()


def wait_moved(node: clusters.Cairn, end: int) -> None:
    compression.wait_for("uploads", lambda: bool(node.describe(0)["history"]["local_from"] >= end))


def space(options: argparse.Namespace, bucket: str, lines: list[bytes]) -> None:
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 1, uploading(bucket)) as node:
        end = compression.append_packages(node, [json.loads(line) for line in lines])
        wait_moved(node, end)
        stored = node.describe(0)["history"]["bytes"]
        rounds.show("bytes in the bucket for each byte of JSON", f"{stored / sum(map(len, lines)):.3f}")


def replay(options: argparse.Namespace, bucket: str, lines: list[bytes]) -> None:
    start = partial(clusters.running, options, clusters.Cairn, options.bin / "cairnd", 1)
    with start([]) as local, start(uploading(bucket)) as remote:
        for node in (local, remote):
            compression.append_backlog(options, node, lines)
        count = len(lines) * options.copies
        wait_moved(remote, count)

        def rate(node: clusters.Cairn, target: str) -> float:
            restart(node)
            return compression.read_rate(node, [target], count)
        for what, target in (("the log", "/v1/log/records?limit=all"),
                             ("a stream", "/v1/streams/old/records?limit=all")):
            rounds.compare({f"replay of {what} from local segments": partial(rate, local, target),
                            f"replay of {what} from the bucket": partial(rate, remote, target)}, options.rounds)
        status = Path(f"/proc/{remote.pids()[0]}/status").read_text()
        rounds.show("peak memory of that node", status.split("VmHWM:")[1].splitlines()[0].strip())
        join(options, remote)


def join(options: argparse.Namespace, old: clusters.Cairn) -> None:
    def seconds(cluster: clusters.Cairn) -> float:
        with cluster.make_member() as member:
            member.args = cluster.flags_of(1)
            began = time.monotonic()
            member.spawn()
            while [one["role"] for one in cluster.describe(0)["replicas"]] != ["voter", "voter"]:
                if time.monotonic() > began + 300:
                    raise clusters.Trouble("the new node did not become a voter")
                time.sleep(0.01)
            return time.monotonic() - began
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 1, []) as empty:
        rounds.show("until a new node is a voter", f"{seconds(old):.2f} s; without records {seconds(empty):.2f} s")


def slow(options: argparse.Namespace, bucket: str, _: list[bytes]) -> None:
    """Each pack has 256 KiB of 200 other streams, and one record of the slow one."""
    flags = [*uploading(bucket), "--segment-bytes", "256KiB"]
    with clusters.running(options, clusters.Cairn, options.bin / "cairnd", 1, flags) as node:
        for day in range(options.packs):
            others = [{"stream": f"other/{i}", "records": [{"value": secrets.token_hex(640)}]} for i in range(200)]
            appends = [{"stream": "slow", "records": [{"value": day}]}, *others]
            clusters.http_json(node.http[0], "POST", "/v1/append", {"appends": appends}, timeout_s=60)
        compression.wait_for("uploads", lambda: bool(node.describe(0)["history"]["packs"] >= options.packs * 3 // 4))
        wait_moved(node, 201 * options.packs)
        delays = []
        for _round in range(options.rounds):
            restart(node)
            rate = compression.read_rate(node, ["/v1/streams/slow/records?limit=all"], options.packs)
            delays.append(options.packs / rate * 1000 / DELAY_MS)
        rounds.show(f"{options.packs:,} records in {node.describe(0)['history']['packs']:,} packs, cold",
                    f"{median(delays):.0f} request delays ({min(delays):.0f} to {max(delays):.0f})")


def appends(options: argparse.Namespace, bucket: str, lines: list[bytes]) -> None:
    target = uploading(bucket)[:2]
    busy = [*target, "--history-after-ms", "1s", *compression.AT_ONCE]
    compression.appends(options, lines, "compressing and uploading", [*target, *compression.NEVER], busy)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    clusters.add_directory_options(parser)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rounds", type=int, default=3, help="interleaved rounds")
    parser.add_argument("--seconds", type=float, default=8, help="of each run of appends")
    parser.add_argument("--copies", type=int, default=12, help="of the index in the history")
    parser.add_argument("--packs", type=int, default=1000, help="for the slow stream")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    options = parser.parse_args()
    if options.smoke:
        options.rounds, options.copies, options.packs, options.only = 1, 1, 4, PARTS[:3]
    lines = compression.package_index(1000 if options.smoke else sys.maxsize)
    with distant_bucket(options) as bucket:
        for name, part in zip(PARTS, (space, replay, slow, appends), strict=True):
            if name in options.only:
                part(options, bucket, lines)


if __name__ == "__main__":
    main()
