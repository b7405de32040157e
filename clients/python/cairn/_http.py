"""A pool of HTTP/1.1 connections, whose timeouts count time without progress.

aiohttp's protocol class reads the responses. Its ClientSession is not used: newer versions silently repeat a PUT or a
DELETE on a broken connection, and only the caller knows whether that is safe. Its cookies, redirects and URL
objects would also take time in each call.
"""

import asyncio
import functools
import os
import select
import socket
import ssl
import weakref
import zlib
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from contextvars import Context
from dataclasses import dataclass
from typing import Any, cast
from urllib.parse import quote, urlsplit

from aiohttp import ClientPayloadError, StreamReader
from aiohttp.client_proto import ResponseHandler
from aiohttp.http import HttpResponseParser, StreamWriter

from ._background import now
from ._green import Step, original, patcher
from ._json import decode
from ._timers import call_later, sleep

_HASTY_CONNECT_S = 3.0
_IDLE_S_MAX = 5.0  # after a longer time, a proxy may be about to close the connection
_PIECE_BYTES = 64 << 10
_HEADER_BYTES_MAX, _HEADERS_MAX = 256 << 10, 1000  # a proxy may add large cookies and policies
# We cannot see bytes move through the buffers on their way. They get the time of the slowest upload that nodes accept.
_UNSEEN_BYTES = 256 << 10
_SLOWEST_BYTES_PER_S = 64 << 10


class NotSent(Exception):
    """No connection was made, for the reason in `__cause__`. After any other error, the request may have arrived."""


@dataclass(slots=True)
class Request:
    method: str
    target: str  #: the path and the query, percent-encoded
    headers: dict[str, str]
    body: bytes
    timeout_s: float
    wait_s: float = 0  #: how long the node may hold the answer
    is_hasty: bool = False  #: give up early if there is no connection, because another address may work


@dataclass(slots=True)
class Response:
    status: int
    headers: Mapping[str, str]
    content: bytes = b""
    decoded: Any = None  #: stands for `content`, if this is a part of a larger response

    @property
    def text(self) -> str:
        return self.content.decode(errors="replace")

    def json(self) -> Any:
        """Raises ValueError unless the content is a JSON object, or the status says that there is none."""
        if self.decoded or self.status == 204:
            return self.decoded or {}
        if not isinstance(document := decode(self.content), dict):
            raise ValueError("expected a JSON object")
        return document


def _head_of(request: Request, host: str, path: str) -> bytes:
    lines = [f"{request.method} {path}{request.target} HTTP/1.1", f"Host: {host}", "User-Agent: cairn-python",
             "Accept-Encoding: gzip", *map(": ".join, request.headers.items())]
    if request.method not in ("GET", "DELETE"):
        lines.append(f"Content-Length: {len(request.body)}")
    if not "".join(lines).isprintable():
        raise NotSent from ValueError("an argument that is sent as a header contains a control character")
    return "\r\n".join([*lines, "", ""]).encode()


