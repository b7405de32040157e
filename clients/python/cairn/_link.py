"""Sends each call to a node that works, repeats it where that is safe, and keeps track of whether it may be stored."""

import asyncio
import itertools
import math
import re
import ssl
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NoReturn

from ._access import Access
from ._background import now, warn
from ._errors import Error, OutcomeUnknown, TooLarge, Unauthenticated, Unavailable, error_of
from ._http import NotSent, Response
from ._request import Call
from ._sender import PROBE_PATH, Sender
from ._timers import sleep, uniform

_BODY_BYTES_MAX = 16 << 20
# A program that retried for ever would never learn that its cluster has been replaced.
_FOREIGN_S_MAX = 30.0
_WARN_AGAIN_S = 1.0  # calls that fail together get one warning
# Only the text tells a restore from the other causes of a 503.
_RESTORING = re.compile(r"unfinished restore|is being restored")
_TOO_OLD = re.compile(r"(?:unknown|duplicate) query parameter '(where|where_syntax|last)'"
                      r"|(?:unknown|the) header Cairn-Retry-Conflicts(?:$| is not supported)", re.IGNORECASE)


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
    """This address will not work by itself: it is too old, its certificate is refused, or it is no node."""


class _Foreign(Unavailable):
    def __init__(self, for_s: float) -> None:
        super().__init__("the node belongs to another cluster")
        self.for_s = for_s  # so long, no node of our cluster has answered


