// The part of `cairn restore` that is about the cluster: rules, tokens, quotas and settings. See
// docs/internals/adr/0106-replacing-a-cluster.md.
#pragma once

#include "apps/backup/restore.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/cairn/backup_link.hpp"

namespace cairn::cli {

/// Every call blocks. One thread. Errors are those of the link and the target, unless stated.
class cluster_restore {
public:
  using printer = std::function<void(const std::string&)>;

  /// `replaces`: the user has said that the old cluster is gone. `from` is null for a history. The
  /// references and `from` must outlive this.
  cluster_restore(backup_link& link, const backup::cluster_access& cluster, backup::target* from,
                  bool replaces, printer say, printer warn)
      : link_(link),
        cluster_(cluster),
        from_(from),
        replaces_(replaces),
        say_(std::move(say)),
        warn_(std::move(warn)) {}

  /// Adds its steps to those of a restore. `options` then refers to this. With `replaces`, the
  /// restore fails before any change if the user is no owner, or with already_exists if the cluster
  /// is in use.
  void take_part(backup::restore_options& options);

private:
  [[nodiscard]] status check(const std::string& mark, bool resumes, bool skips_existing);
  [[nodiscard]] status load_rows();
  void warn_of_replacement() const;
  [[nodiscard]] status add_access();
  [[nodiscard]] status add_revocations();
  [[nodiscard]] status add_limits();
  /// Returns the node's answer.
  [[nodiscard]] result<std::string> send_access(bool dry_run);

  backup_link& link_;
  const backup::cluster_access& cluster_;
  backup::target* const from_;
  bool replaces_;  // false once the cluster is known to be too old for it
  const printer say_;
  const printer warn_;
  bool dry_run_ = false;
  bool can_replace_ = false;
  bool has_access_ = false;  // an earlier attempt has added it
  std::string mark_;
  backup::newest_rows saved_;
  std::string preview_;  // the answer to a dry run
};

}  // namespace cairn::cli
