// Decides whether another cluster's packs can stand in for a missing one. All functions are pure.
// See docs/internals/history.md#a-takeover for the rule, and ADR 114 for its reasons.
#pragma once

#include "actors/state/upkeep/history_table.hpp"
#include "proto/cairn/v1/compaction.pb.h"

namespace cairn::actors {

/// A copy of this cluster's applied state.
struct own_history {
  std::string cluster_id;
  v1::HistoryRow head;
  v1::RoundsRow rounds;
  std::vector<pack_row> packs;
};

/// What two logs are known to share. It points into the arguments of find_common_past().
struct common_past {
  const v1::Tenure* ours = nullptr;  ///< the last tenure that both have; null: none is known
  const v1::Tenure* theirs = nullptr;
  std::uint64_t pack_job = 0;  ///< of the newest pack that both have; 0: there is none
};
[[nodiscard]] common_past find_common_past(const own_history& own, const v1::Catalog& other);

enum class pack_proof : std::uint8_t {
  proven,
  unless_gaps,  ///< it has this log's records, but a gap may hide some that are still live here
  unproven,     ///< it may have other records, or ones that this cluster has removed
};

/// `successor` is a pack of `other` that has positions of `missing`, a pack of `own`.
[[nodiscard]] pack_proof prove_pack(const own_history& own, const v1::PackRow& missing,
                                    const v1::Catalog& other, const v1::PackRow& successor);

}  // namespace cairn::actors
