#pragma once
// The few error codes of Cairn. A code exists only if a caller reacts differently to it.

#include <cstdint>
#include <string_view>

namespace cairn {

/// Numbers are explicit and never reused: they cross the wire and appear in logs. 0 means "no
/// error", CAF needs 8 bits.
enum class errc : std::uint8_t {
  none = 0,
  // The caller's fault: fix the request.
  invalid_argument = 1,         ///< invalid request; `detail` names the field
  too_large = 2,                ///< over a documented limit; nothing was stored
  not_found = 3,                ///< no such stream, cursor, actor or file
  already_exists = 4,           ///< exists with other settings
  offset_not_written = 5,       ///< at or beyond the end: wait, or read lower
  offset_trimmed = 6,           ///< below the lowest kept: start at `earliest`
  offset_removed = 9,           ///< in a gap: go on at the failure's lowest offset
  expected_offset_missed = 7,   ///< a condition does not hold; nothing was changed
  unsupported = 8,              ///< this node does not implement the request
  stream_closed = 50,           ///< the stream takes no more records
  content_type_mismatch = 51,   ///< the stream takes another content type
  stream_seq_conflict = 52,     ///< Stream-Seq does not sort after the last one
  stream_deleted = 40,          ///< the stream that a reader was reading is gone: do not resume
  rolled_back = 44,             ///< the place is from before a break, and its records are lost
  subscription_not_found = 70,  ///< unlike not_found, which an ack may get for a stream
  subscription_pushes = 71,     ///< it has a webhook, so nobody may pull
  lease_lost = 72,              ///< another worker may have the records: drop the results
  too_many_streams = 41,        ///< delete some, or raise the cluster's limit
  quota_exceeded = 43,          ///< delete records under the prefix, or raise its quota
  limit_reached =
      42,            ///< too many cursors or defaults: delete some
                     // The environment's fault: try again, elsewhere or later. Nothing was stored.
  overloaded = 10,   ///< a bounded queue is full: back off
  unavailable = 11,  ///< no leader, no quorum, shutting down, fenced
  disk_full = 12,    ///< no space for writes; reads still work
  would_block = 13,  ///< the read needs the disk, but the caller must not block
  locked = 14,       ///< another process owns the data directory
  // The write may or may not have happened: retry only with the same idempotency key.
  outcome_unknown = 20,
  // The append's identity conflicts with earlier appends: see docs/reference/appends.md.
  key_reused = 21,        ///< the key or number belongs to another body: choose another
  sequence_gap = 22,      ///< an append of the producer is missing before this one: send it first
  producer_fenced = 23,   ///< the producer has a newer epoch: stop
  sequence_too_old = 24,  ///< stored, but the offset is forgotten: send the next
  // Only for the batches of a Kafka transaction.
  transaction_not_open = 25,  ///< the stream is not in an open transaction: add it first
  transaction_unknown = 26,   ///< the id is forgotten, or has another producer: initialise again
  // Only between a client and the node that it is connected to.
  unauthenticated = 60,  ///< no valid token or certificate
  forbidden = 61,        ///< the subject lacks a permission
  timeout = 62,          ///< the client's own deadline has passed, or it sends too slowly
  // Something is broken: report, do not retry.
  corruption = 30,  ///< bytes on disk are not what was written
  io_error = 31,    ///< the operating system failed a read, write or sync
  internal = 32,    ///< a bug in Cairn
};

/// Stable lower-case name with hyphens, such as "offset-not-written": the `code` of a problem
/// document.
[[nodiscard]] std::string_view to_string(errc code);

/// The code with this number, or `internal` if this version does not know it.
[[nodiscard]] errc errc_of(std::uint32_t number);

}  // namespace cairn
