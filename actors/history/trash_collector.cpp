#include "actors/history/trash_collector.hpp"

#include "actors/state/upkeep/removal_table.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/ranges.h>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_day_ms = 86'400'000;
constexpr std::size_t k_deletions_at_once = 100;
/// A stalled node may still write an object after its deletion, so that is repeated much later.
constexpr std::uint64_t k_graces_to_second_deletion = 7;
/// A standby that runs needs a moment to answer, and the grace may be shorter.
constexpr std::uint64_t k_standby_patience_ns = 5'000'000'000;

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

/// Of a cluster's own catalogs, a recovery needs only the newest. Those of others may be its own.
bool may_matter_to_standby(const v1::TrashRow& row) {
  return !row.deleted() && (row.token() == 0 || !is_catalog(row.name()));
}

/// Erasure waits for the catalogs, which may stay for twice this time.
std::uint64_t catalog_wait_ms(std::uint64_t settle_ms, const cluster_settings& settings) {
  return settings.erase_within_ms == 0 ? settle_ms
                                       : std::min(settle_ms, settings.erase_within_ms / 12);
}

/// Only a catalog tells from which packs a lost rewrite was made. The power cut may have taken the
/// latest catalogs too, so those from the `wait_ms` before a rewrite stay until it has lasted.
bool precedes_rewrite(const v1::TrashRow& row, const std::set<unix_ms>& rewrites_ms,
                      std::uint64_t wait_ms) {
  if (row.deleted() || row.token() == 0 || !is_catalog(row.name())) return false;
  const auto next = rewrites_ms.lower_bound(row.since_ms());
  return next != rewrites_ms.end() && std::cmp_less(*next - row.since_ms(), wait_ms);
}

/// `must_stay` gets the job of each object that is otherwise due.
std::vector<due_object> find_due_trash(const stream_state& state, const bucket_difference& found,
                                       const cluster_settings& settings, unix_ms wall_ms,
                                       const std::function<bool(std::uint64_t)>& must_stay) {
  const history_table& history = state.history();
  const std::set<std::uint64_t> needed = needed_catalogs(state, settings, wall_ms);
  std::vector<due_object> due;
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
    if ((!is_old && !found.returned.contains(job)) || must_stay(job)) continue;
    due.push_back({job, name_of(job, row), is_old && row.deleted()});
    if (due.size() == k_deletions_at_once) break;
  }
  return due;
}

}  // namespace

std::uint64_t bucket_interval_ms(const cluster_settings& settings) {
  return std::clamp<std::uint64_t>(trash_grace_ms(settings) / k_intervals_to_wait, 1,
                                   k_interval_ms_max);
}

void trash_collector::watch_trash(const stream_state& state) {
  if (node_.standbys.empty()) return sightings_.clear();
  const auto& trash = state.history().trash();
  std::erase_if(sightings_, [&trash](const auto& seen) {
    const auto row = trash.find(seen.first);
    return row == trash.end() || !may_matter_to_standby(row->second);
  });
  const sighting now{state.applied().entry.index, node_.now_ns()};
  for (const auto& [job, row] : trash) {
    if (may_matter_to_standby(row) && sightings_.try_emplace(job, now).second)
      newest_ = now.applied;
  }
}

std::vector<std::string> trash_collector::who_lacks(const sighting& seen,
                                                    const round_progress& members) const {
  std::vector<std::string> names;
  for (const auto& [node, name] : node_.standbys) {
    const auto known = members.applied_by.find(node);
    if (known == members.applied_by.end() || known->second < seen.applied) names.push_back(name);
  }
  return names;
}

std::vector<due_object> trash_collector::find_due(const cluster_settings& settings) {
  const round_progress members = node_.streams->rounds.progress();
  std::set<std::string> late;
  const auto waits_for_standby = [&](std::uint64_t job) {
    const auto seen = sightings_.find(job);
    if (seen == sightings_.end() || planted(101)) return false;
    const std::vector<std::string> names = who_lacks(seen->second, members);
    if (node_.now_ns() - seen->second.at_ns >= k_standby_patience_ns)
      late.insert(names.begin(), names.end());
    return !names.empty();
  };
  const unix_ms wall_ms = std::max<unix_ms>(node_.env.now_ms(), 0);
  std::vector<due_object> due = node_.with_state([&](const stream_state& state) {
    watch_trash(state);
    const auto is_source = [this](const v1::TrashRow& row) {
      return !row.deleted() && row.rewritten_by() != 0 && !rewrites_.has_lasted(row.rewritten_by());
    };
    std::set<unix_ms> rewrites_ms{wall_ms};  // also one that may begin now
    for (const auto& [job, row] : state.history().trash()) {
      if (is_source(row)) rewrites_ms.insert(row.since_ms());
    }
    const std::uint64_t wait_ms = catalog_wait_ms(node_.config.settle_ms, settings);
    return find_due_trash(state, tenure_.found(), settings, wall_ms, [&](std::uint64_t job) {
      const v1::TrashRow& row = state.history().trash().at(job);
      return waits_for_standby(job) || is_source(row) ||
             precedes_rewrite(row, rewrites_ms, wait_ms);
    });
  });
  node_.streams->rounds.await_standbys(newest_);
  if (late.empty()) return due;
  standby_trouble_ = fmt::format(
      "cannot delete old packs, so the bucket grows: a standby has not answered that it no longer "
      "needs them. If {} has replaced this cluster, stop this cluster. Otherwise "
      "start the standby, check its link and its disk, or remove it",
      fmt::join(late, " or "));
  return due;
}

maybe_command trash_collector::collect(const cluster_settings& settings) {
  standby_trouble_.clear();
  if (!deleting_.is_due(node_.now_ns()) || !tenure_.may_delete()) return std::nullopt;
  const std::uint64_t catalog_job = node_.history(&history_table::head).catalog().job();
  const std::vector<due_object> due = find_due(settings);
  if (due.empty()) deleting_ = {};
  const std::vector<pack_row> missing = tenure_.found().missing;
  if (due.empty() || !tenure_.look(bucket_tenure::scope::catalogs) || !tenure_.may_delete() ||
      tenure_.found().missing != missing)
    return std::nullopt;
  v1::HistoryCommand c;
  status removed;
  for (const due_object& one : due) {
    removed = node_.bucket.objects().remove(one.name);
    if (!removed) break;
    one.for_good ? c.mutable_deleted()->add_twice(one.job) : c.mutable_deleted()->add_once(one.job);
    if (node_.now_ns() >= tenure_.due_ns()) break;  // a copy may wait for its answer
  }
  deleting_.settle(node_.now_ns(), "delete an old pack", removed);
  if (!c.has_deleted()) return std::nullopt;
  if (tenure_.has_waited()) c.mutable_deleted()->set_settled_job(catalog_job);
  if (!tenure_.found().returned.empty()) {
    tenure_.look_again();
    // A store may list an object for a while after its deletion.
    deleting_.at_ns = node_.now_ns() + backoff::k_pause_ns_min;
  }
  return c;
}

}  // namespace cairn::actors
