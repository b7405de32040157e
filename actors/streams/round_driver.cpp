#include "actors/streams/round_driver.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::actors {

bool has_packs(const stream_state& state) {
  const v1::HistoryRow& head = state.history().head();
  return state.history().object_after(0) || (head.open_token() != 0 && !head.open_is_catalog());
}

std::uint64_t round_of_packs(const stream_state& state) {
  if (!has_packs(state)) return state.compaction().round();
  return std::max(state.history().head().round(), state.compaction().finished_round());
}

void round_driver::set_progress(const round_progress& now) {
  const std::lock_guard lock(mutex_);
  progress_ = now;
}

round_progress round_driver::progress() const {
  const std::lock_guard lock(mutex_);
  return progress_;
}

void round_driver::await_standbys(log_index entry) {
  const std::lock_guard lock(mutex_);
  awaited_entry_ = entry;
}

log_index round_driver::awaited_entry() const {
  const std::lock_guard lock(mutex_);
  return awaited_entry_;
}

bool round_driver::wants_bypass(bool is_silent) const {
  const std::lock_guard lock(mutex_);
  return waits_for_packs_ && (packs_stalled_ || is_silent) && progress_.has_passed &&
         !progress_.misses_member;
}

void round_driver::set_bypass(std::string body) {
  const std::lock_guard lock(mutex_);
  bypass_ = std::move(body);
  waits_for_packs_ = false;
}

void round_driver::set_packs_stalled(bool stalled) {
  const std::lock_guard lock(mutex_);
  packs_stalled_ = stalled;
}

void round_driver::set_measure(std::string body) {
  const std::lock_guard lock(mutex_);
  measure_ = std::move(body);
}

bool round_driver::takes_all_at(std::uint64_t now_ns, std::uint64_t erase_within_ms) const {
  constexpr std::uint64_t k_pause_ms_min = 3000;
  constexpr std::uint64_t k_pause_ms_max = 30'000;
  const std::uint64_t since_ms =
      took_all_ns_ == 0 ? UINT64_MAX : (now_ns - took_all_ns_) / 1'000'000;
  // A quarter, because the round of erasure that follows begins up to a third later.
  if (erase_within_ms != 0 && since_ms >= erase_within_ms / 4) return true;
  // A disk may stay nearly full for good, so long rounds are further apart.
  const std::uint64_t worked_ms = (std::max(worked_ns_, took_all_ns_) - took_all_ns_) / 1'000'000;
  return progress_.needs_room &&
         since_ms >= std::clamp(4 * worked_ms, k_pause_ms_min, k_pause_ms_max);
}

std::vector<std::string> round_driver::take_commands(const stream_state& state,
                                                     const expiry_time& now, std::uint64_t now_ns,
                                                     std::uint64_t erase_within_ms) {
  constexpr std::uint64_t k_again_ns = 1'000'000'000;
  const std::lock_guard lock(mutex_);
  const compaction_table& rounds = state.compaction();
  const std::pair at(rounds.round(), rounds.finished_round());
  if (state.rules() < proto::k_cluster_version_gaps || (at == sent_at_ && now_ns < again_ns_))
    return {};
  std::vector<std::string> bodies;
  const std::uint64_t in_packs = round_of_packs(state);
  if (const auto passed = std::min(progress_.passed, in_packs); passed > rounds.finished_round()) {
    bodies.push_back(compaction_table::finish_command(passed));
    finishing_ = std::max(finishing_, passed);
  }
  const bool may_bypass = state.rules() >= proto::k_cluster_version_whole_copies;
  waits_for_packs_ = may_bypass && in_packs < rounds.round() && bypass_.empty();
  if (!bypass_.empty()) bodies.push_back(std::exchange(bypass_, {}));
  const bool waits_in_vain =
      progress_.misses_member || (packs_stalled_ && !(may_bypass && progress_.has_passed));
  if (progress_.settled >= rounds.round() && (in_packs >= rounds.round() || waits_in_vain)) {
    const bool takes_all = takes_all_at(now_ns, erase_within_ms);
    auto begin = rounds.begin_command(now, takes_all);
    if (takes_all && (begin || !rounds.has_work(now, true))) took_all_ns_ = now_ns;
    if (begin) bodies.push_back(*std::move(begin));
  } else {
    worked_ns_ = now_ns;
  }
  if (!bodies.empty()) {
    sent_at_ = at;
    again_ns_ = now_ns + k_again_ns;
  }
  if (!measure_.empty()) bodies.insert(bodies.begin(), std::exchange(measure_, {}));
  return bodies;
}

bool round_driver::is_whole(const stream_state& state, raft::node_id member) const {
  const std::lock_guard lock(mutex_);
  const auto found = progress_.passed_by.find(member);
  return found != progress_.passed_by.end() &&
         found->second >= std::max(finishing_, state.compaction().finished_round());
}

}  // namespace cairn::actors
