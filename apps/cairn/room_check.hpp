// Keeps an undo, a restore or an import from pushing out live records. See
// docs/internals/adr/0099-undo.md.
#pragma once

#include "apps/backup/copy_size.hpp"
#include "apps/session/context.hpp"
#include "proto/cairn/v1/undo.pb.h"

namespace cairn::cli {

/// Every call blocks. One thread at a time. limit_reached: the copy does not fit `retention_bytes`;
/// disk_full: it does not fit a disk; otherwise the errors of the cluster and of the source.
class room_check {
public:
  /// `global` must outlive this. `warn` is called before the first change.
  room_check(const global_options& global, std::function<void(const std::string&)> warn)
      : global_(global), warn_(std::move(warn)) {}

  // These make `options` refer to this. With `force`, nothing is refused.

  /// Checks the cluster's `retention_bytes` and the disks, and warns of quotas.
  void guard_undo(backup::restore_options& options, bool force);
  /// Checks `retention_bytes`, if other streams have records. `cluster` must outlive this.
  void guard_restore(backup::restore_options& options, const backup::cluster_access& cluster,
                     bool force);

  // The steps of guard_restore(), for a copy that measures its own size.

  /// True if the cluster has a `retention_bytes`, and a stream that is not in `own` has records.
  result<bool> endangers_others(const backup::cluster_access& cluster, const backup::name_set& own);
  /// Once that was true, checks that `bytes` more fit. A refusal starts with "`what` takes 5 MiB".
  status check_cap(std::uint64_t bytes, std::string_view what);

private:
  status connect();
  result<v1::RoomForCopies> look();
  /// How much is free under the cap. It may be too low, unless it is below `wanted_bytes`.
  result<std::uint64_t> free_under_cap(std::uint64_t wanted_bytes);
  status check_cap_first(backup::copy_size& size);
  status check_cap_again(const backup::copy_size& size);
  status check_disks(backup::copy_size& size);
  status warn_of_quotas(backup::copy_size& size);

  const global_options& global_;
  const std::function<void(const std::string&)> warn_;
  std::unique_ptr<net::log_client> client_;
  v1::RoomForCopies room_;     // at the last look
  backup::name_set restored_;  // the streams of guard_restore()
  bool watches_cap_ = false;
  std::chrono::steady_clock::time_point next_list_;
};

}  // namespace cairn::cli
