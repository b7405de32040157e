"""Batches single records. One batch is in flight while the next one fills, so an idle producer adds no delay.

Invariant: records are stored in the order of the queue, which begins with the batch in flight, and then of the calls
that wait for room.

Any thread may add to the queue, and all else happens on the loop. There is no lock, because a signal handler that
closes the producer may have interrupted a `send`.
"""

import asyncio
import logging
import os
from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal, Self, TypeAlias

from ._background import now, warn
from ._batch import Batch
from ._errors import Error, ProducerFailed, Unavailable, again, producer_failure
from ._link import Link
from ._record_checks import encode_checked
from ._records import PART_BYTES, Append, Headers
from ._request import Call
from ._routing import Route
from ._timers import sleep

_BATCH_BYTES_MAX = 1_000_000  # with its envelope, it stays below the 1 MiB that nginx takes
_BATCH_RECORDS_MAX = 100_000
_BATCH_STREAMS_MAX = 1000
_QUEUE_BYTES_MAX = 4 << 20
_ABOUT_RECORDS = (400, 403, 404, 409, 413)  # refusals that a part of a batch may not get


@dataclass(eq=False, slots=True)
class _Waiter:
    call: Literal["send", "append", "flush"]
    done: asyncio.Future[int]
    failing_since: float = 0  #: when it first saw a batch fail


#: The stream, the encoded record, its link, and who waits until it is stored. A flush is an entry without a record.
#: The link is chosen at once, because a test may end before its record is sent.
_Entry: TypeAlias = tuple[str, bytes, Link, _Waiter | None]


