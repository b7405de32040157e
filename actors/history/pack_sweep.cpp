#include "actors/history/pack_sweep.hpp"

#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/upkeep/budget.hpp"

namespace cairn::actors {
namespace {

/// Without a deadline, sweeps are this many times the age for uploads apart: a week by default.
constexpr std::uint64_t k_ages_per_sweep = 7;
constexpr std::uint64_t k_sweep_pause_ms_min = 10'000;

std::uint64_t plain_bytes(const v1::PackRow& pack) {
  return pack.run_bytes() + k_pack_row_bytes * pack.run_count();
}

// Only if the older one is not much larger, so that no record is uploaded often.
bool are_worth_merging(const v1::PackRow& older, const v1::PackRow& newer,
                       const pack_limits& limits) {
  return plain_bytes(newer) < limits.bytes / 4 && plain_bytes(older) <= 2 * plain_bytes(newer) &&
         (limits.span_ms == 0 || newer.spared() ||
          newer.last_ms() <= older.first_ms() + limits.span_ms);
}

/// An erasure_schedule begins a round every third of its deadline.
std::uint64_t deadline_ms(const cluster_settings& settings) {
  if (settings.erase_within_ms != 0) return settings.erase_within_ms;
  const std::uint64_t age_ms =
      std::min(settings.history_after_ms, UINT64_MAX / 3 / k_ages_per_sweep);
  return 3 * std::max(k_ages_per_sweep * age_ms, k_sweep_pause_ms_min);
}

}  // namespace

std::optional<pack_span> choose_packs(std::span<const pack_row> packs, record_offset kept_below,
                                      record_offset expired_below, const pack_limits& limits,
                                      const std::function<bool(const v1::PackRow&)>& may_rewrite) {
  std::optional<pack_span> expired;
  const v1::PackRow* older = nullptr;
  for (const pack_row& pack : packs) {
    if (pack->file_bytes() == 0) continue;
    if (pack->end() <= kept_below.value()) {
      expired = {0, pack->end()};
      continue;
    }
    if (expired) break;
    if (!may_rewrite(*pack)) {
      older = nullptr;
      continue;
    }
    if (pack->end() <= expired_below.value() && !pack->spared()) return span_of(*pack);
    if (older != nullptr && are_worth_merging(*older, *pack, limits))
      return pack_span{older->begin(), pack->end()};
    older = pack.get();
  }
  return expired;
}

pack_sweep::pack_sweep(const history_context& node, const cluster_settings& settings)
    : node_(node), erases_(settings.erase_within_ms != 0), schedule_(deadline_ms(settings)) {}

bool pack_sweep::is_settled(const v1::PackRow& pack) const {
  const auto found = settled_.find(pack.begin());
  return pack.file_bytes() == 0 || (found != settled_.end() && found->second.job == pack.job());
}

void pack_sweep::follow_deaths() {
  const std::vector<death> all = node_.streams->deaths_since(followed_);
  if (all.empty()) return;
  std::erase_if(settled_, [&](const auto& known) {
    const settled_pack& pack = known.second;
    return std::ranges::any_of(all, [&](const death& lost) {
      return known.first < lost.end && lost.from < pack.end && pack.streams.meets(lost.streams);
    });
  });
}

// The report takes an entry, after which the next sweep is due. Erasure needs that, because it
// must follow the end of the log. Otherwise an idle cluster stays idle.
bool pack_sweep::begin_if_due(unix_ms wall_ms, std::uint64_t now_ns) {
  if (now_ns < rest_until_ns_) return false;
  node_.with_state([&](const stream_state& state) {
    const history_table& history = state.history();
    const applied_point& at = state.applied();
    if (history.head().last_job() == 0 ||
        !schedule_.is_due({{}, {}, history.head().swept_ms()}, at, wall_ms, now_ns))
      return;
    std::erase_if(settled_, [now = liveness(state).clocks()](const auto& known) {
      return known.second.due.is_reached(now);
    });
    const auto settled = [&](const auto& row) { return is_settled(*row.second); };
    if (!erases_ && trouble_.empty() && std::ranges::all_of(history.packs(), settled)) {
      rest_until_ns_ = now_ns + k_sweep_pause_ms_min * 1'000'000;
      return;
    }
    round_ = round{{at.entry.index, at.next_position, std::max<unix_ms>(wall_ms, 0)},
                   history.head().last_job(),
                   erases_ ? state.compaction().round() : 0};
    round_->awaits_removals = erases_;
    schedule_.begin(now_ns);
  });
  return round_.has_value();
}

search_step pack_sweep::advance(unix_ms wall_ms, std::uint64_t now_ns, bool rounds_are_stuck) {
  follow_deaths();
  if (!round_ && !begin_if_due(wall_ms, now_ns)) return {};
  CAIRN_CHECK(round_.has_value(), "no sweep is running");
  if (round_->compaction != 0) {
    const auto [passed, has_held] = node_.with_state([](const stream_state& state) {
      // Even without packs, because a leader with a crowded disk may upload the first one from
      // files that have passed only these rounds.
      return std::pair(
          std::max(state.history().head().round(), state.compaction().finished_round()),
          !state.compaction().held().empty());
    });
    if (passed < round_->compaction && !rounds_are_stuck) return {};
    // It still erases what it can, but replaced records may be left.
    round_->has_skipped |= passed < round_->compaction || has_held;
    round_->compaction = 0;
    round_->last_job = node_.history(&history_table::head).last_job();
  }
  if (round& now = *round_; now.awaits_removals) {
    node_.with_state([&](const stream_state& state) {
      if (!now.removals) now.removals = state.applied().entry.index;
      now.awaits_removals = state.kept().has_any_through(*now.removals);
      now.last_job = state.history().head().last_job();
    });
    if (now.awaits_removals) return {};
  }
  follow_deaths();  // up to the round's entry, and the end of its removals
  for (round& now = *round_;;) {
    const auto [pack, waits] = node_.with_state([&](const stream_state& state) {
      return std::tuple(state.history().object_after(now.next),
                        state.history().has_undeleted(now.last_job));
    });
    if (!pack)
      return erases_ && waits && !now.has_skipped ? search_step{} : finish(round(now), now_ns);
    if (pack->job() > now.last_job || is_settled(*pack)) {
      now.next = pack->end();
      continue;
    }
    const auto rewrites = needs_rewrite(*pack);
    if (rewrites && *rewrites) return {.job = span_of(*pack)};
    if (!rewrites) skip(pack->end(), rewrites.error());
    now.next = pack->end();
    return {.has_more = true};
  }
}

void pack_sweep::skip(std::uint64_t position, const error& why) {
  if (!round_) return;
  round_->next = std::max(round_->next, position);
  round_->has_skipped = true;
  trouble_ = "cannot remove dead records from the bucket: " + why.detail;
}

result<bool> pack_sweep::needs_rewrite(const v1::PackRow& pack) {
  live_scan scan = node_.scan_of(pack);
  if (const status scanned = scan.finish(); !scanned) return scanned.error();
  const std::uint64_t dead_bytes = scan.totals().dead_bytes();
  if (erases_ ? dead_bytes > 0 : worth_rewriting(dead_bytes, pack.run_bytes())) return true;
  settled_.erase(settled_.lower_bound(pack.begin()), settled_.lower_bound(pack.end()));
  if (const live_totals& live = scan.totals(); !live.can_expire)
    settled_[pack.begin()] = {pack.job(), pack.end(), live.streams, live.due};
  return false;
}

search_step pack_sweep::finish(const round& ended, std::uint64_t now_ns) {
  CAIRN_CHECK(ended.compaction == 0, "the packs have not passed round {}", ended.compaction);
  round_.reset();
  schedule_.end(now_ns);
  if (!erases_) rest_until_ns_ = now_ns + rest_after(pace::search, schedule_.age_ns(now_ns));
  if (ended.has_skipped) {  // it is still due, and each attempt costs requests
    rest_until_ns_ = std::max(rest_until_ns_, now_ns + schedule_.grace_ns());
    return {};
  }
  trouble_.clear();
  v1::HistoryCommand report;
  v1::HistoryCommand::Swept& swept = *report.mutable_swept();
  swept.set_last_job(ended.last_job);
  swept.set_begun_ms(ended.at.time_ms);
  if (erases_) {
    swept.set_erased_index(ended.at.index.value());
    swept.set_erased_position(ended.at.position.value());
  }
  return {.report = std::move(report)};
}

}  // namespace cairn::actors
