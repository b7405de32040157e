"""Batches single records. One batch is in flight while the next one fills, so an idle producer adds no delay."""

import asyncio
from collections import deque
from contextlib import suppress
from typing import Self

from . import _calls
from ._background import log
from ._errors import Error, ProducerFailed
from ._green import real_lock
from ._link import Link
from ._records import Append, Headers, Receipt, checked_name, encode_record
from ._routing import Route

_BATCH_BYTES_MAX = 1 << 20
_BATCH_RECORDS_MAX = 100_000
_BATCH_STREAMS_MAX = 1000
_QUEUE_BYTES_MAX = 4 << 20


class AsyncProducer:
    """Stores records in the order of `send`, each once. Get one from `AsyncClient.producer`.

    A record is durable only after `flush` or `close`. If a batch fails, nothing after it is sent, and all later calls
    raise ProducerFailed.
    """

    def __init__(self, route: Route, registry: set["AsyncProducer"], batch_records: int, linger_ms: int,
                 queue_bytes: int | None) -> None:
        queue_bytes = _QUEUE_BYTES_MAX if queue_bytes is None else queue_bytes
        if not 1 <= batch_records <= _BATCH_RECORDS_MAX or linger_ms < 0 or queue_bytes < 1:
            raise ValueError(f"expected batch_records from 1 to {_BATCH_RECORDS_MAX}, linger_ms from 0, "
                             "and queue_bytes from 1")
        self._batch_records, self._linger_s, self._queue_bytes_max = batch_records, linger_ms / 1000, queue_bytes
        self._hurry = asyncio.Event()  # ends the lingering
        self.stored = 0  #: records so far
        self._route, self._registry = route, registry
        self._lock = real_lock()  # the blocking producer queues on its caller's thread
        # The list gets the offset. The link is chosen at once, because a test may end before its record is sent.
        self._queue: deque[tuple[str, bytes, list[int] | None, Link]] = deque()
        self._awaited: list[tuple[str, int, list[int]]] = []  # of the batch in flight, with the place in its part
        self._queued_bytes = 0
        self._accepted = 0
        self._sending = False  # true from the first queued record until the queue is empty again
        self._sender: asyncio.Task[None] | None = None
        self._progress = asyncio.Event()
        self._failure: ProducerFailed | None = None
        self._closed = False
        registry.add(self)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def send(self, stream: str, value: object, *, key: str | None = None,
                   headers: Headers | None = None) -> None:
        """Queues a record. Waits while `queue_bytes` (4 MiB) are queued."""
        record = encode_record(value, key, headers)
        while not self._offer(asyncio.get_running_loop(), stream, record):
            await self._wait_for_room()

    async def append(self, stream: str, value: object, *, key: str | None = None,
                     headers: Headers | None = None) -> int:
        """Like `send`, but waits until the record is stored, and returns its offset."""
        return await self._append(stream, encode_record(value, key, headers))

    async def _append(self, stream: str, record: bytes) -> int:
        offset: list[int] = []
        while not self._offer(asyncio.get_running_loop(), stream, record, offset):
            await self._wait_for_room()
        while not offset:
            await self._wait_for_batch()
        return offset[0]

    async def flush(self) -> None:
        """Waits until all records sent so far are stored."""
        wanted = self._accepted
        while self.stored < wanted:
            self._hurry.set()
            await self._wait_for_batch()

    async def close(self) -> None:
        """Flushes, and takes no more records."""
        with self._lock:
            self._closed = True
        self._registry.discard(self)
        await self.flush()

    def _offer(self, loop: asyncio.AbstractEventLoop, stream: str, record: bytes,
               offset: list[int] | None = None) -> bool:
        """False if the queue is full. Any thread may call this."""
        link = self._route.link()
        with self._lock:
            if self._failure:
                raise self._failure
            if self._closed:
                raise Error("the producer is closed")
            if self._queued_bytes >= self._queue_bytes_max:
                return False
            self._queue.append((checked_name(stream), record, offset, link))
            self._queued_bytes += len(record)
            self._accepted += 1
            if not self._sending:
                self._sending = True
                loop.call_soon_threadsafe(self._start_sender)
            if self._linger_s and (len(self._queue) >= self._batch_records or self._queued_bytes >= _BATCH_BYTES_MAX):
                loop.call_soon_threadsafe(self._hurry.set)
            return True

    async def _wait_for_room(self) -> None:
        while self._queued_bytes >= self._queue_bytes_max:
            self._hurry.set()
            await self._wait_for_batch()

    async def _wait_for_batch(self) -> None:
        if self._failure:
            raise self._failure
        await self._progress.wait()

    def _start_sender(self) -> None:
        self._sender = asyncio.create_task(self._send_all())
        self._sender.add_done_callback(self._sender_ended)

    def _sender_ended(self, sender: asyncio.Task[None]) -> None:
        if sender.cancelled():  # before its first step
            self._stop(Error("the event loop has ended: close the producer first"), 0)

    def _take_batch(self) -> tuple[Link, list[Append], int] | None:
        parts: dict[str, Append] = {}
        self._awaited = []
        count = size = 0
        with self._lock:
            if not self._queue:
                self._sending = False
                return None
            link = self._queue[0][3]
            while self._queue and count < self._batch_records and len(parts) < _BATCH_STREAMS_MAX:
                if count > 0 and (size + len(self._queue[0][1]) > _BATCH_BYTES_MAX or self._queue[0][3] is not link):
                    break
                stream, record, offset, _ = self._queue.popleft()
                if stream not in parts:
                    parts[stream] = Append(stream)
                if offset is not None:
                    self._awaited.append((stream, len(parts[stream].encoded), offset))
                parts[stream].encoded.append(record)
                count, size = count + 1, size + len(record)
            self._queued_bytes -= size
        return link, list(parts.values()), count

    async def _send_all(self) -> None:
        count = 0
        try:
            if self._linger_s:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._hurry.wait(), self._linger_s)
            while batch := self._take_batch():
                link, appends, count = batch
                self._tell_offsets(await _calls.append(link, appends))
                self._hurry.clear()
                self.stored += count
                self._progress.set()
                self._progress.clear()
        except (Exception, asyncio.CancelledError) as error:
            self._stop(error, count)

    def _tell_offsets(self, receipts: list[Receipt]) -> None:
        firsts = {receipt.stream: receipt.offset for receipt in receipts}
        for stream, place, offset in self._awaited:
            offset.append(firsts[stream] + place)

    def _stop(self, cause: BaseException, count: int) -> None:
        rejected = isinstance(cause, (ValueError, TypeError)) or getattr(cause, "outcome", None) == "rejected"
        unknown = 0 if rejected else count
        failure = ProducerFailed(f"the first {self.stored} records are stored, and {unknown} more may be: "
                                 f"{str(cause) or type(cause).__name__}", getattr(cause, "facts", None))
        failure.stored, failure.unknown, failure.__cause__ = self.stored, unknown, cause
        failure.outcome = "rejected" if rejected else "unknown"
        self._failure = failure
        self._progress.set()
        log.error("a producer has stopped: %s", failure)  # its owner may not call again for a long time
