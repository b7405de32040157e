"""gRPC clients: grpcio with code that protoc generates when this is imported, and raw HTTP/2 for hostile input."""

import importlib
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

from .case import REPOSITORY, Case
from .node import Node, address_of

DEBIAN_PYTHON = "/usr/bin/python3"  # another Python does not see Debian's packages
if not os.path.samefile(sys.executable, DEBIAN_PYTHON):
    os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, "-B", *sys.argv])
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

import grpc
import hpack

GRPC_PROTO = Path("/usr/share/grpc-proto")
if not GRPC_PROTO.exists():  # Debian 13 has no such package
    GRPC_PROTO = Path(subprocess.check_output([REPOSITORY / "scripts/setup", "--print-grpc"], text=True).strip())


def generate(root, *names):
    """Returns the message and stub modules of the first NAME.proto. The other names are its imports."""
    with tempfile.TemporaryDirectory() as out:
        subprocess.run(["protoc", f"-I{root}", f"--python_out={out}", f"--grpc_out={out}",
                        f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}",
                        *(f"{name}.proto" for name in names)], check=True)
        sys.path.insert(0, out)
        modules = [importlib.import_module(names[0].replace("/", ".") + end) for end in ("_pb2", "_pb2_grpc")]
        sys.path.remove(out)
        return modules


log, log_stubs = generate(REPOSITORY / "tests/data", "proglog")
api, api_stubs = generate(REPOSITORY, "proto/cairn/v1/api", "proto/cairn/v1/record")
consumers, consumers_stubs = generate(REPOSITORY, "proto/cairn/v1/consumers_api", "proto/cairn/v1/subscription")
rpc_status, _ = generate(REPOSITORY / "tests/data", "rpc_status")
health, health_stubs = generate(GRPC_PROTO / "grpc/health/v1", "health")
reflection, _ = generate(GRPC_PROTO / "grpc/reflection/v1", "reflection")


def produced(value):
    return log.ProduceRequest(record=log.Record(value=value))


class Client:
    def __init__(self, node, credentials=None):
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        self.channel = (grpc.secure_channel(node.ports["grpc"], credentials, options) if credentials
                        else grpc.insecure_channel(node.ports["grpc"], options))
        self.log = log_stubs.LogStub(self.channel)
        self.cairn = api_stubs.CairnStub(self.channel)
        self.consumers = consumers_stubs.ConsumersStub(self.channel)
        self.health = health_stubs.HealthStub(self.channel)

    def append(self, *records, metadata=None, timeout=30, **fields):
        records = [{"value": one} if isinstance(one, bytes) else one for one in records]
        return self.cairn.Append(api.AppendRequest(records=records, **fields), timeout, metadata)

    def read(self, metadata=None, **fields):
        return self.cairn.Read(api.ReadRequest(**fields), 30, metadata)


class RpcCase(Case):
    def start(self, *args):
        self.node = self.enterContext(Node(self.dir / "n1", args=args)).start()
        return self.connect(self.node)

    def connect(self, node, credentials=None):
        client = Client(node, credentials)
        self.addCleanup(client.channel.close)
        return client

    def refused(self, code, call, *arguments, **options):
        """The call must fail with this status. Returns the error's metadata, with `code` and `detail`."""
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **options)
        self.assertEqual(caught.exception.code().name, code, caught.exception.details())
        details = dict(caught.exception.trailing_metadata()).get("grpc-status-details-bin")
        if details is None:
            return {}
        message, info = rpc_status.LocalizedMessage(), rpc_status.ErrorInfo()
        first, second = rpc_status.Status.FromString(details).details
        self.assertTrue(first.Unpack(message) and second.Unpack(info))
        return {"code": info.reason, "detail": message.message, **info.metadata}


DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags=0, stream=0, payload=b""):
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def prefixed(message):
    return struct.pack(">BI", 0, len(message)) + message


def header_block(path, *extra):
    """Independent of earlier blocks, so that it can be repeated."""
    return hpack.Encoder().encode([(":method", "POST"), (":scheme", "http"), (":path", path), (":authority", "x"),
                                   ("content-type", "application/grpc"), ("te", "trailers"), *extra], huffman=False)


def request(stream, block, body, flags=END_STREAM):
    return frame(HEADERS, END_HEADERS, stream, block) + frame(DATA, flags, stream, body)


class Raw:
    """A raw HTTP/2 connection that sends only the given frames."""

    def __init__(self, node, window=65535, tls=None):
        self.socket = socket.create_connection(address_of(node.ports, "grpc"), 30)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="localhost")
        self.input = self.socket.makefile("rb")
        self.decoder = hpack.Decoder()
        self.send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, payload=struct.pack(">HI", 4, window)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, data):
        try:
            self.socket.sendall(data)
        except ConnectionError:
            pass  # frames() shows why

    def frames(self):
        """(kind, stream, payload) until the node closes. The payload of HEADERS is a dict."""
        try:
            while head := self.input.read(9):
                size, kind, _, stream = struct.unpack(">IBBI", b"\0" + head)
                payload = self.input.read(size)
                yield kind, stream, dict(self.decoder.decode(payload)) if kind == HEADERS else payload
        except ConnectionError:
            pass

    def next(self, wanted):
        return next((payload for kind, _, payload in self.frames() if kind == wanted), None)

    def status(self):
        return next(int(fields["grpc-status"]) for kind, _, fields in self.frames()
                    if kind == HEADERS and "grpc-status" in fields)
