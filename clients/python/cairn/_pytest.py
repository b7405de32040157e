"""The fixtures that pytest finds once this package is installed."""

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from ._blocking import Client
from ._dev import DevNode
from ._errors import Error
from ._routing import DevTarget, redirected

_CREDENTIALS = ("CAIRN_TOKEN", "CAIRN_TOKEN_FILE", "CAIRN_CA", "CAIRN_CERT", "CAIRN_KEY")


def _program() -> str | None:
    return shutil.which(os.environ.get("CAIRND") or "cairnd")


def _uses_node(test: object) -> bool:
    return "_cairn_running_node" in getattr(test, "fixturenames", ())


def _put_variable(name: str, value: str | None) -> None:
    if value is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = value


class _SpareNode:
    """A plugin that runs a second throwaway node, for the code around the tests that use `cairn_node`.

    Their fixtures with a wider scope run while no test's node exists, and would otherwise reach the real cluster.
    """

    def __init__(self) -> None:
        self._nodes = ExitStack()
        self._targets: dict[str | None, DevTarget] = {}  # by program, because a fixture may still provide that
        self._between_tests: ExitStack | None = None

    @contextmanager
    def _in_use(self) -> Iterator[None]:
        if (program := _program()) not in self._targets:
            try:
                self._targets[program] = self._nodes.enter_context(DevNode())._target
            except (Error, OSError) as error:
                self._targets[program] = DevTarget("", failure=str(error))
        target = self._targets[program]
        ours: dict[str, str | None] = {}
        if not target.failure:
            ours = {**dict.fromkeys(_CREDENTIALS), "CAIRN_SERVER": target.url}
        before = {name: os.environ.get(name) for name in ours}
        for name, value in ours.items():
            _put_variable(name, value)
        try:
            with redirected(target):
                yield
        finally:
            for name, value in before.items():
                if os.environ.get(name) == ours[name]:  # what a fixture has set stays
                    _put_variable(name, value)

    @pytest.hookimpl(tryfirst=True)  # type: ignore[misc]
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        """It stays in use from one such test to the next, because a fixture's threads run on."""
        if not _uses_node(item):
            self._release()
        elif self._between_tests is None:
            self._between_tests = ExitStack()
            self._between_tests.enter_context(self._in_use())

    @pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Iterator[None]:
        """A test without a node may be the one that sets up or tears down a fixture of the others."""
        if request.scope == "function" or not (self._between_tests or any(
                _uses_node(test) and request.fixturename in getattr(test, "fixturenames", ())
                and request.node in test.listchain() for test in request.session.items)):
            yield
            return
        teardown = ExitStack()  # finalizers run in reverse order, so ours surround the fixture's own
        request.addfinalizer(teardown.close)
        with self._in_use():
            yield
        request.addfinalizer(lambda: teardown.enter_context(self._in_use()))

    def pytest_unconfigure(self) -> None:
        with self._nodes:
            self._release()

    def _release(self) -> None:
        if self._between_tests:
            self._between_tests.close()
        self._between_tests = None


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(_SpareNode())


def _set_variables(monkeypatch: pytest.MonkeyPatch, node: DevNode) -> None:
    monkeypatch.setenv("CAIRN_SERVER", node.url)
    for name in _CREDENTIALS:
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def _cairn_running_node(monkeypatch: pytest.MonkeyPatch) -> Iterator[DevNode]:
    with DevNode() as node, redirected(node._target):
        _set_variables(monkeypatch, node)
        yield node


@pytest.fixture(autouse=True)
def _cairn_node_comes_first(request: pytest.FixtureRequest) -> None:
    """Otherwise a fixture that fills or deletes streams could run before the node, and so on another one."""
    # If the program is missing, another fixture may still provide it, or skip the test.
    if _uses_node(request) and _program():
        request.getfixturevalue("_cairn_running_node")


@pytest.fixture
def cairn_node(_cairn_running_node: DevNode, monkeypatch: pytest.MonkeyPatch) -> DevNode:
    """An empty Cairn node for this test. Every client that was given no servers uses it, even one made on import."""
    _set_variables(monkeypatch, _cairn_running_node)  # an earlier fixture may have changed them
    return _cairn_running_node


@pytest.fixture
def cairn_client(cairn_node: DevNode) -> Client:
    """A client of `cairn_node`."""
    return cairn_node.client
