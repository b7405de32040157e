"""The blocking client. It runs the asyncio client on one background thread that all clients of a process share.

So the logic exists once, leases are renewed while handlers block, and Ctrl-C ends a waiting read at once. The caller's
own code, such as handlers and generators, never runs on that thread.
"""

import functools
import inspect
import os
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Sequence
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._access import File, Token
from ._background import Running, run, run_closing, shared_loop
from ._client import AsyncClient, batch_of
from ._deciding import Decider, Decision, Events, First
from ._drain import own_drain
from ._errors import ProducerFailed
from ._exit import own_exit
from ._handlers import Threads, TimeLimit
from ._producer import AsyncProducer
from ._reading import Paged
from ._record_checks import encode_checked
from ._records import Ack, Append, Headers, Job, Lease, Message, Receipt, Record
from ._worker import Result, Worker, appends_of

P = ParamSpec("P")
T = TypeVar("T")


def _blocking(method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]],
              ) -> Callable[Concatenate["Client", P], T]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(method(self._inner, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


class _Items(Iterator[T]):
    def __init__(self, pages: Paged[T]) -> None:
        self._pages = pages

    def __next__(self) -> T:
        while not self._pages.ready:
            if not run(self._pages.fetch()):
                raise StopIteration
        return self._pages.ready.popleft()


def _iterating(method: Callable[Concatenate[AsyncClient, P], AsyncIterator[T]],
               ) -> Callable[Concatenate["Client", P], Iterator[T]]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        pages = method(self._inner, *args, **kwargs)
        assert isinstance(pages, Paged)
        return _Items(pages)

    functools.update_wrapper(call, method, ("__name__", "__doc__"))
    return call


class Producer:
    """Like `AsyncProducer`. Threads may share it, and it works after a fork. It is flushed when the program exits."""

    def __init__(self, make: Callable[[], AsyncProducer]) -> None:
        self._make = make
        self._inners: dict[int, AsyncProducer] = {}  # by process id, because the parent stores its own records
        self._inner()

    def _inner(self) -> AsyncProducer:
        if found := self._inners.get(os.getpid()):
            return found
        made = self._make()
        self._loop, self._exit = shared_loop(), own_exit()  # at exit, it may be too late to start a thread
        made._adopt(self._loop)
        self._exit.producers.add(inner := self._inners.setdefault(os.getpid(), made))
        return inner

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def stored(self) -> int:
        """How many of this process's records are known to be stored."""
        return self._inner().stored

    def send(self, stream: str, value: object, *, key: str | None = None,
             headers: Headers | None = None) -> None:
        """Queues a record. Waits while `queue_bytes` (4 MiB) are queued. See `AsyncProducer.send`."""
        inner, record = self._inner(), encode_checked(stream, value, key, headers)
        if not inner._offer(self._loop, stream, record):
            run(inner._wait_for("send", stream, record))
        if self._exit.begun and self._loop.thread != threading.get_native_id():
            self.flush()

    def append(self, stream: str, value: object, *, key: str | None = None, headers: Headers | None = None) -> int:
        """Queues a record, waits as `flush` does until it is stored, and returns its offset."""
        return run(self._inner()._wait_for("append", stream, encode_checked(stream, value, key, headers)))

    def flush(self) -> None:
        """Waits until all records sent so far are stored.

        After an outage of `retry_for` seconds, it raises ProducerFailed, but the producer keeps trying.
        """
        run(self._inner().flush())

    def close(self) -> None:
        """Flushes, and takes no more records. If the flush fails, the producer gives up the rest."""
        inner = self._inner()
        try:
            run_closing(inner.close())
        except ProducerFailed:
            self._exit.producers.discard(inner)  # the caller knows, so the exit need not say it again
            raise


class Client:
    """A client of one cluster. Threads may share it, and it works after a fork. Its calls are those of AsyncClient."""

    def __init__(self, servers: str | Sequence[str] | None = None, *, token: Token = None,
                 token_file: File = None, ca: File = None, cert: File = None, key: File = None,
                 timeout: float = 15, retry_for: float = 30, share_requests: bool = True) -> None:
        """`servers` are the nodes to fail over between. It and the credentials default to the CAIRN_ variables.

        An attempt fails after `timeout` seconds without progress. A call is repeated for `retry_for` seconds.
        A function as `token` is asked before each request, on the client's thread: it should not block.
        With `share_requests`, concurrent appends travel in one request, and so do a worker's acks.
        """
        self._client = AsyncClient(servers, token=token, token_file=token_file, ca=ca, cert=cert, key=key,
                                   timeout=timeout, retry_for=retry_for, share_requests=share_requests)
        self._pid = os.getpid()

    @property
    def _inner(self) -> AsyncClient:
        if self._pid != os.getpid():  # the parent flushes its own producers
            self._pid, self._client._producers = os.getpid(), set()
        return self._client

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the producers, and then the connections. Calls that are still running fail."""
        run_closing(self._inner.close())

    append_text = _blocking(AsyncClient.append_text)

    get = _blocking(AsyncClient.get)
    read = _iterating(AsyncClient.read)
    follow = _iterating(AsyncClient.follow)
    read_log = _iterating(AsyncClient.read_log)
    follow_log = _iterating(AsyncClient.follow_log)
    last = _blocking(AsyncClient.last)

    streams = _iterating(AsyncClient.streams)
    stream = _blocking(AsyncClient.stream)
    create_stream = _blocking(AsyncClient.create_stream)
    update_stream = _blocking(AsyncClient.update_stream)
    trim_stream = _blocking(AsyncClient.trim_stream)
    delete_stream = _blocking(AsyncClient.delete_stream)
    set_defaults = _blocking(AsyncClient.set_defaults)

    cursors = _blocking(AsyncClient.cursors)
    cursor = _blocking(AsyncClient.cursor)
    set_cursor = _blocking(AsyncClient.set_cursor)
    delete_cursor = _blocking(AsyncClient.delete_cursor)
    log_cursors = _iterating(AsyncClient.log_cursors)
    log_cursor = _blocking(AsyncClient.log_cursor)
    set_log_cursor = _blocking(AsyncClient.set_log_cursor)
    delete_log_cursor = _blocking(AsyncClient.delete_log_cursor)

    subscriptions = _iterating(AsyncClient.subscriptions)
    subscription = _blocking(AsyncClient.subscription)
    create_subscription = _blocking(AsyncClient.create_subscription)
    update_subscription = _blocking(AsyncClient.update_subscription)
    delete_subscription = _blocking(AsyncClient.delete_subscription)
    pending = _iterating(AsyncClient.pending)
    resume = _blocking(AsyncClient.resume)
    seek = _blocking(AsyncClient.seek)
    redrive = _blocking(AsyncClient.redrive)
    pull = _blocking(AsyncClient.pull)

    # Iterables and models run the program's code, which may call this client. So they are read on the caller's thread.

    def append(self, stream: str, value: object, *, key: str | None = None, headers: Headers | None = None,
               expected_offset: int | None = None, expected_stream_id: int | None = None,
               idempotency_key: str | None = None, retry_conflicts: bool = False) -> Receipt:
        """Stores one record, once. It is durable when this returns. See `AsyncClient.append`."""
        part = Append(stream, Message(value, key, headers), expected_offset=expected_offset,
                      expected_stream_id=expected_stream_id)
        return self.append_atomic([part], idempotency_key=idempotency_key, retry_conflicts=retry_conflicts)[0]

    def append_batch(self, stream: str, values: Iterable[object], *, expected_offset: int | None = None,
                     expected_stream_id: int | None = None, idempotency_key: str | None = None,
                     retry_conflicts: bool = False) -> Receipt:
        """Stores a record for each value or `Message`: all of them, or none."""
        part = Append(stream, *batch_of(values), expected_offset=expected_offset, expected_stream_id=expected_stream_id)
        return self.append_atomic([part], idempotency_key=idempotency_key, retry_conflicts=retry_conflicts)[0]

    def append_atomic(self, appends: Iterable[Append], *, idempotency_key: str | None = None,
                      retry_conflicts: bool = False) -> list[Receipt]:
        """Appends to up to 1,000 streams, each named once. If a condition fails, nothing is stored."""
        return run(self._inner.append_atomic(list(appends), idempotency_key=idempotency_key,
                                             retry_conflicts=retry_conflicts))

    def decide(self, stream: str, decide: Callable[[list[Record]], Events], *, idempotency_key: str, start: First = 0,
               stream_id: int | None = None, tries: int = 100) -> Decision:
        """Loads the stream, and appends what `decide(records)` returns, once for each key. See `AsyncClient.decide`."""
        if inspect.iscoroutinefunction(decide):
            raise TypeError("the function is async: use AsyncClient")
        loop = Decider(self._inner._link, stream, idempotency_key, start, stream_id, tries)
        while not (decision := run(loop.step())):
            with loop.deciding() as records:
                loop.take(decide(records))
        return decision

    def ack(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack]) -> list[Lease]:
        """A plain lease is done. Returns the leases that had ended, perhaps by an earlier attempt of this call."""
        return run(self._inner.ack(subscription, list(acks) if isinstance(acks, Iterable) else acks))

    def ack_and_append(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack], appends: Iterable[Append],
                       *, idempotency_key: str | None = None) -> list[Receipt]:
        """Commits the acks and the appends together. After LeaseLost or ConditionFailed, nothing has changed."""
        return run(self._inner.ack_and_append(subscription, list(acks) if isinstance(acks, Iterable) else acks,
                                              list(appends), idempotency_key=idempotency_key))

    def producer(self, *, batch_records: int = 10_000, linger_ms: int = 0, queue_bytes: int | None = None) -> Producer:
        """A producer that batches single records, for any streams. A first record waits `linger_ms` for others."""
        return Producer(lambda: self._inner.producer(batch_records=batch_records, linger_ms=linger_ms,
                                                     queue_bytes=queue_bytes))

    def work(self, subscription: str, handler: Callable[[Job], Result], *, concurrency: int = 8, batch: int = 1,
             worker: str | None = None, until_idle: bool = False, stop: threading.Event | None = None,
             max_time_ms: int | None = None) -> None:
        """Like `AsyncClient.work`, with each handler on a thread. It drains on `stop`, SIGTERM and Ctrl-C.

        A signal drains the workers of all threads, and a second SIGTERM ends the process at once. After Ctrl-C, the
        call on the main thread raises KeyboardInterrupt.
        A thread cannot be cancelled: after `max_time_ms`, it runs on, but does not keep the process from exiting.
        """
        if inspect.iscoroutinefunction(handler):
            raise TypeError("the handler is async: use AsyncClient")

        drain, interrupted = own_drain(), threading.Event()
        stopping = (interrupted, stop or interrupted)
        threads = Threads(lambda job: appends_of(handler(job)))
        loop = Worker(self._inner._link, subscription, TimeLimit(threads.handle, max_time_ms, cancels=False),
                      concurrency, batch, worker, until_idle,
                      lambda: drain.has_begun or any(event.is_set() for event in stopping))
        with drain.around_worker():
            running = Running(loop.run())
            try:
                running.wait()
            except BaseException as error:
                interrupted.set()
                if isinstance(error, (KeyboardInterrupt, SystemExit)):  # Ctrl-C, or the program's own signal handler
                    drain.has_begun = True
                threads.start_missing()
                running.wait()
                raise
            finally:
                running.leave()
                threads.close()
