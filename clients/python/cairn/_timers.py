"""Waits that go on while a test has stopped the clock, as freezegun does. asyncio's own timers then never fire."""

import asyncio
import secrets
import time
from collections.abc import Collection
from types import BuiltinFunctionType
from typing import Any

from ._background import shared_loop
from ._green import Step

#: For pauses, so that clients that have failed together do not return together. `random` is the program's.
uniform = secrets.SystemRandom().uniform


def call_later(delay_s: float, then: Step) -> Step:
    """Returns a function that cancels the call."""
    loop = asyncio.get_running_loop()
    if isinstance(time.monotonic, BuiltinFunctionType) or loop is shared_loop():
        return loop.call_later(delay_s, then).cancel
    timer = asyncio.wrap_future(asyncio.run_coroutine_threadsafe(asyncio.sleep(delay_s), shared_loop()))
    timer.add_done_callback(lambda _: timer.cancelled() or then())
    return timer.cancel


async def sleep(delay_s: float, unless: Collection[asyncio.Future[Any]] = ()) -> None:
    """Ends early when one of `unless` is done. They are never cancelled."""
    woken = asyncio.get_running_loop().create_future()

    def wake(*_: object) -> None:
        if not woken.done():
            woken.set_result(None)

    cancel = call_later(delay_s, wake)
    for one in unless:
        one.add_done_callback(wake)
    try:
        await woken
    finally:
        cancel()
        for one in unless:
            one.remove_done_callback(wake)
