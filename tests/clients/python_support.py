"""What the tests of the Python client share. Import it first: it puts the client and the harness on the path."""

import importlib.util
import logging
import os
import socket
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest
from pathlib import Path

DEBIAN_PYTHON = "/usr/bin/python3"  # another Python does not see Debian's packages
TESTS = Path(__file__).resolve().parents[1]
CLIENT = TESTS.parent / "clients/python"
sys.path.insert(0, str(CLIENT))

from harness.case import SKIPPED, Case
from harness.node import Node, clean_environment

if importlib.util.find_spec("aiohttp") is None:
    if sys.executable != DEBIAN_PYTHON and os.path.exists(DEBIAN_PYTHON):
        os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, "-B", *sys.argv])
    print("skipped: python3-aiohttp is missing; scripts/test installs it")
    sys.exit(SKIPPED)

import cairn

LIMIT_S = 120
SMALL = ["--prefill-bytes", "1MiB"]
logging.getLogger("cairn").addHandler(logging.NullHandler())
for variable in ("SERVER", "TOKEN", "TOKEN_FILE", "CA", "CERT", "KEY"):
    os.environ.pop(f"CAIRN_{variable}", None)


def environment(server, **more):
    """For a program that uses the client of this checkout."""
    return {**clean_environment(), "PYTHONPATH": str(CLIENT), "PYTHONDONTWRITEBYTECODE": "1", "CAIRN_SERVER": server,
            **more}


def values(records):
    return [record.value for record in records]


class Background(threading.Thread):
    """Runs a function. result() returns its value or raises its exception."""

    def __init__(self, function, *arguments, **options):
        super().__init__(daemon=True)
        self.call, self.value, self.error = lambda: function(*arguments, **options), None, None
        self.start()

    def run(self):
        try:
            self.value = self.call()
        except BaseException as error:
            self.error = error

    def result(self):
        self.join(LIMIT_S)
        assert not self.is_alive(), "it has not ended"
        if self.error:
            raise self.error
        return self.value


def within_limit(function, *arguments, **options):
    return Background(function, *arguments, **options).result()


class NodeCase(Case):
    """The tests of a class share one node. Each uses names that begin with `self.name`."""

    @classmethod
    def setUpClass(cls):
        base = os.environ.get("CAIRN_E2E_DIR")
        if base:
            os.makedirs(base, exist_ok=True)
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=base)))
        cls.node = cls.enterClassContext(Node(folder / "n1", args=[*SMALL, "--webhook-allow", "127.0.0.1"])).start()

    def setUp(self):
        super().setUp()
        self.name = f"t{time.monotonic_ns()}"
        self.client = self.enterContext(cairn.Client(self.node.url))

    def run_program(self, text, code=0):
        """It has `self.name` as NAME, and finds the node by a host name. With `code` None, it may end in any way."""
        file = self.dir / f"program{threading.get_native_id()}.py"
        file.write_text(f"NAME = {self.name!r}\n{textwrap.dedent(text)}")
        done = subprocess.run([sys.executable, file], capture_output=True, text=True,
                              env=environment("localhost:%d" % self.node.http_address[1]), timeout=LIMIT_S)
        if code is not None:
            self.assertEqual(done.returncode, code, done.stderr)
        return done


class Relay:
    """Passes connections on to a node. `lose(text)` drops the answer to the next request with that text."""

    def __init__(self, case: unittest.TestCase, node):
        self.node, self.lost, self.refusing, self._text, self._then = node, 0, False, None, None
        self.bytes_per_s = float("inf")  # towards the node
        self._listener = case.enterContext(socket.create_server(("127.0.0.1", 0)))
        case.addCleanup(self._listener.shutdown, socket.SHUT_RDWR)
        self.url = "http://127.0.0.1:%d" % self._listener.getsockname()[1]
        Background(self._accept)

    def lose(self, text, then=lambda: None):
        """Calls `then` after the node has answered, before the client notices."""
        self._text, self._then = text, then

    def _accept(self):
        while True:
            Background(self._serve, self._listener.accept()[0])

    def _serve(self, client):
        doomed = threading.Event()
        with client, socket.create_connection(self.node.http_address) as node:
            Background(self._answer, node, client, doomed)
            while (data := client.recv(65536)) and not self.refusing:
                if self._text and self._text in data:
                    self._text = None
                    doomed.set()
                node.sendall(data)
                time.sleep(len(data) / self.bytes_per_s)
            node.shutdown(socket.SHUT_RDWR)

    def _answer(self, node, client, doomed):
        while (data := node.recv(65536)) and not doomed.is_set():
            client.sendall(data)
        if doomed.is_set():
            self.lost += 1
            self._then()
        client.shutdown(socket.SHUT_RDWR)


def typescript_command(case_class, program):
    """Builds the TypeScript client. The command runs `program`, whose first argument is the client's module."""
    folder = case_class.enterClassContext(tempfile.TemporaryDirectory())
    node = ("node", "--input-type=module", "-e")
    build = "await (await import(process.argv[1])).build(process.argv[2])"
    built = subprocess.run([*node, build, TESTS / "clients/typescript_rig.mjs", folder], stdout=subprocess.PIPE,
                           text=True, check=False)
    if built.stdout.startswith("skipped"):
        raise unittest.SkipTest(built.stdout)
    assert built.returncode == 0, built.stdout
    return (*node, program, f"{folder}/dist/index.js")
