"""A Kafka client that sends what it is told, for requests that a real client never makes.

It knows one version of most calls. A layout lists fields as NAME:TYPE or NAME:TYPE=DEFAULT. Types are i8 to i64, str,
bytes, uuid, [TYPE] for an array of values, and {FIELDS} for an array of structs. Responses must match to the last byte.
"""

import enum
import io
import itertools
import re
import socket
import struct
from types import SimpleNamespace

from ..case import wait_until
from .batch import read_varint, records_of, varint

PATIENCE_S = 60
NO_ID = bytes(16)
EARLIEST, LATEST = -2, -1
INTEGER_BYTES = {"i8": 1, "i16": 2, "i32": 4, "i64": 8}


class Error(enum.IntEnum):
    NONE = 0
    OFFSET_OUT_OF_RANGE = 1
    CORRUPT_MESSAGE = 2
    UNKNOWN_TOPIC_OR_PARTITION = 3
    LEADER_NOT_AVAILABLE = 5
    NOT_LEADER_OR_FOLLOWER = 6
    REQUEST_TIMED_OUT = 7
    MESSAGE_TOO_LARGE = 10
    OFFSET_METADATA_TOO_LARGE = 12
    COORDINATOR_LOAD_IN_PROGRESS = 14
    COORDINATOR_NOT_AVAILABLE = 15
    NOT_COORDINATOR = 16
    INVALID_TOPIC = 17
    NOT_ENOUGH_REPLICAS = 19
    INVALID_REQUIRED_ACKS = 21
    ILLEGAL_GENERATION = 22
    INCONSISTENT_GROUP_PROTOCOL = 23
    INVALID_GROUP_ID = 24
    UNKNOWN_MEMBER_ID = 25
    INVALID_SESSION_TIMEOUT = 26
    REBALANCE_IN_PROGRESS = 27
    TOPIC_AUTHORIZATION_FAILED = 29
    GROUP_AUTHORIZATION_FAILED = 30
    UNSUPPORTED_SASL_MECHANISM = 33
    ILLEGAL_SASL_STATE = 34
    UNSUPPORTED_VERSION = 35
    TOPIC_ALREADY_EXISTS = 36
    INVALID_PARTITIONS = 37
    INVALID_CONFIG = 40
    INVALID_REQUEST = 42
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45
    INVALID_PRODUCER_EPOCH = 47
    INVALID_TXN_STATE = 48
    INVALID_PRODUCER_ID_MAPPING = 49
    INVALID_TRANSACTION_TIMEOUT = 50
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53
    OPERATION_NOT_ATTEMPTED = 55
    KAFKA_STORAGE_ERROR = 56
    SASL_AUTHENTICATION_FAILED = 58
    NON_EMPTY_GROUP = 68
    GROUP_ID_NOT_FOUND = 69
    UNSUPPORTED_COMPRESSION_TYPE = 76
    MEMBER_ID_REQUIRED = 79
    FENCED_INSTANCE_ID = 82
    INVALID_RECORD = 87
    UNSTABLE_OFFSET_COMMIT = 88
    PRODUCER_FENCED = 90
    UNKNOWN_TOPIC_ID = 100
    TRANSACTIONAL_ID_NOT_FOUND = 105


def parse(tokens):
    """Returns a list of (name, type, default). The type of an array is a tuple of its element's type."""
    fields = []
    for token in tokens:
        if token == "}":
            break
        name, kind, default = re.fullmatch(r"(\w+):([^=]+)(?:=(.+))?", token).groups()
        kind = (parse(tokens),) if kind == "{" else (kind[1:-1],) if kind[0] == "[" else kind
        empty = () if isinstance(kind, tuple) else {"str": "", "bytes": b"", "uuid": NO_ID}.get(kind, 0)
        fields.append((name, kind, empty if default is None else None if default == "null" else int(default)))
    return fields


