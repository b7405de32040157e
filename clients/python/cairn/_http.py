"""One HTTP request, whose timeout counts time without progress. httpx's client would log it, so this uses its pool."""

import socket
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

import httpx

_CONNECT_TIMEOUT_S = 3.0
_PIECE_BYTES = 64 << 10
# We cannot see bytes move through the buffers on their way. They get the time of the slowest upload that nodes accept.
_UNSEEN_BYTES = 256 << 10
_SLOWEST_BYTES_PER_S = 64 << 10


async def _limit_unsent(event: str, facts: dict[str, Any]) -> None:
    """Otherwise the kernel takes megabytes at once, and a slow upload looks like a node that does not answer."""
    if event == "connection.connect_tcp.complete":
        with suppress(AttributeError, OSError):  # not every system has the option
            connection = facts["return_value"].get_extra_info("socket")
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, _PIECE_BYTES)


async def send(pool: httpx.AsyncHTTPTransport, method: str, url: str, headers: dict[str, str], body: bytes,
               timeout_s: float, wait_s: float) -> httpx.Response:
    """Returns the whole response. The node may hold it for `wait_s`."""
    patience = timeout_s + min(len(body), _UNSEEN_BYTES) / _SLOWEST_BYTES_PER_S
    timeouts = {"connect": min(timeout_s, _CONNECT_TIMEOUT_S), "write": patience, "read": patience + wait_s}

    async def pieces() -> AsyncIterator[bytes]:  # httpx times each write as a whole
        start = time.monotonic()
        for at in range(0, len(body), _PIECE_BYTES):
            yield body[at:at + _PIECE_BYTES]
        timeouts["read"] += time.monotonic() - start  # a slow proxy may still hold much of it

    headers = {**headers, "User-Agent": f"python-httpx/{httpx.__version__}", "Accept-Encoding": "gzip, deflate"}
    if body:
        headers["Content-Length"] = str(len(body))
    request = httpx.Request(method, url, headers=headers, content=pieces() if len(body) > _PIECE_BYTES else body,
                            extensions={"timeout": timeouts, "trace": _limit_unsent})
    response = await pool.handle_async_request(request)
    try:
        await response.aread()
    finally:
        await response.aclose()
    return response
