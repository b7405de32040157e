"""Runs `cairn` through a relay, so that a test can act between two of its requests."""

import socketserver
import subprocess
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler

from .case import bin_dir
from .node import clean_environment

LIMIT_S = 120


def run_relayed(node, words, step, program=None):
    """Returns the command's exit code and all that it prints.

    step(target, body) precedes each request to the node. It returns the body to send, None to kill the command, or
    an HTTPStatus to answer with in the node's place.
    """
    class Relay(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def relay(self):
            body = step(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            if body is None:
                process.kill()
                return
            if isinstance(body, HTTPStatus):
                self.send_error(body)
                return
            kept = {name: value for name, value in self.headers.items() if name not in ("Host", "Content-Length")}
            with node.client(LIMIT_S) as client:
                answer = client.request(self.command, self.path, kept, body or None)
            headers = {**answer.headers, "content-length": len(answer.body)}
            head = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if name != "transfer-encoding")
            self.wfile.write(f"HTTP/1.1 {answer.status} -\r\n{head}\r\n".encode() + answer.body)
        do_GET = do_POST = do_DELETE = relay

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
        command = [program or bin_dir() / "cairn", "-s", "http://%s:%d" % server.server_address, *words]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   text=True, env=clean_environment())
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            printed, _ = process.communicate(timeout=2 * LIMIT_S)
        finally:
            process.kill()
            server.shutdown()
    return process.returncode, printed


def before_step(wanted, action=None):
    """A `step` for run_relayed() that calls action() before a step of a copy, or else kills the command there.

    The steps are "open", "fill", "fill again", "compare" and "finish".
    """
    seen = []

    def step(target, body):
        name = None
        if target.split("?")[0] == "/v1/restore":  # a page begins with its version and its step
            name = {2: "open", 3: "fill again" if "fill" in seen else "fill", 4: "finish"}.get(body[1])
            if body[1] == 3 and len(body) < 20:  # without records, it only tests the cluster's version
                name = None
        elif target.startswith("/v1/backup/records") or ("fill" in seen and "&places=0-" in target):
            name = "compare"  # an import reads its copy by offsets, and the others by positions
        seen.append(name)
        if name == wanted and not action:
            return None
        if name == wanted and seen.count(name) == 1:
            action()
        return body
    return step
