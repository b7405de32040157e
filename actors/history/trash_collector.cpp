#include "actors/history/trash_collector.hpp"

#include "actors/state/upkeep/removal_table.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_day_ms = 86'400'000;
constexpr std::size_t k_deletions_at_once = 100;
/// A stalled node may still write an object after its deletion, so that is repeated much later.
constexpr std::uint64_t k_graces_to_second_deletion = 7;
constexpr const char* k_waits_for_standby =
    "cannot delete old packs: a standby has not answered since the last election. If it was "
    "recovered, it needs them: stop this cluster. Otherwise start the standby, or remove it";

struct due_object {
  std::uint64_t job = 0;
  std::string name;
  bool for_good = false;
};

struct due_trash {
  std::vector<due_object> objects;
  bool has_spared_packs = false;  // they are due too
};

/// Members that lag, and reads that have begun, may still use a replaced pack for this long.
std::uint64_t trash_grace_ms(const cluster_settings& settings) {
  const std::uint64_t usual = std::clamp<std::uint64_t>(settings.history_after_ms, 5000, k_day_ms);
  return settings.erase_within_ms == 0 ? usual : std::min(usual, settings.erase_within_ms / 6);
}

/// The jobs of the old catalogs that a restore needs to find the packs in the trash: for each pack
/// the last one that names it, and the one with its streams. Those are the two oldest that were not
/// trash yet when the pack became so.
std::set<std::uint64_t> needed_catalogs(const stream_state& state, const cluster_settings& settings,
                                        unix_ms wall_ms) {
  std::map<unix_ms, int> wanted;  // how many more, of those that were in use at this time
  for (const auto& [job, row] : state.history().trash()) {
    if (!row.deleted() && row.name().empty()) wanted[row.since_ms()] = 2;
  }
  // After a shorter retention the packs stay for a while, but newer catalogs call them expired.
  const unix_ms shortened_ms = state.kept().head().shortened_ms();
  if (shortened_ms != 0 && std::cmp_less(std::abs(wall_ms - shortened_ms),
                                         undo_window_ms(settings) + trash_grace_ms(settings)))
    wanted[shortened_ms] = 2;
  std::set<std::uint64_t> jobs;
  for (const auto& [job, row] : state.history().trash()) {
    if (row.deleted() || row.token() == 0 || !is_catalog(row.name())) continue;
    for (auto it = wanted.begin(); it != wanted.end() && it->first <= row.since_ms();) {
      jobs.insert(job);
      it = --it->second == 0 ? wanted.erase(it) : std::next(it);
    }
  }
  return jobs;
}

due_trash find_due_trash(const stream_state& state, const bucket_difference& found,
                         const cluster_settings& settings, unix_ms wall_ms, bool spares_packs) {
  const history_table& history = state.history();
  const std::set<std::uint64_t> needed = needed_catalogs(state, settings, wall_ms);
  due_trash due;
  std::uint64_t last_missing = 0;  // a job
  for (const pack_row& pack : found.missing)
    last_missing = std::max(last_missing, pack->job());
  for (const auto& [job, row] : history.trash()) {
    if (needed.contains(job)) continue;
    // A restore may find the records of a missing pack through these.
    if (last_missing != 0 && (job < last_missing || row.token() == 0) &&
        (row.rewritten_by() != 0 || is_catalog(row.name())))
      continue;
    // A node that was down meanwhile finds the successor only through a catalog.
    if (row.rewritten_by() > history.head().catalog().job() && !planted(84)) continue;
    // Own catalogs are many and large. One from after the newest would look foreign if it came
    // back.
    const bool goes_soon =
        is_catalog(row.name()) && row.token() != 0 && job < history.head().catalog().job();
    const std::uint64_t grace_ms =
        goes_soon ? k_intervals_to_wait * bucket_interval_ms(settings) : trash_grace_ms(settings);
    // A clock that is wrong in either direction must not keep the object for ever.
    const auto age_ms = static_cast<std::uint64_t>(std::abs(wall_ms - row.since_ms()));
    const bool is_old = age_ms >= (row.deleted() ? k_graces_to_second_deletion : 1) * grace_ms;
    if (!is_old && !found.returned.contains(job)) continue;
    if (spares_packs && row.name().empty()) {
      due.has_spared_packs = true;
      continue;
    }
    due.objects.push_back({job, name_of(job, row), is_old && row.deleted()});
    if (due.objects.size() == k_deletions_at_once) break;
  }
  return due;
}

}  // namespace

std::uint64_t bucket_interval_ms(const cluster_settings& settings) {
  return std::clamp<std::uint64_t>(trash_grace_ms(settings) / k_intervals_to_wait, 1,
                                   k_interval_ms_max);
}

maybe_command collect_trash(history_context& node, bucket_tenure& tenure,
                            const cluster_settings& settings, backoff& deleting) {
  if (!deleting.is_due(node.now_ns()) || !tenure.may_delete()) return std::nullopt;
  // This may be a lost site that has come back. Its standby may be a cluster of its own by now, and
  // shows that in the bucket only with its takeover.
  const term_id heard_in = node.streams->rounds.progress().standbys_heard_in;
  const auto [due, catalog_job] = node.with_state([&](const stream_state& state) {
    const unix_ms wall_ms = std::max<unix_ms>(node.env.now_ms(), 0);
    const bool spares_packs = heard_in < state.applied().entry.term;
    return std::pair(find_due_trash(state, tenure.found(), settings, wall_ms, spares_packs),
                     state.history().head().catalog().job());
  });
  if (due.objects.empty()) deleting = {.trouble = due.has_spared_packs ? k_waits_for_standby : ""};
  const std::vector<pack_row> missing = tenure.found().missing;
  if (due.objects.empty() || !tenure.look(bucket_tenure::scope::catalogs) || !tenure.may_delete() ||
      tenure.found().missing != missing)
    return std::nullopt;
  v1::HistoryCommand c;
  status removed;
  for (const due_object& one : due.objects) {
    removed = node.bucket.objects().remove(one.name);
    if (!removed) break;
    one.for_good ? c.mutable_deleted()->add_twice(one.job) : c.mutable_deleted()->add_once(one.job);
    if (node.now_ns() >= tenure.due_ns()) break;  // a copy may wait for its answer
  }
  deleting.settle(node.now_ns(), "delete an old pack", removed);
  if (!c.has_deleted()) return std::nullopt;
  if (tenure.has_waited()) c.mutable_deleted()->set_settled_job(catalog_job);
  if (!tenure.found().returned.empty()) {
    tenure.look_again();
    // A store may list an object for a while after its deletion.
    deleting.at_ns = node.now_ns() + backoff::k_pause_ns_min;
  }
  return c;
}

}  // namespace cairn::actors
