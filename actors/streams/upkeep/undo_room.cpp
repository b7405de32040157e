#include "actors/streams/upkeep/undo_room.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/removal_table.hpp"

namespace cairn::actors {

std::uint64_t undo_room::excess_bytes(const disk_space& space) const {
  const auto above = [](std::uint64_t bytes, std::uint64_t most) {
    return bytes - std::min(bytes, most);
  };
  const std::uint64_t file_bytes = store_.files.state_bytes() +
                                   store_.streams->summary().unsaved_bytes +
                                   store_.files.tables().disk_bytes();
  const std::uint64_t freed_soon = meter_.tables().total().freed_soon_bytes;
  // What is freed also shrinks the files, so four fifths of the shortfall are enough.
  const std::uint64_t spare_bytes = above(space.room_bytes, store_.reserve_bytes());
  const std::uint64_t on_disk = above(above(file_bytes / 4, spare_bytes) / 5 * 4, freed_soon);
  const std::uint64_t cap_bytes = store_.streams->with_state(
      [](const stream_state& state, const auto&) { return state.kept().unchanged_cap_bytes(); });
  const disk_usage used = meter_.used();
  // A log at its cap is always a little above it, and ending small removals would not change that.
  const bool is_small = used.capped_undo_bytes < std::min(store_.file_bytes_max(), cap_bytes / 16);
  const std::uint64_t in_cap = cap_bytes == 0 || is_small
                                   ? 0
                                   : above(used.unspared_bytes + used.capped_undo_bytes, cap_bytes);
  // The copy of a running undo ends no removal. The meter lags behind the disk, so the copy counts
  // twice there.
  return std::max(above(on_disk, 2 * used.imported_bytes),
                  std::min(used.capped_undo_bytes, above(in_cap, used.imported_bytes)));
}

void undo_room::warn(std::string_view cause) {
  if (store_.now_ns() < warn_at_ns_) return;
  warn_at_ns_ = store_.now_ns() + 60 * k_look_again_ns;
  store_.tell(stream_event::kind::trouble,
              fmt::format("removals become final before undo_ms has passed, because {}", cause));
}

log_index undo_room::unwanted(bool is_blocked) {
  constexpr unsigned k_steps_max = 16;
  const streams_summary now = store_.streams->summary();
  if (now.rules < proto::k_cluster_version_undo || now.settings.undo_ms == 0) return {};
  const disk_space space = store_.space();
  const auto has_rows_through = [this](log_index entry) {
    return store_.streams->with_state([entry](const stream_state& state, const auto&) {
      return state.kept().has_ordinary_through(entry);
    });
  };
  const bool has_rows = now.kept_removals > 0 && has_rows_through(now.applied.entry.index);
  if (space.is_short || is_blocked) {
    if (has_rows)
      warn(space.is_short ? "this node's disk is full"
                          : "they hold up a repair or a copy on this node");
    return log_index(UINT64_MAX);
  }
  if (has_rows_through(asked_)) return asked_;
  // The meter needs a moment to see what the last step has freed.
  if (std::exchange(asked_, {}) != log_index{}) next_ns_ = store_.now_ns() + 2 * k_look_again_ns;
  if (store_.now_ns() < next_ns_) return {};
  const std::uint64_t excess = has_rows ? excess_bytes(space) : 0;
  // The rows' sizes are estimates, so the steps grow.
  steps_ = excess == 0 ? 0 : std::min(steps_ + 1, k_steps_max);
  if (steps_ == 0) return {};
  warn(excess_bytes({}) == excess ? "the cluster's retention_bytes needs their space"
                                  : "this node's disk is getting full");
  return asked_ = store_.streams->with_state([&](const stream_state& state, const auto&) {
    return state.kept().entry_that_frees(excess << (steps_ - 1));
  });
}

}  // namespace cairn::actors
