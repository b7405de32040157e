"""The page of metrics, from the names and help texts in the source.

A node shows some families only during a fault, so a scrape cannot list them. Tests compare the page with scrapes.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from markup import table

FAMILY = re.compile(r'"((?:cairn|process)_[a-z_]+)"(?:,|\)\s*\.Help\()\s*"([a-z]?[A-Z0-9][^"]*)"')
HISTOGRAM = re.compile(r"cairn_log_group_\w+|\w+_(stage|write|sync|ack|duration)_seconds|caf_\w+_seconds")
# The first pattern that matches the start of a name, after `cairn_`, gives its labels. Values may follow a colon.
LABELS = {
    "append_stage": "log, stage",
    "build_info": "version, node",
    "caf_actor": "name",
    "compaction_overdue|raft_peer|standby|wrong_clock": "log, peer",
    "cursor_lag": "cursor, kind: stream, log",
    "events": "kind, severity",
    "grpc_calls": "method, code",
    "http_bytes": "direction",
    "http_refused": "reason: too-many-connections, bad-request, timed-out, not-reading, tls-handshake",
    "http_request_duration": "route",
    "http_requests_total": "method, route, status",
    "kafka_errors": "api, code",
    "kafka_group_": "group",
    "kafka_groups": "state: stable, empty",
    "kafka_(unsupported_)?requests": "api",
    "log_append_failures": "log, code",
    "log_cursors_expired": "",
    "node_retired": "cause: copy, replaced, removed, deleted, unknown",
    "peer_cut": "role: node, observer",
    "peer_dropped": "reason",
    "peer_link_up": "peer",
    "peer_other_cluster": "address",
    "peer_refused": "reason, dialled_by",
    "peer_sent": "lane: control, bulk",
    "quota": "log, prefix",
    "raft_elections": "log, cause",
    "security_reload": "files: certificates, public certificate, keys, webhook keys, policy",
    "settings_value": "setting",
    "subscription_records": "subscription, outcome: done, dead, skipped, expired",
    "subscription_rows": "subscription, state: leased, delayed, parked",
    "subscription_": "subscription",
    "tls_expiry": "certificate: node, ca, public",
    "token_": "subject",
    "traces": "result: exported, partial, failed, dropped",
    "webhook_requests_total": "result: done, retry, unavailable, gone",
    "compaction|erasure|history|log|raft|streams|undo|upkeep": "log",
}
OF_CAF = {
    "caf_actor_mailbox_size": "Messages waiting for actors of a kind, such as `cairn.raft`",
    "caf_actor_mailbox_time_seconds": "Time that messages wait in a mailbox",
    "caf_actor_processing_time_seconds": "Time to handle a message",
    "caf_system_processed_messages_total": "Messages handled by actors",
    "caf_system_queued_messages": "Messages waiting in mailboxes",
    "caf_system_rejected_messages_total": "Messages sent to actors that had ended",
    "caf_system_running_actors": "Number of actors",
}


def row(name: str, meaning: str) -> tuple[str, str, str, str]:
    kind = "counter" if name.endswith("_total") else "histogram" if HISTOGRAM.fullmatch(name) else "gauge"
    labels = next((text for start, text in LABELS.items() if re.match(start, name.removeprefix("cairn_"))), "")
    return f"`{name}`", kind, labels, meaning


def page(root: Path) -> Iterator[str]:
    families = dict(OF_CAF)
    for source in sorted(path for top in ("actors", "apps", "net") for path in (root / top).rglob("*.[ch]pp")):
        families.update(FAMILY.findall(re.sub(r'"\n\s*"', "", source.read_text())))
    yield "# Metrics"
    yield ("[Monitor](../operate/monitor.md) says where to look first. The families of TLS, backups, Kafka, webhooks "
           "and traces may be absent\nwithout those features. Only the leader reports most of `cairn_raft_peer_*`.")
    yield table(("family", "type", "labels", "meaning"), (row(*one) for one in sorted(families.items())))
