"""Lets the calls of one turn of the event loop share a request. No call waits for a timer or for an earlier request."""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Sequence
from contextvars import Context
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from ._errors import OutcomeUnknown

Item = TypeVar("Item")
Result = TypeVar("Result")

_BYTES_MAX = 256 << 10
_COUNT_MAX = 1000  # the appends or acks that a node takes in one request


@dataclass(slots=True)
class _Group(Generic[Item, Result]):
    send: Callable[[list[Item]], Awaitable[Sequence[Result] | None]]
    callers: dict[asyncio.Future[Result | None], Item] = field(default_factory=dict)
    size: int = 0
    count: int = 0

    async def run(self) -> None:
        waiting = {caller: item for caller, item in self.callers.items() if not caller.cancelled()}
        results = await self.send(list(waiting.values())) if len(waiting) > 1 else None
        for index, caller in enumerate(waiting):
            if not caller.cancelled():
                caller.set_result(None if results is None else results[index])

    def pass_on_failure(self, task: asyncio.Task[None]) -> None:
        if error := OutcomeUnknown("the shared request was cancelled") if task.cancelled() else task.exception():
            for caller in self.callers:
                if not caller.done():
                    caller.set_exception(error)


class Sharing(Generic[Item, Result]):
    """Belongs to one loop. Shared requests run in `context`, so that they inherit nothing from any one caller."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._open: dict[Hashable, _Group[Item, Result]] = {}
        self._tasks: set[asyncio.Task[None]] = set()  # the loop has only weak references to them

    def join(self, item: Item, send: Callable[[list[Item]], Awaitable[Sequence[Result] | None]], key: Hashable = None,
             size: int = 0, count: int = 1) -> Awaitable[Result | None]:
        """The item's result, or None if the caller must send it alone.

        Items with equal keys go to one `send`, which returns a result for each, or None if none of them took effect.
        All callers get its exception. A caller that is cancelled before then takes its item back.
        """
        loop, group = asyncio.get_running_loop(), self._open.get(key)
        if group is None or group.size + size > _BYTES_MAX or group.count + count > _COUNT_MAX:
            group = self._open[key] = _Group(send)
            loop.call_soon(self._start, key, group)
        caller: asyncio.Future[Result | None] = loop.create_future()
        group.callers[caller] = item
        group.size += size
        group.count += count
        return caller

    def _start(self, key: Hashable, group: _Group[Item, Result]) -> None:
        if self._open.get(key) is group:
            del self._open[key]
        if len(group.callers) > 1:
            task = asyncio.create_task(group.run(), context=self._context.copy())
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            task.add_done_callback(group.pass_on_failure)
        elif not (caller := next(iter(group.callers))).cancelled():
            caller.set_result(None)
