// The flags of cairn backup and cairn restore.
#pragma once

#include "apps/backup/restore.hpp"
#include "apps/cairn/commands.hpp"

namespace cairn::cli {

struct backup_flags : backup::restore_options {
  std::string target;
  bool history = false;  ///< the target is the --history-target of a cluster
  std::string catalog;
  std::uint64_t rate_bytes = 0;
  bool full = false;
  bool all = false;
  bool accept_gaps = false;
  bool keeps_ids = false;
  std::optional<std::uint64_t> locate;  ///< a position of the backup's cluster
  backup::keep_rule keep;
  backup::restore_point point;
};

/// `flags` must outlive the command, which has the option TARGET.
void add_restore_flags(CLI::App& command, backup_flags& flags);

}  // namespace cairn::cli
