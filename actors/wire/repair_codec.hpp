#pragma once
// Replacing damaged entries from another replica <-> peer envelopes (cairn.v1.RepairRequest and
// RepairAnswer) that name the log, see docs/internals/adr/0026-damaged-frames-are-fetched.md.

#include "actors/raft/types.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::wire {

/// Asks for the committed entries [first, end).
struct repair_request {
  std::uint64_t id = 0;
  log_index first;
  log_index end;
};

/// Size limit for the payloads of an answer. The first entry may exceed it.
inline constexpr std::uint64_t k_repair_bytes_wanted = 4 * k_mib_bytes;

/// A prefix of the requested entries. Empty: the sender cannot read them either, and `detail` says
/// why.
struct repair_answer {
  std::uint64_t id = 0;
  std::string detail;
  std::vector<raft::entry> entries;
  bool later = false;    ///< none yet: the sender has not committed them
  bool trimmed = false;  ///< none any more: the sender may have the records in a cleaned segment
};

/// Kind request, lane control.
[[nodiscard]] envelope_parts encode_repair(const repair_request& request);
/// invalid_argument: not a request, or it asks for nothing; the detail names the field.
[[nodiscard]] result<repair_request> decode_repair(const shared_bytes& head,
                                                   const shared_bytes& body);

/// Kind answer, lane bulk. @pre at most k_items_max entries, within k_body_bytes_max.
[[nodiscard]] envelope_parts encode_repair_answer(const repair_answer& answer);
/// The entries are contiguous, and as well formed as those of a Raft append. The receiver must
/// check that it asked for them. invalid_argument: not an answer, over a limit, or a field out of
/// range; the detail names it.
[[nodiscard]] result<repair_answer> decode_repair_answer(const shared_bytes& head,
                                                         const shared_bytes& body);

}  // namespace cairn::wire
