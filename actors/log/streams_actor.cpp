#include "actors/log/streams_actor.hpp"

#include "actors/log/repair_actor.hpp"
#include "actors/replica/promotion.hpp"
#include "storage/base/plural.hpp"

namespace cairn::actors {

streams_actor_state::streams_actor_state(caf::event_based_actor* self,
                                         std::unique_ptr<stream_store> store,
                                         streams_actor_config config)
    : self_(self),
      store_(std::move(store)),
      config_(std::move(config)),
      stats_(*config_.env, "streams", config_.log_name, config_.node.id()),
      events_(config_.events, log_component::log, source_name("streams", config_.log_name)) {}

caf::behavior streams_actor_state::make_behavior() {
  if (config_.hub != nullptr) {
    config_.hub->route(peer_kind::copy, config_.log_name, caf::actor{self_});
    config_.hub->route(peer_kind::copy_answer, config_.log_name, caf::actor{self_});
  }
  return {
      [this](const raft_changed& changed) {
        peers_.update(*changed.members);
        std::vector<raft::node_id> others = changed.members->members();
        store_->set_members(config_.self, others, standbys_of(*changed.members));
        std::erase(others, config_.self);
        leader_ = changed.lead.leader;
        if (leader_ == config_.self && others.empty()) store_->continue_alone(changed.last_entry);
        store_->set_peers(std::move(others));
        drive();
      },
      [this](caf::migrate_atom, std::uint64_t position) {
        store_->clean_past(record_offset(position));
        drive();
      },
      [this](run_chores) { drive(); },
      [this](caf::tick_atom, std::uint64_t alarm_ns) {
        if (alarm_ns != alarm_ns_) return;
        alarm_ns_ = UINT64_MAX;
        drive();
      },
      // A node that has just joined knows the leader's name only from its link.
      [this](const copy_wanted& wanted, const std::string& leader) {
        raft_ = caf::actor_cast<caf::actor>(self_->current_sender());
        static_cast<void>(peers_.admit(leader, wanted.from));
        store_->catch_up(wanted);
        drive();
      },
      [this](const peer_envelope& envelope) { receive(envelope); },
      [this](const await_repair& request) { return repair(request); },
      [this](close_log) {
        // If this checkpoint fails, the next start just takes longer. On a full disk, each one
        // would take some of the reserve.
        const bool skips = config_.admission->halted() || config_.admission->in_reserve.load();
        const status saved = std::exchange(closed_, true) || skips ? status() : store_->save();
        return saved.code() == errc::io_error ? log_closed{saved.code(), saved.error().detail}
                                              : log_closed{};
      },
      [this](describe) {
        stats_.count();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
  };
}

caf::result<repair_result> streams_actor_state::repair(const await_repair& request) {
  if (config_.admission->halted())
    return repair_result{errc::unavailable, config_.admission->closed_reason()};
  if (closed_ || waiting_count_ >= repair_state::k_waiting_max)
    return repair_result{errc::overloaded, "too many reads are waiting for a repair"};
  auto promise = self_->make_response_promise<repair_result>();
  waiting_[request.from.value_or(record_offset{})].push_back(promise);
  ++waiting_count_;
  drive();
  return promise;
}

void streams_actor_state::receive(const peer_envelope& envelope) {
  if (envelope.cluster_id != config_.cluster_id)
    return report_ignored_message(events_, envelope.sender, "unknown sender");
  // A node that has just joined is asked by members that it does not know yet. They ask again.
  const auto from = peers_.number_of(envelope.sender);
  if (!from || closed_ || config_.admission->reads_fenced()) return;
  if (auto taken = store_->receive(*from, envelope.kind, envelope.head, envelope.body); !taken) {
    return report_ignored_message(events_, envelope.sender, taken.error().detail);
  }
  drive();
}

void streams_actor_state::drive() {
  if (closed_ || config_.admission->halted()) return;
  const auto busy = stats_.enter();
  ++drives_;
  const log_index was_idle_at = config_.admission->files_idle_at.exchange({});
  const log_index applied = store_->applied();
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    const status left = store_->repair(it->first);
    if (left.code() == errc::would_block) {
      ++it;
      continue;
    }
    for (auto& promise : it->second)
      promise.deliver(repair_result{left.code(), left ? "" : left.error().detail});
    waiting_count_ -= it->second.size();
    it = waiting_.erase(it);
  }
  if (config_.admission->disk_full() && leader_ != config_.self) store_->make_room(leader_);
  stream_effects out = store_->work();
  publish_counts();
  for (const stream_event& event : out.events)
    report(event);
  for (auto& [to, parts] : out.messages)
    send_parts(config_.hub, peers_.name_of(to), config_.cluster_id, config_.log_name,
               std::move(parts));
  if (auto damage = store_->damage(); out.cleaned_changed || damage != told_) {
    told_ = std::move(damage);
    self_->send(config_.log,
                segments_changed{.cleaned = true, .damage = told_, .where = out.cleaned_changed});
  }
  if (out.trim) self_->send(config_.log, *out.trim);
  if (out.retention_due) self_->send(config_.log, apply_retention{});
  if (out.copied) self_->send(raft_, *out.copied);
  if (!out.fenced.empty()) {
    const std::string why = "cannot write the streams to disk: " + out.fenced;
    config_.admission->fence(why);
    return self_->send(config_.node, log_fenced{why});
  }
  if (applied == store_->applied() && store_->is_idle())
    tell_idle(applied, was_idle_at == applied && !out.trim && !out.retention_due);
  if (out.due_ns >= alarm_ns_) return;
  alarm_ns_ = out.due_ns;
  const std::uint64_t pause_ns = out.due_ns - std::min(out.due_ns, config_.env->monotonic_ns());
  self_->delayed_send(self_, std::chrono::nanoseconds(pause_ns), caf::tick_atom_v, out.due_ns);
}

void streams_actor_state::publish_counts() {
  stream_store_counts counts = store_->counts();
  const bool was_overdue = config_.admission->stream_counts.get()->compaction.is_overdue;
  for (round_wait& wait : counts.compaction.waits) {
    wait.name = peers_.name_of(wait.node);
    if (was_overdue || !counts.compaction.is_overdue) continue;
    events_.warning(event_kind::segment)
        .field("what", "delayed")
        .say(
            "compaction is overdue: {} {}.{} Meanwhile, tombstones and aborted ranges pile up, and "
            "transactions may be refused.",
            wait.name, wait.reason,
            wait.reason == k_member_is_silent ? " If it is down, start it or remove it." : "");
  }
  config_.admission->stream_counts.set(std::move(counts));
}

// Writes and trims may still wait in the LogActor's mailbox. It answers after them.
void streams_actor_state::tell_idle(log_index applied, bool log_is_flushed) {
  if (log_is_flushed) return config_.admission->files_idle_at.store(applied);
  if (std::exchange(flushing_, true)) return;  // a later look asks again
  self_->request(config_.log, caf::infinite, caf::flush_atom_v)
      .then(
          [this, applied, asked_in = drives_](caf::ok_atom) {
            flushing_ = false;
            if (asked_in == drives_) config_.admission->files_idle_at = applied;
          },
          [](const caf::error&) {});  // the node is stopping
}

void streams_actor_state::report(const stream_event& event) const {
  using kind = stream_event::kind;
  const auto line = [&](log_level level, event_kind of, const char* field, const char* value) {
    return events_.at(level, of)
        .sparsely(static_cast<std::uint64_t>(event.what))
        .field(field, value);
  };
  switch (event.what) {
    case kind::cleaned:
      return line(log_level::info, event_kind::segment, "what", "cleaned").say("{}", event.text);
    case kind::copying:
      return line(log_level::info, event_kind::segment, "what", "copying").say("{}", event.text);
    case kind::copied:
      return line(log_level::info, event_kind::segment, "what", "copied").say("{}", event.text);
    case kind::damaged:
      return line(log_level::warning, event_kind::disk, "state", "damaged")
          .say("{}. Check the disk (dmesg, smartctl).", event.text);
    case kind::repaired:
      return line(log_level::info, event_kind::disk, "state", "repaired").say("{}", event.text);
    case kind::trouble:
      return line(log_level::warning, event_kind::segment, "what", "delayed")
          .say("{}. The node keeps trying.", event.text);
  }
}

std::string streams_actor_state::state_line() const {
  const stream_store_counts counts = store_->counts();
  return fmt::format("{}; {} bytes dead, {} freed, {} rewritten, {} copied from other nodes",
                     plural(counts.checkpoints, "checkpoint"), counts.dead_bytes,
                     counts.freed_bytes, counts.rewritten_bytes, counts.copied_bytes);
}

}  // namespace cairn::actors
