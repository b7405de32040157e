"""Iterators over pages. They are classes and not generators, so that they can go on after an error or a timeout."""

import math
import re
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, Literal, TypeVar

from ._background import warn
from ._errors import Error, NotFound, OffsetNotWritten, OutcomeUnknown
from ._info import build
from ._json import given
from ._link import Answer, Link
from ._long_poll import long_poll
from ._records import LastRecords, LogRecord, Record, content_of, kafka_fields_of
from ._request import Call, change, get, segment

T = TypeVar("T")
R = TypeVar("R", Record, LogRecord)
Start = int | datetime | Literal["earliest", "latest"]
Where = str | Iterable[str] | None

_PAGE_ITEMS = 1000
_WAIT_MS = 10_000
_NEWER_CONDITION = re.compile(r"[^=]*(\[]|\*=)")
# Saving a cursor takes a position itself. So a reader that finds nothing saves only after so many.
_UNSAVED_POSITIONS_MAX = 100_000


def stream_path(stream: str, cursor: str | None = None) -> str:
    return f"/v1/streams/{segment(stream)}" + ("" if cursor is None else f"/cursors/{segment(cursor)}")


def log_cursor_path(name: str) -> str:
    return f"/v1/log/cursors/{segment(name)}"


async def move_cursor(link: Link, call: Call, unit: str, place: int) -> None:
    try:
        await link.run(call)
    except OutcomeUnknown as error:
        if error.status != 412 or error.facts.get(unit) != place:  # else an earlier attempt has moved it
            raise


def _conditions_of(where: Where) -> list[str]:
    conditions = [] if where is None else [where] if isinstance(where, str) else list(where)
    if isinstance(where, Mapping) or not all(isinstance(one, str) for one in conditions):
        raise TypeError("where: expected a string such as 'value.country=DE', or a list of them")
    return conditions


def _log_record(record: dict[str, Any]) -> LogRecord:
    return LogRecord(*content_of(record["stream"], record), record["position"], record.get("event"),
                     **kafka_fields_of(record))


async def read_one(link: Link, stream: str, offset: int, stale: bool) -> Record:
    answer = await link.run(get(f"{stream_path(stream)}/records/{offset:d}", stale))
    return Record(*content_of(stream, answer.json), int(answer.headers.get("Cairn-Stream-Id", 0)),
                  **kafka_fields_of(answer.json))


async def read_last(link: Link, prefix: str | None, stale: bool) -> LastRecords:
    call = get("/v1/log/last", stale, prefix=prefix or None, limit=_PAGE_ITEMS)
    records: list[LogRecord] = []
    while True:
        page = (await link.run(call)).json
        records += map(_log_record, page["records"])
        if not page.get("next"):
            return LastRecords(records, page["next_position"])
        call.query["after"] = page["next"]


class Paged(AsyncIterator[T], ABC):
    def __init__(self, link: Link) -> None:
        self.ready: deque[T] = deque()
        self._link = link

    @abstractmethod
    async def fetch(self) -> bool:
        """Adds a page, which may be empty, to `ready`. False at the end. Call it only when `ready` is empty."""

    async def __anext__(self) -> T:
        while not self.ready:
            if not await self.fetch():
                raise StopAsyncIteration
        return self.ready.popleft()


class Listing(Paged[T]):
    def __init__(self, link: Link, kind: type[T], path: str, member: str, stale: bool, **query: object) -> None:
        super().__init__(link)
        self._kind, self._member = kind, member
        self._call: Call | None = get(path, stale, limit=_PAGE_ITEMS, **query)

    async def fetch(self) -> bool:
        if self._call is None:
            return False
        page = (await self._link.run(self._call)).json
        self.ready.extend(build(self._kind, item) for item in page[self._member])
        self._call.query["after"] = page.get("next")
        if not page.get("next"):
            self._call = None
        return True


class _FieldWarning:
    """Warns once that no record has a condition's field, unless another page of the read had it."""

    def __init__(self, is_settled: bool = False) -> None:
        self._waiting, self._is_settled = "", is_settled

    def take(self, answer: Answer, is_last: bool) -> None:
        if (warning := answer.json.get("warning", "")).startswith("last="):
            warn("%s", warning)
        elif warning:
            self._waiting = self._waiting or warning
        elif "Cairn-Fields-Found" in answer.headers or any("event" not in one for one in answer.json["records"]):
            self._is_settled = True
        if self._waiting and is_last and not self._is_settled:
            self._is_settled = True
            warn("%s", self._waiting)


