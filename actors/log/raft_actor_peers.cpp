// The RaftActor's peer traffic: envelopes, links, and the core's notices.

#include "actors/log/raft_actor.hpp"
#include "actors/recorder/describe.hpp"
#include "actors/wire/raft_codec.hpp"
#include "storage/base/log_line.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {

caf::message_handler raft_state::peer_handlers() {
  return {
      [this](const peer_envelope& envelope) { receive(envelope); },
      [this](const link_changed& change) { link(change); },
  };
}

void raft_state::receive(const peer_envelope& envelope) {
  entered();
  if (!config_.cluster_id.empty() && envelope.cluster_id != config_.cluster_id) {
    return refuse(envelope, fmt::format("it belongs to cluster {}", envelope.cluster_id));
  }
  switch (envelope.kind) {
    case peer_kind::raft:
      return receive_raft(envelope);
    case peer_kind::append:
      return receive_appends(envelope);
    case peer_kind::append_outcomes:
      return receive_outcomes(envelope);
    default:
      return refuse(envelope, "unexpected kind");
  }
}

void raft_state::receive_raft(const peer_envelope& envelope) {
  auto batch = wire::decode_raft(envelope.head, envelope.body);
  if (!batch) return refuse(envelope, batch.error().detail);
  if (batch->to != config_.replica.core.self)
    return refuse(envelope, "it is addressed to another member");
  if (!peers_.admit(envelope.sender, batch->from)) {
    return refuse(envelope,
                  fmt::format("member number {} belongs to another node", batch->from.value()));
  }
  chronicle_.heard(batch->from);
  for (raft::message& m : batch->messages) {
    tell_message("gets", m);
    time_acknowledged(m);
    replica_.receive(batch->from, std::move(m));
  }
}

void raft_state::receive_appends(const peer_envelope& envelope) {
  const auto from = peers_.number_of(envelope.sender);
  if (!from) return refuse(envelope, "unknown sender");
  auto appends = wire::decode_appends(envelope.head, envelope.body);
  if (!appends) return refuse(envelope, appends.error().detail);
  replica_.receive(*from, std::move(*appends));
}

void raft_state::receive_outcomes(const peer_envelope& envelope) {
  const auto from = peers_.number_of(envelope.sender);
  if (!from) return refuse(envelope, "unknown sender");
  const auto outcomes = wire::decode_outcomes(envelope.head, envelope.body);
  if (!outcomes) return refuse(envelope, outcomes.error().detail);
  replica_.receive(*from, *outcomes);
}

// Entries, heartbeats and commits are frequent, so they are logged at level trace only.
void raft_state::tell_message(std::string_view what, const raft::message& m) const {
  const bool usual = std::holds_alternative<raft::append_request>(m.body) ||
                     std::holds_alternative<raft::append_response>(m.body) ||
                     std::holds_alternative<raft::heartbeat_request>(m.body) ||
                     std::holds_alternative<raft::heartbeat_response>(m.body) ||
                     std::holds_alternative<raft::commit_notice>(m.body);
  const auto level = usual ? log_level::trace : log_level::debug;
  if (!log_enabled(log_component::raft, level)) return;
  const node_namer names = [this](raft::node_id node) { return peers_.name_of(node); };
  log_line(log_component::raft, level)
      .field("log", config_.log_name)
      .field("peer", names(m.from == config_.replica.core.self ? m.to : m.from))
      .say("{} {}", what, describe_message(m, names));
}

// The core asks for the entries again by itself.
void raft_state::load_failed(const loaded& read) {
  if (config_.repair && (read.code == errc::corruption || read.code == errc::io_error)) {
    if (std::exchange(awaiting_repair_, true)) return;
    return self_->request(config_.repair, caf::infinite, await_repair{})
        .then(
            [this](const repair_result& left) {
              awaiting_repair_ = false;
              entered();
              // Another member has a good copy, but this disk cannot store it.
              if (left.code == errc::io_error) replica_.yield_leadership();
            },
            [](const caf::error&) {});  // the node is stopping
  }
  events_.warning(event_kind::fault)
      .sparsely()
      .field("node", peers_.name_of(read.peer))
      .field("code", to_string(read.code))
      .say(
          "cannot read entries for a follower: {}. The node retries. If this continues, check its "
          "disk (dmesg, smartctl).",
          read.detail);
}

void raft_state::refuse(const peer_envelope& envelope, const std::string& why) {
  report_ignored_message(events_, envelope.sender, why);
}

// The process keeps running, so that operators can ask it why and copy its data.
void raft_state::stop_serving(const raft::notice& why) {
  fence_reported_ = true;
  config_.admission->fence(std::string(why.detail), true);
  events_.at(log_level::critical, event_kind::fault)
      .field("reason", why.detail)
      .field("term", replica_.core().term().value())
      .field("node", why.node == config_.replica.core.self ? "" : peers_.name_of(why.node))
      .say(
          "this node has stopped serving: {}. It may have acknowledged records that the others "
          "lack, so copy its data directory first. Then remove the node from the cluster, empty "
          "the directory, and let it join again.",
          why.detail);
}

