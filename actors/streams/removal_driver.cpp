#include "actors/streams/removal_driver.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/removal_table.hpp"

namespace cairn::actors {

void removal_driver::watch(const stream_state& state, const cluster_settings& settings,
                           std::uint64_t now_ns) {
  constexpr std::uint64_t k_sightings_max = 4096;
  const std::uint64_t window_ns = undo_window_ms(settings) * 1'000'000;
  while (!sightings_.empty() && now_ns - sightings_.front().at_ns >= window_ns)
    sightings_.pop_front();
  const auto seen = std::exchange(seen_index_, state.applied().entry.index.value());
  if (!seen || window_ns == 0 || state.kept().newest_entry().value() <= *seen) return;
  if (sightings_.empty() || now_ns - sightings_.back().at_ns >= window_ns / k_sightings_max)
    sightings_.push_back({*seen, now_ns});
}

// A row must be old by the log's time, and also by this node's monotonic clock, unless it is from
// before the node's start. So it survives even if all clocks jump.
std::uint64_t removal_driver::last_old_entry(const stream_state& state, std::uint64_t window_ms,
                                             const leader_facts& now) const {
  const auto window = static_cast<unix_ms>(window_ms);
  // Each end makes all members measure their files again, so rows end in groups.
  const unix_ms patience_ms = std::min<unix_ms>(window / 4, 1000);
  const std::uint64_t last = sightings_.empty() ? seen_index_.value_or(0) : sightings_[0].index;
  std::uint64_t found = 0;
  for (const auto& [number, row] : state.kept().all()) {
    const unix_ms age_ms = now.time.settled_ms - now.time.settled_at(row->time_ms());
    if (row->index() > last || age_ms < window + (found == 0 ? patience_ms : 0)) break;
    found = row->index();
  }
  return found;
}

std::string removal_driver::control(const stream_state& state, const settings_report& settings,
                                    const leader_facts& now, log_index unwanted) const {
  const removal_table& kept = state.kept();
  const cluster_settings& values = settings.values;
  v1::RemovalControl c;
  std::uint64_t undo_ms = values.undo_ms;
  // An outdated 0 would make the next removals final. A needless row ends a moment later.
  if (undo_ms == 0 && !now.knows_settings)
    undo_ms = state.rules() < proto::k_cluster_version_undo ? 1 : kept.head().undo_ms();
  if (undo_ms != kept.head().undo_ms()) c.set_undo_ms(undo_ms);
  if (!now.knows_settings) return c.SerializeAsString();

  // A member without flags suspends the retention for a moment. Its return is no removal.
  const bool has_all_flags = std::ranges::all_of(
      settings.members, [](const auto& member) { return member.second.has_value(); });
  const v1::ClusterRetention& known = kept.head().retention();
  const bool differs = known.ms() != values.retention_ms || known.bytes() != values.retention_bytes;
  if (has_all_flags && (kept.head().has_retention() ? differs : values.undo_ms != 0)) {
    c.mutable_retention()->set_ms(values.retention_ms);
    c.mutable_retention()->set_bytes(values.retention_bytes);
  }

  const std::uint64_t window_ms = undo_window_ms(values);
  const log_index applied = state.applied().entry.index;
  const log_index old = window_ms == 0 ? applied : log_index(last_old_entry(state, window_ms, now));
  if (const log_index last = std::max(old, std::min(unwanted, applied)); kept.has_any_through(last))
    c.set_ends_through(last.value());
  return c.SerializeAsString();
}

}  // namespace cairn::actors
