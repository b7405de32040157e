// Turns what the first release stored into entries and state of cluster version 3. Pure.
//
// An entry's translation depends on that entry alone, so all nodes get the same log, wherever
// theirs starts and ends. It must never change: members may migrate with different releases.
#pragma once

#include "actors/raft/types.hpp"
#include "actors/state/rows/state_rows.hpp"
#include "apps/first_release_data/old_formats.hpp"
#include "proto/cluster_version.hpp"
#include "storage/log/log_start.hpp"

namespace cairn::first_release {

inline constexpr std::uint32_t k_migrated_version = proto::k_cluster_version_safeguards;

/// The same members, in a cluster of k_migrated_version. corruption: malformed.
[[nodiscard]] result<shared_bytes> translate_config(const shared_bytes& payload);

/// Changes only the payload, which the result owns. corruption: malformed.
[[nodiscard]] result<raft::entry> translate_entry(const raft::entry& old);

/// The state at the start of a trimmed log: the stream `default` without records, and the receipts
/// of the removed entries. Later receipts come back when their entries are applied.
[[nodiscard]] actors::state_rows state_at(const storage::log_start& start,
                                          const old_sessions& sessions);

}  // namespace cairn::first_release
