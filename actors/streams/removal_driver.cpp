#include "actors/streams/removal_driver.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/removal_table.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

/// `starts` are rising pairs of an entry and its time. Returns the last entry whose rows are old
/// enough to end, or 0. It must be old by the log's time, and at most `last`, which goes by the
/// monotonic clock. So a row survives even if all clocks jump.
std::uint64_t last_old_entry(auto starts, std::uint64_t window_ms, std::uint64_t last,
                             const expiry_time& now) {
  const auto window = static_cast<unix_ms>(window_ms);
  // Each end makes all members measure their files again, so rows end in groups.
  const unix_ms patience_ms = std::min<unix_ms>(window / 4, 1000);
  std::uint64_t found = 0;
  for (const auto [entry, time_ms] : starts) {
    const unix_ms age_ms = now.settled_ms - now.settled_at(time_ms);
    if (entry > last || age_ms < window + (found == 0 ? patience_ms : 0)) break;
    found = entry;
  }
  return found;
}

/// Names all ordinary rows whose time began at this entry or before.
void name_removals(const removal_table& kept, log_index last, v1::NamedRemovals& to) {
  std::uint64_t lowest = UINT64_MAX;
  std::uint64_t highest = 0;
  for (const auto& [entry, number] : kept.ordinary()) {
    if (entry > last.value()) break;
    lowest = std::min(lowest, number);
    highest = std::max(highest, number);
  }
  to.add_numbers(lowest);
  to.add_numbers(highest);
  to.set_begun_through(last.value());
  to.set_holds_none(kept.ordinary().size() == kept.all().size());
}

}  // namespace

void removal_driver::watch(const stream_state& state, const cluster_settings& settings,
                           std::uint64_t now_ns) {
  for_undo_.watch(state, undo_window_ms(settings), now_ns);
  for_erasure_.watch(state, erasure_window_ms(settings), now_ns);
}

void removal_driver::entry_ages::watch(const stream_state& state, std::uint64_t window_ms,
                                       std::uint64_t now_ns) {
  constexpr std::uint64_t k_sightings_max = 4096;
  const std::uint64_t window_ns = window_ms * 1'000'000;
  while (!sightings_.empty() && now_ns - sightings_.front().at_ns >= window_ns)
    sightings_.pop_front();
  const auto seen = std::exchange(seen_index_, state.applied().entry.index.value());
  if (!seen || window_ns == 0 || state.kept().newest_entry().value() <= *seen) return;
  if (sightings_.empty() || now_ns - sightings_.back().at_ns >= window_ns / k_sightings_max)
    sightings_.push_back({*seen, now_ns});
}

std::string removal_driver::control(const stream_state& state, const settings_report& settings,
                                    const leader_facts& now, const unwanted_removals& unwanted,
                                    std::optional<std::uint64_t> rows_max) const {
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
  const auto ordinary = kept.ordinary() | std::views::transform([&kept](const auto& place) {
                          return std::pair(place.first, begun_ms(*kept.all().at(place.second)));
                        });
  const log_index old =
      window_ms == 0
          ? applied
          : log_index(last_old_entry(ordinary, window_ms, for_undo_.last_old(), now.time));
  const log_index last = std::max(old, std::min(unwanted.through, applied));
  if (state.rules() < proto::k_cluster_version_one_history) {
    if (kept.has_any_through(last)) c.set_ends_through(last.value());
    return c.SerializeAsString();
  }
  // A control entry has room for only one of these, or for the retention.
  if (kept.has_ordinary_through(last) && !c.has_retention()) {
    name_removals(kept, last, *c.mutable_ends());
  } else if (const wire::wanted_space& space = unwanted.space;
             space.bytes != 0 && !c.has_retention() &&
             state.rules() >= proto::k_cluster_version_replace &&
             space.asked_at.value() >= kept.head().freed_at() && space.asked_at <= applied) {
    c.mutable_frees()->set_bytes(space.bytes);
    c.mutable_frees()->set_only_routine(space.only_routine);
    c.mutable_frees()->set_asked_at(space.asked_at.value());
  } else if (rows_max && !c.has_retention()) {
    c.set_rows_max(*rows_max);
  }
  // The rows of a merge have live records, so erasure waits for them.
  const auto may_end = [&kept](const auto& row) { return !kept.is_merged(row.first); };
  auto all = kept.all() | std::views::filter(may_end) | std::views::transform([](const auto& row) {
               return std::pair(row.second->index(), row.second->time_ms());
             });
  if (const std::uint64_t most_ms = erasure_window_ms(values); most_ms != 0)
    c.set_ends_through(last_old_entry(all, most_ms, for_erasure_.last_old(), now.time));
  return c.SerializeAsString();
}

}  // namespace cairn::actors
