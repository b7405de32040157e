#include "actors/streams/upkeep/round_ledger.hpp"

#include "actors/streams/upkeep/budget.hpp"

namespace cairn::actors {
namespace {

/// A member reports between its steps, and one may take seconds.
constexpr std::uint64_t k_round_silence_ns = 4 * k_look_again_ns;
constexpr std::uint64_t k_round_overdue_ms = 3'600'000;
constexpr std::uint64_t k_pressing_round_overdue_ms = 10'000;

}  // namespace

void round_ledger::set_members(raft::node_id self, std::span<const raft::node_id> members,
                               std::span<const raft::node_id> standbys) {
  standbys_.assign(standbys.begin(), standbys.end());
  self_ = self;
  auto before = std::exchange(members_, {});
  for (const raft::node_id node : members)
    members_[node] = std::move(before[node]);
}

bool round_ledger::is_standby(raft::node_id node) const {
  return std::ranges::find(standbys_, node) != standbys_.end();
}

void round_ledger::hear(raft::node_id from, wire::round_report report, std::uint64_t now_ns) {
  const auto found = members_.find(from);
  if (found == members_.end()) return;
  if (report.begun == 0) report.begun = found->second.report.begun;
  found->second.report = std::move(report);
  found->second.at_ns = now_ns;
}

// An answer says nothing about packs, so it finishes no round.
void round_ledger::hear_answer(raft::node_id from, std::uint64_t files_round, log_index applied) {
  const auto found = members_.find(from);
  if (found == members_.end()) return;
  found->second.applied = applied;
  wire::round_report& known = found->second.report;
  known.passed = std::max(known.passed, std::min(files_round, status_.finished));
  known.begun = std::max(known.begun, files_round);
}

round_ledger::messages round_ledger::talk(const own_facts& own, std::uint64_t now_ns) {
  const bool repeats = std::min(own.finished, own.report.passed) < own.round ||
                       own.report.needs_room || own.report.ends_through != log_index{} ||
                       own.report.space.bytes != 0 || own.report.state_bytes_max != 0;
  const bool tells = members_[self_].report != own.report || (repeats && now_ns >= tell_at_ns_);
  if (tells) tell_at_ns_ = now_ns + k_look_again_ns;
  hear(self_, own.report, now_ns);
  messages out;
  for (auto& [node, last] : members_) {
    if (node == self_) continue;
    if (tells) out.emplace_back(node, wire::copy_request{.compaction = own.report});
    const bool is_known = last.report.passed >= own.finished && last.report.begun >= own.round &&
                          (last.applied >= own.awaited || !is_standby(node));
    if (is_known || now_ns < last.ask_at_ns) continue;
    last.ask_at_ns = now_ns + k_look_again_ns / 5;
    out.emplace_back(node, question());
  }
  return out;
}

// It must then copy all its files again, so one that works gets more time. Room matters because
// tombstones, and the retention of a stream with many keys, wait for the end of a round too.
bool round_ledger::goes_on_without(const heard& standby, const own_facts& own, bool needs_room,
                                   std::uint64_t now_ns) const {
  constexpr std::uint64_t k_restart_ms = 60'000;
  if (now_ns - waits_since_ns_ <= k_round_silence_ns) return false;
  const bool is_silent = now_ns - standby.at_ns > k_round_silence_ns;
  if (standby.report.works && !is_silent ? own.is_critical : own.is_pressing) return true;
  if (own.tombstones_block && is_silent) return true;
  return (needs_room || own.tombstones_pile_up) &&
         status_.delay_ms > (is_silent ? k_restart_ms : k_round_overdue_ms);
}

round_ledger::messages round_ledger::update(const own_facts& own, std::uint64_t now_ns) {
  CAIRN_CHECK(own.finished <= own.round, "round {} has finished before it began", own.finished);
  if (status_.finished == status_.round || status_.finished != own.finished)
    waits_since_ns_ = now_ns;
  status_ = {own.round, own.finished, (now_ns - waits_since_ns_) / 1'000'000};
  const bool needs_room = progress_.needs_room;
  progress_ = {0, own.finished};
  rests_ = own.finished == own.round || !members_.contains(self_);
  if (!members_.contains(self_)) return {};

  messages out = talk(own, now_ns);
  progress_ = {
      .passed = own.round, .settled = own.round, .begun = own.round, .has_passed = own.has_passed};
  for (const auto& [node, last] : members_) {
    const bool stands_by = node != self_ && is_standby(node);
    progress_.standby_is_behind |= stands_by && last.report.begun < own.round;
    if (stands_by) progress_.applied_by[node] = last.applied;
    if (stands_by && goes_on_without(last, own, needs_room, now_ns)) continue;
    if (!stands_by && now_ns - last.at_ns <= k_round_silence_ns) {
      progress_.needs_room |= last.report.needs_room;
      progress_.ends_through = std::max(progress_.ends_through, last.report.ends_through);
      if (last.report.space.asked_at > progress_.space.asked_at)
        progress_.space = last.report.space;
    }
    if (!stands_by) progress_.passed_by[node] = last.report.passed;
    progress_.passed = std::min(progress_.passed, last.report.passed);
    if (std::max(last.report.passed, own.finished) >= own.round) continue;
    progress_.begun = std::min(progress_.begun, last.report.begun);
    const bool is_silent = now_ns - std::max(last.at_ns, waits_since_ns_) > k_round_silence_ns;
    if (last.report.works && !is_silent && !stands_by) progress_.settled = own.finished;
    if (last.report.passed > own.finished) continue;  // it holds up only a later round
    rests_ |= is_silent;
    const std::string& said = last.report.activity;
    status_.waits.push_back({node, is_silent      ? k_member_is_silent
                                   : said.empty() ? "has not begun the round"
                                                  : said});
  }
  CAIRN_CHECK(progress_.passed <= own.report.passed, "a round would finish without this node");
  progress_.misses_member =
      progress_.begun < own.round && now_ns - waits_since_ns_ > k_round_silence_ns;
  progress_.state_bytes_max = lowest_budget(own, now_ns);
  name_obstacle(own, now_ns);
  status_.is_overdue =
      status_.delay_ms > (own.is_pressing ? k_pressing_round_overdue_ms : k_round_overdue_ms);
  return out;
}

// A member counts through a restart. One that is too small for the present state does not count:
// refusing writes would not save it.
std::uint64_t round_ledger::lowest_budget(const own_facts& own, std::uint64_t now_ns) const {
  constexpr std::uint64_t k_restart_ns = 60'000'000'000;
  std::uint64_t lowest = 0;
  for (const auto& [node, last] : members_) {
    const std::uint64_t bytes = last.report.state_bytes_max;
    if (node == self_ || is_standby(node) || bytes == 0 || now_ns - last.at_ns > k_restart_ns ||
        own.state_bytes / 3 * 2 > bytes)
      continue;
    if (lowest == 0 || bytes < lowest) lowest = bytes;
  }
  return lowest;
}

// Members that merely work on the next round are not the cause.
void round_ledger::name_obstacle(const own_facts& own, std::uint64_t now_ns) {
  if (own.obstacle.empty()) return obstacle_since_ns_.reset();
  if (!obstacle_since_ns_) obstacle_since_ns_ = now_ns;
  if (now_ns - waits_since_ns_ <= k_round_silence_ns) status_.waits.clear();
  if (status_.waits.empty()) {
    status_.waits.push_back(
        {self_,
         own.obstacle +
             (progress_.standby_is_behind ? ". It also waits for a standby that is behind" : "")});
    status_.delay_ms = (now_ns - *obstacle_since_ns_) / 1'000'000;
  }
}

}  // namespace cairn::actors
