#include "actors/coordinator/coordinator_actor.hpp"

#include "actors/cluster/coordinator_choice.hpp"
#include "actors/cluster/roster.hpp"
#include "actors/state/kafka/group_table.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/plural.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {
namespace {

/// For a store or a barrier.
constexpr std::uint64_t k_group_request_ns = 5'000'000'000;

void log_group_notice(const groups::notice& n) {
  using kind = groups::notice::kind;
  constexpr std::size_t k_name_bytes = 200;
  const bool is_normal = n.what == kind::rebalancing || n.what == kind::stable;
  const std::string group = clean_text(n.group, k_name_bytes);
  std::string text;
  switch (n.what) {
    case kind::rebalancing:
      text = "is rebalancing, because " + n.reason;
      break;
    case kind::stable:
      text = n.members == 0 ? "is empty" : fmt::format("is stable; members: {}", n.members);
      break;
    case kind::expelled:
      text = "has expelled a member: " + n.reason;
      break;
    case kind::not_stored:
      text = "could not be stored, and will try again: " + n.reason;
      break;
    case kind::full:
      text = "has refused a member: " + n.reason;
      break;
  }
  log_line(log_component::gateway, is_normal ? log_level::info : log_level::warning)
      .sparsely(static_cast<std::uint64_t>(n.what))
      .field("group", group)
      .field("generation", n.generation)
      .field("member", clean_text(n.member, k_name_bytes))
      .say("consumer group '{}' {}", group, text);
}

}  // namespace

coordinator_state::coordinator_state(caf::event_based_actor* self, coordinator_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "coordinator", "coordinator", config_.parent),
      core_(
          [streams = config_.streams](const auto& look) { streams->with_table<group_table>(look); },
          config_.limits) {}

group_reply coordinator_state::reply_with(v1::GroupAnswer answer, subject_id who) {
  const std::size_t bytes = answer.ByteSizeLong();
  auto made = std::make_shared<v1::GroupAnswer>(std::move(answer));
  if (bytes < 16 * k_kib_bytes) return group_reply{made};
  std::erase_if(large_answers_, [](const auto& one) { return one.what.expired(); });
  std::uint64_t on_their_way = 0;
  for (const auto& one : large_answers_)
    on_their_way += one.who == who ? 2 * one.bytes : one.bytes;  // leaves room for others
  if (on_their_way < config_.limits.bytes_max) {
    large_answers_.push_back({made, bytes, who});
  } else {
    made = std::make_shared<v1::GroupAnswer>();
    made->set_error(v1::GROUP_UNAVAILABLE);
  }
  return group_reply{made};
}

template <class Input>
void coordinator_state::step(Input input) {
  const auto busy = stats_.enter();
  const std::uint64_t now_ms = config_.env->monotonic_ns() / 1'000'000;
  core_.advance(now_ms);
  input();
  for (bool has_more = true; std::exchange(has_more, false);) {
    groups::effects out = core_.take();
    for (auto& [id, answer] : out.answers) {
      auto call = calls_.extract(id);
      CAIRN_CHECK(!call.empty(), "group call {} is answered twice", id);
      call.mapped().first.deliver(reply_with(std::move(answer), call.mapped().second));
    }
    for (const groups::notice& notice : out.notices)
      log_group_notice(notice);
    if (out.barrier) ask_barrier(*out.barrier);
    for (append_item& store : out.stores) {
      if (!submit(std::move(store))) has_more = true;
    }
  }
  set_alarm(now_ms);
}

caf::behavior coordinator_state::make_behavior() {
  self_->send(config_.raft, watch_raft{caf::actor{self_}});
  return {
      [this](const group_call& call) -> caf::result<group_reply> {
        auto promise = self_->make_response_promise<group_reply>();
        calls_.emplace(++last_call_, std::pair(promise, call.what->subject()));
        step([&] { core_.call(last_call_, call.what); });
        return promise;
      },
      [this](const raft_changed& told) { step([&] { raft_told(told); }); },
      [this](const append_outcomes& outcomes) {
        step([&] {
          for (const append_outcome& outcome : outcomes.items)
            core_.store_ended(outcome);
        });
      },
      [this](const group_alarm& alarm) { step([&] { alarms_ms_.erase(alarm.at_ms); }); },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(),
                             core_.serves()
                                 ? fmt::format("{} in {} bytes, {} waiting",
                                               plural(core_.group_count(), "consumer group"),
                                               core_.bytes(), plural(calls_.size(), "call"))
                                 : "this node does not coordinate consumer groups");
      },
  };
}

// The cluster_view may not show this configuration yet, and nothing would tell us when it does.
void coordinator_state::raft_told(const raft_changed& told) {
  cluster_report cluster;
  if (const auto context = context_of(*told.members)) {
    for (const proto::cluster_member& member : current_members(*told.members, *context))
      cluster.members.push_back({member, {}});
  }
  const std::uint64_t chosen = coordinator_of(cluster, told.lead.leader.value());
  groups::seat who = chosen == config_.number ? groups::seat::self : groups::seat::other;
  if (chosen == 0) who = groups::seat::nobody;
  core_.set_seat(who, told.lead.term, who == groups::seat::self ? config_.env->random_u64() : 0);
}

bool coordinator_state::submit(append_item store) {
  std::string refusal = config_.admission->closed_reason();
  if (refusal.empty() && !config_.admission->admit_append(store.payload.size()))
    refusal = "the write queue is full";
  if (!refusal.empty()) {
    core_.store_ended({.id = store.id, .code = errc::unavailable, .detail = std::move(refusal)});
    return false;
  }
  store.received_ns = config_.env->monotonic_ns();
  store.deadline_ns = store.received_ns + k_group_request_ns;
  self_->send(config_.raft, append_batch{.port = caf::actor{self_}, .items = {std::move(store)}});
  return true;
}

void coordinator_state::ask_barrier(std::uint64_t id) {
  const auto ended = [this, id](bool passed) { step([&] { core_.barrier_ended(id, passed); }); };
  self_
      ->request(config_.raft, caf::infinite,
                read_barrier{config_.env->monotonic_ns() + k_group_request_ns})
      .then([ended](const barrier_answer& answer) { ended(answer.code == errc::none); },
            [ended](const caf::error&) { ended(false); });
}

void coordinator_state::set_alarm(std::uint64_t now_ms) {
  const auto due_ms = core_.next_deadline_ms();
  if (!due_ms || (!alarms_ms_.empty() && *alarms_ms_.begin() <= *due_ms)) return;
  alarms_ms_.insert(*due_ms);
  self_->delayed_send(self_, std::chrono::milliseconds(*due_ms - std::min(*due_ms, now_ms)),
                      group_alarm{*due_ms});
}

}  // namespace cairn::actors
