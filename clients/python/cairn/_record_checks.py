"""Refuses what a node would. In a producer's batch, that would be too late for the records after it."""

import functools
import re
from typing import Any

from ._json import encode
from ._records import Headers, checked_name, fields_of

_STREAM = re.compile(r"(?!_)([A-Za-z0-9._/:@+=-]{1,512})(~[1-9][0-9]{0,3})?")
_HEADER = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]{1,128}")
_HEADERS_MAX = 64


def _is_text(given: object) -> bool:
    """A UUID, for one, becomes a string."""
    return isinstance(given, str) or (not isinstance(given, bytes) and encode(given).startswith(b'"'))


@functools.lru_cache(4096)
def _check_stream(name: str) -> None:
    found = _STREAM.fullmatch(name)
    if not found or not {"", ".", ".."}.isdisjoint(found[1].split("/")):
        raise ValueError(f"invalid stream name {name[:80]!r}: expected 1 to 512 characters from A-Z a-z 0-9 . _ - / : "
                         "@ + =; it must not start with '_', and no part between slashes may be empty, '.' or '..'")


@functools.lru_cache(256)
def _check_header_names(*names: Any) -> None:
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f"a header's name must be a string, not {type(name).__name__}")
        if not _HEADER.fullmatch(name):
            raise ValueError(f"invalid header name {name[:80]!r}: use 1 to 128 letters, digits and !#$%&'*+-.^_`|~")
    if len({name.lower() for name in names}) < len(names):
        raise ValueError(f"two header names differ only in case: {names}")
    if len(names) > _HEADERS_MAX:
        raise ValueError(f"the record has {len(names)} headers; the limit is {_HEADERS_MAX}")


def encode_checked(stream: str, value: object, key: str | None, headers: Headers | None) -> bytes:
    _check_stream(checked_name(stream))
    fields = fields_of(value, key, headers)
    if "key" in fields and not _is_text(fields["key"]):
        raise TypeError(f"the key must be a string, not {type(fields['key']).__name__}")
    if "headers" in fields:
        _check_header_names(*fields["headers"])
        for name, one in fields["headers"].items():
            if not _is_text(one):
                raise TypeError(f"header {name!r} must be a string, not {type(one).__name__}")
    return encode(fields)
