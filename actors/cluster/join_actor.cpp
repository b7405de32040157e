#include "actors/cluster/join_actor.hpp"

#include "actors/cluster/roster.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace cairn::actors {

join_state::join_state(caf::event_based_actor* self, join_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "join", "join", config_.parent),
      requests_(*config_.hub) {}

caf::behavior join_state::make_behavior() {
  auto& hub = *config_.hub;
  const auto me = caf::actor_cast<caf::actor>(self_);
  hub.route(peer_kind::request, {}, me);
  hub.route(peer_kind::answer, {}, me);
  hub.watch(me);
  for (const auto& address : config_.addresses)
    hub.connect({}, address);
  progress(config_.addresses.empty()
               ? fmt::format("waiting to be added: cairn cluster add {} {}", config_.self.node_id,
                             config_.self.peer)
               : fmt::format("no member answers at {}", fmt::join(config_.addresses, ", ")));
  self_->delayed_send(self_, config_.tick, cluster_tick{});
  return {
      [this](cluster_tick) {
        const auto busy = stats_.enter();
        if (done_) return;
        tick();
        self_->delayed_send(self_, config_.tick, cluster_tick{});
      },
      [this](const link_changed& link) {
        const auto busy = stats_.enter();
        if (link.up) {
          if (linked_.insert_or_assign(link.node, link.cluster_version_max).second)
            to_ask_.push_front(link.node);
        } else {
          linked_.erase(link.node);
          requests_.link_down(link.node);
        }
      },
      [this](const peer_envelope& envelope) {
        const auto busy = stats_.enter();
        if (envelope.kind == peer_kind::answer) {
          requests_.receive(envelope);
        } else {
          asked(envelope);
        }
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(), progress_);
      },
  };
}

void join_state::tick() {
  requests_.tick(now_ns());
  if (asking_) return;
  while (!to_ask_.empty()) {
    const auto node = std::move(to_ask_.front());
    to_ask_.pop_front();
    if (linked_.contains(node)) return announce(node);
  }
  if (now_ns() < next_round_ns_) return;
  next_round_ns_ =
      now_ns() + static_cast<std::uint64_t>(std::chrono::nanoseconds(config_.pause).count());
  for (const auto& [node, version_max] : linked_)
    to_ask_.push_back(node);
}

void join_state::announce(const std::string& node) {
  // An older program would overlook the flag. A newer one checks the cluster's version itself.
  if (const status takes = check_takes_standbys(linked_.at(node)); config_.self.standby && !takes)
    return progress(takes.error().detail);
  asking_ = true;
  progress(fmt::format("asking node {} to let this node join", node));
  requests_.ask(node,
                proto::announce_request{
                    .node = config_.self, .cluster_id = {}, .version_max = config_.version_max},
                false, now_ns(), config_.answer_timeout,
                [this, node](const proto::cluster_answer& answer) { answered(node, answer); });
}

void join_state::answered(const std::string& node, const proto::cluster_answer& answer) {
  asking_ = false;
  if (done_) return;
  if (answer.code == errc::none && answer.number != 0 && !answer.cluster_id.empty()) {
    return finish({.code = errc::none,
                   .detail = {},
                   .cluster_id = answer.cluster_id,
                   .number = answer.number,
                   .version = answer.version});
  }
  const auto why = answer.code == errc::none ? "invalid answer" : answer.detail;
  if (answer.final) {
    return finish({.code = answer.code, .detail = why, .cluster_id = {}, .number = 0});
  }
  progress(fmt::format("node {} cannot let this node join yet: {}", node, why));
}

void join_state::asked(const peer_envelope& envelope) {
  const auto request = proto::decode_cluster_request(envelope.head.span());
  if (!request) return;
  proto::cluster_answer answer;
  answer.id = request->id;
  const auto* invite = std::get_if<proto::invite_request>(&request->ask);
  if (invite == nullptr) {
    answer.code = errc::unavailable;
    answer.detail = fmt::format("node {} is not a member itself yet", config_.self.node_id);
  } else if (invite->node_id != config_.self.node_id) {
    answer.code = errc::invalid_argument;
    answer.detail = fmt::format("this is node {}", config_.self.node_id);
    answer.final = true;
  } else {
    // Strangers may send many invitations, so log only the first.
    const bool first = std::find(to_ask_.begin(), to_ask_.end(), envelope.sender) == to_ask_.end();
    if (first) {
      const auto sender = clean_text(envelope.sender);
      log_info(log_component::cluster).field("peer", sender).say("invited by node {}", sender);
      to_ask_.push_front(envelope.sender);
      linked_.emplace(envelope.sender, proto::k_cluster_version_first);
    }
  }
  requests_.answer(envelope.sender, std::move(answer));
}

void join_state::progress(const std::string& what) {
  if (what == progress_) return;
  // Rounds repeat, so log each kind of line rarely.
  if (what.starts_with("asking")) {
    log_debug(log_component::cluster).say("joining: {}", what);
  } else {
    log_info(log_component::cluster).sparsely().say("joining: {}", what);
    progress_ = what;
    if (config_.on_progress) config_.on_progress(what);
  }
}

void join_state::finish(const joined& outcome) {
  done_ = true;
  const auto nobody = caf::actor{};
  config_.hub->route(peer_kind::request, {}, nobody);
  config_.hub->route(peer_kind::answer, {}, nobody);
  for (const auto& address : config_.addresses)
    config_.hub->forget(address);
  if (config_.on_done) config_.on_done(outcome);
  self_->quit();
}

}  // namespace cairn::actors
