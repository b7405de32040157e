// The RaftActor's status reports for operators and the ClusterActor.

#include "actors/log/raft_actor.hpp"
#include "actors/recorder/describe.hpp"
#include "storage/base/log_line.hpp"

#include <fmt/format.h>

namespace cairn::actors {
void raft_state::tell_clocks() {
  std::vector<wrong_clock> now;
  for (const clock_difference& one : replica_.wrong_clocks())
    now.push_back({peers_.name_of(one.node), one.ms});
  // Only the leader reports clocks as wrong or corrected.
  if (replica_.leads()) chronicle_.clocks(wrong_clocks_, now);
  wrong_clocks_ = std::move(now);
}

// Why an append would be refused now; empty if it would be accepted.
std::string raft_state::why_refused() const {
  if (config_.admission->closing()) return config_.admission->closed_reason();
  if (auto why = replica_.why_refused(); !why.empty()) return why;
  if (!config_.admission->full()) return {};
  return fmt::format("the queue is full: {} appends with {} of {} bytes are waiting",
                     config_.admission->queued_appends(), config_.admission->queued_bytes(),
                     config_.admission->queued_bytes_max());
}

raft_report raft_state::report() const {
  const raft::core_status status = replica_.core().status();
  const raft::log_view& log = replica_.core().log();
  const std::uint64_t tick_ns = config_.replica.tick_ns;
  raft_report report;
  report.self = status.self;
  report.lead = {status.as, status.term, status.leader};
  report.commit = status.commit;
  report.last = status.last.index;
  report.durable = status.durable;
  report.next_offset = status.next_offset;
  report.members = members_;
  report.members_index = status.config_index;
  report.fenced = status.fenced;
  for (const auto& [node, peer] : status.peers) {
    // For a peer that is far behind, only a bound of its offset is known.
    const auto offset = log.offset_after(peer.match).value_or(log.start_offset());
    report.peers.push_back({peer, node, peer.match < log.start().index ? record_offset{} : offset});
  }
  report.first = status.start.index.next();
  report.applied = replica_.visible_index();
  report.applied_offset = replica_.range().next;
  report.election_timeout_ms = config_.replica.core.election_ticks * tick_ns / 1'000'000;
  report.heartbeat_ms = config_.replica.core.heartbeat_ticks * tick_ns / 1'000'000;
  report.fence_reason = replica_.fence_reason();
  if (replica_.disk_full()) report.disk_full_reason = replica_.no_room();
  report.refuses = why_refused();
  report.waiting_appends = replica_.waiting_count();
  report.open_appends = replica_.open_count();
  report.queued_bytes = config_.admission->queued_bytes();
  report.queued_bytes_max = config_.admission->queued_bytes_max();
  report.wrong_clocks = wrong_clocks_;
  chronicle_.fill(report, status.vote);
  if (config_.hub == nullptr) return report;
  for (raft_member_report& other : report.others)
    other.stuck_ms = config_.hub->flow(other.name).stuck_ms;
  return report;
}

std::string raft_state::state_line() const {
  const raft::core& core = replica_.core();
  const log_range range = replica_.range();
  return fmt::format(
      "{}{} in term {}, leader {}, entries ({}, {}] committed to {}, positions [{}, {}), {} "
      "voters, "
      "{} appends waiting, {} in flight, {} writes",
      core.fenced() ? "fenced " : "", name_of(core.as()), core.term().value(),
      core.leader() == raft::k_nobody ? "unknown" : peers_.name_of(core.leader()),
      core.log().start().index.value(), core.log().last_index().value(),
      core.commit_index().value(), range.lowest.value(), range.next.value(),
      core.members().voters.size(), replica_.waiting_count(), replica_.open_count(), groups_);
}

}  // namespace cairn::actors
