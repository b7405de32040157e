"""The fixtures that pytest finds once this package is installed."""

import os
import shutil
from collections.abc import Iterator

import pytest

from ._blocking import Client
from ._dev import DevNode
from ._routing import redirected


def _set_variables(monkeypatch: pytest.MonkeyPatch, node: DevNode) -> None:
    monkeypatch.setenv("CAIRN_SERVER", node.url)
    for name in ("TOKEN", "TOKEN_FILE", "CA", "CERT", "KEY"):
        monkeypatch.delenv(f"CAIRN_{name}", raising=False)


@pytest.fixture
def _cairn_running_node(monkeypatch: pytest.MonkeyPatch) -> Iterator[DevNode]:
    with DevNode() as node, redirected(node.http):
        _set_variables(monkeypatch, node)
        yield node


@pytest.fixture(autouse=True)
def _cairn_node_comes_first(request: pytest.FixtureRequest) -> None:
    """Otherwise a fixture that fills or deletes streams could run before the node, and so on the real cluster."""
    # If the program is missing, another fixture may still provide it, or skip the test.
    if "_cairn_running_node" in request.fixturenames and shutil.which(os.environ.get("CAIRND") or "cairnd"):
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
