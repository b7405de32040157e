// Undoes a removal under a name that is in use. The copy gets the old records, and then those of
// the name's *holder*. All functions block, and may fail with the errors of the cluster. See
// docs/internals/adr/0108-merge.md.
#pragma once

#include "apps/backup/undo/undo.hpp"

namespace cairn::backup {

/// A topic or a plain stream.
struct merge_item {
  std::string name;
  std::vector<proto::undo_mark> marks{};  ///< of its partitions, in order
  bool has_begun = false;
};

struct merge_plan {
  std::vector<merge_item> items;
  undo_plan plain;  ///< the streams whose names are free; there may be none
  name_set copies;  ///< left out under a prefix, because an undo has brought them back already
  // Of the items.
  name_set streams;
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  consumer_names repeating;  ///< they get finished records again
  name_set rewound;          ///< cursors and groups that go back
  name_set keep_less;        ///< their old settings may remove current records
  name_set regrouped;        ///< their numbers of partitions differ, and so may that of a key
  name_set lack_cursors;     ///< some earlier places are not known
  name_set had_open;         ///< as in undo_plan
};

/// Changes nothing. An unfinished merge of a chosen name is resumed, whatever the choice's time.
/// If `plain.rivals` is not empty, the plan is incomplete: ask the user for a position instead.
/// not_found: as plan_undo(). invalid_argument, already_exists: a merge is refused. unsupported:
/// the cluster version is too low.
result<merge_plan> plan_merge(const cluster_access& cluster, const undo_choice& choice);

/// Runs the guards for an item that has not begun. Changes nothing.
status check_merge(const cluster_access& cluster, const merge_item& item,
                   const restore_options& options, pacer& pace);

/// Begins or resumes the merge, and finishes it. It uses the callbacks of `options`:
/// `before_finishing` must wait for SavedCluster.expelled to be 0. After any error, no record is
/// lost, and both calls can be repeated.
result<restore_summary> merge(const cluster_access& cluster, const merge_item& item,
                              restore_options options, pacer& pace);

}  // namespace cairn::backup