class Link:
    """Belongs to one event loop at a time. In another loop, as after a fork, it opens new connections."""

    def __init__(self, access: Access, timeout: float, retry_for: float, share_requests: bool) -> None:
        self.timeout, self.retry_for, self.share_requests = timeout, retry_for, share_requests
        self.is_closed = False
        self._access = access
        self._current = 0  # index of the address in use
        self._cluster: str | None = None  # its id; None until a node has answered
        self._senders: dict[str, Sender] = {}  # by address
        self._retired: set[str] = set()  # addresses
        self._foreign_since: float | None = None  # since then, only other clusters have answered
        self._warned_at = -math.inf

    async def close(self) -> None:
        self.is_closed = True
        for sender in list(self._senders.values()):
            if sender.pool.loop is asyncio.get_running_loop():
                await sender.pool.close()

    async def run(self, call: Call) -> Answer:
        """Tries every address at least once, and then goes on for `retry_for` while that may help."""
        if len(call.body) > _BODY_BYTES_MAX:  # a node would close the connection, which leaves the outcome in doubt
            self._fail(call, TooLarge(f"the request has {len(call.body)} bytes; the limit is {_BODY_BYTES_MAX}",
                                      {"status": 413, "code": "too-large"}))
        urls = self._access.urls
        patience = self.retry_for if call.retry_for is None else call.retry_for
        failing_since, unusable, reasons, foreign_s = None, set(), {}, 0.0
        saw_restore = False
        for count in itertools.count(1):
            if saw_restore and call.stopping and call.stopping():
                raise Stopped
            index, began = self._current, now()
            call.is_hasty = count < len(urls)
            try:
                return await self._attempt(urls[index], call, began)
            except Error as raised:
                error, call.is_retry = raised, raised.status != 429
                call.overloads += raised.status == 429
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
            summary = Unavailable("; ".join(reasons.values()), error.facts)
            if call.awaits_restore and not saw_restore and error.status == 503 and _RESTORING.search(str(error)):
                saw_restore, patience = True, math.inf
                warn("waiting for an unfinished restore: %s", error)
            rounds, rest = divmod(count, len(urls))
            if failing_since is None:
                failing_since = now()
            elif error.status == 429:  # a quick refusal, so the attempt has spent its time behind our other calls
                failing_since += now() - began
            left = failing_since + patience - now()
            foreign_s = error.for_s if isinstance(error, _Foreign) else foreign_s
            if rounds > 0 and foreign_s >= _FOREIGN_S_MAX:
                self._fail(call, Unavailable(
                    f"only another cluster has answered for {_FOREIGN_S_MAX:.0f} s. If it has replaced the old one, "
                    f"restart this program ({summary})", {"status": 421, "code": "other-cluster"}))
            if len(unusable) == len(urls) or (rounds > 0 and left <= 0 and not renewed):
                self._fail(call, summary)
            if rest == 0:
                self._report_round(call, rounds, summary)
            if rest == 0 or error.status == 429:
                pause = min(0.05 * 2 ** min(rounds, 5), 1) * uniform(0.5, 1)
                await sleep(min(max(pause, error.facts.get("retry_after_ms", 0) / 1000), left))
            if call.has_outlived_key:
                self._fail(call, summary)
        raise AssertionError("the loop has no end")

    def _report_round(self, call: Call, rounds: int, error: Error) -> None:
        if call.on_outage:
            call.on_outage(error)
        if rounds % 30 == (2 if self._cluster else 1) and now() - self._warned_at >= _WARN_AGAIN_S:
            self._warned_at = now()
            warn("retrying %s %s: %s", call.method, call.path, error)

    @staticmethod
    def _fail(call: Call, error: Error) -> NoReturn:
        if call.in_doubt and not call.is_settled_by(error):
            error = OutcomeUnknown(f"the write may be stored: {error}", error.facts)
        if call.kind != "read":
            error.outcome = "unknown" if isinstance(error, OutcomeUnknown) else "rejected"
        error.idempotency_key = call.idempotency_key
        raise error

    async def _attempt(self, url: str, call: Call, began: float) -> Answer:
        if self._cluster is None:  # no write goes to an address before we know which cluster is ours
            probe = Call("GET", PROBE_PATH, timeout=call.timeout, is_hasty=call.is_hasty)
            self._pass_over_retired(url, (await self._exchange(url, probe, began)).headers.get("Cairn-Retired"))
        response = await self._exchange(url, call, began)
        status = response.status
        try:
            document = response.json()
        except ValueError:  # nginx presents an answer as complete if the node dies in the middle of it
            call.doubt(began)
            raise Unavailable(f"HTTP {status}, but the answer is cut off or changed: {response.text[:200]!r}") from None
        if call.method == "GET":
            self._pass_over_retired(url, response.headers.get("Cairn-Retired"))
        if status < 300:
            return Answer(status, response.headers, document)
        if status == 400 and (unknown := _TOO_OLD.match(document.get("detail", ""))):
            feature = "[]` and `*=" if unknown[1] == "where_syntax" else unknown[1] or "retry_conflicts"
            raise _Unusable(f"this node is too old for `{feature}`: upgrade it", document)
        if "code" not in document:  # a proxy has kept the node's headers, and replaced the rest
            raise self._not_from_node(call, response, began)
        if document.get("outcome", "unknown" if status >= 500 else "rejected") == "unknown":
            call.doubt(began)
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

    async def _exchange(self, url: str, call: Call, began: float) -> Response:
        """Returns only a response of a node of our cluster."""
        token = await self._access.current_token()
        if self.is_closed:
            self._fail(call, Error("the client is closed"))
        sender = self._senders.get(url)
        if sender is None or sender.pool.loop is not asyncio.get_running_loop():
            sender = self._senders[url] = Sender(url, self._access, self.timeout, self.share_requests)
        try:
            response = await sender.send(call, (token, self._cluster))
        except asyncio.CancelledError:
            call.doubt(began)
            raise
        except Exception as error:
            if not isinstance(error, NotSent):
                call.doubt(began)
            if self.is_closed:
                self._fail(call, Error("the client is closed"))
            raise self._without_answer(url, error) from error
        if "Cairn-Node" not in response.headers:
            raise self._not_from_node(call, response, began)
        if response.status == 421:
            self._foreign_since = self._foreign_since or now()
            raise _Foreign(now() - self._foreign_since)
        if "Cairn-Retired" not in response.headers:  # another cluster may have replaced that node's
            self._cluster = self._cluster or response.headers.get("Cairn-Cluster")
            self._foreign_since = None
        return response

    def _not_from_node(self, call: Call, response: Response, began: float) -> Error:
        """In an outage, a proxy may answer anything. Only before any node has answered is the address to blame."""
        status = response.status
        if not 400 <= status < 500:
            call.doubt(began)
        if status == 413 and call.kind != "read":
            return TooLarge(f"a proxy refuses the request's {len(call.body)} bytes: raise its limit, or send less",
                            {"status": 413, "code": "too-large"})
        reason = f"HTTP {status}, not from a Cairn node: {response.text[:200]!r}"
        hint = ". Is this the node's HTTP port?"
        if 300 <= status < 400 and "Location" in response.headers:
            reason = f"HTTP {status}, not from a Cairn node: a redirect to {response.headers['Location'][:200]!r}"
            hint = ". The client follows no redirects: give it the final address"
        with suppress(ValueError, LookupError):
            if response.json()["code"] == "wrong-port":
                reason, hint = response.json()["detail"], ""
        may_pass = self._cluster or status in (408, 429, 502, 503, 504)
        return Unavailable(reason) if may_pass else _Unusable(reason + hint)

    def _without_answer(self, url: str, error: Exception) -> Unavailable:
        cause = error.__cause__ if isinstance(error, NotSent) else error
        reason = str(cause) or type(cause).__name__
        # For example, a test tool that forbids sockets raises its own exception. Waiting would not help.
        if isinstance(error, NotSent) and not isinstance(cause, OSError):
            return _Unusable(reason)
        if self._cluster is None:  # no address has ever worked
            if isinstance(cause, ssl.SSLCertVerificationError):
                return _Unusable(reason)
            if re.search("WRONG_VERSION_NUMBER|RECORD_LAYER_FAILURE", reason):
                return _Unusable(f"this port does not use TLS: use {url.replace('https://', 'http://', 1)}")
            reason = f"{reason.rstrip('.')}. Is a node running? Is this its HTTP port?"
        return Unavailable(reason)
