"""The two things that the blocking client does to its process: it drains on SIGTERM, and flushes at exit."""

import atexit
import contextlib
import os
import signal
import sys
import threading
import weakref
from collections.abc import Iterator

from ._background import run
from ._errors import ProducerFailed
from ._producer import AsyncProducer


class _Drain:
    def __init__(self, stop: threading.Event) -> None:
        self._stop = stop

    def __call__(self, *_: object) -> None:
        _restore_sigterm()
        self._stop.set()


def _restore_sigterm() -> None:
    if isinstance(signal.getsignal(signal.SIGTERM), _Drain):
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


@contextlib.contextmanager
def on_sigterm(stop: threading.Event) -> Iterator[None]:
    """The first SIGTERM sets `stop`, unless the program handles the signal itself. It still ends child processes."""
    ours = threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
    if ours:
        signal.signal(signal.SIGTERM, _Drain(stop))
    try:
        yield
    finally:
        if ours:
            _restore_sigterm()


_fork = threading.local()


def _hold_sigterm() -> None:
    """Python forgets a signal that a child gets in its first moments, while it still has our handler."""
    if isinstance(signal.getsignal(signal.SIGTERM), _Drain):
        _fork.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _release_sigterm() -> None:
    if (mask := _fork.__dict__.pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restore_sigterm)
    os.register_at_fork(before=_hold_sigterm, after_in_parent=_release_sigterm, after_in_child=_release_sigterm)


class Exit:
    """Flushes the open producers of one process. Once it has `begun`, they must flush each record themselves."""

    def __init__(self) -> None:
        self.producers: weakref.WeakSet[AsyncProducer] = weakref.WeakSet()  # one that is sending has its task
        self.begun = False
        # A child of multiprocessing runs these finalizers instead of atexit. It forgets them after its imports.
        if util := sys.modules.get("multiprocessing.util"):
            def register(_: object) -> None:
                sys.modules["multiprocessing.util"].Finalize(None, _flush_all, exitpriority=-100)
            register(self)
            util.register_after_fork(self, register)
            self.begun = util.is_exiting()


_exits: dict[int, Exit] = {}  # by process id


def own_exit() -> Exit:
    return _exits.get(os.getpid()) or _exits.setdefault(os.getpid(), Exit())


@atexit.register
def _flush_all() -> None:
    ours = own_exit()
    ours.begun = True
    while ours.producers:
        try:
            run(ours.producers.pop().flush())
        except ProducerFailed as error:  # nobody can catch it, and the log may go nowhere
            print(f"cairn: a producer that was not closed has lost records: ProducerFailed: {error}", file=sys.stderr)
