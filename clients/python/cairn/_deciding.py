"""The loop of event sourcing: load a stream, decide, append unless it has changed, and start again if it has.

Two things keep a request from being stored twice. Its records name its key in a header, which every call looks for,
also below a snapshot. And the append carries the key, so the node knows it for a while if those records are trimmed.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Literal

from . import _calls
from ._errors import Error, InvalidRequest, NotFound, OffsetTrimmed
from ._json import is_model
from ._link import Link
from ._reading import StreamReader
from ._records import Append, Message, Record
from ._request import checked_key
from ._timers import sleep, uniform

Events = Iterable[object] | None
First = int | Literal["earliest"]

_KEY_HEADER = "cairn-request"
_PAUSE_S_MAX = 0.25


@dataclass(frozen=True, slots=True)
class Decision:
    """What `decide` has stored for a request."""

    offset: int | None  #: of its first record; None if there was nothing to store
    repeated: bool = False  #: it was stored already, perhaps by an attempt of this call whose answer was lost


class Decider:
    """One call of `decide`. The client alternates `step` with the program's function, on the thread that suits it."""

    def __init__(self, link: Link, stream: str, key: str, start: First, stream_id: int | None, tries: int) -> None:
        if tries < 1:
            raise ValueError(f"tries is {tries}: expected at least 1")
        self._link, self._stream, self._key, self._tries = link, stream, checked_key(key), tries
        self._start, self._stream_id = start, stream_id
        self._records: list[Record] = []
        self._next: int | None = None  # the offset after the records; None before the first load
        self._refusal: Exception | None = None
        self._conflicts = 0
        self._append = Append(stream)

    @contextmanager
    def deciding(self) -> Iterator[list[Record]]:
        """Holds an exception back, because it does not count if the request is stored already."""
        self._append, self._refusal = self._append_of([]), None
        try:
            yield list(self._records)
        except Exception as error:
            self._refusal = error

    def take(self, events: Events) -> None:
        if isinstance(events, (str, bytes, bytearray, Mapping, Append)) or is_model(events):
            raise TypeError(f"expected a list of values from the function, not one {type(events).__name__}")
        messages = [one if isinstance(one, Message) else Message(one) for one in ([] if events is None else events)]
        if self._repeats_loaded([one.value for one in messages]):
            raise TypeError("the function returned records that it was given, which would be stored twice: return only "
                            "the new values. To store a value again, return a copy of it")
        self._append = self._append_of(
            [replace(one, headers={**(one.headers or {}), _KEY_HEADER: self._key}) for one in messages])

    def _repeats_loaded(self, values: list[object]) -> bool:
        """True for a loaded record itself, and for the values of the whole history with new ones after them."""
        if any(isinstance(one, Record) and one.stream == self._stream for one in values):
            return True
        # Only containers have an identity. Two deposits of 30 may be the same object, and are no mistake.
        return 0 < len(self._records) < len(values) and all(
            one is old.value and isinstance(one, (dict, list)) for one, old in zip(values, self._records, strict=False))

    async def step(self) -> Decision | None:
        """Stores the last decision, if there is one. None: the records are loaded, so decide."""
        is_first = self._next is None
        if not is_first and (decision := await self._store()):
            return decision
        try:
            await self._load()
        except OffsetTrimmed as error:
            advice = "A decision needs all records: if you have a snapshot of the earlier ones, pass `start`"
            self._refusal = OffsetTrimmed(f"{error}. {advice}", error.facts)
            self._append = Append(self._stream, expected_offset=0)
            return await self._store()
        return self._among_records() or (await self._below_start() if is_first else None)

    async def _below_start(self) -> Decision | None:
        """A snapshot hides the keys of its records, so the node searches them."""
        if self._start in (0, "earliest"):
            return None
        reader = StreamReader(self._link, self._stream, "earliest", 1, None, self._stream_id,
                              f"header.{_KEY_HEADER}={self._key}", stale=False, follows=False)
        reader.expect_missing_fields()
        found = await anext(reader, None)
        return None if found is None else Decision(found.offset, True)

    def _among_records(self) -> Decision | None:
        stored = (Decision(one.offset, True) for one in self._records if one.headers.get(_KEY_HEADER) == self._key)
        return next(stored, None)

    def _append_of(self, messages: list[Message]) -> Append:
        return Append(self._stream, *messages, expected_offset=self._next, expected_stream_id=self._stream_id or None)

    async def _load(self) -> None:
        """All records each time: the program's function may have changed the values that it got."""
        reader = StreamReader(self._link, self._stream, self._start, None, None, self._stream_id, None, stale=False,
                              follows=False)
        try:
            self._records = [record async for record in reader]
            self._next, self._stream_id = reader.place
        except NotFound:
            if self._stream_id or (isinstance(self._start, int) and self._start > 0):
                raise
            self._records, self._next = [], 0

    async def _store(self) -> Decision | None:
        """None after a conflict. An append without records only asks the node whether it knows the key."""
        has_records = bool(self._append.encoded)
        try:
            answer = await self._link.run(_calls.append_call([self._append], self._key, retry_conflicts=True))
            if has_records:
                return Decision(answer.json["appends"][0]["offset"], answer.is_replayed)
        except Error as error:
            if error.code == "key-reused":
                return await self._find_stored(error)
            if has_records and isinstance(error, InvalidRequest):  # such as a record that is too large by now
                self._append, self._refusal = self._append_of([]), error
                return await self._store()
            if error.status != 412 or "key_used" in error.facts or (has_records and self._conflicts + 1 == self._tries):
                raise
            if has_records:
                self._conflicts += 1
                await sleep(uniform(0, min(0.002 * self._conflicts**2, _PAUSE_S_MAX)))
                return None
        if self._refusal:
            raise self._refusal
        return Decision(None)

    async def _find_stored(self, reused: Error) -> Decision:
        """The key is used. That is no success yet: an append without `retry_conflicts` may have spoiled it."""
        if "offset" in reused.facts:
            return Decision(reused.facts["offset"], True)
        await self._load()  # an older leader does not say which
        if decision := self._among_records():
            return decision
        raise reused