class _Reader(Paged[R]):
    """A place is an offset or a position, as `_unit` says."""

    _unit: str
    _last: int | None = None  # start so many records before the end

    def __init__(self, link: Link, start: Start, limit: int | None, cursor_path: str | None, where: Where, stale: bool,
                 follows: bool) -> None:
        super().__init__(link)
        self._where, self._stale = _conditions_of(where), stale
        self._start, self._cursor_path, self._follows = start, cursor_path, follows
        self._left = math.inf if limit is None else limit
        self._next: int | None = None  # the first page settles it, so that "latest" means one place on all nodes
        self._end = math.inf
        self._saved: int | None = None  # where the cursor is; None if there is none
        self._unsaved = False  # records have been handed out since
        self._saving: Call | None = None
        self._field_warning = _FieldWarning()

    def expect_missing_fields(self) -> None:
        self._field_warning = _FieldWarning(is_settled=True)

    @abstractmethod
    def _request(self, **query: object) -> Call: ...

    @abstractmethod
    def _take_page(self, page: dict[str, Any]) -> list[R]: ...

    @abstractmethod
    def _take_cursor(self, cursor: dict[str, Any], stream_id: int) -> None: ...

    @abstractmethod
    def _cursor_fields(self) -> dict[str, object] | None:
        """None if the cursor cannot exist yet."""

    def _cursor_headers(self) -> dict[str, str]:
        return {}

    async def fetch(self) -> bool:
        assert not self.ready, "the cursor would pass records that the caller has not seen"
        if self._cursor_path and self._next is None:
            await self._load_cursor(self._cursor_path)
        elif self._saved is not None and self._next is not None:
            if self._unsaved or self._next > self._saved + _UNSAVED_POSITIONS_MAX:
                await self._save_cursor(self._next)
        if self._left <= 0 or (self._next is not None and self._next >= self._end):
            return False
        try:
            answer = await self._next_page()
        except Error as error:
            # A restored stream may begin after the offset at which this reader has waited for it.
            if error.lowest_offset and await self._move_to_restored_cursor():
                return True
            raise
        page = answer.json
        if page.get("stream_id") and await self._move_to_restored_cursor():
            return True
        records = self._take_page(page)
        if self._cursor_path and self._saved is None and self._cursor_fields() is not None:
            # Create it before the caller gets a record, so that every later move has a condition.
            await self._save_cursor(getattr(records[0], self._unit) if records else page[f"next_{self._unit}"])
        if not self._follows:
            self._end = min(self._end, page[f"end_{self._unit}"])
        self._next = min(page[f"next_{self._unit}"], self._end)
        since = self._start if isinstance(self._start, datetime) else None  # it may lie in the future
        self.ready.extend(record for record in records if getattr(record, self._unit) < self._end
                          and (since is None or record.timestamp.timestamp() >= since.timestamp()))
        self._left -= len(self.ready)
        self._field_warning.take(answer, self._left <= 0 or self._next >= min(self._end, page[f"end_{self._unit}"]))
        saves_progress = self._unit == "offset" or (bool(self._where) and not self._follows)
        passed_gap = "expired_before" in page or (saves_progress and self._next != self._saved)
        self._unsaved = bool(page["records"]) or passed_gap
        return True

    async def _move_to_restored_cursor(self) -> bool:
        """A stream that appears may come from a backup, with the cursor that was missing. True if it has one."""
        if not self._follows or not self._cursor_path or self._saved is not None:
            return False
        await self._load_cursor(self._cursor_path)
        if self._saved is not None:
            self._next, self._unsaved = self._saved, False
        return self._saved is not None

    async def _next_page(self) -> Answer:
        wait_ms = _WAIT_MS if self._follows and self._next is not None else 0
        if self._stale:
            # After a failover, a node may lack what another has shown. Asking the leader makes it wait.
            with suppress(OffsetNotWritten):
                answer = await long_poll(self._link, partial(self._next_request, stale=True), wait_ms, self._has_news)
                if self._follows or answer.json[f"next_{self._unit}"] != self._next:
                    return answer
        return await long_poll(self._link, self._next_request, wait_ms, self._has_news)

    def _has_news(self, page: dict[str, Any]) -> bool:
        return bool(page["records"]) or self._next != page[f"next_{self._unit}"] < page[f"end_{self._unit}"]

    def _next_request(self, wait_ms: int, stale: bool = False) -> Call:
        start = self._start if self._next is None else self._next
        place = given(from_time=int(start.timestamp() * 1000)) if isinstance(start, datetime) else {"from": start}
        if self._last is not None and self._next is None and self._saved is None:
            place = {"last": self._last}
        call = self._request(limit=min(self._left, _PAGE_ITEMS), wait_ms=wait_ms, where=self._where or None, **place)
        if stale:
            del call.query["consistency"]
        if any(_NEWER_CONDITION.match(one) for one in self._where):
            call.query["where_syntax"] = 2  # an older node would find nothing, but it refuses this
        call.awaits_restore = self._follows
        if self._follows and self._next is not None:
            call.retry_for = math.inf
        return call

    async def _load_cursor(self, path: str) -> None:
        call = get(path)
        call.awaits_restore = self._follows
        if self._follows and self._next is not None:
            call.retry_for = math.inf
        try:
            answer = await self._link.run(call)
        except NotFound:
            return
        self._take_cursor(answer.json, int(answer.headers.get("Cairn-Stream-Id", 0)))
        self._start = self._saved = answer.json[self._unit]
        self._saving = None  # a cancelled attempt to create the cursor must not pass for the next move

    async def _save_cursor(self, place: int) -> None:
        path, fields = self._cursor_path, self._cursor_fields()
        assert path is not None and fields is not None
        # The condition exposes a second reader, and a stream that was deleted and created again.
        if self._saving is None or self._saved is None:  # else a cancelled attempt is in doubt, and goes on
            self._saving = change("PUT", path, expected=self._saved, **{self._unit: place}, **fields)
            self._saving.headers.update(self._cursor_headers())
        if self._follows:
            self._saving.retry_for = math.inf
        await move_cursor(self._link, self._saving, self._unit, place)
        self._saved, self._unsaved, self._saving = place, False, None


