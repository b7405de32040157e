"""Client for Cairn, a replicated log. Start with `Client`, or with `AsyncClient` under asyncio."""

from ._blocking import Client, Producer
from ._client import AsyncClient
from ._deciding import Decision
from ._dev import DevNode
from ._errors import (
    ConditionFailed, Conflict, Error, Forbidden, InvalidRequest, LeaseLost, NotFound, OffsetNotWritten, OffsetTrimmed,
    OutcomeUnknown, ProducerFailed, QuotaExceeded, RolledBack, StreamDeleted, TooLarge, Unauthenticated, Unavailable,
)
from ._info import (
    LogCursor, OldestRecord, PendingRow, Redriven, Stream, StreamSettings, Subscription, SubscriptionSettings,
)
from ._producer import AsyncProducer
from ._records import Ack, Append, Job, LastRecords, Lease, LogRecord, Message, Receipt, Record, Tombstone, effect_key
from ._worker import Delay, GiveUp, Retry

__all__ = [
    "Ack", "Append", "AsyncClient", "AsyncProducer", "Client", "ConditionFailed", "Conflict", "Decision", "Delay",
    "DevNode", "Error", "Forbidden", "GiveUp", "InvalidRequest", "Job", "LastRecords", "Lease", "LeaseLost",
    "LogCursor", "LogRecord", "Message", "NotFound", "OffsetNotWritten", "OffsetTrimmed", "OldestRecord",
    "OutcomeUnknown", "PendingRow", "Producer", "ProducerFailed", "QuotaExceeded", "Receipt", "Record", "Redriven",
    "Retry", "RolledBack", "Stream", "StreamDeleted", "StreamSettings", "Subscription", "SubscriptionSettings",
    "Tombstone", "TooLarge", "Unauthenticated", "Unavailable", "effect_key",
]
