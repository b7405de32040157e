"""Batches single records. One batch is in flight while the next one fills, so an idle producer adds no delay.

Invariant: records are stored in the order of the batch in flight, the queue, and the callers that wait for room.

Any thread may add to the queue, and all else happens on the loop. There is no lock, because a signal handler that
closes the producer may have interrupted a `send`.
"""

import asyncio
import logging
import os
from collections import OrderedDict, deque
from contextlib import suppress
from typing import Self

from ._background import now, warn
from ._batch import Batch, Entry
from ._errors import Error, ProducerFailed, again, producer_failure
from ._link import Link
from ._records import PART_BYTES, Append, Headers, encode_checked
from ._request import Call
from ._routing import Route
from ._timers import sleep

_BATCH_BYTES_MAX = 1_000_000  # with its envelope, it stays below the 1 MiB that nginx takes
_BATCH_RECORDS_MAX = 100_000
_BATCH_STREAMS_MAX = 1000
_QUEUE_BYTES_MAX = 4 << 20
_ABOUT_RECORDS = (400, 403, 404, 409, 413)  # refusals that a part of a batch may not get


class AsyncProducer:
    """Stores records in the order of `send`, each once. Get one from `AsyncClient.producer`.

    A record is durable only after `flush` or `close`. The producer waits out any outage. If a node refuses a record,
    nothing after it is sent, and all later calls raise ProducerFailed.
    """

    def __init__(self, route: Route, registry: set["AsyncProducer"], batch_records: int, linger_ms: int,
                 queue_bytes: int | None) -> None:
        queue_bytes = _QUEUE_BYTES_MAX if queue_bytes is None else queue_bytes
        if not 1 <= batch_records <= _BATCH_RECORDS_MAX or linger_ms < 0 or queue_bytes < 1:
            raise ValueError(f"expected batch_records from 1 to {_BATCH_RECORDS_MAX}, linger_ms from 0, "
                             "and queue_bytes from 1")
        self._batch_records, self._linger_s, self._queue_bytes_max = batch_records, linger_ms / 1000, queue_bytes
        self._batch_bytes = _BATCH_BYTES_MAX
        self._route = route
        self._registry = registry  # of the producers that the client must close: those with records that are not stored
        self._loop: asyncio.AbstractEventLoop | None = None
        self._closed = False
        self._begin()

    def _begin(self) -> None:
        self._pid = os.getpid()
        self.stored = 0  #: records so far
        self._batch: Batch | None = None
        self._queue: deque[Entry] = deque()
        self._queued_bytes = 0  # threads may lose an update, so it starts again whenever the queue is empty
        self._waiting: OrderedDict[asyncio.Future[int], Entry] = OrderedDict()
        self._limited: dict[asyncio.Future[int], float] = {}  # calls with a time limit, and when they saw the outage
        self._large: set[asyncio.Future[int]] = set()  # calls of `send` that wait to hear whether a record fits
        self._sending = False  # a sender runs, or is about to
        self._sender: asyncio.Task[None] | None = None
        self._hurry: asyncio.Future[None] | None = None  # ends the lingering
        self._stored_at = 0.0
        self._trace: tuple[Link, Call] | None = None  # of the last batch
        self._failure: ProducerFailed | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def send(self, stream: str, value: object, *, key: str | None = None,
                   headers: Headers | None = None) -> None:
        """Queues a record. Waits while `queue_bytes` (4 MiB) are queued, and for a record over 1 MB until it is stored.

        An invalid name, key or header, or a record that is too large, fails only this call.
        """
        record = encode_checked(stream, value, key, headers)
        if not self._offer(asyncio.get_running_loop(), stream, record):
            await self._send(stream, record)

    async def append(self, stream: str, value: object, *, key: str | None = None,
                     headers: Headers | None = None) -> int:
        """Like `send`, but waits as `flush` does until the record is stored, and returns its offset."""
        return await self._append(stream, encode_checked(stream, value, key, headers))

    async def flush(self) -> None:
        """Waits until all records sent so far are stored.

        After an outage of `retry_for` seconds, it raises ProducerFailed, but the producer keeps trying.
        """
        self._adopt(asyncio.get_running_loop())
        if self._batch or self._queue or self._waiting or self._failure:
            await self._wait_for("", b"", until_stored=True, has_limit=True)

    async def close(self) -> None:
        """Flushes, and takes no more records. If the flush fails, the producer gives up the rest."""
        self._closed = True
        try:
            await self.flush()
        except ProducerFailed as late:
            self._registry.discard(self)
            if late.has_stopped:
                raise
            self._stop(late.__cause__ or late)
        self._raise_if_stopped()

    def _offer(self, loop: asyncio.AbstractEventLoop, stream: str, record: bytes) -> bool:
        """False if the caller must use `_send`, which waits. Any thread may call this."""
        link = self._open_link(loop)
        if self._is_full() or self._waiting or len(record) > _BATCH_BYTES_MAX:
            return False
        # The link is chosen at once, because a test may end before its record is sent.
        self._queued_bytes += len(record)
        self._queue.append((stream, record, link, None))
        if not self._sending:
            self._sending = True
            self._registry.add(self)
            loop.call_soon_threadsafe(self._start)
        if self._linger_s and self._has_whole_batch():
            loop.call_soon_threadsafe(self._start, True)
        return True

    async def _send(self, stream: str, record: bytes) -> None:
        self._open_link(asyncio.get_running_loop())
        # Only a node knows the stream's limit. The caller hears its answer, so a refusal need not stop the producer.
        await self._wait_for(stream, record, until_stored=len(record) > _BATCH_BYTES_MAX, has_limit=False)

    async def _append(self, stream: str, record: bytes) -> int:
        self._open_link(asyncio.get_running_loop())
        return await self._wait_for(stream, record, until_stored=True, has_limit=True)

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
            raise Error("the producer is in use in another event loop: threads can share one of Client.producer()")
        if self._sender:
            with suppress(RuntimeError):  # its loop is closed
                self._sender.cancel()
        if self._batch:
            self._batch.call.doubt(self._batch.made_at)
        self._loop, self._sender, self._sending = loop, None, False

    def _is_full(self) -> bool:
        return self._queued_bytes >= self._queue_bytes_max and bool(self._queue)

    def _has_whole_batch(self) -> bool:
        return len(self._queue) >= self._batch_records or self._queued_bytes >= self._batch_bytes

    async def _wait_for(self, stream: str, record: bytes, until_stored: bool, has_limit: bool) -> int:
        """Takes its turn behind all earlier calls. If the caller leaves before there is room, the record goes too."""
        self._raise_if_stopped()
        done: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting[done] = (stream, record, self._route.link(), done if until_stored else None)
        if has_limit:
            self._limited[done] = -1
        elif until_stored:
            self._large.add(done)
        self._admit()
        self._start(hurries=not record or bool(self._waiting) or self._has_whole_batch())
        try:
            return await done
        finally:
            self._waiting.pop(done, None)
            self._limited.pop(done, None)
            self._large.discard(done)

    def _admit(self) -> None:
        while self._waiting and not self._is_full():
            caller, entry = self._waiting.popitem(last=False)
            if not caller.done():
                self._queued_bytes += len(entry[1])
                self._queue.append(entry)
                if entry[3] is None:
                    self._tell(caller, 0)

    def _tell(self, caller: asyncio.Future[int] | None, result: int | Error) -> None:
        if caller is None or caller.done() or caller.get_loop() is not self._loop:
            return
        if isinstance(result, Error):
            caller.set_exception(result)
        else:
            caller.set_result(result)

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
        if sender is not self._sender:
            return
        if not self._failure and not self._batch:
            self._registry.discard(self)
        self._sender, self._sending = None, False  # before the look at the queue, to which a thread may be adding
        if self._failure or not (self._batch or self._queue or self._waiting):
            return
        is_awaited = not all(one.done() for one in (*self._limited, *self._waiting, *self._large))
        if is_awaited or not sender.cancelled():
            return self._start(hurries=is_awaited)
        self._registry.add(self)
        warn("the event loop has ended before a producer has stored its last %d records: close the producer first. "
             "They are lost unless it is used again", self._unstored(), level=logging.ERROR)

    def _take_batch(self) -> Batch | None:
        queue, size = self._queue, 0
        while queue and not queue[0][1]:
            self._tell(queue.popleft()[3], 0)
        entries: list[Entry] = []
        parts: dict[str, Append] = {}
        while queue and len(entries) < self._batch_records and len(parts) < _BATCH_STREAMS_MAX:
            stream, record, link, _ = queue[0]
            size += len(record) + (1 if stream in parts else len(stream) + PART_BYTES)
            if entries and (size > self._batch_bytes or link is not entries[0][2]):
                break
            entries.append(queue.popleft())
            if record:
                (parts.get(stream) or parts.setdefault(stream, Append(stream))).encoded.append(record)
        self._queued_bytes = self._queued_bytes - _bytes_of(entries) if queue else 0
        self._admit()
        return Batch(entries, list(parts.values()), self._on_outage) if entries else None

    async def _send_all(self, hurry: asyncio.Future[None]) -> None:
        if self._linger_s:
            await sleep(self._linger_s, [hurry])
        try:
            while batch := self._batch or self._take_batch():
                self._batch = batch
                await self._store(batch)
                self._batch = None
        except Exception as error:
            self._stop(error)

    async def _store(self, batch: Batch) -> None:
        try:
            offsets = await batch.store(self._trace[1] if self._trace and self._trace[0] is batch.link else None)
        except Error as error:
            if error.outcome != "rejected" or error.status not in _ABOUT_RECORDS:
                raise
            if batch.count > 1:  # smaller batches pass a proxy's limit, or store all that comes before a bad record
                self._batch_bytes = len(batch.call.body) // 2
                self._queued_bytes += _bytes_of(batch.entries)
                self._queue.extendleft(reversed(batch.entries))
            elif batch.entries[0][3] in self._large:
                assert len(batch.entries) == 1
                self._tell(batch.entries[0][3], error)
            else:
                raise
            return
        self.stored, self._stored_at, self._trace = self.stored + batch.count, now(), (batch.link, batch.trace)
        if self._limited or self._large:
            for stream, _, _, caller in batch.entries:
                self._tell(caller, offset := offsets.get(stream, 0))
                offsets[stream] = offset + 1

    def _on_outage(self, cause: Error) -> None:
        assert self._batch
        moment, unstored = now(), None
        for caller, since in self._limited.items():
            if since < self._stored_at:
                self._limited[caller] = moment
            if moment - self._limited[caller] >= self._batch.link.retry_for:
                unstored = unstored or self._unstored()
                self._tell(caller, producer_failure(cause, self.stored, unstored, has_stopped=False))

    def _unstored(self) -> int:
        entries = [*self._queue.copy(), *self._waiting.values()]
        return (self._batch.count if self._batch else 0) + sum(bool(one[1]) for one in entries)

    def _stop(self, cause: BaseException) -> None:
        unknown = self._batch.count if self._batch and self._batch.call.in_doubt else 0
        self._failure = producer_failure(cause, self.stored, unknown, has_stopped=True)
        for caller in (*self._limited, *self._waiting, *self._large):
            self._tell(caller, again(self._failure))
        self._batch = None
        self._queue.clear()
        self._waiting.clear()
        if self._sender and self._sender is not asyncio.current_task():
            self._sender.cancel()
        # Its owner may not call again for a long time.
        warn("a producer has stopped: %s", self._failure, level=logging.ERROR)

    def _raise_if_stopped(self) -> None:
        if self._failure:
            raise again(self._failure)


def _bytes_of(entries: list[Entry]) -> int:
    return sum(len(one[1]) for one in entries)
