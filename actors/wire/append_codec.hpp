#pragma once
// Forwarded appends and their outcomes <-> peer envelopes (cairn.v1.ForwardedAppends and
// ForwardedOutcomes).
//
// A batch is identified by a number and its sender's incarnation. The incarnation is random per
// process, so a restarted node ignores old outcomes. An item is identified by its position in the
// batch.

#include "actors/raft/types.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "storage/base/append.hpp"

#include <cstdint>
#include <vector>

namespace cairn::wire {

/// Largest remaining deadline of a forwarded append. Encoders clamp longer ones.
inline constexpr std::uint32_t k_remaining_ms_max = 3'600'000;

struct forwarded_append {
  shared_bytes payload;  ///< one write (proto/command.hpp); opaque here
  std::uint32_t record_count = 0;
  std::uint32_t remaining_ms = 0;  ///< of its deadline, when it was sent
  std::uint64_t access_epoch = 0;  ///< see proto::command
  queue_key queue = k_shared_queue;
};

struct forwarded_appends {
  std::uint64_t incarnation = 0;
  std::uint64_t batch = 0;
  std::vector<forwarded_append> items;
  term_id term{};  ///< the only term in which they may be stored; 0, from an older node: any
};

/// Target size of a batch. Larger ones are valid (up to k_items_max items and k_body_bytes_max),
/// but delay later messages.
inline constexpr std::size_t k_forward_bytes_wanted = 4 * k_mib_bytes;

/// Kind append, lane bulk.
/// @pre within k_items_max and k_body_bytes_max; no item without records or payload.
[[nodiscard]] envelope_parts encode_appends(const forwarded_appends& appends);
/// Payloads do not keep the rest of `body` alive. A receiver that does not trust the sender's
/// gateway must check that each payload has `record_count` records. invalid_argument: not a batch,
/// over a limit, or a field out of range; the detail names it.
[[nodiscard]] result<forwarded_appends> decode_appends(const shared_bytes& head,
                                                       const shared_bytes& body);

struct forwarded_outcomes {
  std::uint64_t incarnation = 0;
  std::uint64_t batch = 0;
  /// append_outcome::id is the position of the item in its batch.
  append_outcomes outcomes;
  raft::node_id leader;  ///< according to the sender; k_nobody: unknown
};

/// Kind append_outcomes, lane control; split into several envelopes if needed. A detail is cut to
/// k_detail_bytes_max. @pre every id is below k_items_max.
[[nodiscard]] std::vector<envelope_parts> encode_outcomes(const forwarded_outcomes& outcomes);
/// A code that this version does not know becomes outcome_unknown. The receiver must check that
/// `id` is in the batch. invalid_argument: no outcomes, over a limit, or a field out of range; the
/// detail names it.
[[nodiscard]] result<forwarded_outcomes> decode_outcomes(const shared_bytes& head,
                                                         const shared_bytes& body);

}  // namespace cairn::wire
