// Undoes removals: restores streams from the records that the cluster still keeps. Dead records
// stay dead, so the result is a copy, with new ids and positions. All functions block, and may
// fail with the errors of the cluster.
#pragma once

#include "apps/backup/restore_source.hpp"
#include "proto/cairn/v1/removal.pb.h"

namespace cairn::backup {

/// Which streams, and before which removal. Each gets its newest one that matches.
struct undo_choice {
  std::string name;                         ///< of a stream, a topic or one partition
  bool is_prefix = false;                   ///< all streams that start with `name`
  std::optional<std::uint64_t> position{};  ///< a shown one, as the list of removals has it
  unix_ms since_ms = 0;
  bool with_later = false;  ///< a stream that still exists also gets the records appended since
};

/// Two removals of one name, either of which the user may mean. Their positions are shown ones.
struct rival_removals {
  v1::RemovalRow newest;  ///< the plan undoes this one
  v1::RemovalRow earlier;
  bool is_newest_harmless = false;  ///< it has removed no record so far
};

/// Streams whose removed records the cluster still keeps. The maps are by stream id.
struct kept_streams : restore_plan {
  std::map<std::uint64_t, std::uint64_t> numbers;  ///< of their removals
  /// Each stream has a mark of its own, because the next attempt may find other removals.
  std::map<std::uint64_t, proto::undo_mark> marks;
  std::map<std::uint64_t, v1::SavedPlaces::Stream> places;  ///< of their readers, where known
  /// Streams whose undo must fail if a tombstone is purged after the plan. Their copy has values
  /// already, or compaction may spare their values: expired ones, and see purges_across().
  std::set<std::uint64_t> exposed;
};

struct undo_plan : kept_streams {
  std::string prefix;       ///< for restore_options
  name_set removed_before;  ///< they have an earlier removal that matches too
  name_set passed_over;     ///< they were empty at their newest removal, so they get an earlier one
  name_set lost_later;      ///< records that were appended after the removal are gone too
  name_set had_open;        ///< their deletion has dropped the records of open transactions
  unix_ms complete_from_ms = 0;                  ///< some removal before this time has ended
  bool of_cluster = false;                       ///< it undoes a change of the cluster's retention
  std::map<std::string, rival_removals> rivals;  ///< by topic; only of streams that still exist
};

/// Changes nothing. If `caveats.doubtful` is not empty, the undo would not be exact.
/// not_found: no removal matches, or its time has ended. rolled_back: the position is from before
/// a break.
result<undo_plan> plan_undo(const cluster_access& cluster, const undo_choice& choice);

/// As restore(), with the plan's prefix. The same two calls resume it after an interruption.
/// not_found: records have gone meanwhile; the streams then stay unfinished.
result<restore_summary> undo(const cluster_access& cluster, undo_plan plan, restore_options options,
                             pacer& pace);

// Their steps, for a merge.
/// The value for `knows_purges`. Ask before describe_places(), because the version can rise.
[[nodiscard]] result<bool> tells_purges(const cluster_access& cluster);
/// Adds the streams at these places to the plan.
status describe_places(const cluster_access& cluster, std::span<const removed_place> places,
                       bool with_later, kept_streams& to);
/// Whether a copy of `bounds` may have a value without its tombstone, if tombstones below
/// `purged_end` were purged. `emptied_at` has the offsets at which a trim took all records.
/// Compaction does not cross those: after such a trim at 10, the value at 3 outlives a tombstone
/// at 12.
[[nodiscard]] bool purges_across(const std::set<std::uint64_t>& emptied_at, log_range bounds,
                                 std::uint64_t purged_end);
/// Reads their records. The arguments must outlive the result.
[[nodiscard]] run_source runs_in(const cluster_access& cluster, const kept_streams& kept);

/// Unlike a backup, kept records change between attempts, because compaction and retention go on.
class undo_source : public restore_source {
public:
  undo_source(const cluster_access& cluster, kept_streams& kept, run_source runs,
              const restore_options& options, pacer& pace)
      : restore_source(cluster, kept, std::move(runs), options, pace), kept_(kept) {}

  [[nodiscard]] copying::source_traits traits() const override;
  [[nodiscard]] copying::copy_mark mark_for(std::uint64_t id) const override {
    return copying::copy_mark::of_removal(kept_.marks.at(id));
  }
  status read(copying::writer& to) override;
  [[nodiscard]] const v1::SavedPlaces::Stream* places_of(std::uint64_t id) const override {
    return kept_.places.contains(id) ? &kept_.places.at(id) : nullptr;
  }

private:
  [[nodiscard]] std::string_view advice_after(errc code) const override;
  [[nodiscard]] std::string_view advice_for_taken_name() const override {
    return "--merge to keep its records too, ";
  }
  status find_borders() override { return {}; }  // no other cluster has served these records

  kept_streams& kept_;
};

}  // namespace cairn::backup
