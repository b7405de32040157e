"""The worker loop: pulls as many leases as it has free handlers, renews them, and acknowledges them."""

import asyncio
import os
import secrets
import socket
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator
from contextvars import copy_context
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, TypeVar

from . import _calls
from ._background import now, warn
from ._errors import Error, LeaseLost, OutcomeUnknown, Unavailable
from ._handlers import TimeLimit
from ._info import PendingRow
from ._link import Link, Stopped
from ._reading import Listing
from ._records import Ack, Append, Job, Lease, encoded_size
from ._request import get
from ._sharing import Sharing
from ._timers import sleep, uniform

Result = Append | Iterable[Append] | None
_T = TypeVar("_T")

# A pull is never cancelled: its leases could be on their way, and would each lose an attempt. So it must be short.
_PULL_WAIT_MS = 1000
_IDLE_WAIT_MS = 100
_TICK_S = 0.25
_OUTAGE_PAUSE_S = 0.5
_ACK_PAUSE_S_MAX = 4.0
_WARN_AGAIN_S = 60
#: These refuse a handler's appends until someone makes room. Running the handler again would not help.
_NO_ROOM = ("quota-exceeded", "disk-full", "too-many-streams", "overloaded")
_CONCURRENCY_MAX = 1000  # the leases of one pull, and the acks of one request
_APPENDS_BYTES_MAX = 256 << 10  # then a lease ends early, so that its ack stays below the 1 MiB that nginx takes
_DELAY_MS_MAX = 30 * 86_400_000  # nodes refuse an ack with a longer delay


class Retry(Exception):
    """Raise it in a handler to choose the delay before the next attempt, up to 30 days."""

    def __init__(self, reason: str = "", *, delay_ms: int | None = None) -> None:
        super().__init__(reason)
        self.delay_ms = None if delay_ms is None else min(max(round(delay_ms), 0), _DELAY_MS_MAX)


class Delay(Exception):
    """Raise it in a handler to get the record again later, up to 30 days. It uses no attempt, and is no failure."""

    def __init__(self, delay_ms: float | timedelta) -> None:
        super().__init__(delay_ms)
        if isinstance(delay_ms, timedelta):
            delay_ms = delay_ms.total_seconds() * 1000
        self.delay_ms = min(max(round(delay_ms), 0), _DELAY_MS_MAX)


class GiveUp(Exception):
    """Raise it in a handler if no attempt can succeed. The record is parked, or becomes a dead letter, at once."""


def _with_returned(generator: Generator[object, None, object]) -> Iterator[object]:
    """A loop would drop what the generator returns, such as a `Retry`."""
    returned = yield from generator
    yield from appends_of(returned)


def appends_of(result: object) -> list[Append]:
    if result is None:
        return []
    if isinstance(result, Exception):  # `return` in place of `raise`
        raise result
    if isinstance(result, Awaitable):  # a finished task would pass for an empty list
        raise TypeError(f"the handler returned a {type(result).__name__}: await it")
    if isinstance(result, Generator):
        result = _with_returned(result)
    appends = list(result) if isinstance(result, Iterable) else [result]
    if isinstance(result, (str, bytes, dict)) or not all(isinstance(one, Append) for one in appends):
        raise TypeError(f"a handler must return None, an Append or several, not {type(result).__name__}")
    return appends


def _merged(appends: list[Append]) -> list[Append]:
    """One part for each stream, with the same effect as the appends one after the other."""
    parts: dict[str, Append] = {}
    for one in appends:
        part = parts.setdefault(one.stream, Append(one.stream))
        if one.expected_offset is not None:
            first = one.expected_offset - len(part.encoded)
            if first < 0 or part.expected_offset not in (None, first):
                raise ValueError(f"the appends to {one.stream!r} cannot all have their expected_offset")
            part.expected_offset = first
        if one.expected_stream_id is not None:
            if part.expected_stream_id not in (None, one.expected_stream_id):
                raise ValueError(f"the appends to {one.stream!r} cannot all have their expected_stream_id")
            part.expected_stream_id = one.expected_stream_id
        part.encoded += one.encoded
    return [part for part in parts.values() if part.encoded or part.is_conditional]


