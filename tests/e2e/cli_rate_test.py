#!/usr/bin/env python3
"""`cairn bench --rate` accounts for every request that was due, also while the node stands still."""

import http.server
import json
import signal
import subprocess
import threading
import time

from harness.case import Case, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment

USAGE, INTERRUPTED = 2, 130


class Rate(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(Node(self.dir / "n1")).start()
        self.bench = ["--server", self.node.url, "bench"]

    def stored(self):
        with self.node.client() as client:
            return client.get("/v1/streams/default").json().get("next_offset", 0)

    def test_it_sends_what_is_due_and_refuses_bad_rates(self):
        done = cairn(*self.bench, "--rate", 100, "-d", 0.2, "--warm-up", 0.1, "--batch", 3, "-o", "json")
        report = json.loads(done.stdout)
        rate = report["rate"]
        self.assertEqual((rate["asked_per_s"], rate["due_requests"], report["connections"]), (100, 20, 256))
        self.assertEqual(report["requests"] + rate["unanswered_requests"], 20, report)
        self.assertLessEqual(report["requests_per_s"], 100)
        self.assertEqual(done.returncode, 0 if rate["kept_up"] else 1, report)
        wait_until(lambda: self.stored() == (10 + 20) * 3, 60, "the warm-up and the rest are stored")
        self.assertRegex(cairn(*self.bench, "read", "--rate", 20, "-d", 0.1, "--warm-up", 0).stdout.decode(),
                         r"(?s)asked for/s +20\n.*p99\.9")
        for wrong in ("0", "-5", "fast", "1.5", "10000001", "1e99", "9" * 30):
            done = cairn(*self.bench, f"--rate={wrong}")
            self.assertEqual(done.returncode, USAGE, wrong)
            self.assertIn(b"from 1 to 10,000,000", done.stderr)

    def test_a_pause_of_the_node_counts_for_every_request_that_it_delays(self):
        per_s, began = 200, time.monotonic()
        command = [bin_dir() / "cairn", *self.bench, "--rate", str(per_s), "-c", "1", "-d", "600", "--warm-up", "0",
                   "-o", "json"]
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, env=clean_environment()))
        self.addCleanup(process.kill)
        wait_until(self.stored, 60, "the load has begun")
        self.node.pause()
        paused = time.monotonic()
        until = paused + min(max(0.4, paused - began), 5)
        wait_until(lambda: time.monotonic() > until, 60, "most of the run is a pause")
        pause_s = time.monotonic() - paused
        self.node.resume()
        process.send_signal(signal.SIGINT)
        report = json.loads(process.communicate(timeout=60)[0])
        self.assertEqual(process.returncode, INTERRUPTED)
        due = report["rate"]["due_requests"]
        self.assertGreaterEqual(due, int(pause_s * per_s))
        self.assertGreaterEqual(report["rate"]["queued_requests"], int(pause_s * per_s) - 2)
        # The Nth request that was due in the pause waited for the rest of it. A closed loop has one slow request.
        for name, slower in (("p90", 0.1), ("p99", 0.01), ("p999", 0.001), ("max", 0)):
            self.assertGreaterEqual(report["latency_ns"][name] / 1e9, pause_s - (due * slower + 2) / per_s, report)

    def test_a_rate_out_of_reach_is_reported_with_the_whole_backlog(self):
        done = cairn(*self.bench, "--rate", "10,000,000", "-c", 1, "-d", 0.1, "--warm-up", 0, "-o", "json")
        report = json.loads(done.stdout)
        self.assertEqual((done.returncode, report["rate"]["kept_up"]), (1, False), report)
        self.assertEqual(report["requests"] + report["rate"]["unanswered_requests"], 1_000_000)
        self.assertGreaterEqual(report["latency_ns"]["p50"], 1e9, "most waited until the run gave up")

    def test_a_proxy_may_close_connections_after_an_answer(self):
        node = self.node

        class Closing(http.server.BaseHTTPRequestHandler):  # HTTP/1.0: one request for each connection
            def do_GET(self):
                with node.client() as client:
                    body = client.get(self.path).body
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        cairn("--server", node.url, "append", input=b"1\n")
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Closing))
        proxy.handle_error = lambda *_: None  # the run ends in the middle of a request
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        self.addCleanup(proxy.shutdown)
        done = cairn("--server", f"127.0.0.1:{proxy.server_port}", "bench", "read", "-c", 1, "-d", 1, "--warm-up", 0)
        self.assertEqual(done.returncode, 0, done)
        self.assertNotIn(b"BROKEN", done.stdout)


if __name__ == "__main__":
    main()
