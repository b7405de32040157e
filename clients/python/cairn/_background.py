"""The event loop that all blocking clients of a process share, and the calls that wait for it.

Invariants: it has a real thread, which takes none of the program's signals. It works while the program exits. A child
process gets neither its connections nor a lock that it holds.
"""

import asyncio
import functools
import logging
import os
import signal
import socket
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import ContextVar, copy_context
from typing import Any, Generic, TypeVar

from ._errors import Error
from ._green import Inbox, Step, new_inbox, original, patcher, real_lock

T = TypeVar("T")

log = logging.getLogger("cairn")

_FORK_WAIT_S = 5

#: Seconds on a clock that freezegun does not stop, and that runs on while the machine sleeps.
now: Callable[[], float] = (
    functools.partial(time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
    if hasattr(time, "clock_gettime") else functools.partial(time.monotonic))


def _start_thread(run: Step) -> None:
    if patcher():
        original("_thread", "start_new_thread")(run, ())
    else:
        threading.Thread(target=run, name="cairn", daemon=True).start()


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.thread = threading.get_native_id()

        def is_from_other_thread(_: logging.LogRecord) -> bool:
            return threading.get_native_id() != self.thread

        # asyncio logs its choice of a selector, but it may be a log handler that is waiting for this loop.
        logging.getLogger("asyncio").addFilter(is_from_other_thread)
        try:
            super().__init__()
        finally:
            logging.getLogger("asyncio").removeFilter(is_from_other_thread)
        self.sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self.lookups: set[Any] = set()  # a held lock for each
        self._log_steps: deque[Step] = deque(maxlen=100)  # if the log is stuck, the newest count
        self._is_logging = False

    def time(self) -> float:
        return now()

    def log_aside(self, emit: Step | None = None) -> None:
        """Runs `emit` on another thread. A log handler may be waiting for this loop, for room in a producer's queue."""
        if emit:
            self._log_steps.append(emit)
        if self._is_logging or not self._log_steps:
            return

        def go_on() -> None:
            self._is_logging = False
            self.log_aside()

        def run_steps() -> None:
            try:
                while self._log_steps:
                    self._log_steps.popleft()()
            finally:
                self.call_soon_threadsafe(go_on)

        with suppress(RuntimeError):  # Python 3.12 starts no thread at exit
            _start_thread(run_steps)
            self._is_logging = True

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        self.sockets.add(sock)
        await super().sock_connect(sock, address)

    async def getaddrinfo(self, host: Any, port: Any, **options: int) -> Any:
        """asyncio would use a pool of threads, which refuses all work once the main thread has ended."""
        found: asyncio.Queue[object] = asyncio.Queue()
        resolve, busy = original("socket", "getaddrinfo"), real_lock(held=True)

        def look_up() -> None:
            try:
                result = resolve(host, port, *(options.get(name, 0) for name in ("family", "type", "proto", "flags")))
            except Exception as error:
                result = error
            self.lookups.discard(busy)
            busy.release()
            self.call_soon_threadsafe(found.put_nowait, result)

        self.lookups.add(busy)
        try:
            _start_thread(look_up)
        except RuntimeError:  # Python 3.12 starts no thread at exit
            look_up()
        if isinstance(result := await found.get(), Exception):
            raise result
        return result


_loops: dict[int, _Loop] = {}  # by process id, because a fork does not copy threads


def shared_loop() -> _Loop:
    if (pid := os.getpid()) in _loops:
        return _loops[pid]
    ready, failures = real_lock(held=True), []

    def serve() -> None:
        try:
            if hasattr(signal, "pthread_sigmask"):
                signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals() - {signal.SIGSEGV, signal.SIGBUS})
            loop = _Loop()  # here, because patched sockets belong to the thread that makes them
            if _loops.setdefault(pid, loop) is not loop:  # another thread was faster
                return loop.close()
        except Exception as error:
            return failures.append(error)
        finally:
            ready.release()
        loop.run_forever()

    _start_thread(serve)
    ready.acquire()
    if failures:
        raise failures[0]
    return _loops[pid]


_forking: dict[int, Any] = {}  # for each thread that forks, the lock that the loop waits for


