"""The calls of the API. The blocking client runs these same methods."""

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Literal, Self

from . import _calls
from ._access import Access, File, Token
from ._background import warn
from ._calls import subscription_path
from ._deciding import Decider, Decision, Events, First
from ._handlers import TimeLimit
from ._info import LogCursor, PendingRow, Redriven, Stream, Subscription, build
from ._json import given, is_model, rfc3339
from ._link import Link
from ._producer import AsyncProducer
from ._reading import (
    Listing, LogReader, Start, StreamReader, Where, log_cursor_path, move_cursor, read_last, read_one, stream_path,
)
from ._records import Ack, Append, Headers, Job, LastRecords, Lease, LogRecord, Message, Receipt, Record, receipt_of
from ._request import change, get, store
from ._routing import Route
from ._worker import Result, Worker


def _acks_of(acks: Lease | Ack | Iterable[Lease | Ack]) -> list[Ack]:
    return [one if isinstance(one, Ack) else Ack(one) for one in (acks if isinstance(acks, Iterable) else [acks])]


def _warned(subscription: str, answer: dict[str, object]) -> dict[str, object]:
    if answer.get("warning"):
        warn("subscription %s: %s", subscription, answer["warning"])
    return answer


def _condition_headers(offset: int | None, stream_id: int | None) -> dict[str, str]:
    conditions = (("Offset", offset), ("Stream-Id", stream_id))
    return {f"Cairn-Expected-{name}": str(value) for name, value in conditions if value is not None}


def _start_field(start: Start | None) -> dict[str, object]:
    if isinstance(start, datetime):
        return {"from_time": rfc3339(start)}
    if isinstance(start, str):
        return {"from_time" if start[:1].isdigit() else "from": start}
    return {"from_position": start}


