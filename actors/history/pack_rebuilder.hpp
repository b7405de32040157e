// Rebuilds a missing pack in a takeover, from the packs that replaced it in the other cluster.
//
// That cluster's log may have gone another way, and it has merged its gap rows across the end of
// the missing pack. Such a row is cut where this cluster's own rows go on. Without it, the stream
// would seem to have a hole, and the advised trim would remove the live records before it.
#pragma once

#include "actors/history/history_context.hpp"
#include "actors/streams/live/rewriter.hpp"

namespace cairn::actors {

/// Owner: one thread, which waits for the network. Its arguments must outlive it.
class pack_rebuilder {
public:
  /// `missing`: all packs that the bucket lacks. It takes no row that passes `trusted_end`.
  pack_rebuilder(const history_context& node, const v1::PackRow& lost,
                 std::span<const pack_row> missing, std::uint64_t trusted_end, rewriter& to)
      : node_(node),
        lost_(lost),
        missing_(missing),
        to_(to),
        end_(std::min(lost.end(), trusted_end)),
        next_(lost.begin()) {}

  /// Takes no row of a stream that has had a round of compaction. Another round could not remove
  /// what came back, because tombstones are purged and aborts forgotten. Call it before add().
  void leave_out_compacted();
  /// Lifts `trusted_end`, unless a row in `foreign` shows a fork. Call it before add(), whose
  /// errors it has.
  [[nodiscard]] status trust_by_times(std::span<const pack_row> foreign);
  /// Takes the runs that the lost pack can have had. Call it in the order of positions. Errors of
  /// live_scan, except not_found: the other cluster may have deleted it after its last catalog.
  [[nodiscard]] status add(const v1::PackRow& foreign, std::uint64_t step_bytes);
  /// Adds the gap rows that reach beyond the lost pack. It may read the tables of all later packs.
  /// Skip it if the logs may have forked. Errors of live_scan. unavailable: try again.
  [[nodiscard]] status finish();

private:
  using rows_by_stream = std::map<std::uint64_t, storage::run>;

  [[nodiscard]] bool is_in_time(const storage::run& r) const;
  void look_for_fork(const live_scan& scan);
  [[nodiscard]] bool takes(const storage::run& r);
  /// For the streams of long_gaps_: this cluster's first row after the lost pack.
  [[nodiscard]] result<rows_by_stream> own_next_rows() const;

  const history_context& node_;
  const v1::PackRow& lost_;
  std::span<const pack_row> missing_;
  rewriter& to_;
  std::uint64_t end_;                             // add() takes no row that passes this position
  std::uint64_t next_;                            // no later run starts below this position
  bool has_forked_ = false;                       // the logs differ within the lost pack
  std::vector<std::uint64_t> left_out_;           // stream ids, rising
  std::map<std::uint64_t, std::uint64_t> taken_;  // end offsets, by stream id
  std::vector<std::uint64_t> positions_;          // of the rows that add() has taken
  std::vector<storage::run> long_gaps_;           // they begin before the pack's end, and pass it
};

}  // namespace cairn::actors
