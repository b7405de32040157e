// Makes the point of a restore one with whole appends and whole transactions, or finds out that it
// cannot be sure. Private to this folder. See docs/internals/adr/0096-the-journal.md.
#pragma once

#include "apps/backup/cursor_places.hpp"
#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// A reason in restore_plan::doubtful.
inline constexpr std::string_view k_split_transaction =
    "a transaction may lack records or its group's offsets, because it is not known which were "
    "open at that point";

/// What the journal of a backup tells about an earlier point.
struct undone_steps {
  bool is_known = false;        ///< no step after the point is lost
  bool blurs_commits = false;   ///< the point is inside a merged step with commits
  bool has_all_aborts = false;  ///< the plan hides those that the cluster has forgotten
  cursor_places cursors;
  range_set open;  ///< committed after the point
  std::vector<proto::saved_range> imported;
  std::map<std::uint64_t, v1::JournalStep::Removal> removals;  ///< by stream id
};

/// Also hides in the plan what was not committed at the point, and sets its `whole_before`. `since`
/// is the position of the backup before the point. corruption.
[[nodiscard]] result<undone_steps> undo_steps(restore_plan& plan, const restore_point& point,
                                              std::uint64_t since);

/// Finds the streams in which a point may split a transaction, where the journal cannot tell. Pure.
class split_search {
public:
  /// The plans of the backups around the point, as they were loaded.
  split_search(const restore_plan& later, const restore_plan& earlier, const undone_steps& undone);

  /// Call it for each run and gap between the two. A gap may have been in a transaction.
  void pass(const proto::saved_run& r, bool is_before_point);
  void add_doubts(restore_plan& to) const;

private:
  bool is_needed_;
  bool may_go_on_;                   // records or offsets of a transaction may follow the point
  std::set<std::uint64_t> written_;  // streams with such records before it
  std::set<std::uint64_t> gapped_;   // with gaps before it, which may stand for purged tombstones
};

struct append_start {
  std::uint64_t position = 0;
  /// Their last runs before it may be parts of the same append.
  std::set<std::uint64_t> unsure_streams{};
  /// Compaction has thinned the run of this stream that has the position, so the append may begin
  /// later than `position`. 0: there is none.
  std::uint64_t thinned_stream = 0;
};

/// Where the append or the deletion of a topic begins that has this position of the plan's backup;
/// else `position`. Blocks. Errors of read_parcels().
[[nodiscard]] result<append_start> find_append_start(target& from, const restore_plan& plan,
                                                     std::uint64_t position);

/// Adds a doubt if a transaction may have been committed after the backup had read the offsets of
/// its group. Only a backup without a journal can be so. Blocks. Errors of read_parcels().
[[nodiscard]] status doubt_old_offsets(target& from, restore_plan& plan);

/// Adds a doubt if the plan has only a part of what an earlier restore has brought into the
/// cluster. The ends of those transactions were not restored.
void doubt_partial_import(std::span<const proto::saved_range> imported, restore_plan& plan);

}  // namespace cairn::backup
