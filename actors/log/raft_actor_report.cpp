// The RaftActor's status reports for operators and the ClusterActor.

#include "actors/log/raft_actor.hpp"
#include "actors/recorder/describe.hpp"
#include "actors/replica/promotion.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/plural.hpp"
#include "storage/base/text.hpp"

#include <fmt/ranges.h>

namespace cairn::actors {
void raft_state::tell_slow_disk(const slow_disk& slow) {
  constexpr double k_ns_per_ms = 1e6;
  events_.warning(event_kind::disk)
      .field("state", "slow")
      .field("own_us", slow.own_ns / 1000)
      .field("others_us", slow.others_ns / 1000)
      .say(
          "this node is transferring its leadership, because its disk is slow: writes took "
          "{:.1f} ms, while the other nodes committed them in {:.1f} ms. Point its clients to "
          "another node. Check the disk's load and health (iostat, dmesg, smartctl).",
          static_cast<double>(slow.own_ns) / k_ns_per_ms,
          static_cast<double>(slow.others_ns) / k_ns_per_ms);
}

void raft_state::tell_slow_link(const slow_link& slow) {
  constexpr double k_us_per_ms = 1e3;
  events_.warning(event_kind::link)
      .field("state", "slow")
      .field("node", peers_.name_of(slow.nearer))
      .field("own_us", slow.own_us)
      .field("others_us", slow.nearer_us)
      .say(
          "this node's links are slow, so it is transferring its leadership to {}: a round trip to "
          "a majority takes {:.1f} ms from here, and {:.1f} ms from there. Point this node's "
          "clients to another node, and check this node's network.",
          peers_.name_of(slow.nearer), static_cast<double>(slow.own_us) / k_us_per_ms,
          static_cast<double>(slow.nearer_us) / k_us_per_ms);
}

void raft_state::tell_clocks() {
  // Only the leader reports clocks as wrong or corrected.
  if (replica_.leads()) chronicle_.clocks(wrong_clocks_, replica_.wrong_clocks());
  wrong_clocks_ = replica_.wrong_clocks();
}

// Why an append would be refused now; empty if it would be accepted.
std::string raft_state::why_refused() const {
  if (config_.admission->closing()) return config_.admission->closed_reason();
  if (auto why = replica_.why_refused(); !why.empty()) return why;
  if (!config_.admission->full())
    return fmt::format(
        "{}", fmt::join(config_.admission->unready_reasons(config_.env->monotonic_ns()), "; "));
  return fmt::format("the queue is full: {} appends with {} of {} bytes are waiting",
                     config_.admission->queued_appends(), config_.admission->queued_bytes(),
                     config_.admission->queued_bytes_max());
}

raft_report raft_state::report() const {
  const raft::core_status status = replica_.core().status();
  const raft::log_view& log = replica_.core().log();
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
    report.peers.push_back({peer, node, peer.match < log.start().index ? record_offset{} : offset,
                            replica_.lag_ms(node, peer.match)});
  }
  const auto shown = std::make_shared<v1::RaftState>();
  chronicle_.fill(report, status.vote, *shown);
  show(report, *shown);
  report.shown = shown;
  return report;
}

