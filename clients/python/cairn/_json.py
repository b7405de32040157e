"""JSON in both directions."""

import dataclasses
import json
import re
import sys
from datetime import date, datetime, time, timezone
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

_AS_TEXT = (date, time, Decimal, UUID)
_SEPARATORS = re.compile(r"[\s,:]*")


def rfc3339(moment: datetime) -> str:
    """Without a zone, it is local time."""
    return moment.astimezone(timezone.utc).isoformat().replace("+00:00", "Z")


def is_model(value: object) -> bool:
    """Of pydantic 1 or 2. A program that has one has imported its module."""
    return any(isinstance(value, getattr(sys.modules.get(name), "BaseModel", ()))
               for name in ("pydantic.main", "pydantic.v1.main"))


def _plain(value: Any) -> object:
    if isinstance(value, _AS_TEXT):
        return value.isoformat() if isinstance(value, (date, time)) else str(value)
    if isinstance(value, Enum):
        return value.value
    if is_model(value):
        return value.model_dump(mode="json") if hasattr(value, "model_dump") else value.dict()
    # Not our own: a Message or a Record in a value is a mistake, and would lose its key and headers.
    if dataclasses.is_dataclass(type(value)) and type(value).__module__ != f"{__package__}._records":
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable: make it a dict, list or str")


def _with_plain_keys(value: object) -> object:
    if isinstance(value, dict):
        return {_plain(key) if isinstance(key, (*_AS_TEXT, Enum)) else key: _with_plain_keys(one)
                for key, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [_with_plain_keys(one) for one in value]
    return value if value is None or isinstance(value, (str, int, float)) else _with_plain_keys(_plain(value))


_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain)


def encode(value: object) -> bytes:
    try:
        return _encoder.encode(value).encode()
    except TypeError:  # json does not ask `default` about keys
        pass
    return _encoder.encode(_with_plain_keys(value)).encode()


def given(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def _integer(digits: str) -> int | Decimal:
    try:
        return int(digits)
    except ValueError:  # Python limits the digits of an int, because converting them takes quadratic time
        return Decimal(digits)


def _decode_deep(text: str) -> Any:
    """Without recursion, whose limit belongs to the program. A node has checked the commas and colons."""
    scalar = json.JSONDecoder(parse_int=_integer).raw_decode
    levels: list[list[Any]] = [[]]
    at = 0
    while (gap := _SEPARATORS.match(text, at)) and (at := gap.end()) < len(text):
        if text[at] in "[{":
            levels.append([])
            at += 1
        elif text[at] in "]}" and len(levels) > 1:
            items = levels.pop()
            levels[-1].append(items if text[at] == "]" else dict(zip(map(str, items[::2]), items[1::2], strict=True)))
            at += 1
        else:
            value, at = scalar(text, at)
            levels[-1].append(value)
    [[whole]] = levels  # or ValueError
    return whole


def decode(text: bytes) -> Any:
    """Takes every value that the nodes store. Otherwise one record could stop all readers of its page."""
    try:
        try:
            return json.loads(text)
        except ValueError:
            return json.loads(text, parse_int=_integer)
    except RecursionError:
        return _decode_deep(text.decode())