def _pause_for_fork() -> None:
    """In the middle of an import or a lookup, the loop holds locks that nobody would release in the child."""
    loop = _loops.get(os.getpid())
    if loop is None or loop.thread == threading.get_native_id():
        return
    paused, forked, lookups = real_lock(held=True), real_lock(held=True), loop.lookups

    def pause() -> None:
        for busy in list(lookups):
            busy.acquire(timeout=0.5)
        paused.release()
        forked.acquire(timeout=_FORK_WAIT_S)

    _forking[threading.get_native_id()] = forked
    loop.call_soon_threadsafe(pause)
    paused.acquire(timeout=_FORK_WAIT_S)


def _resume_after_fork() -> None:
    if forked := _forking.pop(threading.get_native_id(), None):
        forked.release()


def _drop_connections() -> None:
    """Otherwise a node would not notice that the parent has gone, and would give leases to its last pull."""
    for loop in _loops.values():
        for sock in loop.sockets:
            if sock.fileno() >= 0:
                socket.close(sock.detach())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_pause_for_fork, after_in_parent=_resume_after_fork, after_in_child=_drop_connections)


class Running(Generic[T]):
    """A coroutine on the shared loop. The thread that makes it calls `wait`, and at last `leave`."""

    def __init__(self, call: Coroutine[Any, Any, T]) -> None:
        if sys.is_finalizing():
            call.close()
            raise Error("the interpreter is shutting down, and has stopped the client's thread")
        self._loop = shared_loop()
        if self._loop.thread == threading.get_native_id():
            call.close()
            raise Error("a blocking call on the client's own thread would never end: in a log handler, use a producer")
        self._inbox: Inbox | None = new_inbox()
        self._task: asyncio.Task[T] | None = None
        self._loop.call_soon_threadsafe(self._start, call)

    def _start(self, call: Coroutine[Any, Any, T]) -> None:
        _caller.set(weakref.ref(self))  # weak, because connections keep the context, and the result may be large
        self._task = self._loop.create_task(call)
        self._task.add_done_callback(lambda task: self.post(lambda: None) or task.cancelled() or task.exception())

    def post(self, step: Step) -> bool:
        """Lets `wait` run the step. False if the caller has left."""
        if inbox := self._inbox:
            inbox.put(step)
        return inbox is not None

    def wait(self) -> T:
        """May be called again after Ctrl-C."""
        assert self._inbox is not None
        while not (self._task and self._task.done() and self._inbox.empty()):
            self._inbox.get()()
        return self._task.result()

    def leave(self) -> None:
        self._inbox = None
        if not (self._task and self._task.done()):
            self._loop.call_soon_threadsafe(lambda: self._task and self._task.cancel())


_caller: ContextVar["weakref.ref[Running[Any]]"] = ContextVar("cairn caller")
_logging = ContextVar("cairn logging", default=False)


def run(call: Coroutine[Any, Any, T]) -> T:
    running = Running(call)
    try:
        return running.wait()
    finally:
        running.leave()


def run_closing(call: Coroutine[Any, Any, None]) -> None:
    """Like `run`, but also for a `__del__`, which may run where no call can wait."""
    if sys.is_finalizing():  # the producers were flushed before
        call.close()
    elif (loop := shared_loop()).thread == threading.get_native_id():
        asyncio.run_coroutine_threadsafe(call, loop)
    else:
        run(call)


def on_caller(step: Step) -> bool:
    """Hands the step to the thread that waits for the current task. False if there is none."""
    running = reference() if (reference := _caller.get(None)) else None
    return running is not None and running.post(step)


def warn(message: str, *arguments: object, exc_info: BaseException | None = None, level: int = logging.WARNING) -> None:
    """Never logs on the shared loop, because the program's log handlers may block, query a database or append."""
    def emit() -> None:
        _logging.set(True)  # the warnings of a log handler's own calls would have no end
        log.log(level, message, *arguments, exc_info=exc_info)

    def step() -> None:
        copy_context().run(emit)

    if _logging.get() or on_caller(step):
        return
    if (loop := _loops.get(os.getpid())) and loop.thread == threading.get_native_id():
        loop.log_aside(step)
    else:
        step()
