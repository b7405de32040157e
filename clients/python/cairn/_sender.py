"""Gets one attempt of a call to one address: alone or in a shared request, on a bounded number of connections."""

from contextvars import Context
from urllib.parse import quote, urlencode

from . import _bulk
from ._access import Access
from ._background import now
from ._http import NotSent, Pool, Request, Response
from ._lane import Lane
from ._request import Call
from ._sharing import Sharing

PROBE_PATH = "/v1/cluster"
_LANE_ROOM = {"append": 100, "read": 100, "other": 100, "poll": 8}
# A large request takes the room of up to ten small ones. Otherwise a burst would overflow the node's write queue.
_WEIGHT_MAX, _APPENDS_PER_WEIGHT, _BYTES_PER_WEIGHT = 10, 100, 256 << 10
# An append counts as so many, by the number of its 429s. So fewer are in flight if the node's queue is small or shared.
_OVERLOAD_FACTORS, _OVERLOAD_FACTOR_MAX = {0: 1, 1: 1, 2: 10}, 100
_BULK_PAUSE_S = 60.0  # after an address has refused /v1/bulk
_LONE_RETRIES = 200  # after a bulk request got no answer from a node, in case a proxy fails only on that route
_BULK_REFUSED = Response(0, {})  # an item's result if it must be sent alone

Identity = tuple[str, str | None]  #: the token, and the id of the cluster


def _works(responses: list[Response]) -> bool:
    """False if another node might do better."""
    headers = responses[0].headers
    return ("Cairn-Node" in headers and "Cairn-Retired" not in headers
            and any(one.status < 500 and one.status != 421 for one in responses))


class Sender:
    """For one address. Belongs to the loop that makes it."""

    def __init__(self, url: str, access: Access, timeout: float, share_requests: bool) -> None:
        self.pool = Pool(url)
        self._access, self._timeout, self._shares = access, timeout, share_requests
        self._lanes = {name: Lane(room) for name, room in _LANE_ROOM.items()}
        self._sharing: Sharing[bytes, Response] = Sharing(Context())
        self._no_bulk_until = 0.0
        self._lone_retries = 0

    async def send(self, call: Call, identity: Identity) -> Response:
        """Sends the call at most once. Raises NotSent if it cannot have arrived."""
        shared = None
        if self._shares and (item := call.bulk_item) and self._may_share(call):
            if (lane := self._lanes["append"]).is_full:  # those that wait wake up together, and so share a request
                await lane.enter(0, self._timeout)
            factor = _OVERLOAD_FACTORS.get(call.overloads, _OVERLOAD_FACTOR_MAX)
            shared = await self._sharing.join(item, lambda items: self._send_bulk(items, identity, factor),
                                              (identity, factor), len(item) + len(_bulk.ENVELOPE),
                                              call.append_count * factor)
        elif self._shares and call.path == PROBE_PATH:  # else each first call would send one
            async def probe(items: list[bytes]) -> list[Response]:
                return await self._exchange(call, identity) * len(items)

            shared = await self._sharing.join(b"", probe, (identity, call.timeout, call.is_hasty), count=0)
        if shared and shared is not _BULK_REFUSED:
            return shared
        [response] = await self._exchange(call, identity)
        if "Cairn-Node" not in response.headers:  # an outage, so a refusal of /v1/bulk was not about that route
            self._no_bulk_until = 0
        return response

    def _may_share(self, call: Call) -> bool:
        if self._lone_retries and call.is_retry:
            self._lone_retries -= 1
            return False
        return not self._no_bulk_until or self._no_bulk_until < now()

    async def _send_bulk(self, items: list[bytes], identity: Identity, factor: int) -> list[Response]:
        call = Call("POST", "/v1/bulk", _bulk.ENVELOPE % b",".join(items), lane="append",
                    append_count=len(items) * factor, is_hasty=len(self._access.urls) > 1)
        try:
            responses = await self._exchange(call, identity, len(items))
        except NotSent:
            raise
        except Exception:
            self._lone_retries = _LONE_RETRIES
            raise
        first, is_ours = responses[0], "Cairn-Node" in responses[0].headers
        if not _bulk.is_refusal(first):
            if not is_ours and first.status != 429:
                self._lone_retries = _LONE_RETRIES
            return responses
        # A value that the node cannot parse, or an expired token, says nothing about the route.
        if not (is_ours and first.status in (400, 401)):
            self._no_bulk_until = now() + _BULK_PAUSE_S
        return [_BULK_REFUSED] * len(items)

    async def _exchange(self, call: Call, identity: Identity, items: int = 0) -> list[Response]:
        """One request. Returns a response for each of the `items` of a bulk request, and else one."""
        timeout, has_worked = call.timeout or self._timeout, False
        lane = None if call.wait_s else self._lanes[call.lane]  # long_poll() limits those that wait
        weight = min(1 + call.append_count // _APPENDS_PER_WEIGHT + len(call.body) // _BYTES_PER_WEIGHT, _WEIGHT_MAX)
        if lane:
            await lane.enter(weight, timeout)
        try:
            whole = await self.pool.send(_request_of(call, identity, timeout), self._access.current_tls())
            responses = _bulk.split(whole, items) if items else [whole]
            has_worked = _works(responses)
        except Exception:
            self.pool.drop_idle()
            raise
        finally:
            if lane:
                lane.leave(weight, has_worked)
        if not has_worked:  # behind a TCP balancer, only a new connection can reach another node
            self.pool.drop_idle()
        return responses


def _request_of(call: Call, identity: Identity, timeout: float) -> Request:
    token, cluster = identity
    headers = {"Accept": "application/json", "Content-Type": "application/json" if call.body else None,
               "Authorization": token and f"Bearer {token}",
               "Cairn-Cluster": cluster, "Idempotency-Key": call.idempotency_key, **call.headers}
    target = call.path + ("?" + urlencode(call.query, doseq=True, quote_via=quote) if call.query else "")
    return Request(call.method, target, {name: value for name, value in headers.items() if value}, call.body, timeout,
                   call.wait_s, call.is_hasty)
