// What the two backups around a point show about it: their lists, the journal, and the runs between
// them. It only collects; verdict.hpp draws the conclusions. Private to apps/backup.
#pragma once

#include "apps/backup/plan/whole_point.hpp"

namespace cairn::backup {

/// About one stream id.
struct stream_evidence {
  bool is_listed_earlier = false;
  bool is_unlisted = false;  ///< in neither backup; only its deletion names it
  /// Up to the point. Nothing: neither the earlier list nor a run before the point has it.
  std::optional<stream_trail> trail;
  std::optional<unix_ms> first_ms;            ///< of its first run before the point
  std::optional<std::uint64_t> continues_at;  ///< its first offset after the point
  std::optional<unix_ms> last_gap_ms;         ///< set if the trail ends with a gap
  std::uint64_t unsure_count = 0;  ///< so many offsets at the trail's end may follow the point
  // Between the backups.
  bool is_deleted = false;
  bool has_gaps = false;
  bool has_undecided = false;      ///< Kafka's records below decided_from()
  bool is_restored_later = false;  ///< an earlier restore has written it after the point
  /// Set if one has written it before the point in time: evidence::reached at that run.
  std::optional<std::uint64_t> restored_at;
};

/// Invariant: `reached` <= `end` <= the later backup's position.
class evidence {
public:
  /// `backup` is the plan of the later one, as it was loaded.
  evidence(restore_plan backup, const restore_point& wanted);

  /// Call it once. Blocks. Errors of read_parcels().
  [[nodiscard]] status collect(target& from, const manifest& before, pacer& pace);

  [[nodiscard]] const stream_evidence& of(std::uint64_t id) const;
  /// The stream's row in the later backup. Null: it was deleted before that.
  [[nodiscard]] const proto::saved_stream* survivor(std::uint64_t id) const;
  /// The later backup shows the stream's aborts from this offset on. The cluster forgets those of
  /// deleted and trimmed records without storing a gap.
  [[nodiscard]] std::uint64_t decided_from(std::uint64_t id) const;
  /// Empty streams that were created after this time did not exist at the point.
  [[nodiscard]] unix_ms created_by_ms() const { return end_ms.value_or(later.source.log_ms); }

  const restore_point point;
  /// The earlier backup's plan, with a row added for each unlisted stream.
  restore_plan earlier;
  /// The later backup's plan, with what the journal knows about transactions and deleted streams.
  /// Its parcels are those after the earlier backup.
  restore_plan later;
  undone_steps undone;
  std::optional<split_search> splits;
  std::map<std::uint64_t, stream_evidence> streams;

  std::uint64_t end;              ///< the point's position
  std::optional<unix_ms> end_ms;  ///< nothing: no run follows it
  // The point is not before this position and time: those of the last ordinary run before it.
  std::uint64_t reached = 0;
  unix_ms reached_ms = 0;
  std::uint64_t runs_end = 0;     ///< of that run
  range_set later_gaps;           ///< they end after the point
  name_set without_id;            ///< release 0.1.0 has deleted or trimmed these
  name_set merged;                ///< a merge has made their last deletion before the point
  std::vector<lost_events> lost;  ///< of each parcel
  bool is_cleaned = false;        ///< dead records may be missing between the backups
  unix_ms lost_until_ms = -1;     ///< and so may events up to this time

private:
  void follow(proto::saved_run r);
  void follow_gap(const proto::saved_run& r);
  void follow_before(proto::saved_run r, bool is_restored);
  void recall_deleted();
  void doubt_last_gaps();
  [[nodiscard]] bool precedes_point(const proto::saved_run& r) const;

  unix_ms log_ms_ = 0;           // the highest so far
  proto::saved_run last_begun_;  // the run or gap with the highest position up to `end`
};

/// Reads a backup's list into a new plan. Blocks. Errors of read_parcels().
[[nodiscard]] status load_streams(target& from, const manifest& backup, restore_plan& to);

}  // namespace cairn::backup
