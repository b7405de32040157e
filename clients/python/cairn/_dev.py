"""A throwaway node for tests."""

import json
import os
import queue
import shutil
import subprocess
import tempfile
import threading
from contextlib import suppress
from typing import Self

from ._access import File
from ._background import run
from ._blocking import Client
from ._client import AsyncClient
from ._errors import Error
from ._exit import own_exit
from ._routing import add_target

_START_S_MAX = 60
_STOP_S_MAX = 30


class DevNode:
    """Runs `cairnd --dev` with further `flags`, and waits until it is ready. Raises Error if that fails.

    The program is `cairnd`, else the variable CAIRND, else the one in PATH. The node stops and removes its files at
    `close`, or when this process ends, even by SIGKILL. `http`, `grpc` and `kafka` are its addresses, as HOST:PORT.
    While CAIRN_SERVER is its `url`, all clients that were given no servers use it, also those that exist already.
    """

    def __init__(self, *flags: str, cairnd: File = None) -> None:
        name = os.fspath(cairnd or os.environ.get("CAIRND") or "cairnd")
        program = shutil.which(name)
        if program is None:
            raise Error(f"cannot find the program {name!r}: install Cairn's server, and put cairnd in PATH, or its "
                        "path in the variable CAIRND")
        self._pid = os.getpid()
        self._log = tempfile.TemporaryFile()  # it has no name, so nothing is left
        # In its own session, it survives a signal to our process group, and cleans up when the pipe ends.
        self._process = subprocess.Popen([program, "--dev", "--until-stdin-closes", *flags], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, stderr=self._log, start_new_session=True)
        try:
            addresses = self._wait_until_ready(program)
        except BaseException:
            self._stop()
            raise
        self.http: str = addresses["http"]
        self.grpc: str = addresses["grpc"]
        self.kafka: str = addresses["kafka"]
        self.url = f"http://{self.http}"
        self._target = add_target(self.http)
        self.client = Client(self.url, token="", ca="", cert="", key="")  #: it ignores the CAIRN_ variables

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def async_client(self) -> AsyncClient:
        """A new client for asyncio, which you close."""
        return AsyncClient(self.url, token="", ca="", cert="", key="")

    def close(self) -> None:
        """Returns when the node and its files are gone. In a child of a fork, it does nothing."""
        if self._pid == os.getpid():
            try:
                self._release_moved_clients()
                self.client.close()
            finally:
                self._stop()

    def _release_moved_clients(self) -> None:
        # A producer that lost a record here would refuse the records of all later tests.
        for producer in list(own_exit().producers):
            if producer._route.has_used(self._target):
                with suppress(Error):  # the producer logs it, and raises it at its next call
                    run(producer.flush())
        run(self._target.close())

    def _wait_until_ready(self, program: str) -> dict[str, str]:
        assert self._process.stdout is not None
        read_line, lines = self._process.stdout.readline, queue.Queue[bytes]()
        threading.Thread(target=lambda: lines.put(read_line()), daemon=True).start()
        try:
            return dict(json.loads(lines.get(timeout=_START_S_MAX)))
        except (queue.Empty, ValueError) as error:
            why = f"is not ready after {_START_S_MAX} s" if isinstance(error, queue.Empty) else "has failed"
        said = os.pread(self._log.fileno(), 1 << 20, 0).decode(errors="replace")[-2000:]
        raise Error(f"{program} --dev, which needs Cairn 0.15.0 or newer, {why}: {said.strip()}")

    def _stop(self) -> None:
        self._process.terminate()  # closing the pipe is not enough: a child of a fork may have it too
        try:
            self._process.wait(_STOP_S_MAX)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        for file in (self._process.stdin, self._process.stdout, self._log):
            assert file is not None
            file.close()
