// The part of `cairn restore` that is about the cluster: its break, rules, tokens, quotas and
// settings. See docs/internals/adr/0106-replacing-a-cluster.md.
#pragma once

#include "apps/backup/restore.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/cairn/copies/command_report.hpp"
#include "apps/cairn/copies/restore_flags.hpp"

namespace cairn::cli {

/// Every call blocks. One thread. Errors are those of the link and the target, unless stated.
class cluster_restore {
public:
  /// `from` is null for a history. It and the references, except `plan`, must outlive this.
  cluster_restore(backup_link& link, const backup::cluster_access& cluster, backup::target* from,
                  const backup_flags& flags, const backup::restore_plan& plan,
                  command_report& report);

  /// Adds its steps to those of a restore. `options` then refers to this. With --replace, the
  /// restore fails before any change if the user is no owner, or with already_exists if the cluster
  /// is in use.
  void take_part(backup::restore_options& options);
  /// After the restore: says what has become of the places that readers have saved.
  void advise_readers() const;

private:
  [[nodiscard]] status check(const std::string& mark, bool resumes, bool skips_existing);
  [[nodiscard]] status load_rows();
  void warn_of_replacement() const;
  [[nodiscard]] status announce_removals() const;
  [[nodiscard]] status add_break();
  [[nodiscard]] status add_access();
  [[nodiscard]] status add_revocations();
  [[nodiscard]] status add_limits();
  /// Returns the node's answer.
  [[nodiscard]] result<std::string> send_access(bool dry_run);

  backup_link& link_;
  const backup::cluster_access& cluster_;
  backup::target* const from_;
  const backup_flags& flags_;
  bool replaces_;  // false once the cluster is known to be too old for it
  command_report& report_;
  bool dry_run_ = false;
  bool can_replace_ = false;
  bool has_access_ = false;  // an earlier attempt has added it
  bool breaks_ = false;      // this attempt or an earlier one makes a break
  bool clears_ = false;      // this attempt's break removes the empty streams, and reserves the ids
  v1::Break step_;
  std::uint64_t old_end_ = 0;  // the highest position that the old cluster is known to have had
  v1::SavedCluster found_;     // before the first change
  std::string mark_;
  std::string keys_warning_;  // empty: no idempotency key changes
  backup::newest_rows saved_;
  std::string preview_;  // the answer to a dry run
};

}  // namespace cairn::cli
