"""Limits the requests of one kind that are on their way to one address, and so the connections that they need."""

import asyncio
from collections import deque

from ._background import now
from ._http import NotSent


class Lane:
    """Requests enter in their order. They wait as long as the address works, however long the queue is.

    Invariant: nobody waits while there is room.
    """

    def __init__(self, room: int) -> None:
        self._room = room  # a heavy request may overdraw it
        self._waiting: deque[tuple[asyncio.Future[None], int, float, float]] = deque()
        self._worked_at = 0.0

    @property
    def is_full(self) -> bool:
        return self._room <= 0

    async def enter(self, weight: int, timeout_s: float) -> None:
        """Raises NotSent if the requests ahead only fail. So all move on after one timeout, not each after its own."""
        if self._room > 0:
            assert not self._waiting
            self._room -= weight
            return
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((turn, weight, now(), timeout_s / 2))
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled() and turn.exception() is None:
                self.leave(weight, has_worked=False)
            raise

    def leave(self, weight: int, has_worked: bool) -> None:
        self._room += weight
        if not self._waiting:
            return
        moment = now()
        if has_worked:
            self._worked_at = moment
        while self._waiting and self._room > 0:
            turn, weight, since, patience_s = self._waiting.popleft()
            if turn.cancelled():
                continue
            if moment - max(since, self._worked_at) > patience_s:
                unsent = NotSent()
                unsent.__cause__ = TimeoutError("Timeout while waiting for a free connection")
                turn.set_exception(unsent)
            else:
                self._room -= weight
                turn.set_result(None)