void raft_state::show(const raft_report& report, v1::RaftState& out) const {
  const raft::core_config& core = config_.replica.core;
  const admission_control& admission = *config_.admission;
  const bool learns = !members_->is_voter(report.self) && report.lead.as == raft::role::follower;
  out.set_number(report.self.value());
  out.set_role(std::string(learns ? "learner" : name_of(report.lead.as)));
  out.set_voter(raft::holds(members_->voters, report.self));
  const raft::node_set standbys = standbys_of(*members_);
  out.set_standby(raft::holds(standbys, report.self));
  out.set_joint(members_->joint());
  out.set_term(report.lead.term.value());
  out.set_first_index(replica_.core().log().start().index.next().value());
  out.set_commit_index(report.commit.value());
  out.set_applied_index(replica_.visible_index().value());
  out.set_last_index(report.last.value());
  out.set_durable_index(report.durable.value());
  out.set_next_offset(report.next_offset.value());
  out.set_applied_offset(replica_.range().next.value());
  out.set_election_timeout_ms(core.election_ticks * config_.replica.tick_ns / 1'000'000);
  out.set_heartbeat_ms(core.heartbeat_ticks * config_.replica.tick_ns / 1'000'000);
  // Storage may know of a failed or stuck write before Raft does.
  out.set_fenced(report.fenced || admission.fenced());
  out.set_fence_reason(replica_.fence_reason());
  if (admission.fenced() && out.fence_reason().empty())
    out.set_fence_reason(admission.closed_reason());
  if (replica_.disk_full()) out.set_disk_full_reason(replica_.no_room());
  out.set_disk_full(!out.disk_full_reason().empty());
  out.set_refuses(why_refused());
  out.set_waiting_appends(replica_.waiting_count());
  out.set_open_appends(replica_.open_count());
  out.set_queued_bytes(admission.queued_bytes());
  out.set_queued_bytes_max(admission.queued_bytes_max());
  const std::uint64_t now_ns = config_.env->monotonic_ns();
  if (const recent_syncs::sums syncs = syncs_.total(now_ns); syncs.count > 0) {
    out.set_recent_syncs(syncs.count);
    out.set_recent_sync_us(syncs_.mean_ns(now_ns) / 1000);
    out.set_recent_sync_bytes(syncs.bytes / syncs.count);
  }
  for (const clock_difference& clock : wrong_clocks_) {
    auto& one = *out.add_wrong_clocks();
    one.set_node(clean_text(peers_.name_of(clock.node)));
    one.set_ahead_ms(clock.ms);
  }
  for (v1::RaftPeer& one : *out.mutable_peers()) {
    one.set_standby(raft::holds(standbys, raft::node_id(one.number())));
    if (config_.hub != nullptr) one.set_stuck_ms(config_.hub->flow(one.node()).stuck_ms);
    if (const auto known = round_trips_us_.find(raft::node_id(one.number()));
        known != round_trips_us_.end())
      one.set_round_trip_us(known->second);
    const auto peer =
        std::ranges::find(report.peers, raft::node_id(one.number()), &raft_peer_report::node);
    if (peer == report.peers.end()) continue;  // this node is not the leader
    constexpr std::array k_states{"probe", "replicate", "snapshot"};
    one.set_state(k_states.at(static_cast<std::size_t>(peer->state)));
    one.set_match_index(peer->match.value());
    one.set_next_index(peer->next.value());
    one.set_match_offset(peer->match_offset.value());
    one.set_in_flight_bytes(peer->window_bytes);
    one.set_in_flight_messages(peer->window_messages);
    one.set_active(peer->active);
    one.set_lag_ms(peer->lag_ms);
    const auto lags = lags_ms_.find(peer->node);
    one.set_lag_grows(lags != lags_ms_.end() && lags->second.back() > lags->second.front());
  }
}

std::string raft_state::state_line() const {
  const raft::core& core = replica_.core();
  const log_range range = replica_.range();
  return fmt::format(
      "{}{} in term {}, leader {}, entries ({}, {}] committed to {}, positions [{}, {}), {}, "
      "{} waiting, {} in flight, {}",
      core.fenced() ? "fenced " : "", name_of(core.as()), core.term().value(),
      core.leader() == raft::k_nobody ? "unknown" : peers_.name_of(core.leader()),
      core.log().start().index.value(), core.log().last_index().value(),
      core.commit_index().value(), range.lowest.value(), range.next.value(),
      plural(core.members().voters.size(), "voter"), plural(replica_.waiting_count(), "append"),
      replica_.open_count(), plural(groups_, "write"));
}

}  // namespace cairn::actors
