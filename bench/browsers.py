#!/usr/bin/env python3
"""Measures live and idle Durable Streams readers, and the browser console's load time and effect on appends.

Takes about 80 s. Three nodes; all clients use the leader and share its machine. Needs scripts/setup --test.
"""

import argparse
import re
import resource
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

ROOT = Path(__file__).resolve().parents[1]
sys.dont_write_bytecode = True

from harness.cluster import Cluster

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--smoke", action="store_true", help="only check that it runs")
parser.add_argument("--only", choices=["idle", "live", "start", "appends"])
options = parser.parse_args()
IDLE, LIVE, RECORDS, ROUNDS, LENGTH = ((50, 10, 5, 1, ["-n640"]) if options.smoke else
                                       (10_000, 1000, 300, 8, ["-D1500ms", "--warm-up-time=200ms"]))
JSON = {"Content-Type": "application/json"}
SO_TIMESTAMPNS = 35

# Opens each URL from its input with an empty cache, and prints the time until the headline and nodes appear.
BROWSER = """
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { chromium } from "playwright-core";
const args = ["--disable-gpu", "--no-proxy-server"];
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args });
// Use tabs of one window: a new window keeps chromium busy for seconds.
const context = await browser.newContext();
const session = await context.newCDPSession(await context.newPage());
await pause(4000);
let page;
for await (const url of createInterface(process.stdin)) {
  await page?.close();
  page = url ? await context.newPage() : undefined;
  await session.send("Network.clearBrowserCache");
  await pause(300);
  await page?.addInitScript(() => (window.usable = new Promise(function look(done) {
    if (document.querySelector(".lead") && document.querySelector("td .stone"))
      setTimeout(() => done(performance.now()));
    else requestAnimationFrame(() => look(done));
  })));
  await page?.goto(url, { timeout: 120_000 });
  console.log(String(await page?.evaluate(() => usable) ?? 0));
}
await browser.close();
"""


def open_readers(stack, node, path, count):
    with node.client() as client:
        assert client.request("PUT", path, JSON).status == 201
    for _ in range(count):
        reader = stack.enter_context(socket.create_connection(node.http_address, 60))
        reader.sendall(f"GET {path}?offset=now&live=sse HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        assert reader.recv(4096).startswith(b"HTTP/1.1 200")
        yield reader


def idle(stack, node):
    before = node.rss_bytes()
    list(open_readers(stack, node, "/v1/stream/idle", IDLE))
    after = node.rss_bytes()
    print(f"{IDLE:,} idle readers: {after / 1e6:.0f} MB in all (aim: 100 MB), "
          f"{(after - before) / IDLE / 1e3:.1f} kB each")


def live(stack, node):
    """Uses the kernel's receive timestamps, to exclude the time that Python needs to read 1,000 sockets."""
    readers = list(open_readers(stack, node, "/v1/stream/live", LIVE))
    for reader in readers:
        reader.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
    writer, rounds = stack.enter_context(node.client()), []
    for _ in range(RECORDS):
        sent_ns, delays = time.time_ns(), []
        assert writer.request("POST", "/v1/stream/live", JSON, b'"%s"' % (b"x" * 98)).status == 204
        time.sleep(0.02)
        for reader in readers:
            data = b""
            while b"event: data" not in data:
                data, stamps, *_ = reader.recvmsg(4096, 64)
                assert data, "the node has closed an event stream"
            seconds, ns = struct.unpack("ll", stamps[0][2]) if stamps else (0, time.time_ns())
            delays.append((seconds * 10**9 + ns - sent_ns) / 1e6)
        rounds.append(delays)
    every = sorted(delay for delays in rounds for delay in delays)
    print(f"{LIVE:,} readers, from before the append to their sockets: p50 {median(every):.1f} ms, "
          f"p99 {every[len(every) * 99 // 100]:.1f} ms (aim: 10 ms); "
          f"first reader {median(map(min, rounds)):.1f} ms, last {median(map(max, rounds)):.1f} ms")


def start_browser(stack):
    """Returns a function that opens a URL (empty: closes the page) and returns its load time in milliseconds."""
    browser = stack.enter_context(subprocess.Popen(["node", "--input-type=module", "-e", BROWSER], cwd=ROOT / "net/ui",
                                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def show(url):
        print(url, file=browser.stdin, flush=True)
        return float(browser.stdout.readline())
    return show


def start(stack, node):
    show = start_browser(stack)
    times = [show(node.url + "/ui/") for _ in range(ROUNDS)]
    print(f"/ui/ usable with an empty cache: {median(times):.0f} ms "
          f"({min(times):.0f} to {max(times):.0f}; aim: 300 ms)")


def appends(stack, node):
    show, body = start_browser(stack), node.directory.with_name("body")
    body.write_bytes(b"x" * 100)

    def rate(url):
        show(url)
        time.sleep(0.3)  # lets the page draw its plots, or its process exit
        said = subprocess.run(["h2load", "--h1", "-c64", *LENGTH, "-d", body, "-H", "content-type: text/plain",
                               node.url + "/v1/streams/default/records"],
                              check=True, capture_output=True, text=True, timeout=120).stdout
        assert " 0 4xx, 0 5xx" in said, said
        return float(re.search(r"([\d.]+) req/s", said)[1])

    page = node.url + "/ui/"
    rounds = [{url: rate(url) for url in (("", page) if n % 2 else (page, ""))} for n in range(ROUNDS)]
    costs = [1 - one[page] / one[""] for one in rounds]
    print(f"the open console, with its browser, costs {median(costs):.1%} "
          f"({min(costs):.1%} to {max(costs):.1%}; aim: 3%) of {median(one[''] for one in rounds):,.0f} appends/s")


if not (ROOT / "net/ui/node_modules").exists() or not all(map(shutil.which, ("chromium", "h2load"))):
    print("run scripts/setup --test", file=sys.stderr)
    sys.exit(77)
resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
with ExitStack() as resources:
    folder = Path(resources.enter_context(tempfile.TemporaryDirectory()))
    flags = ("--max-connections", "12000", "--election-ms", "3000")
    cluster = resources.enter_context(Cluster(folder, 3, flags, prefill=None)).start()
    for part in (idle, start, live, appends):
        if options.only in (None, part.__name__):
            with ExitStack() as own:
                part(own, cluster.wait_leader())
