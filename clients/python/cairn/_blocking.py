"""The blocking client. It runs the asyncio client on one background thread that all clients of a process share.

So the logic exists once, leases are renewed while handlers block, and Ctrl-C ends a waiting read at once. The caller's
own code, such as handlers and generators, never runs on that thread.
"""

import asyncio
import atexit
import contextlib
import functools
import inspect
import os
import signal
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._access import File
from ._client import AsyncClient, batch_of
from ._errors import Error
from ._producer import AsyncProducer
from ._reading import Paged
from ._records import Ack, Append, Job, Lease, Receipt, encode_record
from ._worker import Result, Worker, appends_of

P = ParamSpec("P")
T = TypeVar("T")

_loops: dict[int, asyncio.AbstractEventLoop] = {}  # by process id, because a fork does not copy threads


def _loop() -> asyncio.AbstractEventLoop:
    if (pid := os.getpid()) not in _loops:
        loop = asyncio.new_event_loop()
        if _loops.setdefault(pid, loop) is loop:
            threading.Thread(target=loop.run_forever, name="cairn", daemon=True).start()
        else:  # another thread was faster
            loop.close()
    return _loops[pid]


def _run(call: Coroutine[Any, Any, T]) -> T:
    future = asyncio.run_coroutine_threadsafe(call, _loop())
    try:
        return future.result()
    finally:
        future.cancel()  # after Ctrl-C


def _blocking(method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]],
              ) -> Callable[Concatenate["Client", P], T]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return _run(method(self._inner, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


class _Items(Iterator[T]):
    def __init__(self, pages: Paged[T]) -> None:
        self._pages = pages

    def __next__(self) -> T:
        while not self._pages.ready:
            if not _run(self._pages.fetch()):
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


@contextlib.contextmanager
def _on_sigterm(stop: threading.Event) -> Iterator[None]:
    """The first SIGTERM sets `stop`, unless the program handles the signal itself."""
    def handle(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        stop.set()

    ours = threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
    if ours:
        signal.signal(signal.SIGTERM, handle)
    try:
        yield
    finally:
        if ours:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


class Producer:
    """Like `AsyncProducer`. Threads may share it, but processes may not. It is closed when the program exits."""

    def __init__(self, inner: AsyncProducer) -> None:
        self._inner, self._pid = inner, os.getpid()
        atexit.register(self.close)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def stored(self) -> int:
        """Records so far."""
        return self._inner.stored

    def send(self, stream: str, value: object, *, key: str | None = None,
             headers: Mapping[str, str] | None = None) -> None:
        """Queues a record. Waits while 4 MiB are queued."""
        if self._pid != os.getpid():
            raise Error("the producer belongs to the parent process: create one after the fork")
        record = encode_record(value, key, headers)
        while not self._inner._offer(_loop(), stream, record):
            _run(self._inner._wait_for_room())

    def flush(self) -> None:
        """Waits until all records sent so far are stored."""
        if self._pid == os.getpid():
            _run(self._inner.flush())

    def close(self) -> None:
        """Flushes, and takes no more records."""
        atexit.unregister(self.close)
        if self._pid == os.getpid():
            _run(self._inner.close())


class Client:
    """A client of one cluster. Threads may share it, and it works after a fork. Its calls are those of AsyncClient."""

    def __init__(self, servers: str | Sequence[str] | None = None, *, token: str | None = None,
                 token_file: File = None, ca: File = None, cert: File = None, key: File = None,
                 timeout: float = 15, retry_for: float = 30) -> None:
        """`servers` are the nodes to fail over between. It and the credentials default to the CAIRN_ variables.

        An attempt fails after `timeout` seconds without progress. A call is repeated for `retry_for` seconds.
        """
        self._client = AsyncClient(servers, token=token, token_file=token_file, ca=ca, cert=cert, key=key,
                                   timeout=timeout, retry_for=retry_for)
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

    close = _blocking(AsyncClient.close)
    append = _blocking(AsyncClient.append)

    read = _iterating(AsyncClient.read)
    follow = _iterating(AsyncClient.follow)
    read_log = _iterating(AsyncClient.read_log)
    follow_log = _iterating(AsyncClient.follow_log)

    streams = _iterating(AsyncClient.streams)
    stream = _blocking(AsyncClient.stream)
    create_stream = _blocking(AsyncClient.create_stream)
    update_stream = _blocking(AsyncClient.update_stream)
    trim_stream = _blocking(AsyncClient.trim_stream)
    delete_stream = _blocking(AsyncClient.delete_stream)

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
    pull = _blocking(AsyncClient.pull)

    # These take iterables, which may call this client themselves. So they are consumed on the caller's thread.

    def append_batch(self, stream: str, values: Iterable[object], *, expected_offset: int | None = None,
                     idempotency_key: str | None = None) -> Receipt:
        """Stores a record for each value or `Message`: all of them, or none."""
        return _run(self._inner.append_batch(stream, batch_of(values), expected_offset=expected_offset,
                                             idempotency_key=idempotency_key))

    def append_atomic(self, appends: Iterable[Append], *, idempotency_key: str | None = None) -> list[Receipt]:
        """Appends to up to 1,000 streams, each named once. If a condition fails, nothing is stored."""
        return _run(self._inner.append_atomic(list(appends), idempotency_key=idempotency_key))

    def ack(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack]) -> list[Lease]:
        """A plain lease is done. Returns the leases that had ended, perhaps by an earlier attempt of this call."""
        return _run(self._inner.ack(subscription, list(acks) if isinstance(acks, Iterable) else acks))

    def ack_and_append(self, subscription: str, acks: Lease | Ack | Iterable[Lease | Ack], appends: Iterable[Append],
                       *, idempotency_key: str | None = None) -> list[Receipt]:
        """Commits the acks and the appends together. After LeaseLost or ConditionFailed, nothing has changed."""
        return _run(self._inner.ack_and_append(subscription, list(acks) if isinstance(acks, Iterable) else acks,
                                               list(appends), idempotency_key=idempotency_key))

    def producer(self) -> Producer:
        """A producer that batches single records, for any streams."""
        return Producer(self._inner.producer())

    def work(self, subscription: str, handler: Callable[[Job], Result], *, concurrency: int = 8, batch: int = 1,
             worker: str | None = None, until_idle: bool = False, stop: threading.Event | None = None) -> None:
        """Like `AsyncClient.work`, with each handler on a thread. It drains on `stop`, SIGTERM and Ctrl-C.

        After Ctrl-C, it raises KeyboardInterrupt. A second SIGTERM ends the process at once.
        """
        if inspect.iscoroutinefunction(handler):
            raise TypeError("the handler is async: use AsyncClient")

        def call(job: Job) -> list[Append]:
            try:
                return appends_of(handler(job))
            except (SystemExit, KeyboardInterrupt, StopIteration) as error:  # these would break the shared loop
                raise RuntimeError(f"the handler raised {error!r}") from error

        signalled = threading.Event()
        stopping = (signalled, stop or signalled)
        loop = Worker(self._inner._link, subscription, lambda job: _loop().run_in_executor(threads, call, job),
                      concurrency, batch, worker, until_idle, lambda: any(event.is_set() for event in stopping))
        threads = ThreadPoolExecutor(concurrency, "cairn-handler")
        with _on_sigterm(signalled):
            running = asyncio.run_coroutine_threadsafe(loop.run(), _loop())
            try:
                running.result()
            except BaseException:  # Ctrl-C, or sys.exit() in the program's own signal handler
                signalled.set()
                running.result()
                raise
            finally:
                running.cancel()
                threads.shutdown(wait=False)
