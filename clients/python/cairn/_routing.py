"""Keeps tests away from the real cluster.

An application often makes its client on import, before a test has started its node. So a client that was given no
servers moves to a DevNode of this process while CAIRN_SERVER names that node, or while pytest's fixture is active.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from ._access import Access, variable
from ._background import warn
from ._errors import Error
from ._link import Link


@dataclass(eq=False)
class DevTarget:
    url: str
    is_running: bool = True
    links: dict["Route", Link] = field(default_factory=dict)
    failure: str = ""  #: why the node could not start

    async def close(self) -> None:
        self.is_running = False
        while self.links:
            await self.links.popitem()[1].close()


# By HOST:PORT. A stopped node stays, so that a test which stops it sees an outage instead of the real cluster.
_targets: dict[str, DevTarget] = {}
_fixtures: list[DevTarget] = []


def add_target(address: str) -> DevTarget:
    _targets[address] = DevTarget(f"http://{address}")
    return _targets[address]


@contextmanager
def redirected(target: DevTarget) -> Iterator[None]:
    """The clients that exist already use this node, even if the test changes or clears the variables."""
    _fixtures.append(target)
    try:
        yield
    finally:
        _fixtures.pop()


def _active_target() -> DevTarget | None:
    named = _targets.get(variable("CAIRN_SERVER").removeprefix("http://").rstrip("/"))
    fixtures = list(_fixtures)  # another thread may change it
    return fixtures[-1] if fixtures and named in (None, *fixtures) else named


class Route:
    """Chooses the link for each call of one client. Any thread may ask.

    Readers and workers keep the link that they began with, so one that outlives its test reaches no other cluster.
    """

    def __init__(self, access: Access, timeout: float, retry_for: float, share_requests: bool, may_move: bool) -> None:
        self._options = timeout, retry_for, share_requests
        self._own, self._own_url = Link(access, *self._options), access.urls[0]
        self._may_move, self._has_warned = may_move, False
        # A client that a test makes has the settings that this test wants, unless it has cleared the variables.
        self._made_under = _active_target() if variable("CAIRN_SERVER") else None

    def link(self) -> Link:
        if not ((_targets or _fixtures) and self._may_move):
            return self._own
        target = _active_target()
        if target and target.failure:
            raise Error(f"this test has no node of its own, and must not use the real cluster: {target.failure}")
        if target is None and not self._has_warned and any(one.is_running for one in list(_targets.values())):
            self._has_warned = True
            warn("a DevNode is running, but this client uses %s: to move it, set CAIRN_SERVER to the node's url",
                 self._own_url)
        if target is None or target is self._made_under:
            return self._own
        return target.links.get(self) or target.links.setdefault(
            self, Link(Access(target.url, token="", token_file="", ca="", cert="", key=""), *self._options))

    def has_used(self, target: DevTarget) -> bool:
        return self._may_move and (target is self._made_under or self in target.links)

    async def close(self) -> None:
        await self._own.close()
        self._may_move = False
        for target in list(_targets.values()):
            if link := target.links.pop(self, None):
                await link.close()
