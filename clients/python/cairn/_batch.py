"""One request of a producer, which is stored once however long an outage lasts.

Its idempotency key makes retries safe, but nodes may forget a key after ten minutes. So after a longer doubt, the batch
asks whether they know its key. If not, it was either never stored or forgotten. Nodes forget keys in the order of their
age, so if they still know the key of the batch before, it was never stored.
"""

import math
from collections.abc import Callable
from typing import Any

from ._background import now
from ._calls import append_call
from ._errors import ConditionFailed, Error, OutcomeUnknown
from ._link import Link
from ._records import Append
from ._request import Call

_NEVER = 2**53 - 1  # no stream has this next offset


class Batch:
    def __init__(self, link: Link, parts: list[Append], on_outage: Callable[[Error], None]) -> None:
        self.link = link
        self.count = sum(len(part.encoded) for part in parts)
        self.call = append_call(parts, None, retry_conflicts=False)
        self.call.retry_for, self.call.on_outage = math.inf, on_outage
        self.made_at = now()
        self._parts = parts

    @property
    def trace(self) -> Call:
        """Once the batch is stored, this call fails with `key-reused` for as long as the nodes know its key."""
        return self._inquiry([Append(self._parts[0].stream)])

    async def store(self, earlier: Call | None) -> dict[str, int]:
        """Returns the first offset in each stream. `earlier` is the trace of the link's previous batch."""
        while True:
            try:
                if not self.call.has_outlived_key:
                    return _offsets_of((await self.link.run(self.call)).json)
            except OutcomeUnknown:
                if not self.call.has_outlived_key:
                    raise
            try:
                return _offsets_of((await self.link.run(self._inquiry(self._parts))).json)
            except ConditionFailed:
                asked_at = now()
            if earlier is None or not await self._is_known(earlier):
                raise OutcomeUnknown("cannot tell whether the last batch is stored: its key may have expired")
            self.call.doubt_since = asked_at  # an attempt may still have been on its way

    def _inquiry(self, parts: list[Append]) -> Call:
        """Stores nothing, because its condition fails. But a node looks up the key first."""
        first = Append(parts[0].stream, expected_offset=_NEVER)
        first.encoded = parts[0].encoded
        call = append_call([first, *parts[1:]], self.call.idempotency_key, retry_conflicts=True)
        call.kind, call.retry_for, call.on_outage = "read", math.inf, self.call.on_outage
        return call

    async def _is_known(self, trace: Call) -> bool:
        try:
            await self.link.run(trace)
        except Error as error:
            return error.code == "key-reused"
        return False


def _offsets_of(answer: dict[str, Any]) -> dict[str, int]:
    return {one["stream"]: one["offset"] for one in answer["appends"]}
