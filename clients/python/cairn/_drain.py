"""Lets SIGTERM drain all blocking workers of a process, on whichever threads they run.

The handler exists only while a worker runs, and only if the program has none. Python lets only the main thread change a
handler. So another thread asks it to, with SIGURG, which a process otherwise ignores.
"""

import contextlib
import os
import signal
import threading
from collections.abc import Iterator

from ._background import now, shared_loop
from ._green import original

_EXIT_S = 3  # the main thread gets this long to notice that the workers on other threads have ended

_stops: dict[threading.Event, threading.Event] = {}  # for each running worker, the event that says it has ended
_main_thread: int | None = None  # None if it cannot be asked
_main_works = False
_is_draining = False
_must_end = False  # a SIGTERM has come while the main thread did something else, so it may never know


def _is_main() -> bool:
    return threading.current_thread() is threading.main_thread() or original("_thread", "get_ident")() == _main_thread


def _on_sigterm(*_: object) -> None:
    global _must_end
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if not _stops:  # the last worker has just ended
        return os.kill(os.getpid(), signal.SIGTERM)
    _must_end = not _main_works
    drain_all()


def _update_handler(*_: object) -> None:
    """Only on the main thread."""
    is_wanted = bool(_stops) and not _is_draining
    if signal.getsignal(signal.SIGTERM) is (signal.SIG_DFL if is_wanted else _on_sigterm):
        signal.signal(signal.SIGTERM, _on_sigterm if is_wanted else signal.SIG_DFL)


def _ask_for_update() -> None:
    if _is_main():
        _update_handler()
    elif _main_thread is not None and signal.getsignal(signal.SIGURG) is _update_handler:
        if signal.getsignal(signal.SIGTERM) in (signal.SIG_DFL, _on_sigterm):
            signal.pthread_kill(_main_thread, signal.SIGURG)


def drain_all() -> None:
    global _is_draining
    _is_draining = True
    for stop in list(_stops):
        stop.set()


def _wait_for_drain() -> None:
    """Otherwise the main thread would go on to close the client or to exit, and cut off the jobs of other threads."""
    if _is_draining:
        for ended in list(_stops.values()):
            ended.wait()


def finish_before_exit() -> None:
    global _must_end
    _wait_for_drain()
    _must_end = False  # the program ends by itself, and may still have to flush its producers


@contextlib.contextmanager
def draining(stop: threading.Event) -> Iterator[None]:
    """Around one worker. The first SIGTERM sets `stop`, and the second one ends the process."""
    global _is_draining, _main_works, _must_end
    is_main = threading.current_thread() is threading.main_thread()
    _stops[stop] = threading.Event()
    _main_works |= is_main
    try:
        _ask_for_update()
        if _is_draining:
            stop.set()
        yield
    finally:
        _stops.pop(stop, threading.Event()).set()
        if is_main:
            _wait_for_drain()
            _main_works = False
        if not _stops:
            _is_draining = _must_end
            if _must_end:
                _end_soon()
        _ask_for_update()


def _end_soon() -> None:
    def deliver() -> None:
        if _must_end:
            os.kill(os.getpid(), signal.SIGTERM)

    shared_loop().call_soon_threadsafe(shared_loop().call_at, now() + _EXIT_S, deliver)


_fork = threading.local()


def _hold_sigterm() -> None:
    """Python forgets a signal that a child gets in its first moments, while it still has our handler."""
    if signal.getsignal(signal.SIGTERM) is _on_sigterm:
        _fork.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _release_sigterm() -> None:
    if (mask := _fork.__dict__.pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _begin_in_child() -> None:
    global _is_draining, _main_thread, _main_works, _must_end
    _stops.clear()
    _is_draining = _main_works = _must_end = False
    _main_thread = original("_thread", "get_ident")()
    if signal.getsignal(signal.SIGTERM) is _on_sigterm:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_begin_in_child)
    os.register_at_fork(before=_hold_sigterm, after_in_parent=_release_sigterm, after_in_child=_release_sigterm)
    if signal.getsignal(signal.SIGURG) == signal.SIG_DFL:
        with contextlib.suppress(ValueError):  # this import is not on the main thread
            signal.signal(signal.SIGURG, _update_handler)
            _main_thread = original("_thread", "get_ident")()
