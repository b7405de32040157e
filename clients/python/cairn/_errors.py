"""The errors of calls. Arguments that cannot be sent at all raise ValueError or TypeError instead."""

from typing import Any, Literal


class Error(Exception):
    """A call has failed. `facts` is the node's problem document, and is empty if no node answered."""

    def __init__(self, detail: str, facts: dict[str, Any] | None = None) -> None:
        super().__init__(detail)
        self.facts = facts or {}
        self.status: int | None = self.facts.get("status")
        self.code: str | None = self.facts.get("code")
        self.stream: str | None = self.facts.get("stream")
        self.lowest_offset: int | None = self.facts.get("lowest_offset")
        self.next_offset: int | None = self.facts.get("next_offset")
        #: Of a write, over all its attempts: "rejected" (never stored) or "unknown" (may be stored). None for a read.
        self.outcome: Literal["rejected", "unknown"] | None = None
        #: Of an append. Within 10 minutes, it is safe to repeat the append with this key.
        self.idempotency_key: str | None = None


class InvalidRequest(Error):
    """The node refuses an argument, and names it."""


class TooLarge(InvalidRequest):
    """A record or a request exceeds its limit."""


class Unauthenticated(Error):
    """The token or certificate is missing or invalid."""


class Forbidden(Error):
    """A permission is missing."""


class NotFound(Error):
    """There is no such stream, cursor or subscription."""


class OffsetNotWritten(Error):
    """The offset is beyond the stream's `next_offset`."""


class OffsetTrimmed(Error):
    """The records below `lowest_offset` are gone."""


class StreamDeleted(Error):
    """The stream was deleted. Its name may now belong to another."""


class RolledBack(Error):
    """The reader may have seen records that a recovery or a restore has lost. Revert their effects first.

    Then go on at `resume_offset` with `stream_id`, or at `resume_position`. After a restore, that is None:
    `cairn restore --locate` finds it.
    """

    def __init__(self, detail: str, facts: dict[str, Any] | None = None) -> None:
        super().__init__(detail, facts)
        self.resume_offset: int | None = self.facts.get("resume_offset")
        self.stream_id: int | None = self.facts.get("stream_id")
        self.resume_position: int | None = self.facts.get("resume_position")


class ConditionFailed(Error):
    """An expected offset, stream id or position did not match. For a stream, `next_offset` is the actual one."""


class Conflict(Error):
    """It exists with other settings, a limit is reached, or an idempotency key was used for other records."""


class LeaseLost(Conflict):
    """The lease has ended, so the appends of its ack were not stored."""


class QuotaExceeded(Conflict):
    """A prefix has used up its quota. `facts` has `prefix`, `bytes` and `bytes_max`. The call is not repeated."""


class Unavailable(Error):
    """No node served the call in time. A write was not stored."""


class OutcomeUnknown(Error):
    """The write may be stored. Only this error and ProducerFailed can have that outcome."""


class ProducerFailed(Error):
    """A producer could not store all records. `__cause__` says why.

    In the order of `send`, the first `stored` records are stored, the next `unknown` may be, and the rest are not.
    If `has_stopped` is false, the call has timed out and the producer keeps trying: do not resend its records.
    """

    stored = 0
    unknown = 0
    has_stopped = True


def producer_failure(cause: BaseException, stored: int, unknown: int, has_stopped: bool) -> ProducerFailed:
    state = "has stopped" if has_stopped else "keeps trying"
    failure = ProducerFailed(f"the producer {state} (stored: {stored}, unknown: {unknown}): "
                             f"{str(cause) or type(cause).__name__}", getattr(cause, "facts", None))
    failure.stored, failure.unknown, failure.has_stopped, failure.__cause__ = stored, unknown, has_stopped, cause
    failure.outcome = "unknown" if unknown else "rejected"
    return failure


def again(failure: ProducerFailed) -> ProducerFailed:
    """A copy to raise. The same object would collect the frames, and so the records, of every call."""
    assert failure.__cause__
    return producer_failure(failure.__cause__, failure.stored, failure.unknown, failure.has_stopped)


_BY_CODE: dict[str, type[Error]] = {
    "offset-not-written": OffsetNotWritten, "offset-trimmed": OffsetTrimmed, "stream-deleted": StreamDeleted,
    "lease-lost": LeaseLost, "quota-exceeded": QuotaExceeded, "rolled-back": RolledBack,
}
_BY_STATUS: dict[int, type[Error]] = {
    400: InvalidRequest, 401: Unauthenticated, 403: Forbidden, 404: NotFound, 409: Conflict, 412: ConditionFailed,
    413: TooLarge, 414: TooLarge, 422: Conflict, 431: TooLarge,
    **dict.fromkeys((408, 429, 502, 503, 504), Unavailable),
}


def error_of(problem: dict[str, Any]) -> Error:
    kind = _BY_CODE.get(problem.get("code", ""), _BY_STATUS.get(problem["status"], Error))
    return kind(problem["detail"], problem)