class _Connection(ResponseHandler):
    """Carries one request at a time."""

    def __init__(self, loop: asyncio.AbstractEventLoop, tls: ssl.SSLContext) -> None:
        super().__init__(loop)
        self.loop, self.tls = loop, tls
        # Not set_response_params(), which cannot raise the limits in aiohttp 3.8.
        self._parser = HttpResponseParser(
            self, loop, 1 << 20, max_line_size=_HEADER_BYTES_MAX, max_field_size=_HEADER_BYTES_MAX,
            max_headers=_HEADERS_MAX, payload_exception=ClientPayloadError, read_until_eof=True, auto_decompress=False)
        self.progress_time = now()
        self._patience_s = 0.0
        self._stop_watching: Step
        self._drop_reason: Exception | None = None
        self._content: StreamReader | None = None
        self._is_cut_short = False  # a request was sent in part. aiohttp 3.11.0 to 3.11.5 lack force_close()
        self._poller = original("select", "poll")() if hasattr(select, "poll") else None

    def connection_made(self, transport: Any) -> None:
        super().connection_made(transport)
        connection = transport.get_extra_info("socket")
        # Otherwise the buffers take megabytes at once, and a slow upload looks like a node that does not answer.
        transport.set_write_buffer_limits(_PIECE_BYTES // 4)
        with suppress(AttributeError, OSError):  # not every system has the option
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, _PIECE_BYTES)
        if self._poller:
            self._poller.register(connection.fileno(), select.POLLIN)

    def data_received(self, data: bytes) -> None:
        self.progress_time = now()
        super().data_received(data)

    def is_reusable(self) -> bool:
        """Asks the kernel too, because the loop may not have seen yet that the other side has closed."""
        if self._is_cut_short or self.should_close:
            return False
        return self.is_connected() and not (self._poller and self._poller.poll(0))

    def drop(self, reason: Exception | None = None) -> None:
        """Closes at once. A running request raises `reason`."""
        self._drop_reason = reason
        if reason and self._content and not self._content.is_eof():  # after a malformed chunk, nothing else wakes it
            self._content.set_exception(reason)
        if self.transport:
            self.transport.abort()

    async def exchange(self, head: bytes, request: Request) -> Response:
        if self.transport is None:
            raise NotSent from ConnectionResetError("the server has closed the new connection")
        self.progress_time = now()
        unseen_s = min(len(request.body), _UNSEEN_BYTES) / _SLOWEST_BYTES_PER_S
        self._patience_s = request.timeout_s + request.wait_s + unseen_s
        self._stop_watching = call_later(self._patience_s, self._check_progress)
        try:
            if len(request.body) <= _PIECE_BYTES:
                self.transport.write(head + request.body)
            else:
                await self._upload(head + request.body)
            message, self._content = await self.read()
            while message.code < 200:  # a proxy may send interim responses
                message, self._content = await self.read()
            content = await self._content.read()
        except Exception:
            if self._drop_reason is None:
                raise
        finally:
            self._stop_watching()
        if self._drop_reason:  # also without an error, since a body without a length ends with its connection
            raise self._drop_reason
        if content and message.headers.get("Content-Encoding", "").lower() in ("gzip", "x-gzip"):  # only by a proxy
            content = zlib.decompress(content, zlib.MAX_WBITS | 16)
        return Response(message.code, message.headers, content)

    async def _upload(self, data: bytes) -> None:
        """Stops if the server answers or closes first. The read that follows tells why."""
        writer, start = StreamWriter(self, self.loop), now()
        with suppress(OSError):
            for at in range(0, len(data), _PIECE_BYTES):
                if self.should_close:
                    self._is_cut_short = True
                    return
                await writer.write(data[at:at + _PIECE_BYTES])
                await writer.drain()
                self.progress_time = now()
        self._patience_s += now() - start  # a slow proxy may still hold much of it

    def _check_progress(self) -> None:
        if (left_s := self.progress_time + self._patience_s - now()) > 0:
            self._stop_watching = call_later(left_s, self._check_progress)
        else:
            self.drop(TimeoutError(f"Timeout after {self._patience_s:.1f} s without progress"))


def _drop_unwanted(connecting: asyncio.Task[_Connection]) -> None:
    if not connecting.cancelled() and connecting.exception() is None:
        connecting.result().drop()


class _Idle:
    """The connections that wait for a request, with the oldest first. Its timer does not keep the pool alive."""

    def __init__(self) -> None:
        self.connections: deque[_Connection] = deque()
        self._has_timer = False

    def add(self, connection: _Connection) -> None:
        self.connections.append(connection)
        if not self._has_timer:
            self._drop_old()

    def take(self, tls: ssl.SSLContext) -> _Connection | None:
        while self.connections:
            one = self.connections.pop()
            # Another context has old certificates. The timer is late if the loop has not run.
            if one.tls is tls and one.is_reusable() and now() - one.progress_time < _IDLE_S_MAX:
                return one
            one.drop()
        return None

    def drop_all(self) -> None:
        while self.connections:
            self.connections.pop().drop()

    def drop_abandoned(self, loop: asyncio.AbstractEventLoop, pid: int) -> None:
        """For a client that was never closed. Any thread may call this."""
        if pid == os.getpid():
            with suppress(RuntimeError):  # the loop is closed, and so refers to none
                loop.call_soon_threadsafe(self.drop_all)

    def _drop_old(self) -> None:
        while self.connections and now() - self.connections[0].progress_time >= _IDLE_S_MAX:
            self.connections.popleft().drop()
        # Under gevent, a thread that wakes up while the interpreter shuts down crashes the process.
        self._has_timer = bool(self.connections) and not patcher()
        if self._has_timer:
            self.connections[0].loop.call_later(_IDLE_S_MAX / 5, self._drop_old, context=Context())


