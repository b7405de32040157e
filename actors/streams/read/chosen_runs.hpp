// Puts runs into the page of a backup or an undo. Private to this folder.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/files/table_view.hpp"
#include "actors/streams/live/liveness.hpp"
#include "actors/streams/read/stream_list.hpp"

namespace cairn::actors {

/// The runs of a page, before their bytes are read. Use add() under the state's lock.
class chosen_runs {
public:
  /// Returns how many bytes it has.
  std::uint64_t add(const stream_state& state, const storage::run& r, proto::backup_page& page) {
    const bool is_event = r.stream == storage::k_event_stream;
    const live_range range = liveness(state).without_floor(r);
    const bool is_gap = range.is_gap;
    const std::uint64_t purged = range.purged_below;
    const bool lacks_records = is_gap || r.removed_bytes != 0 || r.offset < purged;
    if (lacks_records && marked_.insert(r.stream).second) {
      save_mark(state, r.stream, page);
      // Any later record of a deleted stream may have replaced them.
      if (state.find(r.stream) == nullptr) page.marks.push_back({r.stream, k_setting_max});
    }
    page.runs.push_back({is_event ? r.previous : r.stream,
                         r.offset + r.cut,
                         is_event ? 0 : r.count - r.cut,
                         r.position + r.cut,
                         static_cast<unix_ms>(r.time_ms),
                         {},
                         lacks_records || state.compaction().may_have_gaps(r.stream),
                         r.rest_count});
    if (is_gap) return 0;
    stored_.push_back(r);
    places_.push_back({page.runs.size() - 1, purged, !is_event && state.find(r.stream) == nullptr});
    return r.size;
  }

  [[nodiscard]] std::span<const storage::run> stored() const { return stored_; }

  /// `bytes` are those of stored().
  void fill(std::span<shared_bytes> bytes, proto::backup_page& page) const {
    for (std::size_t i = 0; i < bytes.size(); ++i) {
      const place& at = places_[i];
      proto::saved_run& r = page.runs[at.number];
      r.bytes = std::move(bytes[i]);
      if (at.is_deleted) r.sparse |= proto::spread_of(r).count != r.count;
      storage::run row = stored_[i];
      const live_range all{r.offset, row.end_offset(), false, at.purged_offset};
      if (all) cut_to(all, row, r.bytes);  // takes only the purged tombstones
    }
  }

private:
  struct place {
    std::size_t number = 0;  // in the page
    std::uint64_t purged_offset = 0;
    bool is_deleted = false;  // so the state no longer knows if its stream had gaps
  };
  std::vector<storage::run> stored_;
  std::vector<place> places_;
  std::set<std::uint64_t> marked_;
};

/// True if the state may have forgotten the abort of records in this file. Null: in the log.
[[nodiscard]] inline bool is_overtaken(const applied_streams& streams,
                                       const storage::run_file* file, std::uint64_t position,
                                       std::uint64_t round) {
  return streams.with_state([&](const stream_state& state, const auto& now) {
    const table_view tables(*now);
    return state.compaction().finished_round() != round &&
           tables.cleaned(tables.number_of(position)).get() != file;
  });
}

}  // namespace cairn::actors
