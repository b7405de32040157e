// Checks a bucket against the packs that a checkpoint names, for `cairn verify`. Changes nothing.
#pragma once

#include "actors/streams/files/stream_files.hpp"
#include "storage/objects/object_target.hpp"

namespace cairn::actors {

struct pack_report {
  std::uint64_t packs = 0;
  std::uint64_t bytes = 0;
  std::vector<error> damage;         ///< packs that are missing or wrong, or should be gone
  std::vector<std::string> unknown;  ///< other objects that the checkpoint does not name
};

/// Downloads every pack, and calls `progress` with the bytes done and all bytes. Without a `target`
/// it only counts them. Fails if the checkpoint or the bucket cannot be read at all.
[[nodiscard]] result<pack_report> check_packs(
    const stream_files& files, const std::shared_ptr<storage::object_target>& target,
    const std::function<void(std::uint64_t, std::uint64_t)>& progress);

}  // namespace cairn::actors