class Pool:
    """The connections to one address. Belongs to the loop that makes it. Its user limits the requests in flight.

    It follows no redirects, keeps no cookies, and ignores proxy variables, as the `cairn` command does.
    """

    def __init__(self, url: str) -> None:
        self.loop = asyncio.get_running_loop()
        self._url = urlsplit(url)
        self._host = self._url.netloc.lower().removesuffix(":443" if self._url.scheme == "https" else ":80")
        self._path = quote(self._url.path, safe="/%:@!$&'()*+,;=")
        self._idle = _Idle()
        self._busy: set[_Connection] = set()
        self._connecting: set[asyncio.Task[_Connection]] = set()
        self._hasty_s = _HASTY_CONNECT_S  # it grows if resolving the name or the handshake is slow
        self._closed = False
        weakref.finalize(self, self._idle.drop_abandoned, self.loop, os.getpid()).atexit = False

    async def close(self) -> None:
        """Requests that are still running fail."""
        self._closed = True
        for task in self._connecting:
            task.cancel()
        for connection in self._busy:
            connection.drop(ConnectionAbortedError("the client is closed"))
        self.drop_idle()
        await asyncio.sleep(0)  # the sockets are closed in the loop's next turn

    def drop_idle(self) -> None:
        self._idle.drop_all()

    async def send(self, request: Request, tls: ssl.SSLContext) -> Response:
        """Sends the request at most once, and returns the whole response."""
        head = _head_of(request, self._host, self._path)
        connection = self._idle.take(tls)
        if connection is None:
            connection = await self._connect(request, tls)
        self._busy.add(connection)
        try:
            response = await connection.exchange(head, request)
        except BaseException:
            connection.drop()
            raise
        finally:
            self._busy.remove(connection)
        self._idle.add(connection)
        return response

    async def _connect(self, request: Request, tls: ssl.SSLContext) -> _Connection:
        """Uses a task, so that `close` and the timeout need not cancel the caller's."""
        if self._closed:
            raise NotSent
        task, began = self.loop.create_task(self._open(tls)), now()
        self._connecting.add(task)
        try:
            await sleep(min(request.timeout_s, self._hasty_s) if request.is_hasty else request.timeout_s, [task])
            if self._closed or not task.done() or task.cancelled():
                self._hasty_s = 2 * min(self._hasty_s, request.timeout_s)
                raise NotSent from TimeoutError("Timeout while connecting")
            if error := task.exception():
                raise NotSent from error
            self._hasty_s = max(2 * (now() - began), _HASTY_CONNECT_S)
            return task.result()
        except BaseException:
            task.cancel()
            task.add_done_callback(_drop_unwanted)
            raise
        finally:
            self._connecting.remove(task)

    async def _open(self, tls: ssl.SSLContext) -> _Connection:
        url, loop = self._url, self.loop
        assert url.hostname and url.port
        connect = functools.partial(loop.create_connection, lambda: _Connection(loop, tls), url.hostname, url.port,
                                    ssl=tls if url.scheme == "https" else None)
        opened: Any = None
        # Tries a name's next address while one hangs. uvloop lacks this, and in Python 3.12 eager tasks break it.
        if isinstance(loop, asyncio.BaseEventLoop) and loop.get_task_factory() is None:
            with suppress(IndexError):  # asyncio raises this in place of any error but OSError; below, it shows that
                opened = await connect(happy_eyeballs_delay=0.25)
        return cast(_Connection, (opened or await connect())[1])
