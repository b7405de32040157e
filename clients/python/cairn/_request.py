"""A call before it is sent: its request, and what the retries need to know about it."""

import re
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal, Self
from urllib.parse import quote

from ._background import now
from ._errors import ConditionFailed, Error, LeaseLost
from ._json import encode, given

_KEY = re.compile(r"[!-~]{1,255}")
# The nodes may forget an idempotency key after 10 minutes. A later retry could store the append again.
_DOUBT_S_MAX = 480.0


def segment(name: str) -> str:
    """A name as one part of a path."""
    if not isinstance(name, (str, bytes)):
        raise TypeError(f"a name is a string, not {type(name).__name__}: check the order of the arguments")
    if name in ("", ".", ".."):  # a proxy would resolve them, and so address something else
        raise ValueError(f"invalid name {name!r}")
    return quote(name, safe="")


@dataclass(slots=True)
class Call:
    method: str
    path: str
    body: bytes = b""
    query: dict[str, object] = field(default_factory=dict)
    #: A "read" changes nothing that the caller needs to know of. A write is "repeatable", or sent at most "once".
    kind: Literal["read", "repeatable", "once"] = "read"
    idempotency_key: str | None = None
    wait_s: float = 0  #: how long the node may hold the answer
    timeout: float | None = None  #: overrides the client's, as does `retry_for`
    retry_for: float | None = None
    headers: dict[str, str] = field(default_factory=dict)
    expected: dict[str, int | None] | None = None  #: the offset for each stream, if the key does not remember a 412
    lane: Literal["append", "read", "other", "poll"] = "other"  #: it waits for a connection only behind its own kind
    bulk_item: bytes | None = None  #: its form in a shared request
    append_count: int = 1
    awaits_restore: bool = False  #: once a node reports an unfinished restore, the retries have no time limit
    stopping: Callable[[], bool] | None = None  #: ends that wait with `Stopped`
    on_outage: Callable[[Error], None] | None = None  #: is called each time that all addresses have failed

    # The link keeps these up to date.
    overloads: int = 0  #: how often it has got 429
    is_retry: bool = False  #: the last attempt has failed, and not merely with a 429
    is_hasty: bool = False  #: another address is still untried, so do not wait long for a connection
    doubt_since: float | None = None  #: when the first attempt began that may have been stored

    @property
    def in_doubt(self) -> bool:
        return self.doubt_since is not None

    @property
    def has_outlived_key(self) -> bool:
        """Whether it may be stored under a key that the nodes have forgotten."""
        return bool(self.idempotency_key) and self.doubt_since is not None and now() - self.doubt_since > _DOUBT_S_MAX

    def doubt(self, attempt_began: float) -> None:
        if self.kind != "read" and self.doubt_since is None:
            self.doubt_since = attempt_began

    def retrying_conflicts(self, expected: dict[str, int | None]) -> Self:
        self.headers["Cairn-Retry-Conflicts"], self.expected = "true", expected
        return self

    def is_settled_by(self, error: Error) -> bool:
        """Whether the error proves that no earlier attempt was stored, and that none will be."""
        # A node looks up the key before the lease and the conditions.
        if self.idempotency_key is None or not isinstance(error, (ConditionFailed, LeaseLost)):
            return False
        if self.expected is None:
            return True
        # An attempt may still be on its way. It can do no harm once the stream has passed its offset.
        offset = self.expected.get(error.stream or "")
        return offset is not None and offset < (error.next_offset or 0)


def get(path: str, stale: bool = False, **query: object) -> Call:
    """Unless `stale`, it sees all earlier writes on any node, and a node that is cut off refuses it."""
    return Call("GET", path, query=given(consistency=None if stale else "linearizable", **query), lane="read")


def change(method: str, path: str, **fields: object) -> Call:
    """A second DELETE or POST could hit a new stream of that name, or skip a second record. So they are sent once."""
    body = b"" if method == "DELETE" else encode(given(**fields))
    return Call(method, path, body, kind="repeatable" if method in ("PUT", "PATCH") else "once")


def checked_key(key: object) -> str:
    if not isinstance(key, str) or not _KEY.fullmatch(key):
        raise ValueError(f"invalid idempotency key {key!r}: expected a string of 1 to 255 ASCII characters, no spaces")
    return key


def store(path: str, body: bytes, idempotency_key: str | None) -> Call:
    """A request with appends, which its key makes safe to repeat."""
    key = secrets.token_hex(16) if idempotency_key is None else checked_key(idempotency_key)
    return Call("POST", path, body, kind="repeatable", idempotency_key=key, lane="append")
