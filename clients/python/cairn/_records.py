"""Records on their way to a node and back."""

from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, NamedTuple

from ._json import decode, encode, given, rfc3339

Headers = Mapping[str, str | datetime]  #: a datetime is stored as RFC 3339, as `due_header` needs it

PART_BYTES = len('{"stream":"","records":[]},')


@dataclass(frozen=True, slots=True)
class Message:
    """A value with a key or headers, for a batch."""

    value: object
    key: str | None = None
    headers: Headers | None = None


@dataclass(frozen=True, slots=True)
class Tombstone:
    """Append it in place of a value to delete `key` from a compacted stream."""

    key: str


def fields_of(value: object, key: str | None, headers: Headers | None) -> dict[str, Any]:
    if isinstance(value, Message):
        return fields_of(value.value, value.key if key is None else key, headers or value.headers)
    fields: dict[str, object] = {} if key is None else {"key": key}
    if headers:
        fields["headers"] = {name: rfc3339(one) if isinstance(one, datetime) else one
                             for name, one in dict(headers).items()}
    if isinstance(value, Tombstone):
        fields.update(key=value.key, tombstone=True)
    elif isinstance(value, (bytes, bytearray, memoryview)):
        fields["value_base64"] = b64encode(value).decode()
    else:
        fields["value"] = value
    return fields


def checked_name(stream: object) -> str:
    if not isinstance(stream, str):
        raise TypeError(f"the first argument is the stream's name, a string, not {type(stream).__name__}")
    return stream


class Append:
    """One stream's part of an atomic append. Each value, or `Message`, becomes a record.

    Without values, it only checks its conditions. The values are encoded at once. Two are equal if they have the same
    stream, conditions and records.
    """

    def __init__(self, stream: str, *values: object, expected_offset: int | None = None,
                 expected_stream_id: int | None = None) -> None:
        self.stream = checked_name(stream)
        self.expected_offset = expected_offset
        self.expected_stream_id = expected_stream_id
        self.encoded = [encode(fields_of(value, None, None)) for value in values]

    @property
    def is_conditional(self) -> bool:
        return self.expected_offset is not None or self.expected_stream_id is not None

    @property
    def values(self) -> list[Any]:
        """As a reader gets them."""
        return [_value_of(decode(record)) for record in self.encoded]

    def _parts(self) -> tuple[str, list[Any], dict[str, object]]:
        conditions = given(expected_offset=self.expected_offset, expected_stream_id=self.expected_stream_id)
        return self.stream, list(map(decode, self.encoded)), conditions

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Append):
            return NotImplemented
        return self._parts() == other._parts()

    def __hash__(self) -> int:
        return hash(self.stream)

    def __repr__(self) -> str:
        stream, records, conditions = self._parts()
        shown = (Tombstone(one["key"]) if "tombstone" in one else _value_of(one) if len(one) == 1
                 else Message(_value_of(one), one.get("key"), one.get("headers")) for one in records)
        words = [*map(repr, (stream, *shown)), *(f"{name}={value}" for name, value in conditions.items())]
        return f"Append({', '.join(words)})"


def _encode_append(one: Append) -> bytes:
    conditions = b""
    if one.is_conditional:
        fields = given(expected_offset=one.expected_offset, expected_stream_id=one.expected_stream_id)
        conditions = encode(fields)[1:-1] + b","
    return b'{"stream":%b,%b"records":[%b]}' % (encode(one.stream), conditions, b",".join(one.encoded))


def encoded_size(one: Append) -> int:
    """In a request, without conditions."""
    return len(one.stream) + PART_BYTES + sum(map(len, one.encoded)) + len(one.encoded)


def encode_appends(appends: Iterable[Append]) -> bytes:
    return b"[%b]" % b",".join(map(_encode_append, appends))


@dataclass(frozen=True, slots=True)
class Receipt:
    """`count` records are stored from `offset` on. `position` is the first one's place in the log."""

    stream: str
    offset: int
    count: int
    timestamp: datetime
    position: int
    stream_id: int = 0  #: 0: the stream does not exist, or an older node does not say

    @property
    def next_offset(self) -> int:
        return self.offset + self.count


def receipt_of(fields: dict[str, Any]) -> Receipt:
    return Receipt(fields["stream"], fields["offset"], fields["count"], datetime.fromisoformat(fields["timestamp"]),
                   fields["position"], fields.get("stream_id", 0))