def _failure(lease: Lease, job: Job, error: BaseException) -> Ack:
    if isinstance(error, Delay):
        return Ack(lease, "delay", job.offset, delay_ms=error.delay_ms)
    planned = isinstance(error, (Retry, GiveUp))
    text = str(error) if planned and str(error) else f"{type(error).__name__}: {error}".removesuffix(": ")
    warn("%s offset %d failed in attempt %d: %r", job.stream, job.offset, job.attempt, text,
         exc_info=None if planned else error)
    return Ack(lease, "dead" if isinstance(error, GiveUp) else "retry", job.offset, text,
               error.delay_ms if isinstance(error, Retry) else None)


def _is_outage(error: Error) -> bool:
    return isinstance(error, (Unavailable, OutcomeUnknown)) and error.status in (None, 408, 429, 502, 503, 504)


@dataclass
class _Held:
    lease: Lease
    renewed: float
    lost: bool = False
    blocked_s: float = 0  # the longest time for which the loop did not run


class Worker:
    """One call of `work`. `stopping` must not block."""

    def __init__(self, link: Link, subscription: str, handler: TimeLimit, concurrency: int,
                 batch: int, name: str | None, until_idle: bool, stopping: Callable[[], bool]) -> None:
        if not 1 <= concurrency <= _CONCURRENCY_MAX:
            raise ValueError(f"concurrency is {concurrency}: expected 1 to {_CONCURRENCY_MAX}")
        self._link, self._subscription, self._handler = link, subscription, handler
        self._path = _calls.subscription_path(subscription)
        self._concurrency, self._batch, self._until_idle, self._asked_to_stop = concurrency, batch, until_idle, stopping
        self._name = name or f"{socket.gethostname()[:100]}:{os.getpid()}"
        self._held: dict[asyncio.Task[None], _Held] = {}
        self._lease_s = 0.0  # from the settings, because our clock may differ from the cluster's
        self._draining = False
        self._acks: Sharing[Ack, bool]  # made in `run`, whose context leads warnings to the caller's thread
        self._warned: dict[str | None, float] = {}  # when an ack last said that it waits, by the error's code

    async def run(self) -> None:
        """The first cancellation drains, and the second one abandons the leases."""
        self._acks = Sharing(copy_context())
        try:
            about = await self._read_settings(awaits_restore=True)
        except Stopped:
            await self._handler.close()
            return
        # Only the warning about a topic's partitions. It is normal for a worker to start before its streams exist.
        if f"{about['settings'].get('stream')}~" in (about.get("warning") or ""):
            warn("subscription %s: %s", self._subscription, about["warning"])
        main = asyncio.create_task(self._work_and_drain())
        helpers = asyncio.create_task(self._renew()), asyncio.create_task(self._watch_loop())
        try:
            await asyncio.shield(main)
        except asyncio.CancelledError:
            self._draining = True
            await main
            raise
        finally:
            for task in (*helpers, *self._held):
                task.cancel()

    def _stopping(self) -> bool:
        return self._draining or self._asked_to_stop()

    async def _read_settings(self, awaits_restore: bool = False) -> Any:
        call = get(self._path)
        call.awaits_restore, call.stopping = awaits_restore, self._stopping
        about = (await self._link.run(call)).json
        self._lease_s = about["settings"]["lease_ms"] / 1000
        return about

    async def _work_and_drain(self) -> None:
        failure = None
        try:
            await self._pull_until_stopped()
        except Exception as error:
            failure = error
        self._draining = True
        if self._held:
            await asyncio.wait(self._held)
        await self._handler.close()
        if failure:
            raise failure

    async def _pull_until_stopped(self) -> None:
        outage = empty = False
        while not self._stopping():
            if len(self._held) >= self._concurrency:
                await asyncio.wait(self._held, return_when=asyncio.FIRST_COMPLETED)
                continue
            await self._handler.check(self._concurrency)
            try:
                settled = self._until_idle and empty and not self._held and await self._all_parked()
                wait_ms = _IDLE_WAIT_MS if self._until_idle else _PULL_WAIT_MS
                leases = await _calls.pull(self._link, self._subscription, self._concurrency - len(self._held),
                                           self._batch, wait_ms, self._name, retry_for=0)
            except Unavailable as error:
                if error.code == "other-cluster":
                    raise
                if not outage:
                    warn("cannot pull from %s; retrying: %s", self._subscription, error)
                outage = True
                await sleep(_OUTAGE_PAUSE_S)
                continue
            outage, empty = False, not leases
            if settled and empty:
                return
            for lease in leases:
                held = _Held(lease, now())
                task = asyncio.create_task(self._serve(held))
                self._held[task] = held
                task.add_done_callback(self._held.pop)

    async def _all_parked(self) -> bool:
        about = (await self._link.run(get(self._path))).json
        if about["leased"] or about["delayed"] or about["lag_records"] is None:
            return False
        # Only the lag shows a record on its way to the dead letters, and those that wait behind it.
        rows = Listing(self._link, PendingRow, self._path + "/pending", "rows", False, state="parked")
        parked = sum([row.end_offset - row.offset async for row in rows])
        return bool(about["blocked"] or about["lag_records"] <= parked)

    async def _watch_loop(self) -> None:
        while True:
            due = now() + _TICK_S
            await sleep(_TICK_S)
            for held in self._held.values():
                held.blocked_s = max(held.blocked_s, now() - due)

    async def _renew(self) -> None:
        while True:
            await sleep(min(self._lease_s / 4, 1))
            began = now()
            due = [held for held in self._held.values() if not held.lost and began - held.renewed >= self._lease_s / 4]
            if not due:
                continue
            try:  # A node that hangs must not use up the lease.
                lost = await _calls.ack(self._link, self._subscription, [Ack(held.lease, "extend") for held in due],
                                        attempt_s=min(max(self._lease_s / 4, 2), self._link.timeout))
            except Error as error:
                warn("cannot renew leases of %s: %s", self._subscription, error)
                continue
            lost_ids = {lease.id for lease in lost}
            for held in due:
                held.renewed, held.lost = began, held.lease.id in lost_ids

    async def _serve(self, held: _Held) -> None:
        lease = held.lease
        ack, results = await self._handle(held)
        try:
            if held.lost or not await self._commit(held, ack, results):
                await sleep(_TICK_S)  # the answer can come before _watch_loop has seen the delay
                cause = (f": the event loop was blocked for {held.blocked_s:.1f} s, so it could not be renewed. Move "
                         "blocking calls out of the handler, to asyncio.to_thread() or a process, or raise lease_ms")
                warn("the lease on %s from offset %d had ended%s", lease.stream, lease.records[0].offset,
                     cause if held.blocked_s > self._lease_s / 4 else "")
                await self._read_settings()  # lease_ms may be shorter now
        except Error as error:
            warn("cannot acknowledge %s from offset %d: %s", lease.stream, lease.records[0].offset, error)

    async def _handle(self, held: _Held) -> tuple[Ack, dict[int, list[Append]]]:
        """Runs the handler on one record after the other. Returns the ack, and the appends by offset."""
        results: dict[int, list[Append]] = {}
        size, conditional = 0, False
        for job in held.lease.records:
            # A handler that sets conditions reads what it appends to. So the next one must see those appends.
            if self._stopping() or held.lost or conditional or size > _APPENDS_BYTES_MAX:
                return Ack(held.lease, next_offset=job.offset), results  # gives the rest back
            try:
                appends = appends_of(await self._handler.handle(job))
            except (Exception, asyncio.CancelledError) as error:
                if (task := asyncio.current_task()) and task.cancelling():
                    raise
                return _failure(held.lease, job, error), results
            if appends:
                results[job.offset] = appends
                size += sum(map(encoded_size, appends))
                conditional = any(one.is_conditional for one in appends)
        return Ack(held.lease), results

    async def _commit(self, held: _Held, ack: Ack, results: dict[int, list[Append]]) -> bool:
        """False if the lease has ended."""
        link, name, key = self._link, self._subscription, secrets.token_hex(16)
        try:
            if appends := _merged([one for some in results.values() for one in some]):
                await self._insist(held, lambda retry_for: _calls.ack_and_append(
                    link, name, [ack], appends, key, retry_for), gives_back=True)
                return True
        except LeaseLost:
            return False
        except (Error, ValueError, TypeError) as error:
            if isinstance(error, Error) and error.code in _NO_ROOM:  # not the record's fault, so it uses no attempt
                warn("%s from offset %d goes back, because the worker stops: %s", ack.lease.stream, min(results), error)
                return not await _calls.ack(link, name, [Ack(ack.lease, next_offset=min(results))], retry_for=1)
            if isinstance(error, Error) and (error.outcome == "unknown" or isinstance(error, Unavailable)):
                raise
            text = f"the handler's appends were refused: {error}"
            warn("%s from offset %d: %s", ack.lease.stream, min(results), text)
            # If several records may be the cause, blame none. The subscription then delivers them one at a time.
            ack = Ack(ack.lease, "retry", min(results) if len(results) == 1 else None, text)
        return await self._insist(held, lambda retry_for: self._acknowledge(ack, retry_for))

    async def _acknowledge(self, ack: Ack, retry_for: float | None) -> bool:
        """False if the lease has ended. Acks that travel together free their slots together, for one pull."""
        if self._link.share_requests and retry_for == 0 and len(self._held) > 1:
            was_held = await self._acks.join(ack, self._acknowledge_all, size=len(ack.lease.id) + len(ack.error or ""))
            if was_held is not None:
                return was_held
        return not await _calls.ack(self._link, self._subscription, [ack], retry_for=retry_for)

    async def _acknowledge_all(self, acks: list[Ack]) -> list[bool] | None:
        try:
            lost = {lease.id for lease in await _calls.ack(self._link, self._subscription, acks, retry_for=0)}
        except Error as error:
            if _is_outage(error):
                raise
            return None  # one bad ack makes the node refuse all
        return [ack.lease.id not in lost for ack in acks]

    async def _insist(self, held: _Held, send: Callable[[float | None], Awaitable[_T]], gives_back: bool = False) -> _T:
        """Repeats an ack while waiting can help. The lease is renewed meanwhile, so its handlers need not run again.

        `send` takes `retry_for`. With `gives_back`, a stop ends the wait for room at once.
        """
        is_last, silent_since, pause_s = False, None, _TICK_S
        while True:
            try:
                return await send(None if is_last else 0)
            except Error as error:
                lacks_room = gives_back and error.code in _NO_ROOM
                gives_up = self._stopping() if lacks_room else is_last or not _is_outage(error)
                if gives_up:
                    raise
                silent_since = None if error.status else silent_since or now()
                # If renewals get answers and this does not, something on the way refuses it.
                is_hopeless = silent_since is not None and held.renewed > silent_since
                if lacks_room or pause_s > 2 * _TICK_S:
                    self._warn_of_wait(held.lease, error)
            due = now() + pause_s * uniform(0.5, 1)
            # `stopping` can only be polled.
            while not self._stopping() and (left_s := due - now()) > 0:
                await sleep(min(left_s, _TICK_S))
            pause_s = min(2 * pause_s, _ACK_PAUSE_S_MAX)
            is_last = not lacks_room and (is_hopeless or self._stopping())

    def _warn_of_wait(self, lease: Lease, error: Error) -> None:
        if error.code not in self._warned or now() - self._warned[error.code] >= _WARN_AGAIN_S:
            self._warned[error.code] = now()
            warn("the ack of %s from offset %d waits, and keeps its lease and results: %s", lease.stream,
                 lease.records[0].offset, error)
