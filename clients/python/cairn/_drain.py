"""Lets SIGTERM drain all blocking workers of a process, on whichever threads they run.

Only the main thread may call `signal.signal`, and it may sleep for the whole life of the program. But any thread may
ask `faulthandler` to write to a pipe when a signal comes, and the shared loop watches that pipe. This is in effect only
while a worker runs, and only if the program has no handler of its own.
"""

import contextlib
import faulthandler
import os
import signal
import threading
from collections.abc import Iterator

from ._background import shared_loop
from ._green import original, real_lock

_EXIT_S = 3  # the main thread gets this long to notice that the workers on other threads have ended


def _has_no_handler() -> bool:
    return signal.getsignal(signal.SIGTERM) == signal.SIG_DFL


class _Drain:
    """Of one process."""

    def __init__(self) -> None:
        self.has_begun = False
        self.is_listening = False
        self._lock = real_lock()
        self._pipe: tuple[int, int] | None = None
        self._workers: dict[threading.Event, bool] = {}  # each one's end, and whether it runs on the main thread
        self._is_terminated = False
        self._must_end = False  # the main thread does something else, and so may never learn of the SIGTERM

    @contextlib.contextmanager
    def around_worker(self) -> Iterator[None]:
        ended, is_main = threading.Event(), threading.current_thread() is threading.main_thread()
        with self._lock:
            if self._is_terminated and is_main and not self._workers and not self._must_end:
                self.has_begun = self._is_terminated = False  # the program has seen the drain, and goes on
            self._must_end |= self._is_terminated and not is_main  # as when a loop starts its worker again
            self._workers[ended] = is_main
            self._listen(not self.has_begun)
        try:
            yield
        finally:
            with self._lock:
                del self._workers[ended]
                if not self._workers:
                    self.has_begun = self._is_terminated
                    self._listen(False)
                    if self._must_end:
                        shared_loop().call_soon_threadsafe(shared_loop().call_later, _EXIT_S, self._end_process)
            ended.set()
            if is_main:
                self._wait()

    def finish_before_exit(self) -> None:
        self._look_for_sigterm()  # it may have ended a `signal.pause()` of the main thread, before the loop has seen it
        self._wait()
        self._must_end = False  # the program ends by itself, and may still have to flush its producers

    def _wait(self) -> None:
        """Otherwise the main thread would go on to close the client or to exit, and cut off other threads' jobs."""
        for ended in list(self._workers) if self.has_begun else ():
            ended.wait()

    def _listen(self, is_wanted: bool) -> None:
        # To unregister would remove a handler that the program has set meanwhile.
        if is_wanted == self.is_listening or not hasattr(faulthandler, "register") or not _has_no_handler():
            return
        self.is_listening = is_wanted
        if not is_wanted:
            faulthandler.unregister(signal.SIGTERM)
            return
        if self._pipe is None:
            self._pipe = os.pipe()
            for end in self._pipe:
                os.set_blocking(end, False)
            shared_loop().call_soon_threadsafe(shared_loop().add_reader, self._pipe[0], self._look_for_sigterm)
        faulthandler.register(signal.SIGTERM, self._pipe[1], all_threads=False)

    def _look_for_sigterm(self) -> None:
        with self._lock:
            try:
                if not self._pipe or not original("os", "read")(self._pipe[0], 1 << 16) or self._is_terminated:
                    return
            except BlockingIOError:
                return
            self._listen(False)  # so a second signal ends the process
            self.has_begun = self._is_terminated = True
            self._must_end = not any(self._workers.values())
            if not self._workers:  # the last one has just ended
                self._end_process()

    def _end_process(self) -> None:
        if self._must_end:
            os.kill(os.getpid(), signal.SIGTERM)


_drains: dict[int, _Drain] = {}  # by process id
_fork = threading.local()


def own_drain() -> _Drain:
    return _drains.get(os.getpid()) or _drains.setdefault(os.getpid(), _Drain())


def _hold_sigterm() -> None:
    """In its first moments, a child would write its signal to the parent's pipe."""
    if own_drain().is_listening and _has_no_handler():
        _fork.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _release_sigterm(in_child: bool = False) -> None:
    if (mask := _fork.__dict__.pop("mask", None)) is not None:
        if in_child:
            faulthandler.unregister(signal.SIGTERM)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_hold_sigterm, after_in_parent=_release_sigterm,
                        after_in_child=lambda: _release_sigterm(in_child=True))
