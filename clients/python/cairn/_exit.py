"""Stores the records of the blocking producers that are still open when the program exits."""

import asyncio
import atexit
import os
import sys
import weakref

from ._background import run
from ._drain import own_drain
from ._errors import ProducerFailed
from ._producer import AsyncProducer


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


async def _flush(producers: list[AsyncProducer]) -> list[BaseException | None]:
    """Together, so that an outage delays the exit only once."""
    return await asyncio.gather(*(one.flush() for one in producers), return_exceptions=True)


@atexit.register
def _flush_all() -> None:
    own_drain().finish_before_exit()
    ours = own_exit()
    ours.begun = True
    while producers := list(ours.producers):
        ours.producers.clear()
        for error in run(_flush(producers)):
            if isinstance(error, ProducerFailed):  # nobody can catch it, and the log may go nowhere
                print(f"cairn: a producer that was not closed may have lost records (stored: {error.stored}): "
                      f"{error.__cause__}", file=sys.stderr)
