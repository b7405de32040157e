"""Appending, pulling and acknowledging: the calls that the client shares with its producers and workers."""

from collections.abc import Iterable, Sequence
from datetime import datetime

from ._bulk import item_of
from ._json import encode, given
from ._link import Link
from ._long_poll import long_poll
from ._records import Ack, Append, Job, Lease, Receipt, content_of, encode_appends, kafka_fields_of, receipt_of
from ._request import Call, segment, store

_ERROR_CHARACTERS_MAX = 512  # the nodes keep no more


def subscription_path(name: str) -> str:
    return f"/v1/subscriptions/{segment(name)}"


def append_call(appends: Sequence[Append], idempotency_key: str | None, retry_conflicts: bool) -> Call:
    call = store("/v1/append", b'{"appends":%b}' % encode_appends(appends), idempotency_key)
    assert call.idempotency_key is not None
    call.bulk_item, call.append_count = item_of(call.body, call.idempotency_key, retry_conflicts), len(appends) or 1
    return call.retrying_conflicts({one.stream: one.expected_offset for one in appends}) if retry_conflicts else call


async def append(link: Link, appends: Iterable[Append], idempotency_key: str | None = None,
                 retry_conflicts: bool = False) -> list[Receipt]:
    answer = await link.run(append_call(list(appends), idempotency_key, retry_conflicts))
    return list(map(receipt_of, answer.json["appends"]))


async def pull(link: Link, name: str, leases: int, records: int, wait_ms: int, worker: str | None,
               retry_for: float | None = None) -> list[Lease]:
    def call_of(wait_ms: int) -> Call:
        body = encode(given(leases=leases, records=records, wait_ms=wait_ms, worker=worker))
        return Call("POST", subscription_path(name) + "/pull", body, retry_for=retry_for)

    answer = await long_poll(link, call_of, wait_ms, lambda found: found["leases"])
    return [Lease(one["lease"], one["stream"], one["attempt"], datetime.fromisoformat(one["expires"]),
                  [Job(*content_of(one["stream"], job), one["stream_id"], one["attempt"], **kafka_fields_of(job))
                   for job in one["records"]], one["stream_id"])
            for one in answer.json["leases"]]


def _encode_acks(acks: Sequence[Ack]) -> bytes:
    return encode([given(lease=ack.lease.id, action=ack.action, next_offset=ack.next_offset, delay_ms=ack.delay_ms,
                         error=ack.error and ack.error[:_ERROR_CHARACTERS_MAX].encode(errors="replace").decode(),
                         lease_ms=ack.lease_ms) for ack in acks])


async def ack(link: Link, name: str, acks: Sequence[Ack], attempt_s: float | None = None,
              retry_for: float | None = None) -> list[Lease]:
    """Returns the leases that are lost."""
    body = b'{"acks":%b}' % _encode_acks(acks)
    call = Call("POST", subscription_path(name) + "/ack", body, kind="repeatable", timeout=attempt_s,
                retry_for=retry_for)
    lost = set((await link.run(call)).json["lost"])
    return [one.lease for one in acks if one.lease.id in lost]


async def ack_and_append(link: Link, name: str, acks: Sequence[Ack], appends: Sequence[Append],
                         idempotency_key: str | None = None, retry_for: float | None = None) -> list[Receipt]:
    if not appends:
        raise ValueError("appends is empty: use ack()")
    body = b'{"acks":%b,"appends":%b}' % (_encode_acks(acks), encode_appends(appends))
    call = store(subscription_path(name) + "/ack", body, idempotency_key)
    call.retry_for, call.lane = retry_for, "other"
    answer = await link.run(call)
    return list(map(receipt_of, answer.json["appends"]))
