#include "actors/cluster/cluster_actor.hpp"

#include "actors/wire/envelope_parts.hpp"
#include "proto/unready_words.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/plural.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {

namespace {

std::uint64_t to_ns(std::chrono::milliseconds ms) {
  return static_cast<std::uint64_t>(std::chrono::nanoseconds(ms).count());
}

constexpr std::chrono::milliseconds k_announce_pause{1'000};
constexpr std::size_t k_invitations_max = 256;

}  // namespace

cluster_state::cluster_state(caf::event_based_actor* self, cluster_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "cluster", "cluster", config_.parent),
      requests_(*config_.hub),
      members_(std::make_shared<raft::configuration>()) {
  if (!config_.view) config_.view = std::make_shared<cluster_view>();
  // The node may be ready before this actor first runs, and requests need the cluster's version.
  publish();
}

caf::behavior cluster_state::make_behavior() {
  auto& hub = *config_.hub;
  const auto me = caf::actor_cast<caf::actor>(self_);
  hub.route(peer_kind::request, {}, me);
  hub.route(peer_kind::answer, {}, me);
  hub.watch(me);
  leaderless_since_ns_ = std::max<std::uint64_t>(now_ns(), 1);
  self_->send(config_.raft, watch_raft{me});
  keep_ticking();
  return {
      [this](cluster_tick) {
        const auto busy = stats_.enter();
        ticking_ = false;
        tick();
        if (!settled()) keep_ticking();
      },
      [this](const raft_changed& told) {
        const auto busy = stats_.enter();
        keep_ticking();
        raft_told(told);
      },
      [this](const link_changed& changed) {
        const auto busy = stats_.enter();
        keep_ticking();
        link(changed);
      },
      [this](const peer_envelope& envelope) {
        const auto busy = stats_.enter();
        keep_ticking();
        if (envelope.kind == peer_kind::answer) {
          requests_.receive(envelope);
        } else {
          asked(envelope);
        }
      },
      [this](const change_cluster& wish) {
        const auto busy = stats_.enter();
        keep_ticking();
        return change(wish);
      },
      [this](const serves_clients& where) {
        const auto busy = stats_.enter();
        keep_ticking();
        config_.self.http = where.http;
        announced_ = false;
        next_announce_ns_ = now_ns();
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(
            self_->id(), self_->mailbox().size(),
            fmt::format("{}, {}, leader {}, {}{}",
                        plural(current_members(*members_, context_).size(), "member"),
                        plural(linked_.size(), "link"),
                        leader_name().empty() ? "unknown" : leader_name(),
                        plural(waiting_.size() + (running_ ? 1 : 0), "operation"),
                        removed_.empty() ? "" : "; removed from the cluster"));
      },
  };
}

void cluster_state::keep_ticking() {
  if (!std::exchange(ticking_, true)) self_->delayed_send(self_, config_.tick, cluster_tick{});
}

// Call it after tick(), which has then started every operation that is due.
bool cluster_state::settled() const {
  return requests_.open_count() == 0 && waiting_.empty() && !running_ && invitations_.empty() &&
         leaderless_since_ns_ == 0 && told_member_ && announced_ && !announcement_lost() &&
         !awaits_promotion() && !members_->joint() && context_.version <= version_;
}

void cluster_state::tick() {
  requests_.tick(now_ns());
  sweep_operations();
  if (running_ && retry_) execute();
  run_waiting();
  tick_invitations();
  if (!removed_.empty()) return answer_as_removed();
  const bool lonely =
      leaderless_since_ns_ != 0 && now_ns() >= leaderless_since_ns_ + to_ns(config_.leaderless);
  if (lonely) use_hints(true);
  tell_member();
  const bool due = !announced_ || lonely || announcement_lost();
  if (due && !announcing_ && now_ns() >= next_announce_ns_) announce();
  promote_learners();
  tick_version();
}

void cluster_state::raft_told(const raft_changed& told) {
  const bool led = leads();
  const auto before = leadership_.leader;
  leadership_ = told.lead;
  // Compare contents, because another leader may have replaced a configuration at the same index.
  if (*told.members != *members_) {
    members_ = told.members;
    if (!members_->members().empty()) {
      auto context = context_of(*members_);
      if (context) {
        context_ = *std::move(context);
      } else {
        log_error(log_component::cluster)
            .sparsely()
            .field("log", config_.log)
            .say("{}. Keeping the previous members. Check that all nodes run the same version.",
                 context.error().detail);
      }
    }
    update_links();
    warn_of_ignored_flag();
  }
  if (leadership_.leader != before) {
    if (leadership_.leader == raft::k_nobody) {
      leaderless_since_ns_ = std::max<std::uint64_t>(now_ns(), 1);
    } else {
      leaderless_since_ns_ = 0;
      next_announce_ns_ = now_ns();
      use_hints(false);
    }
  }
  publish();
  if (leads() && !led) promote_learners();
  run_waiting();
}

void cluster_state::warn_of_ignored_flag() {
  if (!config_.self.standby || !members_->is_voter(raft::node_id(config_.self.number)) ||
      std::exchange(warned_of_flag_, true))
    return;
  log_warning(log_component::cluster)
      .say(
          "--standby is ignored, because this node is a voter. Drop the flag. To make the node a "
          "standby, remove it from the cluster, and let it join with an empty data directory.");
}

// Links to all members of the configuration, including both halves of a joint one, and no others.
void cluster_state::update_links() {
  std::map<std::string, std::string> wanted;
  for (const auto& member : current_members(*members_, context_)) {
    if (member.number != config_.self.number) wanted[member.node_id] = member.peer;
  }
  for (const auto& [node, address] : wanted) {
    const auto known = connected_.find(node);
    if (known == connected_.end() || known->second != address) config_.hub->connect(node, address);
  }
  for (const auto& [node, address] : connected_) {
    // A node may have rejoined under its old name with a new number.
    if (!wanted.contains(node)) config_.hub->forget(node);
  }
  connected_ = std::move(wanted);
}

// Hints are only needed if no member can be reached.
void cluster_state::use_hints(bool use) {
  if (std::exchange(hints_used_, use) == use) return;
  for (const auto& address : config_.hints) {
    if (use) {
      config_.hub->connect({}, address);
    } else {
      stop_dialling(address);
    }
  }
}

/// Stops dialling an address without a node id, unless it is still needed; an existing link stays.
void cluster_state::stop_dialling(const std::string& address) {
  const auto wanted = [&](const invitation& one) { return one.peer == address; };
  if (std::any_of(invitations_.begin(), invitations_.end(), wanted)) return;
  const auto& hints = config_.hints;
  if (hints_used_ && std::find(hints.begin(), hints.end(), address) != hints.end()) return;
  config_.hub->forget(address);
}

void cluster_state::link(const link_changed& change) {
  if (change.up) {
    linked_[change.node] = change.cluster_version_max;
    if (!announced_) next_announce_ns_ = now_ns();
  } else {
    // A leader closes the link to a removed node, so ask whether this node was removed.
    const bool to_leader = change.node == leader_name();
    linked_.erase(change.node);
    requests_.link_down(change.node);
    if (to_leader) {
      announced_ = false;
      next_announce_ns_ = now_ns();
    }
  }
  publish();
}

// --- this node -----------------------------------------------------------------------------------

void cluster_state::announce() {
  if (config_.self.http.empty()) return;  // wait for serves_clients
  next_announce_ns_ = now_ns() + to_ns(k_announce_pause);
  const proto::announce_request ask{
      .node = config_.self, .cluster_id = config_.cluster_id, .version_max = config_.versions.max};
  if (leads()) {
    announcing_ = true;
    operation op{.what = ask};
    op.deadline_ns = now_ns() + to_ns(config_.answer_timeout);
    op.answer = [this](const proto::cluster_answer& answer) { announced(answer); };
    return submit(std::move(op));
  }
  auto to = leader_name();
  if (to.empty() || !linked_.contains(to)) {
    // Ask the members in turn, because any of them may be as outdated as this node.
    if (linked_.empty()) return;
    auto next = linked_.upper_bound(last_asked_);
    if (next == linked_.end()) next = linked_.begin();
    to = last_asked_ = next->first;
  }
  announcing_ = true;
  requests_.ask(to, ask, false, now_ns(), config_.answer_timeout,
                [this](const proto::cluster_answer& answer) { announced(answer); });
}

void cluster_state::announced(const proto::cluster_answer& answer) {
  announcing_ = false;
  if (answer.code == errc::none) {
    announced_ = true;
    return;
  }
  log_debug(log_component::cluster).say("announcing this node: {}", answer.detail);
  if (!answer.final) return;
  if (answer.code == errc::not_found) return set_removed(answer.detail);
  const auto reason = "the cluster does not accept this node as a member: " + answer.detail;
  if (*config_.view->unready.get() == reason) return;
  events_.error(event_kind::fault)
      .say(
          "{}. This node still serves reads, is not ready (see /readyz) and keeps retrying. If its "
          "data directory was replaced, join with a new --node-id.",
          reason);
  config_.view->unready.set(reason);
}

// Report this only when the configuration is durable here, because the data directory then records
// that the log is not empty.
void cluster_state::tell_member() {
  if (!announced_ || told_member_ || context_.members.empty()) return;
  self_->request(config_.raft, caf::infinite, ask_raft{})
      .then(
          [this](const raft_report& group) {
            if (told_member_ || group.durable < group.members_index) return;
            told_member_ = true;
            if (config_.on_member) config_.on_member();
          },
          [](const caf::error&) {});
}

void cluster_state::set_removed(const std::string& why) {
  removed_ = why;
  config_.retirement.begin(retirement_cause::removed, {});
  events_.warning(event_kind::node)
      .field("state", "removed")
      .say("this node was removed from its cluster");
  config_.view->unready.set(proto::k_unready_removed);
  for (const auto& [node, address] : connected_)
    config_.hub->forget(node);
  connected_.clear();
  use_hints(false);
}

// --- other nodes ---------------------------------------------------------------------------------

void cluster_state::asked(const peer_envelope& envelope) {
  const auto request = proto::decode_cluster_request(envelope.head.span());
  if (request) return take(envelope.sender, *request);
  if (request.code() != errc::unsupported) {
    report_ignored_message(events_, envelope.sender, request.error().detail);
  }
}

void cluster_state::take(const std::string& sender, const proto::cluster_request& request) {
  auto reply = [this, sender, id = request.id](proto::cluster_answer answer) {
    answer.id = id;
    answer.cluster_id = config_.cluster_id;
    requests_.answer(sender, std::move(answer));
  };
  if (const auto* invite = std::get_if<proto::invite_request>(&request.ask)) {
    const bool ours = invite->cluster_id == config_.cluster_id;
    if (ours && invite->node_id == config_.self.node_id) return reply({});
    return reply(refusal(errc::already_exists,
                         fmt::format("this is node {}, a member of cluster {}",
                                     config_.self.node_id, config_.cluster_id),
                         true));
  }
  // It must not be forwarded: an older leader would overlook the flag.
  if (const auto* ask = std::get_if<proto::announce_request>(&request.ask);
      ask != nullptr && ask->node.standby && ask->node.number == 0) {
    if (const status takes = check_takes_standbys(version_); !takes)
      return reply(refusal(takes.code(), takes.error().detail, false));
  }
  operation op;
  std::visit(
      [&](const auto& ask) {
        if constexpr (!std::is_same_v<std::decay_t<decltype(ask)>, proto::invite_request>) {
          op.what = ask;
        }
      },
      request.ask);
  op.forwarded = request.forwarded;
  op.deadline_ns = now_ns() + request.deadline_ms * std::uint64_t{1'000'000};
  op.answer = std::move(reply);
  submit(std::move(op));
}

// --- clients -------------------------------------------------------------------------------------

caf::result<cluster_change_done> cluster_state::change(const change_cluster& wish) {
  auto promise = self_->make_response_promise();
  if (wish.what == change_cluster::action::add_member) {
    add(wish, promise);
    return promise;
  }
  operation op;
  if (wish.what == change_cluster::action::remove_member) {
    op.what = proto::remove_request{wish.node};
  } else {
    op.what = proto::transfer_request{.log = wish.log, .node_id = wish.node};
  }
  op.deadline_ns = now_ns() + wish.timeout_ms * std::uint64_t{1'000'000};
  op.answer = [this, promise](const proto::cluster_answer& answer) mutable {
    promise.deliver(
        cluster_change_done{.code = answer.code,
                            .detail = answer.detail,
                            .changed = answer.number == 0,
                            .leader = answer.leader.empty() ? leader_name() : answer.leader,
                            .term = leadership_.term});
  };
  submit(std::move(op));
  return promise;
}

void cluster_state::add(const change_cluster& wish, caf::response_promise promise) {
  if (invitations_.size() >= k_invitations_max) {
    return promise.deliver(
        cluster_change_done{.code = errc::overloaded,
                            .detail = "too many nodes are being added at the same time",
                            .leader = {},
                            .term = {}});
  }
  invitations_.push_back({.node = wish.node,
                          .peer = wish.peer,
                          .deadline_ns = now_ns() + wish.timeout_ms * std::uint64_t{1'000'000},
                          .invited = false,
                          .last_reason = fmt::format("no node is waiting to join at {}", wish.peer),
                          .promise = std::move(promise)});
  auto& added = invitations_.back();
  const auto members = current_members(*members_, context_);
  const auto known = std::find_if(members.begin(), members.end(),
                                  [&](const auto& member) { return member.node_id == wish.node; });
  if (known != members.end()) {
    cluster_change_done done{.changed = false, .leader = leader_name(), .term = leadership_.term};
    if (known->peer != wish.peer) {
      done.code = errc::already_exists;
      done.detail = fmt::format("node {} is already a member, at {}", wish.node, known->peer);
    }
    added.promise.deliver(std::move(done));
    invitations_.pop_back();
    return;
  }
  config_.hub->connect({}, wish.peer);
  tick_invitations();
}

void cluster_state::tick_invitations() {
  for (auto at = invitations_.begin(); at != invitations_.end();) {
    auto& one = *at;
    const auto finish = [&](cluster_change_done done) {
      one.promise.deliver(std::move(done));
      const auto address = std::move(one.peer);
      at = invitations_.erase(at);
      stop_dialling(address);
    };
    const auto members = current_members(*members_, context_);
    const bool is_member = std::any_of(members.begin(), members.end(), [&](const auto& member) {
      return member.node_id == one.node;
    });
    if (is_member) {
      finish({.changed = true, .leader = leader_name(), .term = leadership_.term});
      continue;
    }
    if (now_ns() >= one.deadline_ns) {
      finish({.code = one.invited ? errc::outcome_unknown : errc::unavailable,
              .detail = one.last_reason,
              .leader = leader_name(),
              .term = leadership_.term});
      continue;
    }
    if (!one.invited && linked_.contains(one.node)) {
      one.invited = true;
      one.last_reason = fmt::format("node {} was asked to join but is not a member yet", one.node);
      proto::invite_request invite{
          .node_id = one.node, .cluster_id = config_.cluster_id, .peers = {config_.self.peer}};
      requests_.ask(one.node, std::move(invite), false, now_ns(), config_.answer_timeout,
                    [this, node = one.node](const proto::cluster_answer& answer) {
                      if (answer.code == errc::none) return;
                      for (auto& waiting : invitations_) {
                        if (waiting.node != node) continue;
                        waiting.last_reason = fmt::format("node {}: {}", node, answer.detail);
                        waiting.invited = false;
                        if (answer.final) waiting.deadline_ns = 0;
                      }
                    });
    }
    ++at;
  }
}

// --- reports -------------------------------------------------------------------------------------

std::string cluster_state::name_of(raft::node_id number) const {
  const auto* member = context_.by_number(number.value());
  return member == nullptr ? std::string() : member->node_id;
}

cluster_report cluster_state::report() const {
  cluster_report out;
  out.cluster_id = config_.cluster_id;
  out.node = config_.self.node_id;
  out.number = config_.self.number;
  out.leader = leader_name();
  out.term = leadership_.term;
  out.version = version_;
  auto members = current_members(*members_, context_);
  if (members.empty()) members.push_back(config_.self);
  std::sort(members.begin(), members.end(),
            [](const auto& a, const auto& b) { return a.node_id < b.node_id; });
  for (const auto& member : members) {
    const raft::node_id number(member.number);
    out.members.push_back({member, members_->is_voter(number) ? "voter" : "learner",
                           member.number == config_.self.number || linked_.contains(member.node_id),
                           version_max_of(member)});
  }
  return out;
}

void cluster_state::publish() {
  config_.view->set(report());
}

}  // namespace cairn::actors
