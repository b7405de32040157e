"""A proxy that notes each request of a Python client, and changes what a test wants."""

from python_support import Background, NodeCase, within_limit

import asyncio
from collections import Counter
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import cairn


@dataclass
class Reply:
    status: int
    headers: dict
    content: bytes = b"<html>"


class Forward(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        super().setup()
        self.server.connections.append(self)

    def forward(self):
        names = ("Content-Type", "Idempotency-Key", "Cairn-Retry-Conflicts")
        with self.server.node.client() as http:
            answer = http.request(self.command, self.path,
                                  {name: self.headers[name] for name in names if name in self.headers}, self.body)
        ours = {name: value for name, value in answer.headers.items() if name.lower().startswith("cairn-")}
        return Reply(answer.status, ours, answer.body)

    def do_POST(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append((self.path, self.body, self.headers["Authorization"]))
        reply = self.server.answer(self)
        self.send_response_only(reply.status)
        for name, value in {**reply.headers, "Content-Length": len(reply.content)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.content)

    do_GET = do_PUT = do_POST


class Proxy(ThreadingHTTPServer):
    """Replace `interfere` to answer with a status, or `answer` to do anything."""

    request_queue_size = 500
    block_on_close = False

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Forward)
        self.node, self.seen, self.connections = node, [], []
        self.url = f"http://127.0.0.1:{self.server_port}"

    def interfere(self, path, body):
        return None

    def answer(self, request):
        """A request that gets a 5xx has reached the node."""
        status = self.interfere(request.path, request.body)
        reply = request.forward() if not status or status >= 500 else None
        return Reply(status, {}) if status else reply

    def handle_error(self, *_):
        """A client may close its connection at any time."""


class ProxyCase(NodeCase):
    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(Proxy(self.node))
        Background(self.proxy.serve_forever, 0.01)
        self.addCleanup(self.proxy.shutdown)

    def use(self, function, **options):
        """Runs it with an AsyncClient behind the proxy."""
        async def run():
            async with cairn.AsyncClient(self.proxy.url, **options) as client:
                return await function(client)
        self.proxy.seen.clear()
        return within_limit(asyncio.run, run())

    def paths(self):
        return Counter(path.rpartition("/")[2] for path, *_ in self.proxy.seen)

    def fail_with(self, status):
        """Nothing reaches the node until `recover`."""
        self.proxy.answer = lambda _: Reply(status, {})

    def recover(self):
        del self.proxy.answer


def together(calls):
    return asyncio.gather(*calls, return_exceptions=True)
