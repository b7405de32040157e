"""Sends each call to a node that works, repeats it where that is safe, and keeps track of whether it may be stored."""

import asyncio
import itertools
import math
import re
import secrets
import ssl
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import Context
from dataclasses import dataclass, field
from typing import Any, Literal, NoReturn, Self
from urllib.parse import quote, urlencode

from . import _bulk
from ._access import Access
from ._background import warn
from ._errors import (
    ConditionFailed, Error, LeaseLost, OutcomeUnknown, TooLarge, Unauthenticated, Unavailable, error_of,
)
from ._http import NotSent, Pool, Request, Response
from ._json import encode, given
from ._sharing import Sharing

BODY_BYTES_MAX = 16 << 20
# The nodes may forget an idempotency key after 10 minutes. A later retry could store the append again.
_DOUBT_S_MAX = 480.0
# A program that retried for ever would never learn that its cluster has been replaced.
_FOREIGN_S_MAX = 30.0
_BULK_PAUSE_S = 60.0  # after an address has refused /v1/bulk
_UNSHARED_MAX = 100  # connections to one address, for small appends that are retried or whose bulk request is refused
_BULK_REFUSED = Response(0, {})  # an item's result if it must be sent alone
_PROBE_PATH = "/v1/cluster"
_KEY = re.compile(r"[!-~]{1,255}")
# Only the text tells a restore from the other causes of a 503.
_RESTORING = re.compile(r"unfinished restore|is being restored")
_TOO_OLD = re.compile(r"(?:unknown|duplicate) query parameter '(where|where_syntax|last)'"
                      r"|(?:unknown|the) header Cairn-Retry-Conflicts(?:$| is not supported)", re.IGNORECASE)


def segment(name: str) -> str:
    """A name as one part of a path."""
    if not isinstance(name, (str, bytes)):
        raise TypeError(f"a name is a string, not {type(name).__name__}: check the order of the arguments")
    if name in ("", ".", ".."):  # a proxy would resolve them, and so address something else
        raise ValueError(f"invalid name {name!r}")
    return quote(name, safe="")


@dataclass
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
    in_doubt: bool = False  #: an attempt may have been stored
    headers: dict[str, str] = field(default_factory=dict)
    expected: dict[str, int | None] | None = None  #: the offset for each stream, if the key does not remember a 412
    bulk_item: bytes | None = None  #: its form in a shared request, which only the first attempt may use
    is_retry: bool = False
    append_count: int = 1
    awaits_restore: bool = False  #: once a node reports an unfinished restore, the retries have no time limit
    stopping: Callable[[], bool] | None = None  #: ends that wait with `Stopped`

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
    return Call("GET", path, query=given(consistency=None if stale else "linearizable", **query))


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
    return Call("POST", path, body, kind="repeatable", idempotency_key=key)


@dataclass(slots=True)
class Answer:
    status: int
    headers: Mapping[str, str]
    json: Any

    @property
    def is_replayed(self) -> bool:
        """Whether the node knew the idempotency key. A shared request says so in each item's result."""
        return "Cairn-Replayed" in self.headers or bool(self.json.get("replayed"))


class Stopped(Exception):
    """The caller no longer wants to wait for a restore."""


class _Unusable(Unavailable):
    """This address will not work by itself: its certificate is refused, it is too old, or it is not in our cluster."""


class _Foreign(_Unusable):
    def __init__(self, for_s: float) -> None:
        super().__init__("the node belongs to another cluster")
        self.for_s = for_s  # so long, no node of our cluster has answered