class Api:
    def __init__(self, key, version, request, response, flexible=False):
        self.key, self.version, self.flexible = key, version, flexible
        self.request, self.response = (parse(iter(re.findall(r"\w+:\{|\}|[^\s}]+", layout)))
                                       for layout in (request, response))

    def encode(self, kind, value):
        if isinstance(kind, list):
            assert value.keys() <= {name for name, _, _ in kind}, value
            fields = (self.encode(inner, value.get(name, default)) for name, inner, default in kind)
            return b"".join(fields) + b"\0" * self.flexible
        if kind in ("i8", "i16", "i32", "i64"):
            return int(value).to_bytes(INTEGER_BYTES[kind], signed=True)
        if kind == "uuid":
            return value
        value = value.encode() if isinstance(value, str) else value
        size = -1 if value is None else len(value)
        head = varint(size + 1) if self.flexible else self.encode("i16" if kind == "str" else "i32", size)
        if isinstance(kind, tuple):
            return head + b"".join(self.encode(kind[0], element) for element in value or ())
        return head + (value or b"")

    def decode(self, kind, source):
        if isinstance(kind, list):
            value = SimpleNamespace(**{name: self.decode(inner, source) for name, inner, _ in kind})
            self.skip_tags(source)
            return value
        if kind in ("i8", "i16", "i32", "i64"):
            return int.from_bytes(take(source, INTEGER_BYTES[kind]), signed=True)
        if kind == "uuid":
            return take(source, 16)
        size = read_varint(source) - 1 if self.flexible else self.decode("i16" if kind == "str" else "i32", source)
        if size == -1:
            return None
        if isinstance(kind, tuple):
            return [self.decode(kind[0], source) for _ in range(size)]
        return take(source, size).decode() if kind == "str" else take(source, size)

    def skip_tags(self, source):
        for _ in range(read_varint(source) if self.flexible else 0):
            read_varint(source)
            take(source, read_varint(source))

    def body(self, **fields):
        return self.encode(self.request, fields)

    def frame(self, body, correlation=0):
        return sized(header(self.key, self.version, correlation) + b"\0" * self.flexible + body)


def take(source, size):
    data = source.read(size)
    assert len(data) == size, "the response is too short"
    return data


def header(key, version, correlation=0):
    return struct.pack(">hhih", key, version, correlation, 4) + b"wire"


def sized(data):
    return struct.pack(">i", len(data)) + data


def fetch_api(version, topic, flexible):
    return Api(1, version, f"""
        replica:i32=-1 max_wait_ms:i32 min_bytes:i32=1 max_bytes:i32=52428800 isolation:i8 session:i32 epoch:i32=-1
        topics:{{{topic} partitions:{{index:i32 leader_epoch:i32=-1 offset:i64 {"last_epoch:i32=-1" * flexible}
        log_start:i64=-1 max_bytes:i32=1048576}}}} forgotten:{{{topic} partitions:[i32]}} rack:str""", f"""
        throttle:i32 error:i16 session:i32 topics:{{{topic} partitions:{{index:i32 error:i16 high_watermark:i64
        last_stable:i64 log_start:i64 aborted:{{producer:i64 offset:i64}} replica:i32 records:bytes}}}}""", flexible)


PRODUCE = Api(0, 8, """
    transaction:str=null acks:i16=-1 timeout_ms:i32=30000 topics:{name:str partitions:{index:i32 records:bytes}}""", """
    topics:{name:str partitions:{index:i32 error:i16 offset:i64 append_time:i64 log_start:i64
    record_errors:{index:i32 message:str} message:str}} throttle:i32""")
PRODUCE_2 = Api(0, 2, "acks:i16=-1 timeout_ms:i32=30000 topics:{name:str partitions:{index:i32 records:bytes}}",
                "topics:{name:str partitions:{index:i32 error:i16 offset:i64 append_time:i64}} throttle:i32")
FETCH = fetch_api(11, "name:str", False)
FETCH_BY_ID = fetch_api(13, "id:uuid", True)
LIST_OFFSETS = Api(2, 5, """
    replica:i32=-1 isolation:i8 topics:{name:str partitions:{index:i32 leader_epoch:i32=-1 time:i64}}""", """
    throttle:i32 topics:{name:str partitions:{index:i32 error:i16 time:i64 offset:i64 leader_epoch:i32}}""")
