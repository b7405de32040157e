// Copying state and records from another member <-> peer envelopes (cairn.v1.CopyRequest and
// CopyAnswer). docs/internals/protocol/peer.md.
#pragma once

#include "actors/raft/types.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "storage/base/ids.hpp"

#include <optional>

namespace cairn::wire {

/// See actors/streams/upkeep/erasure_ledger.hpp.
struct erasure_report {
  record_offset erased_to;      ///< on the sender's disk
  record_offset all_erased_to;  ///< on all members, as far as the sender knows
  std::vector<raft::node_id> members;
  std::string activity;
  bool has_deadline = false;
  log_index erased_index{};  ///< the entry that ends at `erased_to`

  bool operator==(const erasure_report&) const = default;
};

/// A member asks that removals end. See cairn.v1.WantedSpace.
struct wanted_space {
  log_index asked_at{};
  std::uint64_t bytes = 0;  ///< 0: it does not ask
  bool only_routine = false;

  bool operator==(const wanted_space&) const = default;
};

/// See actors/streams/upkeep/round_ledger.hpp.
struct round_report {
  std::uint64_t passed = 0;  ///< by the sender's files, and by the packs that its readers see
  std::string activity{};    ///< why it is no further; follows its name
  bool works = false;        ///< on its files, and gets ahead
  std::uint64_t begun = 0;   ///< the last round in its applied state; older programs send 0
  bool needs_room = false;   ///< its disk is nearly full
  log_index ends_through{};  ///< it cannot keep the removals up to this entry
  wanted_space space{};
  std::uint64_t state_bytes_max = 0;  ///< see memory_guard::budget_to_tell()

  bool operator==(const round_report&) const = default;
};

/// Asks for the next portion: of the checkpoint at entry `state` from byte `from` on, or, if
/// `state` is 0, of the live runs in the positions [from, end).
struct copy_request {
  std::uint64_t id = 0;
  log_index state{};
  std::uint64_t from = 0;
  std::uint64_t end = 0;
  bool sizes = false;  ///< asks only how large the runs are; cluster version 2 ignores it
  std::optional<erasure_report> erasure{};   ///< if set, nothing is asked for
  std::optional<round_report> compaction{};  ///< likewise
  std::uint32_t portions = 1;  ///< it takes so many answers in a row; older programs send one
};

struct copy_answer {
  std::uint64_t id = 0;
  std::string refusal{};   ///< why there is no portion; empty: there is one
  std::uint64_t next = 0;  ///< `from` of the next request
  /// Of a checkpoint: its size, which changes when the sender merges files. With `sizes`: the bytes
  /// of the live records.
  std::uint64_t end = 0;
  shared_bytes portion{};  ///< has its own checksums
  log_index applied{};     ///< runs that were dead at this entry are left out; 0: unknown
  /// With `sizes`: the least that their run tables take; in the last answer, plus the checkpoint.
  std::uint64_t other_bytes = 0;
  std::uint64_t origin = 0;  ///< see actors/streams/files/byte_origin.hpp
  /// The sender stores some of these records compressed. The portion itself never is.
  bool compressed = false;
  std::uint64_t saved_bytes = 0;  ///< with `sizes`: how much less than `end` they take there
  std::uint64_t local_from = 0;   ///< runs below this position are in the bucket, and left out
  std::uint64_t round = 0;        ///< of compaction; the sender's files have passed it
  std::optional<std::uint64_t> from{};  ///< where it begins; older programs do not say
  bool has_successor = false;           ///< the next portion follows unasked, with the same id
  std::uint64_t last_next = 0;  ///< in the first of several: `next` of the last, if more is left
  bool keeps_removals = false;  ///< with `sizes`: they may include records that an undo needs
};

[[nodiscard]] envelope_parts encode_copy(const copy_request& request);
[[nodiscard]] envelope_parts encode_copy(const copy_answer& answer);
/// invalid_argument: malformed. The receiver must check the numbers against its own state or
/// request.
[[nodiscard]] result<copy_request> decode_copy_request(const shared_bytes& head,
                                                       const shared_bytes& body);
[[nodiscard]] result<copy_answer> decode_copy_answer(const shared_bytes& head,
                                                     const shared_bytes& body);

}  // namespace cairn::wire
