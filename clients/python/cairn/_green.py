"""gevent and eventlet turn threads into greenlets, which share one real thread. The client needs a real one."""

import importlib
import os
import queue
import sys
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeAlias

Step = Callable[[], object]


def patcher() -> Any:
    """The module that has patched this program, or None."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    if gevent and any(map(gevent.is_module_patched, ("socket", "threading"))):
        return gevent
    return eventlet if eventlet and any(map(eventlet.is_monkey_patched, ("socket", "thread"))) else None


def original(module: str, name: str) -> Any:
    found = patcher()
    if hasattr(found, "get_original"):
        return found.get_original(module, name)
    return getattr(found.original(module) if found else importlib.import_module(module), name)


def real_lock(*, held: bool = False) -> Any:
    """Works between real threads. While a greenlet waits for it, no other one runs."""
    lock = original("_thread", "allocate_lock")()
    if held:
        lock.acquire()
    return lock


class _GreenInbox:
    """Wakes a greenlet from a real thread, which the patched locks cannot do reliably."""

    _pipe: tuple[int, ...] = ()

    def __init__(self) -> None:
        self._steps: deque[Step] = deque()
        self._pid, self._pipe = os.getpid(), os.pipe()
        self._write, self._close = original("os", "write"), original("os", "close")
        os.set_blocking(self._pipe[1], False)

    def __del__(self) -> None:  # only now is it certain that the other thread will not write
        for end in self._pipe:
            self._close(end)

    def empty(self) -> bool:
        return not self._steps

    def put(self, step: Step) -> None:
        self._steps.append(step)
        with suppress(BlockingIOError):
            self._write(self._pipe[1], b".")

    def get(self) -> Step:
        while not self._steps:
            if hasattr(patcher(), "get_original"):
                importlib.import_module("gevent.socket").wait_read(self._pipe[0])
            else:
                importlib.import_module("eventlet.hubs").trampoline(self._pipe[0], read=True)
            while self._pid != os.getpid():  # a fork copies greenlets, but the call goes on only in the parent
                time.sleep(3600)
            os.read(self._pipe[0], 4096)
        return self._steps.popleft()


Inbox: TypeAlias = "queue.SimpleQueue[Step] | _GreenInbox"


def new_inbox() -> Inbox:
    return _GreenInbox() if patcher() else queue.SimpleQueue()