METADATA = Api(3, 12, "topics:{id:uuid name:str=null} create:i8 operations:i8", """
    throttle:i32 brokers:{id:i32 host:str port:i32 rack:str} cluster:str controller:i32
    topics:{error:i16 name:str id:uuid internal:i8 partitions:{error:i16 index:i32 leader:i32 leader_epoch:i32
    replicas:[i32] in_sync:[i32] offline:[i32]} operations:i32}""", True)
OFFSET_COMMIT = Api(8, 7, """
    group:str generation:i32=-1 member:str instance:str=null
    topics:{name:str partitions:{index:i32 offset:i64 leader_epoch:i32=-1 text:str}}""", """
    throttle:i32 topics:{name:str partitions:{index:i32 error:i16}}""")
OFFSET_FETCH = Api(9, 5, "group:str topics:{name:str partitions:[i32]}", """
    throttle:i32 topics:{name:str partitions:{index:i32 offset:i64 leader_epoch:i32 text:str error:i16}} error:i16""")
FIND_COORDINATOR = Api(10, 2, "key:str kind:i8", "throttle:i32 error:i16 message:str id:i32 host:str port:i32")
JOIN_GROUP = Api(11, 5, """
    group:str session_ms:i32=120000 rebalance_ms:i32=120000 member:str instance:str=null kind:str
    protocols:{name:str metadata:bytes}""", """
    throttle:i32 error:i16 generation:i32 protocol:str leader:str member:str
    members:{id:str instance:str metadata:bytes}""")
HEARTBEAT = Api(12, 3, "group:str generation:i32 member:str instance:str=null", "throttle:i32 error:i16")
LEAVE_GROUP = Api(13, 3, "group:str members:{id:str instance:str=null}",
                  "throttle:i32 error:i16 members:{id:str instance:str error:i16}")
SYNC_GROUP = Api(14, 3, "group:str generation:i32 member:str instance:str=null assignments:{member:str data:bytes}",
                 "throttle:i32 error:i16 assignment:bytes")
SASL_HANDSHAKE_0, SASL_HANDSHAKE = (Api(17, n, "mechanism:str", "error:i16 mechanisms:[str]") for n in (0, 1))
API_VERSIONS = Api(18, 0, "", "error:i16 apis:{key:i16 lowest:i16 highest:i16}")
CREATE_TOPICS = Api(19, 4, """
    topics:{name:str partitions:i32=1 replicas:i16=-1 assignments:{index:i32 brokers:[i32]}
    settings:{name:str value:str}} timeout_ms:i32=30000 validate_only:i8""", """
    throttle:i32 topics:{name:str error:i16 message:str}""")
DELETE_TOPICS = Api(20, 3, "names:[str] timeout_ms:i32=30000", "throttle:i32 topics:{name:str error:i16}")
DELETE_RECORDS = Api(21, 1, "topics:{name:str partitions:{index:i32 offset:i64}} timeout_ms:i32=30000",
                     "throttle:i32 topics:{name:str partitions:{index:i32 lowest:i64 error:i16}}")
INIT_PRODUCER_ID = Api(22, 1, "transaction:str=null timeout_ms:i32=60000", "throttle:i32 error:i16 id:i64 epoch:i16")
SASL_AUTHENTICATE = Api(36, 1, "data:bytes", "error:i16 message:str data:bytes lifetime_ms:i64")
CREATE_PARTITIONS = Api(37, 1, """
    topics:{name:str count:i32 assignments:[i32]=null} timeout_ms:i32=30000 validate_only:i8""", """
    throttle:i32 topics:{name:str error:i16 message:str}""")
DELETE_GROUPS = Api(42, 1, "groups:[str]", "throttle:i32 groups:{name:str error:i16}")


def one(topic, partition=0, **fields):
    """The `topics` of a request about one partition."""
    return [{"name": topic, "partitions": [{"index": partition, **fields}]}]


def only(response):
    """The partition of a response about one."""
    (topic,) = response.topics
    (partition,) = topic.partitions
    return partition


class Closed(Exception):
    """The node has closed the connection."""


