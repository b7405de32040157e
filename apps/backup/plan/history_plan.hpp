// Plans a restore from the catalogs and packs that a cluster has left in its --history-target. It
// only lists and reads there. See docs/reference/backup.md.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

struct history_choice {
  std::string prefix{};
  std::string catalog{};     ///< its name; empty: the newest that can be used
  bool accept_gaps = false;  ///< damaged records become placeholders, instead of an error
};

struct history_plan {
  restore_plan plan;  ///< `source.log_ms` is the time of the newest record in the packs
  std::string catalog;
  std::vector<std::string> passed_over;  ///< why other catalogs are not used
  name_set newer_packs;                  ///< the catalog does not name them, so they are not read
  name_set lost_packs;                   ///< missing, or their tables are damaged
  name_set empty;                        ///< streams without a live record in the packs
  name_set shortened;                    ///< they start after records that the cluster has removed
  name_set compacted;                    ///< they may lack keys that a lost write has replaced
  name_set reopened;                     ///< closed streams whose last records are missing
  bool has_blind_end =
      false;  ///< nothing shows which appends or transactions the packs' end splits
};

/// Blocks, and reads the tables of all packs. Holds one pack and a row for each stream in memory.
/// `from` must outlive the plan. not_found: no catalog can be used; unsupported: a newer format;
/// errors of limit_plan() and of the target.
result<history_plan> plan_from_history(target& from, const history_choice& wanted, pacer& pace);

}  // namespace cairn::backup
