#!/usr/bin/env python3
"""Loads a cluster over gRPC for a few seconds, with h2load (Debian: nghttp2-client).

usage: grpc_load.py [--smoke] [FLAG OF CAIRND...]

Starts three nodes and calls the leader. Rates count the records that the stream has gained.
"""

import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness.cluster import STREAM, Cluster
from harness.rpc import DATA, WINDOW_UPDATE, Raw, frame, header_block, prefixed, produced, request


def write(node, method, value_bytes, messages, calls):
    with tempfile.NamedTemporaryFile() as body:
        body.write(prefixed(produced(bytes(value_bytes)).SerializeToString()) * messages)
        body.flush()
        before, start = node.ask(STREAM)["next_offset"], time.monotonic()
        subprocess.run(["h2load", "-c64", f"-n{calls}", "-d", body.name, "-H", "content-type: application/grpc",
                        f"http://{node.grpc}/log.v1.Log/{method}"], check=True, capture_output=True)
    seconds, stored = time.monotonic() - start, node.ask(STREAM)["next_offset"] - before
    print(f"{method}, {value_bytes} B, 64 connections: {stored / seconds:,.0f}/s, {stored} of {messages * calls}")
    assert stored > 0, "all calls failed"


def read(node, count):
    message_bytes_max = 115  # with a value of 100 B
    with Raw(node, window=2**30) as raw:
        start, left = time.monotonic(), count * message_bytes_max
        raw.send(frame(WINDOW_UPDATE, payload=(2**30).to_bytes(4)) +
                 request(1, header_block("/log.v1.Log/ConsumeStream"), prefixed(b"")))
        while left > 0:
            left -= len(raw.next(DATA))
    print(f"ConsumeStream, 100 B: {count / (time.monotonic() - start):,.0f}/s")


if {"-h", "--help"} & set(sys.argv):
    print(__doc__, end="")
    sys.exit()
flags = [word for word in sys.argv[1:] if word != "--smoke"]
scale = 2 if "--smoke" in sys.argv else 1000
with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), 3, flags, prefill=None) as cluster:
    leader = cluster.start().wait_leader()
    write(leader, "ProduceStream", 100, 16 * scale, 64)
    read(leader, 900 * scale)
    write(leader, "ProduceStream", 256, 16 * scale, 64)
    write(leader, "Produce", 100, 1, 50 * scale)