class Connection:
    def __init__(self, address, tls=None):
        self.socket = socket.create_connection(address, PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        self.correlations = itertools.count(1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def write(self, data):
        try:
            self.socket.sendall(data)
        except TimeoutError:
            raise
        except OSError:
            pass  # the next read reports it

    def read(self, size):
        data = bytearray()
        while len(data) < size:
            try:
                piece = self.socket.recv(min(size - len(data), 1 << 20))
            except TimeoutError:
                raise
            except OSError:
                piece = b""
            if not piece:
                raise Closed
            data += piece
        return bytes(data)

    def read_frame(self):
        return self.read(int.from_bytes(self.read(4)))

    def is_closed(self):
        """Waits for the end of the connection. False if a response comes instead."""
        try:
            self.read_frame()
        except Closed:
            return True
        return False

    def send(self, api, **fields):
        """Returns a function that reads the response. Call these in the order of the requests."""
        correlation = next(self.correlations)
        self.write(api.frame(api.body(**fields), correlation))
        return lambda: self.receive(api, correlation)

    def receive(self, api, correlation=0):
        source = io.BytesIO(self.read_frame())
        found = api.decode("i32", source)
        assert found == correlation, f"the response to request {found} came instead of {correlation}"
        api.skip_tags(source)
        response = api.decode(api.response, source)
        assert not source.read(), f"bytes follow {response}"
        return response

    def call(self, api, **fields):
        return self.send(api, **fields)()

    def introduce(self, software):
        """Names the client's library in an ApiVersions request."""
        self.send(Api(18, 3, "software:str release:str", "", True), software=software, release="1")
        self.read_frame()
        return self

    def log_in(self, token):
        """Returns the error."""
        self.call(SASL_HANDSHAKE, mechanism="PLAIN")
        return self.call(SASL_AUTHENTICATE, data=f"\0any\0{token}").error

    def create(self, topic, partitions=1, settings=None, **fields):
        settings = [{"name": name, "value": value} for name, value in (settings or {}).items()]
        topics = [{"name": topic, "partitions": partitions, "settings": settings}]
        return self.call(CREATE_TOPICS, topics=topics, **fields).topics[0].error

    def describe(self, topic, **fields):
        return self.call(METADATA, topics=[{"name": topic}], **fields).topics[0]

    def produce(self, topic, records, partition=0, **fields):
        """Returns (error, offset)."""
        answer = only(self.call(PRODUCE, topics=one(topic, partition, records=records), **fields))
        return answer.error, answer.offset

    def fetch(self, topic, offset=0, partition=0, **fields):
        return only(self.call(FETCH, topics=one(topic, partition, offset=offset), **fields))

    def offset_at(self, topic, time, partition=0):
        """Returns (error, offset)."""
        answer = only(self.call(LIST_OFFSETS, topics=one(topic, partition, time=time)))
        return answer.error, answer.offset

    def records(self, topic, partition=0):
        """All records of a partition that was never trimmed."""
        error, end = self.offset_at(topic, LATEST, partition)
        assert error == Error.NONE, error
        found = []
        while len(found) < end:
            answer = self.fetch(topic, len(found), partition, max_wait_ms=1000)
            assert answer.error == Error.NONE, answer
            found += records_of(answer.records)
        assert [record.offset for record in found] == list(range(end))
        return found

    def values(self, topic, partition=0):
        return [record.value for record in self.records(topic, partition)]

    def commit(self, topic, offset, partition=0, text="", **member):
        return only(self.call(OFFSET_COMMIT, topics=one(topic, partition, offset=offset, text=text), **member)).error

    def committed(self, group, topic, partition=0):
        """Returns (error, offset)."""
        response = self.call(OFFSET_FETCH, group=group, topics=[{"name": topic, "partitions": [partition]}])
        return (response.error, -1) if response.error else (only(response).error, only(response).offset)

    def wait_coordinating(self):
        wait_until(lambda: self.call(HEARTBEAT, group="none", member="none").error == Error.UNKNOWN_MEMBER_ID,
                   PATIENCE_S, "the node is the coordinator")
