// Queries about the log, the cluster and the actors, and cluster changes.

#include "actors/inspect/inspect_question.hpp"
#include "actors/inspect/inspect_type_ids.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "apps/config/config_values.hpp"
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

#include <algorithm>

namespace cairn::apps {

namespace {

/// The replicas as this node knows them. Only the leader knows the progress of other nodes.
std::vector<net::replica_info> replicas_of(const actors::raft_report& group,
                                           const actors::cluster_report& cluster,
                                           const std::string& self, const log_jumps& jumps) {
  const bool leads = group.lead.as == raft::role::leader;
  std::vector<net::replica_info> replicas;
  const auto add = [&](const std::string& node, raft::node_id number, bool linked, bool standby) {
    auto& one = replicas.emplace_back();
    one.node = node;
    // A node that has just joined may be in `cluster` before it is in `group`.
    one.role = group.members->is_voter(number) ? "voter" : "learner";
    one.state = number == group.lead.leader ? "leader" : "follower";
    one.healthy = linked;
    one.standby = standby;
    if (number == group.self) {
      const bool campaigns =
          group.lead.as == raft::role::candidate || group.lead.as == raft::role::pre_candidate;
      if (campaigns) one.state = "candidate";
      one.match_offset = group.next_offset;
      if (leads) one.lag = one.lag_ms = 0;
      one.healthy = !group.fenced;
    }
    for (const auto& peer : group.peers) {
      if (peer.node != number) continue;
      one.healthy = linked && peer.active;
      one.lag_ms = peer.lag_ms;
      if (peer.match.value() == 0) continue;  // no response in this term yet
      one.match_offset = std::min(peer.match_offset, group.next_offset);
      one.lag = jumps.distance(*one.match_offset, group.next_offset);
    }
  };
  for (const auto& member : cluster.members)
    add(member.node_id, raft::node_id(member.number), member.linked, member.standby);
  if (cluster.members.empty()) add(self, group.self, true, false);
  return replicas;
}

net::erasure_description erasure_of(const actors::erasure_status& status,
                                    const actors::cluster_report& cluster, const std::string& self,
                                    record_offset end, std::uint64_t within_ms) {
  net::erasure_description erasure{
      .within_ms = within_ms, .erased_to = status.erased_to, .waits = {}};
  for (const actors::round_wait& wait : status.waits) {
    for (const auto& member : cluster.members) {
      if (member.number == wait.node.value())
        erasure.waits.emplace_back(member.node_id, wait.reason);
    }
  }
  // An empty list means that all is erased. But the status may be older than `end`.
  if (erasure.waits.empty() && erasure.erased_to < end) {
    erasure.waits.emplace_back(self,
                               within_ms == 0 ? actors::k_erasure_is_off : actors::k_erasure_rests);
  }
  return erasure;
}

net::compaction_description compaction_of(const actors::compaction_status& status) {
  net::compaction_description all{.round = status.round,
                                  .finished_round = status.finished,
                                  .delay_ms = status.delay_ms,
                                  .overdue = status.is_overdue};
  for (const actors::round_wait& wait : status.waits)
    all.waits.emplace_back(wait.name, wait.reason);
  return all;
}

std::optional<net::history_description> history_of(const node_actors& node,
                                                   const actors::history_counts& counts) {
  const auto& target = node.config().log.history.target;
  if (!target && counts.packs == 0) return std::nullopt;
  const auto uploads =
      node.admission()->uploads.get()->with_silence(target.get(), node.env().monotonic_ns());
  const v1::HistoryRow head = node.streams()->with_table<actors::history_table>(
      [](const auto& history) { return history.head(); });
  return net::history_description{.target = target ? target->name() : "",
                                  .next_position = counts.next_position,
                                  .local_from = counts.local_from,
                                  .packs = counts.packs,
                                  .bytes = counts.bytes,
                                  .record_bytes = counts.record_bytes,
                                  .trash = counts.trash,
                                  .cache_bytes = counts.cache_bytes,
                                  .delay_ms = uploads.delay_ms(node.env().monotonic_ns()),
                                  .trouble = target ? uploads.trouble : actors::k_no_history_target,
                                  .writes = uploads.writes,
                                  .taking_over = head.takes_over() || uploads.takes_over,
                                  .unknown = head.findings().unknown_packs(),
                                  .missing = head.findings().missing_packs(),
                                  .foreign = head.findings().foreign(),
                                  .refusal = head.refusal()};
}

caf::message inspect_message(v1::InspectRequest question, std::chrono::milliseconds deadline) {
  question.set_id(0);
  question.set_forwarded(false);
  question.set_deadline_ms(static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(deadline.count(), 1, actors::k_inspect_deadline_ms_max)));
  return caf::make_message(
      actors::inspect_question{std::make_shared<const v1::InspectRequest>(std::move(question))});
}

/// Clients cannot read kept records. Only their sum is known here, so each segment gets its share.
std::vector<segment_info> with_kept_as_dead(std::vector<segment_info> segments,
                                            std::uint64_t undo_bytes) {
  const auto held = [](const segment_info& one) {
    return static_cast<double>(one.size_bytes - std::min(one.size_bytes, one.dead_bytes));
  };
  double all = 1;
  for (const segment_info& one : segments)
    all += held(one);
  const double share = std::min(static_cast<double>(undo_bytes) / all, 1.0);
  for (segment_info& one : segments)
    one.dead_bytes += static_cast<std::uint64_t>(share * held(one));
  return segments;
}

/// Replaces the stored positions with shown ones. A jump spans several entries and segments, and
/// clients would be refused at those positions.
net::log_description outside_of(const log_jumps& jumps, net::log_description log) {
  const auto move_out = [&](record_offset& position) {
    position = record_offset(jumps.shown_limit(position).value());
  };
  log.bounds.lowest = jumps.lowest(log.bounds.lowest);
  move_out(log.bounds.lowest);
  move_out(log.erasure.erased_to);
  for (segment_info& one : log.segments) {
    move_out(one.base_offset);
    move_out(one.next_offset);
  }
  for (net::replica_info& one : log.replicas) {
    if (one.match_offset) move_out(*one.match_offset);
  }
  if (log.history) {
    move_out(log.history->next_position);
    move_out(log.history->local_from);
  }
  return log;
}

/// Handles an actor's response: calls `then` with it, or `done` if there is none.
template <class Response>
auto on_response(auto done, auto then) {
  return [=](caf::message& message) {
    const auto got = response_of<Response>(message);
    if (const auto* failure = std::get_if<net::failure>(&got)) return done(*failure);
    then(*std::get<Response*>(got));
  };
}

}  // namespace