@dataclass(frozen=True, slots=True)
class _Content:
    stream: str
    offset: int
    timestamp: datetime
    value: Any  #: bytes, str or decoded JSON
    key: str | bytes | None  #: bytes only if it is not UTF-8, and likewise the headers
    headers: dict[str, str | bytes]
    tombstone: bool = field(default=False, kw_only=True)  #: it deletes its key, and `value` is None
    # Only Kafka clients store what follows.
    producer_timestamp: datetime | None = field(default=None, kw_only=True)  #: None also outside the years 1 to 9999
    #: All headers in order, if `headers` does not have them all as text. There, the last one of a name counts.
    header_list: list[tuple[str, str | bytes | None]] | None = field(default=None, kw_only=True)


@dataclass(frozen=True, slots=True)
class Record(_Content):
    """`stream_id` tells the stream from an earlier or later one with the same name."""

    stream_id: int


@dataclass(frozen=True, slots=True)
class Job(Record):
    """A record that a subscription delivers. `attempt` is that of its lease, and starts at 1.

    To test a handler, give only the fields that it needs: `Job("orders/7", value={"total": 30})`.
    """

    stream: str = "test"
    offset: int = 0
    timestamp: datetime = field(default_factory=lambda: datetime.now(UTC))
    value: Any = None
    key: str | bytes | None = None
    headers: dict[str, str | bytes] = field(default_factory=dict)
    stream_id: int = 1
    attempt: int = 1

    def __post_init__(self) -> None:
        if not isinstance(self.stream, str):
            raise TypeError("the first argument is the stream's name: write Job(value=...)")


def effect_key(record: "Record | LogRecord") -> str:
    """The idempotency key for a job's effects outside Cairn, such as a charge: STREAM:OFFSET:UNIX_MILLISECONDS.

    Every attempt has the same key. Unlike a stream's id, it also stays the same after a recovery or a restore.
    """
    since_epoch = record.timestamp.astimezone(UTC) - datetime(1970, 1, 1, tzinfo=UTC)  # a float could be 1 ms off
    return f"{record.stream}:{record.offset}:{since_epoch // timedelta(milliseconds=1)}"


@dataclass(frozen=True, slots=True)
class LogRecord(_Content):
    """A record of the whole log, or an `event`. An event has no value; after a trim, `offset` is the lowest left."""

    position: int
    event: Literal["deleted", "trimmed"] | None


class LastRecords(NamedTuple):
    """A read of the log from `next_position` continues after `records`, without a gap or a repeat."""

    records: list[LogRecord]
    next_position: int


def _value_of(item: dict[str, Any]) -> Any:
    return b64decode(item["value_base64"]) if "value_base64" in item else item.get("value")


def kafka_fields_of(record: dict[str, Any]) -> dict[str, Any]:
    """The keyword fields of `_Content`, as far as the record has them."""
    fields: dict[str, Any] = {}
    if "tombstone" in record:
        fields["tombstone"] = record["tombstone"]
    if "producer_timestamp" in record and not record["producer_timestamp"].startswith("0000"):
        fields["producer_timestamp"] = datetime.fromisoformat(record["producer_timestamp"])
    if "header_list" in record:
        fields["header_list"] = [(one["name"], _value_of(one)) for one in record["header_list"]]
    return fields


def content_of(stream: str, record: dict[str, Any]) -> tuple[str, int, datetime, Any, Any, dict[str, Any]]:
    """The positional fields of `_Content`."""
    value = _value_of(record)
    key = b64decode(record["key_base64"]) if "key_base64" in record else record.get("key")
    headers = record.get("headers", {})
    for name, text in record.get("headers_base64", {}).items():
        headers[name] = b64decode(text)
    offset = record.get("offset", record.get("before_offset", 0))
    return stream, offset, datetime.fromisoformat(record["timestamp"]), value, key, headers


@dataclass(frozen=True, slots=True)
class Lease:
    """Records of one stream, in order. No other worker gets them until the lease ends."""

    id: str
    stream: str
    attempt: int
    expires: datetime
    records: list[Job]
    stream_id: int = 0


@dataclass(frozen=True, slots=True)
class Ack:
    """What happens to a lease. The records before `next_offset` are done; other actions apply to the one there."""

    lease: Lease
    action: Literal["done", "retry", "dead", "extend", "delay"] = "done"
    next_offset: int | None = None
    error: str | None = None
    delay_ms: int | None = None  #: with "retry", and with "delay", which uses no attempt
    lease_ms: int | None = None  #: with "extend"
