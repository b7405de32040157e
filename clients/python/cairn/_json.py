"""JSON in both directions."""

import json
import sys
from decimal import Decimal
from typing import Any

_DEPTH_MAX = 1000  # of a value that the nodes accept
_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def encode(value: object) -> bytes:
    return _encoder.encode(value).encode()


def given(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def _integer(digits: str) -> int | Decimal:
    try:
        return int(digits)
    except ValueError:  # Python limits the digits of an int, because converting them takes quadratic time
        return Decimal(digits)


def decode(text: bytes) -> Any:
    """Takes every value that the nodes store. Otherwise one record could stop all readers of its page."""
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        limit = sys.getrecursionlimit()
        sys.setrecursionlimit(limit + _DEPTH_MAX + 10)
        try:
            return json.loads(text, parse_int=_integer)
        finally:
            sys.setrecursionlimit(limit)
