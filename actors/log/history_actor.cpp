#include "actors/log/history_actor.hpp"

namespace cairn::actors {

history_state::history_state(caf::event_based_actor* self, std::unique_ptr<history_keeper> keeper,
                             history_actor_config config)
    : self_(self),
      keeper_(std::move(keeper)),
      config_(std::move(config)),
      stats_(*config_.env, "history", config_.log_name, config_.parent),
      events_(config_.events, log_component::log, source_name("history", config_.log_name)) {
  config_.admission->bucket_idle_at = log_index{};
}

caf::behavior history_state::make_behavior() {
  self_->send(config_.raft, watch_raft{caf::actor{self_}});
  return {
      [this](const raft_changed& changed) {
        leads_ = changed.lead.leader == config_.self;
        keeper_->set_voters(config_.self, changed.members->voters);
        keeper_->set_standbys(*changed.members);
        keeper_->set_leading(leads_);
        drive();
      },
      [this](const append_outcomes& outcomes) {
        for (const append_outcome& outcome : outcomes.items)
          keeper_->command_ended(outcome.code);
        drive();
      },
      [this](caf::tick_atom, std::uint64_t alarm_ns) {
        if (alarm_ns != alarm_ns_) return;
        alarm_ns_ = UINT64_MAX;
        drive();
      },
      [this](describe) {
        stats_.count();
        const char* const task = leads_ ? "uploads old records" : "follows the leader's uploads";
        return stats_.report(self_->id(), self_->mailbox().size(),
                             trouble_.empty() ? task : trouble_);
      },
  };
}

void history_state::drive() {
  if (config_.admission->closing() || config_.admission->halted()) return;
  const auto busy = stats_.enter();
  config_.admission->bucket_idle_at = log_index{};
  keeper_->set_disk_full(config_.admission->disk_full());
  history_effects out = keeper_->work();
  if (config_.admission->closing()) return;  // its requests were interrupted
  config_.admission->uploads.set(out.status);
  config_.admission->bucket_idle_at = out.idle_at;
  for (const std::string& text : out.events)
    events_.info(event_kind::segment).sparsely().field("what", "uploaded").say("{}", text);
  for (const std::string& text : out.warnings)
    events_.warning(event_kind::segment).field("what", "uploaded").say("{}", text);
  if (std::exchange(trouble_, out.status.trouble) != out.status.trouble && !trouble_.empty()) {
    events_.warning(event_kind::segment)
        .sparsely()
        .field("what", "delayed")
        .say("{}{} The node keeps trying.", trouble_, trouble_.ends_with('.') ? "" : ".");
  }
  if (out.damaged) caf::anon_send(config_.streams, await_repair{out.damaged});
  if (out.command) submit(*std::move(out.command));
  if (out.due_ns >= alarm_ns_) return;
  alarm_ns_ = out.due_ns;
  const std::uint64_t pause_ns = out.due_ns - std::min(out.due_ns, config_.env->monotonic_ns());
  self_->delayed_send(self_, std::chrono::nanoseconds(pause_ns), caf::tick_atom_v, out.due_ns);
}

void history_state::submit(append_item command) {
  if (!config_.admission->admit_append(command.payload.size()))
    return keeper_->command_ended(errc::overloaded);
  command.received_ns = config_.env->monotonic_ns();
  self_->send(config_.raft, append_batch{.port = caf::actor{self_}, .items = {std::move(command)}});
}

}  // namespace cairn::actors
