"""The API of streams, as the tests use it."""

import json
from urllib.parse import quote

from .case import wait_until


def path(stream, rest=""):
    return f"/v1/streams/{quote(stream, safe='')}{rest}"


class Streams:
    """One connection to one node."""

    def __init__(self, node, timeout_s=30):
        self.http = node.client(timeout_s)

    def __del__(self):
        self.http.close()

    def call(self, method, target, body=None, status=None, **headers):
        """With `status`: checks it and returns the JSON. Otherwise returns the response."""
        headers = {"Content-Type": "application/json", **{name.replace("_", "-"): v for name, v in headers.items()}}
        response = self.http.request(method, target, headers, None if body is None else json.dumps(body).encode())
        if status is None:
            return response
        assert response.status == status, f"{method} {target}: expected {status}, got {response}"
        return response.json() if response.body else None

    def get(self, target, status=200, **headers):
        return self.call("GET", target, status=status, **headers)

    def append(self, stream, value, status=201, **headers):
        return self.call("POST", path(stream, "/records"), value, status, **headers)

    def append_many(self, values_by_stream, status=201, **headers):
        appends = [{"stream": stream, "records": [{"value": value} for value in values]}
                   for stream, values in values_by_stream.items()]
        return self.call("POST", "/v1/append", {"appends": appends}, status, **headers)

    def wait_for_quotas(self):
        """Waits until the node has measured its quotas. After a start, it refuses no append until then."""
        target = "/v1/quotas?consistency=linearizable"
        wait_until(lambda: all(one["bytes"] is not None for one in self.get(target)["quotas"]), 60,
                   "a measurement of the quotas")

    def pages(self, target, unit, start):
        while True:
            page = self.get(f"{target}&consistency=linearizable&from={start}")
            yield from page["records"]
            start = page[f"next_{unit}"]
            if start >= page[f"end_{unit}"]:
                return

    def values(self, stream, start="earliest"):
        return [record["value"] for record in self.pages(path(stream, "/records?limit=10000"), "offset", start)]

    def log(self, prefix="", limit=10000):
        return list(self.pages(f"/v1/log/records?limit={limit}&prefix={quote(prefix)}", "position", 0))

    def log_by_stream(self, prefix=""):
        found = {}
        for record in self.log(prefix):
            if "event" not in record:
                found.setdefault(record["stream"], []).append(record["value"])
        return found


def disk_bytes(directory):
    total = 0
    for file in directory.rglob("*"):
        try:
            total += file.stat().st_blocks * 512
        except FileNotFoundError:
            pass  # just cleaned
    return total
