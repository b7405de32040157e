"""Limits the requests that a node holds until it has records. Each needs a connection, so further ones poll."""

import math
import os
from collections.abc import Callable
from typing import Any

from ._background import now
from ._link import Answer, Link
from ._request import Call
from ._timers import sleep

_HELD_MAX = 2000
_POLL_S = 1.0

_held: set[int] = set()  # of all clients. Unlike a number, a set needs no lock between their loops
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_held.clear)


def _is_full() -> bool:
    """Half of the file descriptors stay free for the program, and for calls that do not wait."""
    descriptors = os.sysconf("SC_OPEN_MAX") if hasattr(os, "sysconf") else -1
    return len(_held) >= (_HELD_MAX if descriptors < 0 else min(descriptors // 2, _HELD_MAX))


async def long_poll(link: Link, call_of: Callable[[int], Call], wait_ms: int,
                    has_news: Callable[[Any], object]) -> Answer:
    """`call_of` makes a request that a node may hold for so many milliseconds."""
    if wait_ms <= 0:
        return await link.run(call_of(wait_ms))
    end = now() + wait_ms / 1000
    while _is_full():
        call = call_of(0)
        call.lane = "poll"
        answer = await link.run(call)
        if has_news(answer.json) or now() >= end:
            return answer
        await sleep(min(_POLL_S, end - now()))
        wait_ms = max(math.ceil((end - now()) * 1000), 1)
    call = call_of(wait_ms)
    call.wait_s = wait_ms / 1000
    _held.add(id(call))
    try:
        return await link.run(call)
    finally:
        _held.discard(id(call))
