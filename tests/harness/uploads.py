"""History in a bucket as an operator sees it: the objects in a target, and `history` in GET /v1/log."""

import secrets
import subprocess

from .buckets import KEY, SECRET, Minio, Seaweed
from .case import wait_until
from .streams import Streams

PATIENCE_S = 90
SMALL = ("--segment-bytes", "64KiB", "--history-after-ms", "1s")
HEALTHY = {"writes": True, "taking_over": False, "unknown": 0, "missing": 0, "trouble": None}  # on a leader


class Target:
    """A value for --history-target in `name`, and the variables that it needs in `env`."""

    def packs(self):
        return {name for name in self.names() if name.endswith(".pack")}

    def catalogs(self):
        return {name for name in self.names() if name.startswith("catalog-")}

    def add_unknown_pack(self):
        name = f"{1:010}-4{secrets.randbits(60):015x}.pack"
        self.put(name, b"no log names this")
        return name


class DirectoryTarget(Target):
    def __init__(self, folder):
        folder.mkdir()
        self.folder, self.name, self.env = folder, str(folder), {}

    def names(self):
        return {file.name for file in self.folder.iterdir() if file.suffix != ".tmp"}

    def get(self, name):
        return (self.folder / name).read_bytes()

    def put(self, name, data):
        (self.folder / name).write_bytes(data)

    def delete(self, name):
        (self.folder / name).unlink(missing_ok=True)


class StoreTarget(Target):
    """A new bucket in a server that ends with the test."""

    def __init__(self, case, server):
        self.server = case.enterContext(server)
        self.bucket = self.server.bucket()
        self.name = f"s3://{self.bucket}/history"
        self.env = {"HOME": str(case.dir), "AWS_ENDPOINT_URL": self.server.url, "AWS_ACCESS_KEY_ID": KEY,
                    "AWS_SECRET_ACCESS_KEY": SECRET}

    def names(self):
        return {key.removeprefix("history/") for key in self.server.keys(self.bucket) if key.startswith("history/")}

    def get(self, name):
        return self.server.call("GET", f"/{self.bucket}/history/{name}")

    def put(self, name, data):
        self.server.call("PUT", f"/{self.bucket}/history/{name}", body=data)

    def delete(self, name):
        self.server.call("DELETE", f"/{self.bucket}/history/{name}")


class MinioTarget(StoreTarget):
    def __init__(self, case):
        (case.dir / "minio").mkdir()
        self.minio = Minio(case.dir / "minio", "us-east-1")
        super().__init__(case, self.minio)


class SeaweedTarget(StoreTarget):
    def __init__(self, case):
        (case.dir / "seaweed").mkdir()
        super().__init__(case, Seaweed(case.dir / "seaweed"))


def holds(data, text):
    """Also searches all zstd frames in `data`, with the program zstd."""
    magic = b"\x28\xb5\x2f\xfd"
    frames = [subprocess.run(["zstd", "-dc"], input=magic + rest, capture_output=True, check=False).stdout
              for rest in data.split(magic)[1:]]
    return any(text.encode() in one for one in [data, *frames])


def store(node, values_by_stream):
    """Returns the position after the records."""
    receipt = Streams(node).append_many(values_by_stream)
    return receipt["appends"][0]["position"] + sum(map(len, values_by_stream.values()))


def history_of(node):
    return Streams(node).get("/v1/log")["history"]


def wait_history(node, **wanted):
    """Returns `history` once each of these fields has its value, or one that its function accepts."""
    def has_all():
        now = history_of(node)
        return all(one(now[name]) if callable(one) else now[name] == one for name, one in wanted.items()) and now
    return wait_until(has_all, PATIENCE_S, lambda: f"{wanted} in {history_of(node)}\n{node.output()}")


def wait_moved(nodes, end):
    """`end` is the position after a record. The log's own end may never move: internal entries cause no upload."""
    for node in nodes:
        wait_history(node, local_from=lambda position: position >= end)


def wait_trouble(node, text):
    return wait_history(node, trouble=lambda trouble: text in (trouble or ""))
