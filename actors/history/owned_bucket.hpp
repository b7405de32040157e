// The leader's side of the bucket: it writes and deletes packs, and only where its cluster may.
//
// The object `owner` names a cluster and its newest job. A job is committed before it is named
// there. So a cluster that finds its own id with a job that it does not know is a copy of the
// owner, or was set back to older disks, and must not delete what the other still needs. This needs
// no conditional write: a late PUT by the owner can only lower the number.
#pragma once

#include "actors/history/pack_builder.hpp"

namespace cairn::actors {

inline constexpr const char* k_owner_name = "owner";

/// Owner: one thread, which waits for the network. Errors are those of the object_store, unless
/// stated. Call remove() and keeps_versions() only after a check() that has succeeded.
class owned_bucket {
public:
  /// Does no I/O. `streams` must outlive this.
  owned_bucket(std::shared_ptr<storage::object_target> target, std::string cluster_id,
               const applied_streams& streams);

  /// Call it before each job and before deleting. Claims a path that has no owner. locked: another
  /// cluster owns it. not_found: `owner` is missing, and so are this cluster's newest packs.
  [[nodiscard]] status check();
  /// Names the pack's job in `owner`. Then stores the pack unless it is empty, and reads it back.
  /// Errors of check(), too. corruption: the bytes differ.
  [[nodiscard]] status upload(const built_pack& pack);
  [[nodiscard]] status remove(std::uint64_t job, std::uint64_t token);
  [[nodiscard]] bool keeps_versions();

private:
  [[nodiscard]] std::string owner_text(std::uint64_t job) const;
  [[nodiscard]] std::uint64_t last_job() const;
  [[nodiscard]] status claim();
  [[nodiscard]] status judge(std::string_view owner);
  [[nodiscard]] storage::object_store& objects();

  const std::shared_ptr<storage::object_target> target_;
  const std::string cluster_id_;
  const applied_streams& streams_;
  std::unique_ptr<storage::object_store> objects_;  // opened by check()
};

}  // namespace cairn::actors
