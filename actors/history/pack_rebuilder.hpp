// Rebuilds a missing pack in a takeover, from the packs that replaced it in the other cluster.
//
// That cluster has merged its gap rows across the end of the missing pack. Such a row is cut where
// this cluster's own rows go on. Without it, the stream would seem to have a hole, and the advised
// trim would remove the live records before it.
#pragma once

#include "actors/history/history_context.hpp"
#include "actors/streams/live/rewriter.hpp"

namespace cairn::actors {

struct rebuild_plan {
  std::vector<pack_row> sources;  ///< the other cluster's packs, in the order of positions
  bool is_unproven = false;       ///< it needs the operator's consent
  bool takes_long_gaps = false;   ///< those that pass the end of the missing pack
  // Only below cluster version 19.
  bool skips_proof = false;        ///< none was tried; its job may end after the upgrade
  bool skips_compacted = false;    ///< it takes no row of a stream that has been compacted
  std::uint64_t end = UINT64_MAX;  ///< it takes no row that passes this position
};

/// A log that has forked has other records at the pack's positions, mostly at other times.
[[nodiscard]] inline bool is_in_times_of(const v1::PackRow& pack, const storage::run& r) {
  return r.time_ms >= pack.first_ms() && r.time_ms <= pack.last_ms();
}

/// Owner: one thread, which waits for the network. Its arguments must outlive it.
class pack_rebuilder {
public:
  /// `missing`: all packs that the bucket lacks.
  pack_rebuilder(const history_context& node, const v1::PackRow& lost,
                 std::span<const pack_row> missing, const rebuild_plan& plan, rewriter& to)
      : node_(node), lost_(lost), missing_(missing), plan_(plan), to_(to), next_(lost.begin()) {}

  /// Takes the runs that the lost pack can have had. Call it once. It may read the tables of all
  /// later packs. Errors of live_scan, except not_found. unavailable: try again.
  [[nodiscard]] status run(std::uint64_t step_bytes);

private:
  using rows_by_stream = std::map<std::uint64_t, storage::run>;

  [[nodiscard]] bool takes(const storage::run& r);
  [[nodiscard]] status add_long_gaps();
  /// For the streams of long_gaps_: this cluster's first row after the lost pack.
  [[nodiscard]] result<rows_by_stream> own_next_rows() const;

  const history_context& node_;
  const v1::PackRow& lost_;
  std::span<const pack_row> missing_;
  const rebuild_plan& plan_;
  rewriter& to_;
  std::uint64_t next_;                            // no later run starts below this position
  std::vector<std::uint64_t> left_out_;           // stream ids, rising
  std::map<std::uint64_t, std::uint64_t> taken_;  // end offsets, by stream id
  std::vector<std::uint64_t> positions_;          // of the rows that were taken
  std::vector<storage::run> long_gaps_;           // they begin before the pack's end, and pass it
};

}  // namespace cairn::actors
