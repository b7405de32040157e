"""What each error code means to a client, and what to do about it. A new code needs an entry here."""

MEANINGS = {
    "already-exists": "The name is taken, by something with other settings. Change that one, or choose another name.",
    "bad-request": "The request is not valid HTTP. `detail` names the fault.",
    "content-type-mismatch": "This stream of [Durable Streams](durable_streams.md) takes another content type. Send "
                             "the one that it was created with.",
    "corruption": "Stored data is damaged. Try another node, and see [the runbook](../runbooks/damage.md).",
    "disk-full": "There is no space for the write. Reads still work. Retry once "
                 "[space is freed](../runbooks/disk_full.md).",
    "expectation-failed": "The header `Expect` is not `100-continue`. Leave it out.",
    "expected-offset-missed": "A [condition](appends.md#conditions) does not hold, so nothing was changed. Read again, "
                              "and decide again. To keep an idempotency key for that, send "
                              "[`Cairn-Retry-Conflicts`](../build/payment.md#without-a-library) from the start.",
    "forbidden": "`subject` lacks the permission `action`. An owner can [grant it](../operate/access.md).",
    "group-not-empty": "The Kafka group has members, or offsets in an open transaction. Stop its consumers first.",
    "headers-too-large": "The request has too many headers, or they are too long. `detail` has the limit.",
    "host-not-allowed": "The node does not know the name in `Host`. Add it to "
                        "[`--allowed-hosts`](security.md#host-names-and-web-pages).",
    "http-version-not-supported": "Use HTTP/1.1 or 1.0.",
    "https-required": "This port uses TLS. Write `https://`.",
    "internal": "This is a bug in Cairn. Report it, with the node's log lines for `request_id`.",
    "invalid-argument": "A name, parameter, header or field is wrong. `detail` says which, and what is expected.",
    "io-error": "A read or write on the node has failed. Try another node, and check this one's disk.",
    "key-reused": "This [idempotency key or sequence number](appends.md) was used for other records. These were not "
                  "stored. If the error has an `offset`, the key's first append is stored there. A new append needs a "
                  "new key.",
    "lease-lost": "The lease has ended, and another worker may have its records. Drop your results, and pull again.",
    "limit-reached": "There are too many of something, such as cursors, subscriptions, quotas or rules. `detail` says "
                     "which. Delete some.",
    "locked": "Another process holds a directory or a bucket that the request needs. Retry when it has finished.",
    "method-not-allowed": "The route does not take this method. `detail` names those that it takes.",
    "not-acceptable": "The route has no format that `Accept` allows. `detail` names those that it has.",
    "not-found": "The path, or the stream, cursor or other thing that it names, does not exist.",
    "offset-not-written": "There is no record at this offset yet: the stream ends at `next_offset`. Wait, or read an "
                          "earlier one.",
    "offset-removed": "Compaction or an aborted transaction has left a [gap](streams.md#gaps-and-open-transactions) "
                      "here. Continue at `resume_offset`.",
    "offset-trimmed": "A trim or retention has removed this record. The oldest one that is left is at `lowest_offset`.",
    "origin-not-allowed": "The request comes from a web page of another origin. Allow that with "
                          "[`--cors-origin`](security.md#host-names-and-web-pages).",
    "outcome-unknown": "The write may be stored. Repeat it only with the same "
                       "[idempotency key or sequence number](../build/write.md#retry-safely).",
    "overloaded": "The node is busy, the leader's [memory](../internals/memory.md#the-replicated-state) is full, "
                  "or your subject has used its [share](security.md#shares). Wait for `Retry-After`, "
                  "and send it again.",
    "producer-fenced": "A newer epoch of this [producer](appends.md#producers) has taken over. Stop this one.",
    "quota-exceeded": "The streams of `prefix` have used up their quota. Delete records there, or raise the quota.",
    "request-timeout": "The request did not arrive in time. Send it again.",
    "sequence-gap": "An earlier append of this [producer](appends.md#producers) is missing. Send `expected_seq` first.",
    "rolled-back": "A recovery or a restore may have lost records that you have read. Revert those, and "
                   "[go on](../build/disasters.md) at `resume_offset` or `resume_position`, or where "
                   "`cairn restore --locate` says.",
    "sequence-too-old": "This append was probably stored, but its receipt is forgotten. Continue at `expected_seq`.",
    "stream-closed": "The stream was closed, and takes no more records.",
    "stream-deleted": "The stream that you were reading was deleted. Your offset means nothing in a "
                      "[new stream of that name](streams.md#stream-ids): start again.",
    "stream-seq-conflict": "`Stream-Seq` must sort after that of the stream's previous append.",
    "subscription-not-found": "The subscription does not exist. Check its name, or create it.",
    "subscription-pushes": "The subscription has a [webhook](webhooks.md), so workers cannot pull. Remove the webhook "
                           "first.",
    "timeout": "The deadline of the call has passed, or its request did not arrive in time.",
    "too-large": "The request or a record is over a [limit](../concepts/limits.md), so nothing was stored. Split it.",
    "too-many-streams": "The cluster has `streams_max` streams. Delete some, or raise that with `PUT /v1/limits`.",
    "transaction-not-open": "A Kafka producer has written to a partition that is not in its open transaction.",
    "transaction-unknown": "The cluster has forgotten this transactional id, or another producer has it. Initialise "
                           "the producer again.",
    "unauthenticated": "The request has no valid token or client certificate. Check whether yours has expired.",
    "unavailable": "The node cannot serve this now, for example because it has no leader or is stopping. Wait for "
                   "`Retry-After`, or try another node.",
    "unsupported": "The node does not offer this. If `detail` names a cluster version, "
                   "[finish the upgrade](../../UPGRADING.md#finish).",
    "unsupported-media-type": "The route does not take this `Content-Type` or `Content-Encoding`. See "
                              "[those of appends](input.md#content-types).",
    "uri-too-long": "The URL is too long. `detail` has the limit.",
    "would-block": "The node could not answer at once. Send the request again.",
    "wrong-cluster": "The node is not in the cluster that `Cairn-Cluster` names. Check the address; after a recovery, "
                     "restart the client.",
    "wrong-port": "An HTTP request reached the port for gRPC, Kafka or other nodes. Use the node's HTTP port.",
}