request_id actor_port::describe_log(bool lists_segments,
                                    net::completion<net::log_description> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log()) return fail_later(id, std::move(done), *std::move(missing));
  const auto ask_storage = [this, id, done, lists_segments](const actors::raft_report& group) {
    const auto answer = [this, done, group](const actors::log_report& log) {
      const auto cluster = backend_.actors().cluster_view()->get();
      const auto counts = backend_.actors().admission()->stream_counts.get();
      unlisted_segments unlisted = log.unlisted;
      if (unlisted.count != 0)
        unlisted.dead_bytes = std::min(unlisted.dead_bytes + counts->undo_bytes, log.size_bytes);
      const log_jumps jumps = backend_.actors().streams()->jumps();
      done(outside_of(
          jumps, net::log_description{
                     .streams = log.streams.streams,
                     .streams_max = log.streams.streams_max,
                     .bounds = log.range,
                     .size_bytes = log.size_bytes,
                     .term = group.lead.term,
                     .leader = backend_.leader(),
                     .segments = with_kept_as_dead(log.segments, counts->undo_bytes),
                     .replicas = replicas_of(group, *cluster, backend_.node_id(), jumps),
                     .erasure = erasure_of(counts->erasure, *cluster, backend_.node_id(),
                                           log.range.next, log.streams.settings.erase_within_ms),
                     .history = history_of(backend_.actors(), counts->history),
                     .compaction = compaction_of(counts->compaction),
                     .unlisted = unlisted}));
    };
    ask(backend_.actors().writer(), caf::make_message(actors::ask_log{lists_segments}), id,
        on_response<actors::log_report>(done, answer));
  };
  return ask(backend_.actors().writer(), caf::make_message(actors::ask_raft{}), id,
             on_response<actors::raft_report>(done, ask_storage));
}

request_id actor_port::inspect(v1::InspectRequest question, std::chrono::milliseconds deadline,
                               net::completion<net::inspect_answer> done) {
  const auto answer = [done](const actors::inspect_reply& reply) {
    if (reply.what->code() == 0) return done(net::inspect_answer{reply.what, reply.body});
    done(make_failure(errc_of(reply.what->code()), reply.what->detail()));
  };
  return ask(backend_.actors().inspect(), inspect_message(std::move(question), deadline),
             next_id_++, on_response<actors::inspect_reply>(done, answer));
}

request_id actor_port::change_cluster(net::cluster_change change,
                                      net::completion<net::cluster_changed> done) {
  const auto id = next_id_++;
  const auto refuse = [&](errc code, std::string detail) {
    return fail_later(id, std::move(done), make_failure(code, std::move(detail)));
  };
  if (auto missing = missing_log()) return refuse(missing->code, missing->detail);
  if (const auto& retirement = backend_.actors().config().retirement; retirement.is_retired())
    return refuse(errc::unavailable, retirement.reason());
  const auto& cluster = backend_.actors().cluster();
  if (!cluster) return refuse(errc::unsupported, "this node is not part of a cluster");
  if (change.what == net::cluster_change::action::add_member) {
    if (const auto peer = parse_peer_address(change.peer); !peer)
      return refuse(errc::invalid_argument, "peer: " + peer.error().detail);
  }
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
      change.deadline - std::chrono::steady_clock::now());
  actors::change_cluster wish{
      .what = change.what,
      .node = std::move(change.node),
      .peer = std::move(change.peer),
      .log = backend_.log_name(),
      .timeout_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(left.count(), 1, 600'000))};
  const auto answer = [done](const actors::cluster_change_done& now) {
    if (now.code == errc::none)
      return done(net::cluster_changed{now.changed, now.leader, now.term});
    auto failure = make_failure(now.code, now.detail);
    failure.leader = now.leader;
    done(std::move(failure));
  };
  return ask(cluster, caf::make_message(std::move(wish)), id,
             on_response<actors::cluster_change_done>(done, answer));
}

}  // namespace cairn::apps