class Link:
    """Belongs to one event loop at a time. In another loop, as after a fork, it opens new connections."""

    def __init__(self, access: Access, timeout: float, retry_for: float, share_requests: bool) -> None:
        self.timeout, self.share_requests = timeout, share_requests
        self._access = access
        self._retry_for = retry_for
        self._current = 0  # index of the address in use
        self._cluster: str | None = None  # its id; None until a node has answered
        self._pool: Pool | None = None
        self._sharing: Sharing[bytes, Response]  # made with the pool, for the same loop
        self._unshared: dict[str, asyncio.Semaphore]  # likewise; by address
        self._no_bulk_until: dict[str, float] = {}  # by address
        self._closed = False
        self._retired: set[str] = set()  # addresses
        self._foreign_since: float | None = None  # since then, only other clusters have answered

    async def close(self) -> None:
        self._closed = True
        if self._pool and self._pool.loop is asyncio.get_running_loop():
            await self._pool.close()

    async def run(self, call: Call) -> Answer:
        """Tries every address at least once, and then goes on for `retry_for` while that may help."""
        if len(call.body) > BODY_BYTES_MAX:  # a node would close the connection, which leaves the outcome in doubt
            self._fail(call, TooLarge(f"the request has {len(call.body)} bytes; the limit is {BODY_BYTES_MAX}"))
        urls = self._access.urls
        patience = self._retry_for if call.retry_for is None else call.retry_for
        failing_since, unusable, reasons, foreign_s = None, set(), {}, 0.0
        saw_restore = False
        for count in itertools.count(1):
            if saw_restore and call.stopping and call.stopping():
                raise Stopped
            index = self._current
            try:
                return await self._attempt(urls[index], call)
            except Error as raised:
                error = raised
            renewed = (isinstance(error, Unauthenticated) or error.status is None) and self._access.renew()
            if not (renewed or isinstance(error, Unavailable)):
                self._fail(call, error)
            if self._current == index and error.status != 429:
                self._current = (index + 1) % len(urls)
            if call.in_doubt and call.kind == "once":
                self._fail(call, error)
            if isinstance(error, _Unusable) and not renewed:
                unusable.add(index)
            reasons[index] = f"{urls[index]}: {error}"
            if call.awaits_restore and not saw_restore and error.status == 503 and _RESTORING.search(str(error)):
                saw_restore, patience = True, math.inf
                warn("waiting for an unfinished restore: %s", error)
            rounds, rest = divmod(count, len(urls))
            if failing_since is None:
                failing_since = time.monotonic()
            left = failing_since + (min(patience, _DOUBT_S_MAX) if call.in_doubt else patience) - time.monotonic()
            foreign_s = error.for_s if isinstance(error, _Foreign) else foreign_s
            if rounds > 0 and foreign_s >= _FOREIGN_S_MAX:
                self._fail(call, Unavailable(
                    f"only another cluster has answered for {_FOREIGN_S_MAX:.0f} s. If it has replaced the old one, "
                    f"restart this program ({'; '.join(reasons.values())})", {"status": 421, "code": "other-cluster"}))
            if len(unusable) == len(urls) or (rounds > 0 and left <= 0 and not renewed):
                self._fail(call, Unavailable("; ".join(reasons.values()), error.facts))
            if rest == 0 and rounds % 30 == (2 if self._cluster else 1):
                warn("retrying %s %s: %s", call.method, call.path, "; ".join(reasons.values()))
            if rest == 0 or error.status == 429:
                # Random, so that clients that failed together do not return together. `random` is the program's.
                pause = min(0.05 * 2 ** min(rounds, 5), 1) * secrets.SystemRandom().uniform(0.5, 1)
                await asyncio.sleep(min(max(pause, error.facts.get("retry_after_ms", 0) / 1000), left))
        raise AssertionError("the loop has no end")

    @staticmethod
    def _fail(call: Call, error: Error) -> NoReturn:
        if call.in_doubt and not call.is_settled_by(error):
            error = OutcomeUnknown(f"the write may be stored: {error}", error.facts)
        if call.kind != "read":
            error.outcome = "unknown" if isinstance(error, OutcomeUnknown) else "rejected"
        error.idempotency_key = call.idempotency_key
        raise error

    async def _attempt(self, url: str, call: Call) -> Answer:
        if self._cluster is None:  # no write goes to an address before we know which cluster is ours
            probe = await self._exchange(url, Call("GET", _PROBE_PATH, timeout=call.timeout))
            self._pass_over_retired(url, probe.headers.get("Cairn-Retired"))
        response = await self._exchange(url, call)
        status = response.status
        try:
            document = response.json()
        except ValueError:
            call.in_doubt |= call.kind != "read"
            raise Error(f"{url} answered {status} without JSON: {response.text[:200]!r}") from None
        if call.method == "GET":
            self._pass_over_retired(url, response.headers.get("Cairn-Retired"))
        if status < 300:
            return Answer(status, response.headers, document)
        if status == 400 and (unknown := _TOO_OLD.match(document.get("detail", ""))):
            feature = "[]` and `*=" if unknown[1] == "where_syntax" else unknown[1] or "retry_conflicts"
            raise _Unusable(f"this node is too old for `{feature}`: upgrade it", document)
        outcome = document.get("outcome", "unknown" if status >= 500 else "rejected")
        call.in_doubt |= call.kind != "read" and outcome == "unknown"
        raise error_of({"detail": f"HTTP {status}", **document, "status": status})

    def _pass_over_retired(self, url: str, cause: str | None) -> None:
        """A retired node has old data. Its answer counts only if every address has such a node."""
        if cause is None:
            return self._retired.discard(url)
        is_news = url not in self._retired
        self._retired.add(url)
        if not self._retired.issuperset(self._access.urls):
            raise Unavailable(f"this node is retired ({cause})")
        if is_news:
            warn("%s is retired (%s), so its data is old: name the nodes that have taken over", url, cause)

    async def _exchange(self, url: str, call: Call) -> Response:
        """Returns only a response of a node of our cluster."""
        writes = call.kind != "read"
        token = await self._access.current_token()
        if self._closed:
            self._fail(call, Error("the client is closed"))
        try:
            response = await self._send(url, call, token)
        except asyncio.CancelledError:
            call.in_doubt |= writes
            raise
        except Exception as error:
            call.in_doubt |= writes and not isinstance(error, NotSent)
            if self._closed:
                self._fail(call, Error("the client is closed"))
            raise self._without_answer(url, error) from error
        status = response.status
        if status == 421:
            self._foreign_since = self._foreign_since or time.monotonic()
            raise _Foreign(time.monotonic() - self._foreign_since)
        if status == 400 and '"wrong-port"' in response.text and "Cairn-Node" not in response.headers:
            with suppress(ValueError, LookupError, TypeError):
                raise _Unusable(response.json()["detail"])
        if "Cairn-Node" not in response.headers:
            call.in_doubt |= writes and not 400 <= status < 500
            reason = f"HTTP {status}, not from a Cairn node: {response.text[:200]!r}"
            hint = ". Is this the node's HTTP port?"
            raise Unavailable(reason) if status in (408, 429, 502, 503, 504) else _Unusable(reason + hint)
        if "Cairn-Retired" not in response.headers:  # another cluster may have replaced that node's
            self._cluster = self._cluster or response.headers.get("Cairn-Cluster")
            self._foreign_since = None
        return response

    def _without_answer(self, url: str, error: Exception) -> Unavailable:
        cause = error.__cause__ if isinstance(error, NotSent) else error
        reason = str(cause) or type(cause).__name__
        # For example, a test tool that forbids sockets raises its own exception. Waiting would not help.
        is_local = isinstance(error, NotSent) and not isinstance(cause, OSError)
        if is_local or isinstance(cause, ssl.SSLCertVerificationError):
            return _Unusable(reason)
        if self._cluster is None:  # the address has never worked
            if re.search("WRONG_VERSION_NUMBER|RECORD_LAYER_FAILURE", reason):
                return _Unusable(f"this port does not use TLS: use {url.replace('https://', 'http://', 1)}")
            reason = f"{reason.rstrip('.')}. Is a node running? Is this its HTTP port?"
        return Unavailable(reason)

    async def _send(self, url: str, call: Call, token: str) -> Response:
        """One attempt, which shares a request with other calls if it can."""
        if self._pool is None or self._pool.loop is not asyncio.get_running_loop():
            self._pool, self._sharing = Pool(), Sharing(Context())
            self._unshared = defaultdict(lambda: asyncio.Semaphore(_UNSHARED_MAX))
        pool, shared = self._pool, None
        is_retry, call.is_retry = call.is_retry, True
        if self.share_requests and (item := call.bulk_item):
            if is_retry or self._no_bulk_until.get(url, 0) > time.monotonic():
                return await self._send_unshared(pool, url, token, call)
            shared = await self._sharing.join(item, lambda items: self._send_bulk(pool, url, token, items),
                                              (url, token), len(item) + len(_bulk.ENVELOPE), call.append_count)
            if shared is _BULK_REFUSED:
                return await self._send_unshared(pool, url, token, call)
        elif self.share_requests and call.path == _PROBE_PATH:  # else each first call would open a connection
            async def probe(items: list[bytes]) -> list[Response]:
                return [await self._send_alone(pool, url, token, call)] * len(items)

            shared = await self._sharing.join(b"", probe, (url, token, call.timeout), count=0)
        return shared or await self._send_alone(pool, url, token, call)

    async def _send_bulk(self, pool: Pool, url: str, token: str, items: list[bytes]) -> list[Response]:
        whole = await self._send_alone(pool, url, token, Call("POST", "/v1/bulk", _bulk.ENVELOPE % b",".join(items)))
        if not _bulk.is_refusal(whole):
            return _bulk.split(whole, len(items))
        # A value that the node cannot parse, an expired token or a busy node says nothing about the route.
        if whole.status not in (400, 401, 429) or "Cairn-Node" not in whole.headers:
            self._no_bulk_until[url] = time.monotonic() + _BULK_PAUSE_S
        return [_BULK_REFUSED] * len(items)

    async def _send_unshared(self, pool: Pool, url: str, token: str, call: Call) -> Response:
        """Otherwise one failed bulk request could open 1,000 connections. No long poll counts towards the limit."""
        since = pool.loop.time()
        async with self._unshared[url]:
            # Behind a silent node, all waiting calls move on after one timeout, and not each after its own.
            if pool.loop.time() - since > (call.timeout or self.timeout) / 2:
                raise NotSent from TimeoutError("Timeout while waiting for a free connection")
            return await self._send_alone(pool, url, token, call)

    async def _send_alone(self, pool: Pool, url: str, token: str, call: Call) -> Response:
        headers = {"Accept": "application/json", "Content-Type": "application/json" if call.body else None,
                   "Authorization": token and f"Bearer {token}",
                   "Cairn-Cluster": self._cluster, "Idempotency-Key": call.idempotency_key, **call.headers}
        target = call.path + ("?" + urlencode(call.query, doseq=True, quote_via=quote) if call.query else "")
        request = Request(call.method, url, target, {name: value for name, value in headers.items() if value},
                          call.body, call.timeout or self.timeout, call.wait_s)
        return await pool.send(request, self._access.current_tls())
