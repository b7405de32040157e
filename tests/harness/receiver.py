"""A receiver of webhooks on loopback."""

import base64
import hmac
import http.server
import json
import threading
import time

from .case import wait_until

PATIENCE_S = 60


class Delivery(http.server.BaseHTTPRequestHandler):
    """One connection. The receiver keeps a Request for each POST."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        request = Request(self)
        self.server.requests.append(request)
        answer = self.server.answer(request)
        if answer is None:
            self.close_connection = True
            return
        status, headers = answer if isinstance(answer, tuple) else (answer, {})
        self.send_response(status)
        for name, value in {"Content-Length": 0, **headers}.items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_):
        pass


class Request:
    def __init__(self, connection):
        self.out, self.path, self.port = connection.wfile, connection.path, connection.client_address[1]
        self.connection = connection.connection
        self.headers = {name.lower(): value for name, value in connection.headers.items()}
        self.body = connection.rfile.read(int(self.headers["content-length"]))
        self.json = json.loads(self.body)
        self.id = self.headers["webhook-id"]
        self.time = time.monotonic()

    def signature(self, secret):
        content = f"{self.id}.{self.headers['webhook-timestamp']}.".encode() + self.body
        key = base64.b64decode(secret.removeprefix("whsec_"))
        return "v1," + base64.b64encode(hmac.digest(key, content, "sha256")).decode()

    def hang(self):
        """Returns when the node has closed the connection."""
        self.connection.recv(1)


class Receiver(http.server.ThreadingHTTPServer):
    """`answer(request)` returns a status, (status, headers), or None to close the connection.

    It owns its port at once, but refuses connections until start().
    """

    request_queue_size = 1024

    def __init__(self, answer=lambda _: 204, context=None):
        super().__init__(("127.0.0.1", 0), Delivery, bind_and_activate=False)
        self.server_bind()
        self.answer, self.context, self.requests, self.started = answer, context, [], False
        self.host = f"127.0.0.1:{self.server_port}"
        self.url = f"{'https' if context else 'http'}://{self.host}/hook"

    def start(self):
        self.server_activate()
        self.started = True
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        if self.started:
            self.shutdown()
        self.server_close()

    def finish_request(self, request, client_address):
        with self.context.wrap_socket(request, server_side=True) if self.context else request as connection:
            super().finish_request(connection, client_address)

    def handle_error(self, request, client_address):
        """Nodes close connections, refuse handshakes and are killed."""

    def wait(self, count):
        wait_until(lambda: len(self.requests) >= count, PATIENCE_S, lambda: f"{count} requests: {self.seen()}")
        return self.requests[:count]

    def seen(self):
        return [(one.json["stream"], one.json["offset"], one.json["attempt"]) for one in self.requests]


def in_turn(*answers):
    """Gives these answers, or calls them, and then 204."""
    left = list(answers)

    def answer(request):
        one = left.pop(0) if left else 204
        return one(request) if callable(one) else one
    return answer


def wait_subscription(api, name, condition):
    """Returns the subscription's description once it meets the condition."""
    def get():
        return api.get(f"/v1/subscriptions/{name}")
    return wait_until(lambda: condition(about := get()) and about, PATIENCE_S, get)
