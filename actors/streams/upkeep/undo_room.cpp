#include "actors/streams/upkeep/undo_room.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/state/upkeep/removal_order.hpp"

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

unwanted_removals undo_room::ask_for(const stream_state& state, std::uint64_t excess) {
  // The rows' sizes are estimates, so the steps grow.
  const auto grown = [excess](unsigned steps) {
    constexpr unsigned k_doublings_max = 15;
    return excess << std::min(steps, k_doublings_max);
  };
  const removal_table& kept = state.kept();
  if (state.rules() < proto::k_cluster_version_replace)
    return {kept.entry_that_frees(grown(steps_++))};
  const std::uint64_t bucket_end = state.history().end();
  const std::uint64_t routine = choose_removals(kept, bucket_end, excess, true).bytes;
  // They get a step of their own even if they seem too small, because their estimate may be low.
  const bool only_routine = routine >= excess || (routine > 0 && routine_steps_ == 0);
  if (only_routine) {
    steps_ = 0;
  } else if (choose_removals(kept, bucket_end, excess, false).numbers.empty()) {
    return {};
  }
  const std::uint64_t bytes = grown(only_routine ? routine_steps_++ : steps_++);
  return {.space = {state.applied().entry.index, bytes, only_routine}};
}

unwanted_removals undo_room::unwanted(bool is_blocked) {
  const streams_summary now = store_.streams->summary();
  // A node without room may be unable to apply the upgrade or the setting that has turned undo on.
  // It must not ask on a guess, because an older program takes the report for a request to copy.
  const bool is_on = now.rules >= proto::k_cluster_version_undo && now.settings.undo_ms != 0;
  if (is_on) store_.leader_keeps_removals = false;  // or it would outlast the setting
  if (!is_on && !store_.leader_keeps_removals) return {};
  if (store_.streams->memory.take_shrunk()) warn("the cluster's state needs their memory");
  const disk_space space = store_.space();
  const auto [has_ordinary, has_asked_rows, freed_at] =
      store_.streams->with_state([this](const stream_state& state, const auto&) {
        const removal_table& kept = state.kept();
        return std::tuple(!kept.ordinary().empty(), kept.has_ordinary_through(asked_.through),
                          kept.head().freed_at());
      });
  const bool has_rows = now.kept_removals > 0 && has_ordinary;
  if (space.is_short || is_blocked) {
    if (has_rows || !is_on)
      warn(space.is_short ? "this node's disk is full"
                          : "they hold up a repair or a copy on this node");
    return {log_index(UINT64_MAX)};
  }
  if (!is_on) return {};
  const bool was_freed = std::exchange(freed_at_, freed_at) != freed_at;
  // A late answer must not end removals after the need has passed.
  const bool still_wants = asked_.space.bytes != 0 && freed_at <= asked_.space.asked_at.value() &&
                           has_rows && excess_bytes(space) != 0;
  if (has_asked_rows || still_wants) return asked_;
  // The meter needs a moment to see what the last step has freed, also if another member has asked.
  if (std::exchange(asked_, {}) != unwanted_removals{} || was_freed)
    next_ns_ = store_.now_ns() + 2 * k_look_again_ns;
  if (store_.now_ns() < next_ns_) return {};
  const std::uint64_t excess = has_rows ? excess_bytes(space) : 0;
  if (excess == 0) {
    routine_steps_ = steps_ = 0;
    return {};
  }
  asked_ = store_.streams->with_state(
      [&](const stream_state& state, const auto&) { return ask_for(state, excess); });
  if (asked_ == unwanted_removals{}) {
    next_ns_ = store_.now_ns() + 10 * k_look_again_ns;  // it has looked at all rows
  } else {
    warn(excess_bytes({}) == excess ? "the cluster's retention_bytes needs their space"
                                    : "this node's disk is getting full");
  }
  return asked_;
}

}  // namespace cairn::actors
