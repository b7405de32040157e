// Estimates what a write would add to the memory of the state. Only the leader decides by these
// figures: applying never asks. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// How much of `used` belongs to the subject of this write, or all of it without authentication.
/// The rows are those of the subscription that the write names.
[[nodiscard]] state_bytes memory_of_sender(const state_tables& state, const state_bytes& used,
                                           const proto::command& first);
/// What the write would add. That is nothing for a retry. A write that frees memory or disk space
/// adds at most a removal.
[[nodiscard]] state_bytes growth_by(const state_tables& state,
                                    std::span<const proto::command> write);

/// What a write is for, where that decides how much memory it may take.
struct write_purpose {
  enum class kind : std::uint8_t {
    ordinary,
    begins_copy,
    ends_copy,
    reads_ahead,
    begins_jobs,
    ends_jobs,  ///< it stores results, and all its leases are held
  };
  kind what = kind::ordinary;
  std::uint64_t subscription = 0;  ///< of the jobs
  std::uint64_t freed_bytes = 0;   ///< by the rows that end with the jobs
};
[[nodiscard]] write_purpose purpose_of(const state_tables& state, const proto::command& first);

}  // namespace cairn::actors