class AsyncProducer:
    """Stores records in the order of `send`, each once. Get one from `AsyncClient.producer`.

    A record is known to be stored once `append`, `flush` or `close` succeeds. The producer waits out any outage. If a
    node refuses a record, nothing after it is sent, and all later calls raise ProducerFailed.
    """

    def __init__(self, route: Route, registry: set["AsyncProducer"], batch_records: int, linger_ms: int,
                 queue_bytes: int | None) -> None:
        queue_bytes = _QUEUE_BYTES_MAX if queue_bytes is None else queue_bytes
        if not 1 <= batch_records <= _BATCH_RECORDS_MAX or linger_ms < 0 or queue_bytes < 1:
            raise ValueError(f"expected batch_records from 1 to {_BATCH_RECORDS_MAX}, linger_ms from 0, "
                             "and queue_bytes from 1")
        self._batch_records, self._linger_s, self._queue_bytes_max = batch_records, linger_ms / 1000, queue_bytes
        self._batch_bytes = self._proxy_bytes = _BATCH_BYTES_MAX  # for the next batch, and for all
        self._partitions: set[str] = set()  # that have taken a record
        self._route = route
        self._registry = registry  # of the producers that the client must close: those with records that are not stored
        self._loop: asyncio.AbstractEventLoop | None = None
        self._closed = False
        self._begin()

    def _begin(self) -> None:
        self._pid = os.getpid()
        self.stored = 0  #: how many records are known to be stored
        self._queue: list[_Entry] = []
        self._batch: Batch | None = None
        self._batch_length = 0  # in entries of the queue
        self._queued_bytes = 0  # behind the batch. Threads may lose an update, so it starts again when there are none
        self._waiters: set[_Waiter] = set()
        self._blocked: OrderedDict[_Waiter, _Entry] = OrderedDict()  # those that wait for room
        self._sending = False  # a sender runs, or is about to
        self._sender: asyncio.Task[None] | None = None
        self._hurry: asyncio.Future[None] | None = None  # ends the lingering
        self._trace: tuple[Link, Call] | None = None  # of the last batch
        self._failure: ProducerFailed | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def send(self, stream: str, value: object, *, key: str | None = None,
                   headers: Headers | None = None) -> None:
        """Queues a record. Waits while `queue_bytes` (4 MiB) are queued, and for a record over 1 MB until it is stored.

        An invalid name, key or header fails only this call, and so does the refusal of a record over 1 MB.
        """
        record = encode_checked(stream, value, key, headers)
        if not self._offer(asyncio.get_running_loop(), stream, record):
            await self._wait_for("send", stream, record)

    async def append(self, stream: str, value: object, *, key: str | None = None,
                     headers: Headers | None = None) -> int:
        """Queues a record, waits as `flush` does until it is stored, and returns its offset."""
        return await self._wait_for("append", stream, encode_checked(stream, value, key, headers))

    async def flush(self) -> None:
        """Waits until all records sent so far are stored.

        After an outage of `retry_for` seconds, it raises ProducerFailed, but the producer keeps trying.
        """
        self._adopt(asyncio.get_running_loop())
        self._raise_if_stopped()
        if self._queue or self._blocked:
            await self._wait_for("flush", "", b"")

    async def close(self) -> None:
        """Flushes, and takes no more records. If the flush fails, the producer gives up the rest."""
        self._closed = True
        try:
            await self.flush()
        except ProducerFailed as error:
            self._registry.discard(self)
            if not self._failure:
                self._stop(error.__cause__ or error)
        self._raise_if_stopped()

    def _offer(self, loop: asyncio.AbstractEventLoop, stream: str, record: bytes) -> bool:
        """False if the caller must use `_wait_for`. Any thread may call this."""
        link = self._open_link(loop)
        if self._blocked or self._is_full() or self._is_doubtful(stream, record):
            return False
        self._queued_bytes += len(record)
        self._queue.append((stream, record, link, None))
        if not self._sending:
            self._sending = True
            self._registry.add(self)
            loop.call_soon_threadsafe(self._start)
        if self._linger_s and self._has_whole_batch():
            loop.call_soon_threadsafe(self._start, True)
        return True

    async def _wait_for(self, call: Literal["send", "append", "flush"], stream: str, record: bytes) -> int:
        """Takes its turn behind all earlier calls. If the caller leaves before there is room, the record goes too."""
        loop = asyncio.get_running_loop()
        link, waiter = self._open_link(loop) if record else self._route.link(), _Waiter(call, loop.create_future())
        until_stored = call != "send" or self._is_doubtful(stream, record)
        self._waiters.add(waiter)
        self._blocked[waiter] = (stream, record, link, waiter if until_stored else None)
        self._admit()
        self._start(hurries=(until_stored and call != "append") or bool(self._blocked) or self._has_whole_batch())
        try:
            return await waiter.done
        finally:
            self._waiters.discard(waiter)
            self._blocked.pop(waiter, None)

    def _open_link(self, loop: asyncio.AbstractEventLoop) -> Link:
        if loop is not self._loop:
            self._adopt(loop)
        self._raise_if_stopped()
        link = self._route.link()
        if self._closed or link.is_closed:
            raise Error("the producer is closed")
        return link

    def _adopt(self, loop: asyncio.AbstractEventLoop) -> None:
        """A producer may outlive its loop, as with several calls of `asyncio.run`. It then goes on in the next one."""
        if self._pid != os.getpid():  # the parent stores its own records
            self._begin()
        elif loop is self._loop:
            return
        elif self._loop and self._loop.is_running() and self._sending:
            raise Error("the producer is in use in another event loop. To share one between threads, use Client")
        if self._sender:
            with suppress(RuntimeError):  # its loop is closed
                self._sender.cancel()
        if self._batch:
            self._batch.call.doubt(self._batch.made_at)
        self._loop, self._sender, self._sending = loop, None, False

    def _is_doubtful(self, stream: str, record: bytes) -> bool:
        """Only a node knows a stream's limit, and a topic's partitions. `send` then waits to hear of a refusal."""
        return len(record) > _BATCH_BYTES_MAX or ("~" in stream and stream not in self._partitions)

    def _is_full(self) -> bool:
        return self._queued_bytes >= self._queue_bytes_max and len(self._queue) > self._batch_length

    def _has_whole_batch(self) -> bool:
        return len(self._queue) >= self._batch_records or self._queued_bytes >= self._batch_bytes

    def _admit(self) -> None:
        while self._blocked and not self._is_full():
            waiter, entry = self._blocked.popitem(last=False)
            if not waiter.done.done():
                self._queued_bytes += len(entry[1])
                self._queue.append(entry)
                if entry[3] is None:
                    self._tell(waiter, 0)

    def _tell(self, waiter: _Waiter | None, result: int | Error) -> bool:
        """False if nobody listens any more."""
        if waiter is None or waiter.done.done() or waiter.done.get_loop() is not self._loop:
            return False
        if isinstance(result, Error):
            waiter.done.set_exception(result)
        else:
            waiter.done.set_result(result)
        return True

    def _start(self, hurries: bool = False) -> None:
        loop = asyncio.get_running_loop()
        if loop is not self._loop or self._failure:
            return
        if self._sender is None:
            self._sending, self._hurry = True, loop.create_future()
            self._registry.add(self)
            self._sender = loop.create_task(self._send_all(self._hurry))
            self._sender.add_done_callback(self._sender_ended)
        if hurries and self._hurry and not self._hurry.done():
            self._hurry.set_result(None)

    def _sender_ended(self, sender: asyncio.Task[None]) -> None:
        if sender is not self._sender or self._failure:
            return
        self._registry.discard(self)
        self._sender, self._sending = None, False  # before the look at the queue, to which a thread may be adding
        if not (self._queue or self._blocked):
            return
        is_awaited = not all(one.done.done() for one in self._waiters)
        if is_awaited or not sender.cancelled():
            return self._start(hurries=is_awaited)
        self._registry.add(self)
        warn("the event loop has ended while a producer had unstored records (%d). They are lost unless you use it "
             "again: close the producer first", self._unstored(), level=logging.ERROR)

    async def _send_all(self, hurry: asyncio.Future[None]) -> None:
        if self._linger_s:
            await sleep(self._linger_s, [hurry])
        try:
            while self._batch or self._take_batch():
                await self._store()
        except Exception as error:
            self._stop(error)

    def _take_batch(self) -> bool:
        self._admit()
        while self._queue and not self._queue[0][1]:
            self._tell(self._queue.pop(0)[3], 0)
        if not self._queue:
            return False
        parts: dict[str, Append] = {}
        link, length, size, taken = self._queue[0][2], 0, 0, 0
        for stream, record, own_link, _ in self._queue:
            size += len(record) + (1 if stream in parts else len(stream) + PART_BYTES)
            if length and (size > self._batch_bytes or length >= self._batch_records
                           or len(parts) >= _BATCH_STREAMS_MAX or own_link is not link):
                break
            length, taken = length + 1, taken + len(record)
            if record:
                (parts.get(stream) or parts.setdefault(stream, Append(stream))).encoded.append(record)
        self._batch, self._batch_length = Batch(link, list(parts.values()), self._on_outage), length
        self._queued_bytes = self._queued_bytes - taken if len(self._queue) > length else 0
        self._admit()
        return True

    async def _store(self) -> None:
        batch, entries = self._batch, self._queue[:self._batch_length]
        assert batch
        try:
            offsets = await batch.store(self._trace[1] if self._trace and self._trace[0] is batch.link else None)
        except Error as error:
            if error.outcome != "rejected" or error.status not in _ABOUT_RECORDS:
                raise
            self._pass_refusal(error, batch, entries)
        else:
            self.stored, self._trace = self.stored + batch.count, (batch.link, batch.trace)
            self._batch_bytes = min(2 * self._batch_bytes, self._proxy_bytes)
            self._partitions.update(name for name in offsets if "~" in name)
            del self._queue[:len(entries)]
            for stream, _, _, waiter in entries if self._waiters else ():
                self._tell(waiter, offset := offsets.get(stream, 0))
                offsets[stream] = offset + 1
        self._batch, self._batch_length = None, 0

    def _pass_refusal(self, error: Error, batch: Batch, entries: list[_Entry]) -> None:
        """Raises the error if the producer cannot go on."""
        waiter = entries[0][3]
        if batch.count > 1:  # smaller batches pass a proxy's limit, or store all that comes before a bad record
            self._batch_bytes = len(batch.call.body) // 2
            if "request_id" not in error.facts:  # no node has refused it
                self._proxy_bytes = self._batch_bytes
            self._queued_bytes += sum(len(one[1]) for one in entries)
        elif waiter and waiter.call == "send":
            del self._queue[0]
            self._batch_bytes = self._proxy_bytes
            if not self._tell(waiter, error):
                warn("the record of a cancelled send is not stored: %s", error)
        else:
            raise error

    def _on_outage(self, cause: Error) -> None:
        assert self._batch
        moment, late = now(), []
        for waiter in self._waiters:
            if waiter.failing_since < self._batch.made_at:  # the producer has made progress since
                waiter.failing_since = moment
            if waiter.call == "send" or moment - waiter.failing_since < self._batch.link.retry_for:
                continue
            if waiter.call == "append" and waiter in self._blocked:
                del self._blocked[waiter]
                unsent = Unavailable(f"the producer's queue is full: {cause}", cause.facts)
                unsent.outcome = "rejected"
                self._tell(waiter, unsent)
            else:
                late.append(waiter)
        unstored = self._unstored() if late else 0
        for waiter in late:
            self._tell(waiter, producer_failure(cause, self.stored, unstored, has_stopped=False))

    def _unstored(self) -> int:
        return sum(bool(one[1]) for one in (*self._queue, *self._blocked.values()))

    def _stop(self, cause: BaseException) -> None:
        unknown = self._batch.count if self._batch and self._batch.call.in_doubt else 0
        self._failure = producer_failure(cause, self.stored, unknown, has_stopped=True)
        # Its owner may not call again for a long time.
        warn("%s. Records given up: %d", self._failure, self._unstored() - unknown, level=logging.ERROR)
        for waiter in self._waiters:
            self._tell(waiter, again(self._failure))
        self._queue, self._batch, self._blocked = [], None, OrderedDict()
        if self._sender and self._sender is not asyncio.current_task():
            self._sender.cancel()

    def _raise_if_stopped(self) -> None:
        if self._failure:
            raise again(self._failure)