class StreamReader(_Reader[Record]):
    _unit = "offset"

    def __init__(self, link: Link, stream: str, start: Start, limit: int | None, cursor: str | None,
                 stream_id: int | None, where: Where, stale: bool, follows: bool) -> None:
        super().__init__(link, start, limit, None if cursor is None else stream_path(stream, cursor), where, stale,
                         follows)
        self._stream, self._path, self._stream_id = stream, stream_path(stream) + "/records", stream_id

    @property
    def place(self) -> tuple[int | None, int | None]:
        """The offset after the pages so far, and the stream's id."""
        return self._next, self._stream_id

    def _request(self, **query: object) -> Call:
        create = "wait" if self._follows and not self._stream_id else None
        return get(self._path, False, stream_id=self._stream_id or None, create=create, **query)

    def _take_page(self, page: dict[str, Any]) -> list[Record]:
        self._stream_id = stream_id = page["stream_id"]
        return [Record(*content_of(self._stream, record), stream_id, **kafka_fields_of(record))
                for record in page["records"]]

    def _take_cursor(self, cursor: dict[str, Any], stream_id: int) -> None:
        self._stream_id = self._stream_id or stream_id

    def _cursor_fields(self) -> dict[str, object] | None:
        return {} if self._stream_id else None

    def _cursor_headers(self) -> dict[str, str]:
        # After a merge, the cursor may have the expected offset in other records.
        return {"Cairn-Expected-Stream-Id": str(self._stream_id)}


class LogReader(_Reader[LogRecord]):
    _unit = "position"

    def __init__(self, link: Link, prefix: str | None, start: Start, limit: int | None, cursor: str | None,
                 events: bool, where: Where, stale: bool, last: int | None, follows: bool) -> None:
        if last is not None and start != "earliest":
            raise ValueError("give `start` or `last`, not both")
        super().__init__(link, start, limit, None if cursor is None else log_cursor_path(cursor), where, stale, follows)
        self._prefix, self._events, self._last = prefix, events, last
        self._expired_before = 0

    def _request(self, **query: object) -> Call:
        return get("/v1/log/records", False, prefix=self._prefix or None, **query)

    def _take_page(self, page: dict[str, Any]) -> list[LogRecord]:
        if page.get("expired_before", 0) > self._expired_before:
            self._expired_before = page["expired_before"]
            warn("the log has expired before position %d, and this reader was at %s: it misses what the cluster's "
                 "retention has removed in between", self._expired_before, self._next or self._start)
        return [_log_record(record) for record in page["records"] if self._events or "event" not in record]

    def _take_cursor(self, cursor: dict[str, Any], stream_id: int) -> None:
        if self._prefix not in (None, cursor["prefix"]):
            raise ValueError(f"cursor {cursor['name']!r} has the prefix {cursor['prefix']!r}, not {self._prefix!r}")
        self._prefix = cursor["prefix"]

    def _cursor_fields(self) -> dict[str, object]:
        return {"prefix": self._prefix or ""}
