"""The format of POST /v1/bulk, which carries independent appends in one request."""

from contextlib import suppress

from ._http import Response
from ._json import encode

ENVELOPE = b'{"requests":[%b]}'
_ITEM_BYTES_MAX = 16 << 10  # for a larger append, a request of its own is a small part of the cost


def item_of(body: bytes, idempotency_key: str, retry_conflicts: bool) -> bytes | None:
    """The item that means the same as this body of /v1/append with its headers. None if it should travel alone."""
    if len(body) > _ITEM_BYTES_MAX:
        return None
    more = b',"retry_conflicts":true' if retry_conflicts else b""
    return b'%b,"idempotency_key":%b%b}' % (body[:-1], encode(idempotency_key), more)


def is_refusal(first: Response) -> bool:
    """Whether no item has run, and each may still succeed alone. `first` is from `split`."""
    if first.decoded or not 400 <= first.status < 500 or first.status in (408, 421, 429):
        return False
    with suppress(ValueError):  # a proxy may send anything
        return bool(first.json().get("outcome") != "unknown")
    return True


def split(whole: Response, count: int) -> list[Response]:
    """For each item, the response that it would have got alone. Raises ValueError if results are missing."""
    if whole.status >= 300 or "Cairn-Node" not in whole.headers:
        return [whole] * count
    results = whole.json().get("results", ())
    if len(results) != count:
        raise ValueError(f"the answer to {count} appends has {len(results)} results")
    return [Response(one["status"], whole.headers, decoded=one) for one in results]
