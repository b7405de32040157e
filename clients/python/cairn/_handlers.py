"""How a worker runs its handlers: on threads, and with a time limit."""

import asyncio
import math
import threading
from collections.abc import Callable, Coroutine
from contextvars import copy_context
from typing import Any

from ._background import now, on_caller, run, shared_loop
from ._errors import Error
from ._records import Job
from ._timers import call_later, sleep

_CLEAN_UP_S = 2  # a cancelled task gets this long to end


class Threads:
    """Runs a plain function for the shared loop. Unlike in Python's pool, a thread that hangs does not stop the exit.

    The caller of `work` starts the threads. So they have its signal mask, and under gevent they are its greenlets.
    Each job starts from a copy of the caller's context variables.
    """

    def __init__(self, handler: Callable[[Job], object]) -> None:
        self._handler, self._context = handler, copy_context()
        self._jobs: asyncio.Queue[tuple[Job, asyncio.Queue[object]] | None] = asyncio.Queue()
        self._busy = 0  # only the loop changes it
        self._started = 0  # only the caller changes it

    async def handle(self, job: Job) -> object:
        answer: asyncio.Queue[object] = asyncio.Queue()
        self._jobs.put_nowait((job, answer))
        self._busy += 1
        if self._busy > self._started:
            on_caller(self.start_missing)
        result = await answer.get()
        self._busy -= 1
        if isinstance(result, Exception):
            raise result
        if isinstance(result, BaseException):  # SystemExit would end the shared loop
            raise RuntimeError(f"the handler raised {result!r}") from result
        return result

    def start_missing(self) -> None:
        while self._started < self._busy:
            threading.Thread(target=self._serve, name=f"cairn-handler_{self._started}", daemon=True).start()
            self._started += 1

    def close(self) -> None:
        for _ in range(self._started + 1):  # Ctrl-C may have kept one from being counted
            shared_loop().call_soon_threadsafe(self._jobs.put_nowait, None)

    def _serve(self) -> None:
        while taken := run(self._jobs.get()):
            try:
                result = self._context.copy().run(self._handler, taken[0])
            except BaseException as error:
                result = error
            shared_loop().call_soon_threadsafe(taken[1].put_nowait, result)


class TimeLimit:
    """Applies `max_time_ms` to a handler. `cancels` is false for threads, which nothing can stop."""

    def __init__(self, handler: Callable[[Job], Coroutine[Any, Any, object]], max_time_ms: int | None,
                 cancels: bool) -> None:
        if max_time_ms is not None and not 0 < max_time_ms < math.inf:
            raise ValueError(f"max_time_ms is {max_time_ms}: expected more than 0, or None")
        self._handler, self._max_time_ms, self._cancels = handler, max_time_ms, cancels
        self._overdue: set[asyncio.Task[object]] = set()

    async def handle(self, job: Job) -> object:
        """An async handler runs in a task of its own, so that no other job sees its context variables."""
        if self._max_time_ms is None:
            return await (asyncio.create_task(self._handler(job)) if self._cancels else self._handler(job))
        limit_s, took_s, ended = self._max_time_ms / 1000, math.inf, asyncio.Event()

        async def timed() -> object:  # measures in the task, so that its wait for the loop does not count
            nonlocal took_s
            start, stop_timer = now(), call_later(limit_s, ended.set)
            try:
                return await self._handler(job)
            finally:
                took_s = now() - start
                stop_timer()

        task = asyncio.create_task(timed())
        task.add_done_callback(lambda _: ended.set())
        try:
            await ended.wait()
        finally:
            self._overdue.add(task)
            task.add_done_callback(self._forget)
            if self._cancels:
                task.cancel()
        if took_s > limit_s:
            raise TimeoutError(f"the handler ran longer than max_time_ms ({self._max_time_ms})")
        return task.result()

    def _forget(self, task: asyncio.Task[object]) -> None:
        self._overdue.discard(task)
        if not task.cancelled():
            task.exception()  # asyncio would log it

    async def check(self, concurrency: int) -> None:
        """Raises Error if `concurrency` handlers are still running after their time."""
        while len(running := [task for task in self._overdue if not task.done()]) >= concurrency:
            await sleep(_CLEAN_UP_S if self._cancels else 0, running)
            if not any(task.done() for task in running):
                raise Error(f"{len(running)} handlers are still running after max_time_ms ({self._max_time_ms}): "
                            "restart the process, and give the calls in the handler a timeout")

    async def close(self) -> None:
        if self._overdue and self._cancels:
            await sleep(_CLEAN_UP_S, [asyncio.gather(*self._overdue, return_exceptions=True)])
        for task in self._overdue:
            task.cancel()
            asyncio.tasks._unregister_task(task)  # else asyncio.run() waits for ever if it ignores that again
