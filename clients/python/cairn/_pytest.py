"""The fixtures that pytest finds once this package is installed."""

from collections.abc import Iterator

import pytest

from ._blocking import Client
from ._dev import DevNode


@pytest.fixture
def cairn_node(monkeypatch: pytest.MonkeyPatch) -> Iterator[DevNode]:
    """An empty Cairn node for this test. The CAIRN_ variables lead to it, and so to no real cluster."""
    with DevNode() as node:
        monkeypatch.setenv("CAIRN_SERVER", node.url)
        for name in ("TOKEN", "TOKEN_FILE", "CA", "CERT", "KEY"):
            monkeypatch.delenv(f"CAIRN_{name}", raising=False)
        yield node


@pytest.fixture
def cairn_client(cairn_node: DevNode) -> Client:
    """A client of `cairn_node`."""
    return cairn_node.client