class AsyncClient:
    """A client of one cluster, for asyncio. Tasks may share it. A write that is cancelled may be stored."""

    def __init__(self, servers: str | Sequence[str] | None = None, *, token: Token = None,
                 token_file: File = None, ca: File = None, cert: File = None, key: File = None,
                 timeout: float = 15, retry_for: float = 30, share_requests: bool = True) -> None:
        """`servers` are the nodes to fail over between. It and the credentials default to the CAIRN_ variables.

        An attempt fails after `timeout` seconds without progress. A call is repeated for `retry_for` seconds.
        A function as `token` is asked before each request, on the event loop: it may be async, and should not block.
        With `share_requests`, concurrent appends travel in one request, and so do a worker's acks.
        """
        access = Access(servers, token, token_file, ca, cert, key)
        self._route = Route(access, timeout, retry_for, share_requests, may_move=servers is None)
        self._producers: set[AsyncProducer] = set()

    @property
    def _link(self) -> Link:
        return self._route.link()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the producers, and then the connections. Calls that are still running fail."""
        try:
            results = await asyncio.gather(*(one.close() for one in list(self._producers)), return_exceptions=True)
        finally:
            await self._route.close()
        for result in results:
            if result is not None:
                raise result

    # Appending

    async def append(self, stream: str, value: object, *, key: str | None = None,
                     headers: Headers | None = None, expected_offset: int | None = None,
                     expected_stream_id: int | None = None, idempotency_key: str | None = None,
                     retry_conflicts: bool = False) -> Receipt:
        """Stores one record, once: bytes, JSON, a dataclass or a model. It is durable when this returns.

        Raises ConditionFailed unless the record gets `expected_offset` in the stream with `expected_stream_id`. With
        your own `idempotency_key`, you can repeat the call, even from another process. The key repeats a
        ConditionFailed too, unless you set `retry_conflicts`.
        """
        part = Append(stream, Message(value, key, headers), expected_offset=expected_offset,
                      expected_stream_id=expected_stream_id)
        return (await _calls.append(self._link, [part], idempotency_key, retry_conflicts))[0]

    async def append_batch(self, stream: str, values: Iterable[object], *, expected_offset: int | None = None,
                           expected_stream_id: int | None = None, idempotency_key: str | None = None,
                           retry_conflicts: bool = False) -> Receipt:
        """Stores a record for each value or `Message`: all of them, or none."""
        part = Append(stream, *batch_of(values), expected_offset=expected_offset, expected_stream_id=expected_stream_id)
        return (await _calls.append(self._link, [part], idempotency_key, retry_conflicts))[0]

    async def append_atomic(self, appends: Iterable[Append], *, idempotency_key: str | None = None,
                            retry_conflicts: bool = False) -> list[Receipt]:
        """Appends to up to 1,000 streams, each named once. If a condition fails, nothing is stored."""
        return await _calls.append(self._link, appends, idempotency_key, retry_conflicts)

    async def append_text(self, stream: str, text: str, *, expected_offset: int | None = None,
                          expected_stream_id: int | None = None, idempotency_key: str | None = None,
                          retry_conflicts: bool = False) -> Receipt:
        """Like `append`, but stores plain text, not a JSON string. Only readers of the raw bytes see a difference."""
        call = store(stream_path(stream) + "/records", str.encode(text), idempotency_key)
        call.headers = {"Content-Type": "text/plain", **_condition_headers(expected_offset, expected_stream_id)}
        if retry_conflicts:
            call.retrying_conflicts({stream: expected_offset})
        return receipt_of((await self._link.run(call)).json)

    async def decide(self, stream: str, decide: Callable[[list[Record]], Events | Awaitable[Events]], *,
                     idempotency_key: str, start: First = 0, stream_id: int | None = None,
                     tries: int = 100) -> Decision:
        """Loads the stream, and appends the values or `Message`s that `decide(records)` returns, once for each key.

        If another writer comes between, `decide` runs again; after `tries` runs, this raises ConditionFailed. What
        `decide` raises is passed on. But if the request with this key is stored already, this reports success,
        whatever `decide` would say now. Each new record gets the key as its header `cairn-request`.

        A trimmed stream raises OffsetTrimmed. With a snapshot, pass its next offset as `start`, and its `stream_id`.
        """
        loop = Decider(self._link, stream, idempotency_key, start, stream_id, tries)
        while not (decision := await loop.step()):
            with loop.deciding() as records:
                events = decide(records)
                loop.take(await events if isinstance(events, Awaitable) else events)
        return decision

    def producer(self, *, batch_records: int = 10_000, linger_ms: int = 0,
                 queue_bytes: int | None = None) -> AsyncProducer:
        """A producer that batches single records, for any streams. A first record waits `linger_ms` for others."""
        return AsyncProducer(self._route, self._producers, batch_records, linger_ms, queue_bytes)

    # Reading

    async def get(self, stream: str, offset: int, *, stale: bool = False) -> Record:
        """One record. Raises OffsetNotWritten or OffsetTrimmed if there is none."""
        return await read_one(self._link, stream, offset, stale)

    def read(self, stream: str, start: Start = "earliest", *, limit: int | None = None, cursor: str | None = None,
             stream_id: int | None = None, where: Where = None, stale: bool = False) -> AsyncIterator[Record]:
        """The records from `start` to the end that the stream has when the iteration begins.

        `start` is an offset, a time, or -N for the last N offsets. With `cursor`, the read begins at that cursor if it
        exists, and saves it each time the loop has finished a page, and at the end. After a crash or a `break`, up to
        1,000 records come again. With `stream_id`, another stream of this name raises StreamDeleted.

        With `where`, the node sends only records that meet its conditions, such as "key=ada", "header.type^=order.",
        "value.country!=DE", "value.tags[]=paid" or "value*=timeout". If no record has such a field, it logs a warning.
        With `stale`, it does not ask the leader first, and so may miss the latest writes.
        """
        return StreamReader(self._link, stream, start, limit, cursor, stream_id, where, stale, follows=False)

    def follow(self, stream: str, start: Start = "earliest", *, limit: int | None = None, cursor: str | None = None,
               stream_id: int | None = None, where: Where = None, stale: bool = False) -> AsyncIterator[Record]:
        """Like `read`, but waits for new records, and for the stream to exist. Once begun, it outlasts any outage."""
        return StreamReader(self._link, stream, start, limit, cursor, stream_id, where, stale, follows=True)

    def read_log(self, prefix: str | None = None, start: Start = "earliest", *, limit: int | None = None,
                 cursor: str | None = None, events: bool = False, where: Where = None,
                 stale: bool = False, last: int | None = None) -> AsyncIterator[LogRecord]:
        """Like `read`, for all streams with `prefix`, in commit order. A number in `start` is a position.

        With `events`, deletions and trims are included. `last=N` starts N of these records before the end, whereas a
        `start` of -N counts the positions of all streams.
        """
        return LogReader(self._link, prefix, start, limit, cursor, events, where, stale, last, follows=False)

    def follow_log(self, prefix: str | None = None, start: Start = "earliest", *, limit: int | None = None,
                   cursor: str | None = None, events: bool = False, where: Where = None,
                   stale: bool = False, last: int | None = None) -> AsyncIterator[LogRecord]:
        """Like `read_log`, but waits for new records. Once begun, it outlasts any outage."""
        return LogReader(self._link, prefix, start, limit, cursor, events, where, stale, last, follows=True)

    async def last(self, prefix: str | None = None, *, stale: bool = False) -> LastRecords:
        """The last record of each stream with `prefix`, in the order of their names, as of one position.

        To watch them, go on with `follow_log(prefix, next_position, events=True)`, which shows deletions too.
        """
        return await read_last(self._link, prefix, stale)

    # Streams

    def streams(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[Stream]:
        """In the order of their names."""
        return Listing(self._link, Stream, "/v1/streams", "streams", stale, prefix=prefix or None)

    async def stream(self, stream: str, *, stale: bool = False) -> Stream:
        return build(Stream, (await self._link.run(get(stream_path(stream), stale))).json)

    async def create_stream(self, stream: str, *, retention_ms: int | None = None, retention_bytes: int | None = None,
                            retention_records: int | None = None, expire_ms: int | None = None,
                            max_record_bytes: int | None = None, compact: bool | None = None,
                            compact_lag_ms: int | None = None, compact_within_ms: int | None = None,
                            tombstone_ms: int | None = None) -> None:
        """Raises Conflict if the stream exists with other settings. An append also creates its stream."""
        await self._link.run(change(
            "PUT", stream_path(stream), retention_ms=retention_ms, retention_bytes=retention_bytes,
            retention_records=retention_records, expire_ms=expire_ms, max_record_bytes=max_record_bytes,
            compact=compact, compact_lag_ms=compact_lag_ms, compact_within_ms=compact_within_ms,
            tombstone_ms=tombstone_ms))

    async def update_stream(self, stream: str, *, retention_ms: int | None = None, retention_bytes: int | None = None,
                            retention_records: int | None = None, expire_ms: int | None = None,
                            max_record_bytes: int | None = None, compact: bool | None = None,
                            compact_lag_ms: int | None = None, compact_within_ms: int | None = None,
                            tombstone_ms: int | None = None) -> None:
        """Changes the settings that are given. 0 removes a limit."""
        await self._link.run(change(
            "PATCH", stream_path(stream), retention_ms=retention_ms, retention_bytes=retention_bytes,
            retention_records=retention_records, expire_ms=expire_ms, max_record_bytes=max_record_bytes,
            compact=compact, compact_lag_ms=compact_lag_ms, compact_within_ms=compact_within_ms,
            tombstone_ms=tombstone_ms))

    async def trim_stream(self, stream: str, before_offset: int, *, expected_offset: int | None = None,
                          expected_stream_id: int | None = None) -> None:
        """Raises ConditionFailed unless the stream has the expected next offset and id."""
        await self._link.run(change("POST", stream_path(stream) + "/trim", before_offset=before_offset,
                                    expected_offset=expected_offset, expected_stream_id=expected_stream_id))

    async def delete_stream(self, stream: str, *, expected_offset: int | None = None,
                            expected_stream_id: int | None = None) -> None:
        """Raises ConditionFailed unless the stream has the expected next offset and id."""
        call = change("DELETE", stream_path(stream))
        call.headers = _condition_headers(expected_offset, expected_stream_id)
        if call.headers:
            call.query["conditional"] = "true"  # an older node would ignore the headers, but it refuses this
        await self._link.run(call)

    async def set_defaults(self, prefix: str, *, retention_ms: int | None = None, retention_bytes: int | None = None,
                           retention_records: int | None = None, expire_ms: int | None = None,
                           max_record_bytes: int | None = None, compact: bool | None = None,
                           compact_lag_ms: int | None = None, compact_within_ms: int | None = None,
                           tombstone_ms: int | None = None) -> None:
        """Replaces the settings that new streams with this prefix get."""
        await self._link.run(change("PUT", "/v1/defaults", prefix=prefix, settings=given(
            retention_ms=retention_ms, retention_bytes=retention_bytes, retention_records=retention_records,
            expire_ms=expire_ms, max_record_bytes=max_record_bytes, compact=compact, compact_lag_ms=compact_lag_ms,
            compact_within_ms=compact_within_ms, tombstone_ms=tombstone_ms)))

    # Cursors

    async def cursors(self, stream: str, *, stale: bool = False) -> dict[str, int]:
        """The offset of each cursor, by its name."""
        answer = await self._link.run(get(stream_path(stream) + "/cursors", stale))
        return {cursor["name"]: cursor["offset"] for cursor in answer.json["cursors"]}

    async def cursor(self, stream: str, name: str, *, stale: bool = False) -> int:
        """The next offset that the cursor's reader gets."""
        return int((await self._link.run(get(stream_path(stream, name), stale))).json["offset"])

    async def set_cursor(self, stream: str, name: str, offset: int, *, expected: int | None = None) -> None:
        """With `expected`, raises ConditionFailed unless the cursor is there."""
        call = change("PUT", stream_path(stream, name), offset=offset, expected=expected)
        await move_cursor(self._link, call, "offset", offset)

    async def delete_cursor(self, stream: str, name: str) -> None:
        await self._link.run(change("DELETE", stream_path(stream, name)))

    def log_cursors(self, *, stale: bool = False) -> AsyncIterator[LogCursor]:
        return Listing(self._link, LogCursor, "/v1/log/cursors", "cursors", stale)

    async def log_cursor(self, name: str, *, stale: bool = False) -> LogCursor:
        return build(LogCursor, (await self._link.run(get(log_cursor_path(name), stale))).json)

    async def set_log_cursor(self, name: str, position: int, *, prefix: str | None = None,
                             expected: int | None = None) -> None:
        """To continue after a record, give its position plus 1. Without `prefix`, the cursor keeps its own."""
        call = change("PUT", log_cursor_path(name), position=position, prefix=prefix, expected=expected)
        await move_cursor(self._link, call, "position", position)

    async def delete_log_cursor(self, name: str) -> None:
        await self._link.run(change("DELETE", log_cursor_path(name)))

    # Subscriptions

    def subscriptions(self, *, stale: bool = False) -> AsyncIterator[Subscription]:
        return Listing(self._link, Subscription, "/v1/subscriptions", "subscriptions", stale)

    async def subscription(self, name: str, *, stale: bool = False) -> Subscription:
        return build(Subscription, (await self._link.run(get(subscription_path(name), stale))).json)

    async def create_subscription(
            self, name: str, *, prefix: str | None = None, stream: str | None = None,
            start: Start | None = None, order: Literal["stream", "none"] | None = None,
            lease_ms: int | None = None, max_attempts: int | None = None, retry_ms: int | None = None,
            retry_max_ms: int | None = None, dead_letter: str | None = None, paused: bool | None = None,
            webhook: Mapping[str, object] | None = None, due_header: str | None = None,
            span_gaps: bool | None = None) -> Subscription:
        """Give `prefix` or `stream`. Raises Conflict if the subscription exists with other settings.

        A number in `start` is a position. A record waits until the time in its header `due_header`.
        """
        if stream is not None and isinstance(start, int) and start > 0:
            warn("subscription %s: start=%d is a position in the log of all streams, not an offset of %s. "
                 "For an offset, give that record's timestamp", name, start, stream)
        answer = await self._link.run(change(
            "PUT", subscription_path(name), prefix=prefix, stream=stream, order=order, lease_ms=lease_ms,
            max_attempts=max_attempts, retry_ms=retry_ms, retry_max_ms=retry_max_ms, dead_letter=dead_letter,
            paused=paused, webhook=None if webhook is None else dict(webhook), due_header=due_header,
            span_gaps=span_gaps, **_start_field(start)))
        return build(Subscription, answer.json)

    async def update_subscription(
            self, name: str, *, lease_ms: int | None = None, max_attempts: int | None = None,
            retry_ms: int | None = None, retry_max_ms: int | None = None, dead_letter: str | None = None,
            paused: bool | None = None, webhook: Mapping[str, object] | None = None,
            span_gaps: bool | None = None) -> Subscription:
        """Changes the settings that are given. An empty `dead_letter` or `webhook` removes it."""
        answer = await self._link.run(change(
            "PATCH", subscription_path(name), lease_ms=lease_ms, max_attempts=max_attempts, retry_ms=retry_ms,
            retry_max_ms=retry_max_ms, dead_letter=dead_letter, paused=paused, span_gaps=span_gaps,
            webhook=None if webhook is None else dict(webhook)))
        return build(Subscription, answer.json)

    async def delete_subscription(self, name: str) -> None:
        await self._link.run(change("DELETE", subscription_path(name)))

    def pending(self, subscription: str, state: Literal["leased", "delayed", "parked"] | None = None, *,
                stale: bool = False) -> AsyncIterator[PendingRow]:
        return Listing(self._link, PendingRow, subscription_path(subscription) + "/pending", "rows", stale, state=state)

    async def resume(self, subscription: str, stream: str | None = None, *, skip: bool = False) -> int:
        """Tries up to 1,000 parked records again, or skips them. Returns their number."""
        call = change("POST", subscription_path(subscription) + "/resume", stream=stream, skip=skip)
        return int((await self._link.run(call)).json["resumed"])

    async def seek(self, name: str, start: Start) -> Subscription:
        """Delivers all records from a position or a time on. All leases are lost.

        Earlier unfinished records stay, or count as `skipped`.
        """
        call = change("POST", subscription_path(name) + "/seek", **_start_field(start))
        return build(Subscription, _warned(name, (await self._link.run(call)).json))

    async def redrive(self, name: str, *, limit: int | None = None) -> Redriven:
        """Delivers the records of the next dead letters again: `limit` of them, by default and at most 1,000."""
        call = change("POST", subscription_path(name) + "/redrive", limit=limit)
        return build(Redriven, _warned(name, (await self._link.run(call)).json))

    async def pull(self, subscription: str, *, leases: int = 1, records: int = 1, wait_ms: int = 0,
                   worker: str | None = None) -> list[Lease]:
        """Up to `leases` leases of up to `records` records each. `work` does this for you."""
        return await _calls.pull(self._link, subscription, leases, records, wait_ms, worker)

    async def ack(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack]) -> list[Lease]:
        """A plain lease is done. Returns the leases that had ended, perhaps by an earlier attempt of this call."""
        return await _calls.ack(self._link, subscription, _acks_of(acks))

    async def ack_and_append(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack],
                             appends: Iterable[Append], *, idempotency_key: str | None = None) -> list[Receipt]:
        """Commits the acks and the appends together. After LeaseLost or ConditionFailed, nothing has changed."""
        return await _calls.ack_and_append(self._link, subscription, _acks_of(acks), list(appends), idempotency_key)

    async def work(self, subscription: str, handler: Callable[[Job], Awaitable[Result]], *, concurrency: int = 8,
                   batch: int = 1, worker: str | None = None, until_idle: bool = False,
                   stop: asyncio.Event | None = None, max_time_ms: int | None = None) -> None:
        """Calls `handler` for each record, in up to `concurrency` tasks, with up to `batch` records in each lease.

        The appends that a handler returns commit with its ack. An exception retries its record. Leases are renewed.
        When `stop` is set or the task is cancelled, running handlers finish, and all other records are given back.
        With `until_idle`, it also returns when all records are done or parked. Once begun, it outlasts any outage.
        After `max_time_ms`, a handler is cancelled and its record retried. If `concurrency` of them run on, it fails.
        """
        async def handle(job: Job) -> object:
            result = handler(job)
            return await result if inspect.isawaitable(result) else result

        await Worker(self._link, subscription, TimeLimit(handle, max_time_ms, cancels=True), concurrency, batch, worker,
                     until_idle, (stop or asyncio.Event()).is_set).run()


def batch_of(values: Iterable[object]) -> list[object]:
    if isinstance(values, (str, bytes, bytearray, Mapping)) or is_model(values):
        raise TypeError(f"expected several values, not one {type(values).__name__}: use append()")
    return list(values)
