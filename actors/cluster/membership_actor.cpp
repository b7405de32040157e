#include "actors/cluster/membership_actor.hpp"

#include "actors/cluster/roster.hpp"
#include "actors/wire/swim_codec.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/plural.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <limits>

namespace cairn::actors {
namespace {

// Cleaned like on the wire (wire/swim_codec.hpp), so that all nodes see the same text.
swim::member_info cleaned(swim::member_info info) {
  for (auto* text : {&info.peer, &info.http, &info.grpc, &info.version, &info.zone}) {
    *text = clean_text(*text);
    if (text->size() > swim::k_text_bytes_max) text->resize(swim::k_text_bytes_max);
  }
  return info;
}

swim::config closed(swim::config config) {
  config.strangers = false;
  return config;
}

/// The notice of a stop is a ping with this number, in which the sender suspects itself. No member
/// has its incarnation, 0. So the core, also that of an older release, only acknowledges the ping.
constexpr std::uint64_t k_stop_sequence = 0;

swim::message stop_notice(const std::string& self) {
  return {swim::ping{k_stop_sequence}, {{self, swim::member_state::suspect, 0, self, nullptr}}};
}

bool is_stop_notice(const swim::message& m, const std::string& sender) {
  const auto* const ping = std::get_if<swim::ping>(&m.body);
  return ping != nullptr && ping->sequence == k_stop_sequence && m.claims.size() == 1 &&
         m.claims[0].node == sender && m.claims[0].by == sender;
}

}  // namespace

membership_state::membership_state(caf::event_based_actor* self, membership_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "membership", "membership", config_.parent),
      random_(*config_.env),
      core_(closed(config_.swim), cleaned(config_.self), random_, monotonic_ms()),
      started_ms_(config_.env->now_ms()) {}

caf::behavior membership_state::make_behavior() {
  const auto me = caf::actor_cast<caf::actor>(self_);
  config_.hub->route(peer_kind::swim, "", me);
  config_.hub->watch(me);
  if (config_.raft) self_->send(config_.raft, watch_raft{me});
  carry_out();
  return {
      [this](const peer_envelope& envelope) {
        const auto busy = stats_.enter();
        receive(envelope);
      },
      [this](caf::tick_atom, std::uint64_t generation) {
        if (generation != alarm_generation_) return;
        const auto busy = stats_.enter();
        alarm_ms_ = 0;
        for (const auto& ping : round_trips_.tick(config_.env->monotonic_ns())) {
          send(ping);
        }
        core_.tick(monotonic_ms());
        carry_out();
      },
      [this](const link_changed& change) {
        const auto busy = stats_.enter();
        link(change);
      },
      [this](const raft_changed& told) {
        const auto busy = stats_.enter();
        raft_told(told);
      },
      [this](caf::leave_atom) {
        const auto busy = stats_.enter();
        all_told_ = self_->make_response_promise<caf::ok_atom>();
        announce_stop();
        return all_told_;
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
  };
}

// --- in ------------------------------------------------------------------------------------------

void membership_state::receive(const peer_envelope& envelope) {
  if (envelope.kind != peer_kind::swim) return refuse(envelope, "unexpected kind");
  if (!config_.cluster_id.empty() && envelope.cluster_id != config_.cluster_id) {
    return refuse(envelope, fmt::format("it belongs to cluster {}", envelope.cluster_id));
  }
  // A member that is still unknown here will retry.
  if (members_.count(envelope.sender) == 0) return refuse(envelope, "the sender is not a member");
  const auto m = wire::decode_swim(envelope.head, envelope.body);
  if (!m) return refuse(envelope, m.error().detail);
  ++counters_.received;
  if (const auto answer = round_trips::answer(*m)) return send({envelope.sender, *answer});
  if (is_stop_notice(*m, envelope.sender)) absences_.expect(envelope.sender, monotonic_ms());
  if (const auto* ack = std::get_if<swim::ack>(&m->body); ack && ack->sequence == k_stop_sequence)
    untold_.erase(envelope.sender);
  if (round_trips_.received(envelope.sender, *m, config_.env->monotonic_ns()))
    config_.view->round_trips_us.set(round_trips_.all_us());
  core_.receive(monotonic_ms(), envelope.sender, *m);
  carry_out();
}

void membership_state::refuse(const peer_envelope& envelope, const std::string& why) {
  ++counters_.refused;
  config_.view->counters.set(counters_);
  // Normal while a node joins: it may know of us before we know of it.
  if (!members_.contains(envelope.sender)) return;
  report_ignored_message(events_, envelope.sender, why);
}

void membership_state::link(const link_changed& change) {
  absences_.link_changed(change.node, change.up, monotonic_ms());
  tell_event(change);
  if (change.up) {
    linked_.insert(change.node);
  } else {
    linked_.erase(change.node);
    untold_.erase(change.node);
    forget_round_trip(change.node);
  }
  if (members_.count(change.node) != 0) core_.link_changed(monotonic_ms(), change.node, change.up);
  published_version_ = std::numeric_limits<std::uint64_t>::max();
  carry_out();
}

// Nodes missing from the configuration have left.
void membership_state::raft_told(const raft_changed& told) {
  const auto context = context_of(*told.members);
  if (!context) return;  // the ClusterActor reports it
  std::set<std::string> next;
  for (const auto& one : current_members(*told.members, *context)) {
    if (one.node_id == config_.self.node_id) continue;
    next.insert(one.node_id);
    if (members_.count(one.node_id) != 0) continue;
    core_.introduce(monotonic_ms(),
                    std::make_shared<const swim::member_info>(cleaned(
                        {one.node_id, one.number, one.peer, one.http, one.grpc, {}, one.zone})));
    absences_.expect(one.node_id, monotonic_ms());
    // The link may have come up before the node became a member.
    if (linked_.count(one.node_id) != 0) {
      core_.link_changed(monotonic_ms(), one.node_id, true);
      absences_.link_changed(one.node_id, true, monotonic_ms());
    }
  }
  for (const auto& node : members_) {
    if (next.count(node) != 0) continue;
    core_.retire(monotonic_ms(), node);
  }
  members_ = std::move(next);
  carry_out();
}

// --- out -----------------------------------------------------------------------------------------

void membership_state::carry_out() {
  auto out = core_.take();
  for (const auto& m : out.messages)
    send(m);
  for (const auto& change : out.changes)
    tell(change);
  warn_of_overdue();
  if (untold_.empty() && all_told_.pending()) all_told_.deliver(caf::ok_atom_v);
  publish();
  arm();
}

void membership_state::send(const swim::outgoing& m) {
  round_trips_.sent(m.to, m.what, config_.env->monotonic_ns());
  auto parts = wire::encode_swim(m.what);
  const bool sent = config_.hub->send(
      m.to, parts.lane,
      {.cluster_id = config_.cluster_id, .kind = parts.kind, .head = std::move(parts.head)});
  ++(sent ? counters_.sent : counters_.dropped);
}

void membership_state::announce_stop() {
  is_stopping_ = true;
  for (const std::string& node : members_) {
    if (!linked_.contains(node)) continue;
    untold_.insert(node);
    send({node, stop_notice(config_.self.node_id)});
  }
  carry_out();
}

log_level membership_state::level_of_absence(const std::string& node) const {
  const bool is_expected = is_stopping_ || absences_.contains(node) || !members_.contains(node);
  return is_expected ? log_level::info : log_level::warning;
}

void membership_state::warn_of_overdue() {
  for (const std::string& node : absences_.take_due(monotonic_ms())) {
    const auto* const known = core_.members().find(node);
    if (known == nullptr || !members_.contains(node) || !outside().empty()) continue;
    if (known->state == swim::member_state::alive && linked_.contains(node)) continue;
    events_.at(level_of_absence(node), event_kind::reachability)
        .field("node", node)
        .field("state", to_string(known->state))
        .field("by", config_.self.node_id)
        .say(
            "{} is still unreachable. Start it or check the network. If it will not return, use "
            "'cairn cluster remove'.",
            node);
  }
}

void membership_state::tell(const swim::member_changed& change) {
  since_ms_[change.node] = config_.env->now_ms();
  if (change.node == config_.self.node_id) return;
  if (change.after != swim::member_state::alive) forget_round_trip(change.node);
  const auto by = change.by.empty() ? config_.self.node_id : change.by;
  const bool failed = change.after == swim::member_state::failed;
  const bool bad = failed || change.after == swim::member_state::suspect;
  const auto expected = outside();
  auto text = fmt::format("{} is {}", change.node, to_string(change.after));
  if (!change.is_new) text += fmt::format(" (was {})", to_string(change.before));
  if (bad) text += ", reported by " + (by == config_.self.node_id ? std::string("this node") : by);
  if (failed) {
    text += expected.empty() ? "; it is still a member. Restart it or check the network. If it "
                               "will not return, use 'cairn cluster remove'."
                             : "; " + expected;
  }
  events_
      .at(bad && expected.empty() ? level_of_absence(change.node) : log_level::info,
          event_kind::reachability)
      .field("node", change.node)
      .field("state", to_string(change.after))
      .field("by", by)
      .say("{}", text);
}

void membership_state::tell_event(const link_changed& change) {
  const auto node = clean_text(change.node);
  auto event =
      events_.at(change.up ? log_level::info : level_of_absence(change.node), event_kind::link)
          .field("node", node)
          .field("state", change.up ? "up" : "down")
          .field("address", change.address)
          .field("reason", change.reason);
  if (change.up) return std::move(event).say("linked to {} at {}", node, change.address);
  std::move(event).say("lost the link to {}{}: {}", node,
                       absences_.contains(change.node) ? ", which has announced its stop" : "",
                       change.reason.empty() ? "unknown reason" : change.reason);
}

void membership_state::forget_round_trip(const std::string& node) {
  round_trips_.forget(node);
  config_.view->round_trips_us.set(round_trips_.all_us());
}

void membership_state::publish() {
  counters_.core = core_.counted();
  counters_.health_score = core_.health_score();
  config_.view->counters.set(counters_);
  if (published_version_ == core_.members().version()) return;
  published_version_ = core_.members().version();
  membership_report report;
  report.members.reserve(core_.members().size());
  for (const auto& one : core_.members().all()) {
    const bool is_self = one.node() == config_.self.node_id;
    const auto since = since_ms_.find(one.node());
    report.members.push_back({*one.info, one.state, one.incarnation,
                              since == since_ms_.end() ? started_ms_ : since->second, one.by,
                              is_self || linked_.count(one.node()) != 0});
  }
  config_.view->set(std::move(report));
}

// One alarm is enough: if it fires too early, the core returns the next time.
void membership_state::arm() {
  constexpr std::uint64_t k_alarm_ms_min = 10;
  const auto now_ms = monotonic_ms();
  const auto wake_ms = round_trips_.needs_ticks()
                           ? now_ms + round_trips::k_tick_ms
                           : std::max(core_.next_wake_ms(), now_ms + k_alarm_ms_min);
  if (wake_ms == std::numeric_limits<std::uint64_t>::max()) return;
  if (alarm_ms_ != 0 && alarm_ms_ <= wake_ms) return;
  alarm_ms_ = wake_ms;
  self_->delayed_send(self_, std::chrono::milliseconds(wake_ms - now_ms), caf::tick_atom_v,
                      ++alarm_generation_);
}

std::string membership_state::state_line() const {
  const auto& members = core_.members();
  using enum swim::member_state;
  // SWIM's score rises when this node's own probes go unanswered.
  const auto score = core_.health_score();
  const std::string health =
      score == 0 ? "healthy"
                 : fmt::format("probing {} times slower after missed answers", score + 1);
  return fmt::format("{} alive, {} suspect, {} failed, {} left; {}; {} sent", members.count(alive),
                     members.count(suspect), members.count(failed), members.count(left), health,
                     plural(counters_.sent, "message"));
}

}  // namespace cairn::actors
