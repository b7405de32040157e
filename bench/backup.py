#!/usr/bin/env python3
"""Measures backup and restore, and how much they slow down appends. Takes about a minute and 6 GB of disk.

By default the node, its load and the target share one machine and disk. Records have 1 kB, in 1,000 streams.
"""

import argparse
import shutil
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from harness.case import bin_dir
from harness.node import Node, cairn
from harness.streams import Streams, path

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--megabytes", type=int, default=500)
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--target", help="directory for the backups; /dev/shm stands in for another disk")
parser.add_argument("--smoke", action="store_true", help="only check that it runs")
OPTIONS = parser.parse_args()
MEGABYTES, ROUNDS, IDLE_S = (2, 1, 0.1) if OPTIONS.smoke else (OPTIONS.megabytes, OPTIONS.rounds, 1)


def main(stack):
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    targets = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=OPTIONS.target)))
    node = stack.enter_context(Node(folder / "node", prefill=None)).start()
    api, server, target = Streams(node), ["-s", node.ports["http"]], targets / "target"
    body = (b'"' + b"x" * 998 + b'"\n') * 100
    for i in range(MEGABYTES * 10):
        assert api.http.request("POST", path(f"data/{i % 1000}", "/records"),
                                {"Content-Type": "application/x-ndjson"}, body).status == 201

    def timed(work):
        """Returns the duration of `work`, and the rate of appends during it."""
        before, begun = api.get(path("default"))["next_offset"], time.monotonic()
        work()
        seconds = time.monotonic() - begun
        return seconds, (api.get(path("default"))["next_offset"] - before) / seconds

    def copy(command, rate):
        if command == "backup":
            shutil.rmtree(target, ignore_errors=True)
        names = ["--as", f"{time.monotonic_ns()}/"] if command == "restore" else []
        return timed(lambda: cairn(command, target, "--prefix", "data/", "--rate", rate, *names, *server, check=True))

    for command in ("backup", "restore"):
        print(f"{command}, no load: {MEGABYTES / copy(command, 0)[0]:.0f} MB/s", flush=True)
    load = stack.enter_context(subprocess.Popen([bin_dir() / "cairn", "bench", "--stream", "default", "-d", "3600",
                                                 *server], stdout=subprocess.DEVNULL))
    stack.callback(load.kill)
    time.sleep(IDLE_S)
    for command, rate in (("backup", "300MB"), ("backup", "100MB"), ("restore", "0")):
        runs = [(timed(lambda: time.sleep(IDLE_S))[1], *copy(command, rate)) for _ in range(ROUNDS)]
        alone, seconds, beside = map(median, zip(*runs))
        print(f"{command} --rate {rate}: {MEGABYTES / seconds:.0f} MB/s; {beside:,.0f} appends/s, "
              f"{beside / max(alone, 1):.0%} of {alone:,.0f}", flush=True)


with ExitStack() as resources:
    main(resources)
