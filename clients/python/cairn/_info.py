"""Descriptions of streams, cursors and subscriptions. The fields have the names and meanings of the HTTP API."""

from dataclasses import MISSING, dataclass, fields, is_dataclass
from datetime import datetime
from typing import Any, Literal, TypeVar, cast, get_args

T = TypeVar("T")


def build(kind: type[T], document: dict[str, Any]) -> T:
    """Makes a dataclass from JSON. Ignores the fields that newer nodes add."""
    values = {}
    for field in fields(cast(Any, kind)):
        value = document.get(field.name, None if field.default is MISSING else field.default)
        inner: Any = (get_args(field.type) or (field.type,))[0]
        if value is not None and inner is datetime:
            value = datetime.fromisoformat(value)
        elif value is not None and is_dataclass(inner):
            value = build(inner, value)
        values[field.name] = value
    return kind(**values)


@dataclass(frozen=True)
class StreamSettings:
    """For a limit, 0 means none."""

    retention_ms: int
    retention_bytes: int
    retention_records: int
    expire_ms: int
    max_record_bytes: int
    compact: bool = False
    compact_lag_ms: int = 0
    compact_within_ms: int = 0
    tombstone_ms: int = 86_400_000


@dataclass(frozen=True)
class Stream:
    stream: str
    stream_id: int
    lowest_offset: int
    next_offset: int
    bytes: int
    created: datetime | None
    last_append: datetime | None
    settings: StreamSettings
    compacted_offset: int = 0
    purged_offset: int = 0
    stable_offset: int | None = None  #: only while a Kafka transaction is open


@dataclass(frozen=True)
class LogCursor:
    name: str
    position: int
    prefix: str
    end_position: int
    lag_ms: int
    expired_before: int | None = None  #: the cluster's retention has overtaken it, up to this position


@dataclass(frozen=True)
class SubscriptionSettings:
    stream: str | None
    prefix: str | None
    order: Literal["stream", "none"]
    lease_ms: int
    max_attempts: int
    retry_ms: int
    retry_max_ms: int
    dead_letter: str | None
    paused: bool
    webhook: dict[str, Any] | None
    due_header: str | None = None
    from_position: int | None = None
    from_time: datetime | None = None
    span_gaps: bool | None = None


@dataclass(frozen=True)
class OldestRecord:
    stream: str
    offset: int
    timestamp: datetime


@dataclass(frozen=True)
class Subscription:
    name: str
    id: int
    settings: SubscriptionSettings
    created: datetime
    position: int
    lag_ms: int
    lag_records: int | None  #: None until they are counted
    oldest: OldestRecord | None
    leased: int
    delayed: int
    parked: int
    done: int
    dead: int
    skipped: int
    expired: int
    blocked: bool
    last_error: str | None
    last_error_time: datetime | None
    secret: str | None  #: of its webhook; only in the answer to a change
    warning: str | None = None  #: it may deliver less than you expect
    schedule_full: bool = False  #: waiting jobs use up its rows, so later ones are not reached


@dataclass(frozen=True)
class Redriven:
    """Dead letters are left while `next_offset` is below `end_offset`."""

    redriven: int
    missing: int  #: letters whose records are gone
    next_offset: int
    end_offset: int
    missing_offsets: list[int] | None = None  #: of those letters, if there are any
    warning: str | None = None  #: how to append their copies again


@dataclass(frozen=True)
class PendingRow:
    """The unfinished records of one stream, from `offset` up to `end_offset`."""

    stream: str
    offset: int
    end_offset: int
    state: Literal["leased", "delayed", "parked"]
    attempt: int
    worker: str | None
    due: datetime | None
    last_error: str | None
