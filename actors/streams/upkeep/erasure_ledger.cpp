#include "actors/streams/upkeep/erasure_ledger.hpp"

#include "storage/base/planted_bug.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_ledger_ns_per_ms = 1'000'000;
constexpr std::uint64_t k_report_pause_ms_max = 5000;
/// A member is silent after this many pauses without a report.
constexpr std::uint64_t k_silent_pauses = 4;
constexpr std::uint64_t k_marks_per_deadline = 16;
constexpr std::size_t k_marks_max = 64;

}  // namespace

void erasure_ledger::set_members(raft::node_id self, std::vector<raft::node_id> members) {
  CAIRN_CHECK(std::ranges::is_sorted(members), "the members are not sorted");
  self_ = self;
  members_ = std::move(members);
  std::erase_if(
      heard_, [this](const auto& one) { return !std::ranges::binary_search(members_, one.first); });
}

void erasure_ledger::resume(record_offset erased_to, log_index lags_at, std::uint64_t delay_ms,
                            std::uint64_t now_ns) {
  CAIRN_CHECK(marks_.empty(), "the ledger is already in use");
  raise(erased_to);
  if (lags_at != log_index{}) marks_.push_back({lags_at, now_ns, delay_ms});
}

void erasure_ledger::raise(record_offset erased_to) {
  status_.erased_to = std::max(status_.erased_to, erased_to);
}

void erasure_ledger::hear(raft::node_id from, wire::erasure_report report, std::uint64_t now_ns) {
  if (from == self_ || !std::ranges::binary_search(members_, from)) return;
  raise(report.all_erased_to);
  // A node without a deadline only answers, so an ordinary cluster sends no reports at all.
  if (status_.within_ms == 0 && report.has_deadline &&
      std::ranges::find(to_answer_, from) == to_answer_.end())
    to_answer_.push_back(from);
  heard_[from] = {std::move(report), now_ns};
}

std::uint64_t erasure_ledger::report_pause_ns() const {
  return std::min(status_.within_ms / 4, k_report_pause_ms_max) * k_ledger_ns_per_ms;
}

std::pair<erased_point, std::string> erasure_ledger::judge(raft::node_id peer, bool may_tell,
                                                           std::uint64_t now_ns) const {
  const auto found = heard_.find(peer);
  if (found == heard_.end())
    return {{}, may_tell ? "does not answer" : "cannot report below cluster version 6"};
  const auto& [report, at_ns] = found->second;
  // It may have given dead records to a new member that this node does not know yet.
  const bool knows_others = std::ranges::any_of(report.members, [this](raft::node_id node) {
    return !std::ranges::binary_search(members_, node);
  });
  const erased_point erased =
      knows_others ? erased_point{} : erased_point{report.erased_index, report.erased_to};
  if (now_ns - at_ns > k_silent_pauses * report_pause_ns()) return {erased, "does not answer"};
  if (!report.has_deadline) return {erased, k_erasure_is_off};
  return {erased, knows_others ? "has another list of members" : report.activity};
}

void erasure_ledger::measure_delay(log_index erased, log_index applied, std::uint64_t now_ns) {
  while (!marks_.empty() && marks_.front().index <= erased)
    marks_.pop_front();
  const std::uint64_t pause_ns = status_.within_ms / k_marks_per_deadline * k_ledger_ns_per_ms;
  const bool is_due =
      marks_.empty() || (marks_.size() < k_marks_max && applied > marks_.back().index &&
                         now_ns - marks_.back().at_ns >= pause_ns);
  if (is_due && applied > erased) marks_.push_back({applied, now_ns});
  CAIRN_CHECK(marks_.empty() || marks_.front().index > erased, "erasure has passed a mark");
  const mark oldest = marks_.empty() ? mark{{}, now_ns} : marks_.front();
  status_.lags_at = oldest.index;
  status_.delay_ms = oldest.earlier_ms + (now_ns - oldest.at_ns) / k_ledger_ns_per_ms;
}

std::pair<wire::erasure_report, std::vector<raft::node_id>> erasure_ledger::update(
    const own_facts& own, std::uint64_t now_ns) {
  std::vector<raft::node_id> receivers = std::exchange(to_answer_, {});
  const bool has_deadline = status_.within_ms != 0;
  if (has_deadline) {
    status_.waits.clear();
    erased_point lowest = std::ranges::binary_search(members_, self_) ? own.erased : erased_point{};
    for (const raft::node_id node : members_) {
      auto [erased, reason] =
          node == self_ ? std::pair(own.erased, own.activity) : judge(node, own.may_tell, now_ns);
      if (erased.index < lowest.index && !planted(78)) lowest = erased;
      if (erased.index < own.applied) status_.waits.push_back({node, std::move(reason)});
    }
    raise(lowest.position);
    measure_delay(lowest.index, own.applied, now_ns);
  } else {
    marks_.clear();
    status_ = {0, status_.erased_to, {}, 0, {}};
  }
  wire::erasure_report report{own.erased.position, status_.erased_to, members_,
                              own.activity,        has_deadline,      own.erased.index};
  if (has_deadline && own.may_tell && (told_ != report || now_ns >= tell_at_ns_)) {
    told_ = report;
    tell_at_ns_ = now_ns + report_pause_ns();
    receivers = members_;
    std::erase(receivers, self_);
  }
  return {std::move(report), std::move(receivers)};
}

}  // namespace cairn::actors