void raft_state::take_notices(const std::vector<raft::notice>& notices) {
  for (const raft::notice& n : notices) {
    switch (n.kind) {
      case raft::notice_kind::message_refused:
        report_ignored_message(events_, peers_.name_of(n.node), n.detail);
        break;
      case raft::notice_kind::entries_lost:
      case raft::notice_kind::history_differs:
        stop_serving(n);
        break;
      case raft::notice_kind::disk_stalled:
        if (!n.detail.empty()) break;  // the write has failed: report_fence()
        events_.error(event_kind::fault)
            .sparsely()
            .say(
                "a disk write is stuck; this node stores nothing until it completes. Check "
                "the disk's load and health (iostat, dmesg, smartctl).");
        break;
      case raft::notice_kind::commit_stalled:
        events_.error(event_kind::fault)
            .sparsely()
            .say(
                "this node stepped down: its heartbeats reach a majority, but its entries do not. "
                "The network may drop large packets. Check the MTU and firewalls ('ping -M do -s "
                "1400 HOST').");
        break;
      case raft::notice_kind::quorum_lost:
      case raft::notice_kind::removed_from_group:
      case raft::notice_kind::transfer_done:
      case raft::notice_kind::transfer_aborted:
        break;  // reported with the election, or to the caller
    }
  }
}

// --- out -----------------------------------------------------------------------------------------

bool raft_state::send(raft::node_id to, wire::envelope_parts parts) {
  sent_bytes_ += parts.head.size() + parts.body.size();
  return send_parts(config_.hub, peers_.name_of(to), config_.cluster_id, config_.log_name,
                    std::move(parts));
}

// This thread also runs BASP for small messages, which saves a wake-up.
void raft_state::send_to_peers(replica_effects& out) {
  const lent_thread lent;
  sent_bytes_ = 0;
  time_sent(out.messages);
  send_messages(out.messages);
  send_appends(out.appends);
  send_outcomes(out.remote_outcomes);
  if (sent_bytes_ > lent_thread::k_bytes_max) strand::hand_over();
}

// Batch messages by destination, in the core's order.
void raft_state::send_messages(std::vector<raft::message>& messages) {
  if (messages.empty()) return;
  for (const raft::message& m : messages)
    tell_message("sends", m);
  std::stable_sort(messages.begin(), messages.end(),
                   [](const auto& a, const auto& b) { return a.to < b.to; });
  for (auto first = messages.begin(); first != messages.end();) {
    const auto last =
        std::find_if(first, messages.end(), [&](const auto& m) { return m.to != first->to; });
    for (wire::envelope_parts& parts : wire::encode_raft({first, last})) {
      if (!send(first->to, std::move(parts))) break;
    }
    first = last;
  }
}

void raft_state::send_appends(const std::vector<outgoing_appends>& batches) {
  bool has_dropped = false;  // a smaller batch might still fit the lane, and would overtake
  for (const outgoing_appends& batch : batches) {
    if (!has_dropped && send(batch.to, wire::encode_appends(batch.appends))) continue;
    has_dropped = true;
    entered();
    replica_.appends_dropped(batch.to, batch.appends.batch);
  }
}

void raft_state::send_outcomes(const std::vector<outgoing_outcomes>& batches) {
  for (const outgoing_outcomes& batch : batches) {
    for (wire::envelope_parts& parts : wire::encode_outcomes(batch.outcomes))
      (void)send(batch.to, std::move(parts));  // if lost, the sender sees a timeout or link failure
  }
}

void raft_state::link(const link_changed& change) {
  entered();
  chronicle_.link(change.node, change.up, change.reason);
  if (const auto number = peers_.number_of(change.node)) {
    replica_.link_changed(*number, change.up);
  }
}

void raft_state::survey_peers() {
  constexpr std::uint64_t k_survey_ns = 1'000'000'000;
  if (now_ns_ < survey_due_ns_ || !config_.round_trips_us) return;
  survey_due_ns_ = now_ns_ + k_survey_ns;
  round_trips_us_.clear();
  for (const auto& [node, time_us] : config_.round_trips_us()) {
    if (const auto number = peers_.number_of(node)) round_trips_us_[*number] = time_us;
  }
  replica_.set_round_trips(round_trips_us_);
  auto before = std::exchange(lags_ms_, {});
  for (const auto& [node, peer] : replica_.core().status().peers)
    lags_ms_[node] = {before[node][1], before[node][2], replica_.lag_ms(node, peer.match)};
}

// A follower that acknowledges nothing may still receive a large entry over a slow link.
void raft_state::watch_flow() {
  constexpr std::uint32_t k_look_ticks = 10;
  constexpr std::uint64_t k_moving_bytes = 1024;  // more than the heartbeats of an idle lane
  if (config_.hub == nullptr || !replica_.leads()) return arrived_bytes_.clear();
  if (++flow_ticks_ < k_look_ticks) return;
  flow_ticks_ = 0;
  for (const raft::node_id node : members_->members()) {
    const std::string peer = peers_.name_of(node);
    if (node == config_.replica.core.self || peer.empty()) continue;
    const std::uint64_t now = config_.hub->flow(peer).arrived_bytes;
    const auto [known, first] = arrived_bytes_.try_emplace(node, now);
    if (!first && now > known->second + k_moving_bytes) replica_.bytes_arrived(node);
    known->second = now;
  }
}

}  // namespace cairn::actors
