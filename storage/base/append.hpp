#pragma once
// An append in flight: from a gateway to the log, and between nodes.

#include "storage/base/bytes.hpp"
#include "storage/base/durable.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn {

/// Identifies a request within its port. Never reused.
using request_id = std::uint64_t;

/// Names the queue in which a write waits for its turn: that of its subject, or else of its
/// connection. Only writes of one queue keep their order.
using queue_key = std::uint64_t;
/// For the node's own writes, and those that an older node forwards.
inline constexpr queue_key k_shared_queue = 0;

/// The committed range of a log, [lowest, next).
struct log_range {
  record_offset lowest;
  record_offset next;
};

/// One write (proto/command.hpp): an append, or another command.
struct append_item {
  request_id id = 0;
  shared_bytes payload;
  std::uint32_t record_count = 0;  ///< the positions that it takes in the log
  std::uint64_t deadline_ns = 0;   ///< env::monotonic_ns(); refused if not started by then
  std::uint64_t received_ns = 0;   ///< env::monotonic_ns() on arrival; 0: unknown
  std::uint64_t access_epoch = 0;  ///< see proto::command
  queue_key queue = k_shared_queue;
};

/// The outcome of one append, by `code`. none: durable on a quorum, at the place in the other
/// fields. outcome_unknown: may be stored. Any other code: nothing was stored.
struct append_outcome {
  request_id id = 0;
  errc code = errc::none;
  std::string detail{};
  record_offset offset{};  ///< of the first record; with expected_offset_missed, the real one
  std::uint32_t count = 0;
  unix_ms timestamp_ms = 0;
  term_id term{};
  log_index index{};  ///< of the entry that decided it; 0: it did not reach the log
  /// Nothing changed: the append is a duplicate and this is its original outcome, or the command
  /// was already in effect.
  bool replayed = false;
  std::uint64_t expected_seq = 0;  ///< with sequence_gap, sequence_too_old: the expected number
  record_offset position{};        ///< of the first record; with rolled_back, where to resume, or 0
  std::uint32_t part = 0;          ///< index of the failed append in a multi-stream write
  std::vector<record_offset> other_offsets{};  ///< of the appends after the first
  durable_outcome durable{};
  std::string
      answer{};  ///< cairn.v1.ConsumerAnswer, to a consumer command or to acks; or KafkaAnswer
  /// Of the first append, or of the stream whose condition was missed. 0: the stream does not
  /// exist, or the outcome is from before cluster version 12 and does not say.
  std::uint64_t stream_id = 0;
  std::vector<std::uint64_t> other_stream_ids{};  ///< one for each of `other_offsets`
};

struct append_outcomes {
  std::vector<append_outcome> items;
  std::uint32_t durable_on = 0;
  std::uint32_t replicas = 0;
};

}  // namespace cairn
