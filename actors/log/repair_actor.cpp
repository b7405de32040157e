#include "actors/log/repair_actor.hpp"

#include "storage/base/plural.hpp"

#include <fmt/format.h>

namespace cairn::actors {

repair_state::repair_state(caf::event_based_actor* self, repair_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "repair", config_.log_name, config_.parent),
      events_(config_.events, log_component::log, source_name("repair", config_.log_name)),
      repair_(config_.scrubber, config_.repair, config_.env->random_u64()) {}

caf::behavior repair_state::make_behavior() {
  return {
      [this](const await_repair& request) -> caf::result<repair_result> {
        const auto busy = stats_.enter();
        if (waiting_.size() >= k_waiting_max) {
          return repair_result{errc::overloaded, "too many reads are waiting for a repair"};
        }
        auto promise = self_->make_response_promise<repair_result>();
        waiting_.emplace_back(request, promise);
        if (request.again) repair_.look(true);
        drive();
        return promise;
      },
      [this](const raft_changed& changed) {
        const auto busy = stats_.enter();
        take_members(*changed.members);
        drive();
      },
      [this](const peer_envelope& envelope) {
        const auto busy = stats_.enter();
        if (auto taken = receive(envelope); !taken) {
          return report_ignored_message(events_, envelope.sender, taken.error().detail);
        }
        drive();
      },
      [this](caf::tick_atom, std::uint64_t alarm_ns) {
        const auto busy = stats_.enter();
        alarms_ns_.erase(alarm_ns);
        drive();
      },
      [this](describe) {
        const auto busy = stats_.enter();
        const repair_counts counts = repair_.counts();
        return stats_.report(
            self_->id(), self_->mailbox().size(),
            fmt::format("{} bytes checked, {} repaired, {} still damaged", counts.checked_bytes,
                        plural(counts.repaired_entries, "entry"), counts.damaged_entries));
      },
  };
}

void repair_state::take_members(const raft::configuration& members) {
  peers_.update(members);
  std::vector<raft::node_id> others;
  for (const raft::node_id node : members.members()) {
    if (node != config_.self) others.push_back(node);
  }
  repair_.set_peers(std::move(others));
  if (config_.hub == nullptr) return;
  config_.hub->route(peer_kind::request, config_.log_name, caf::actor{self_});
  config_.hub->route(peer_kind::answer, config_.log_name, caf::actor{self_});
}

status repair_state::receive(const peer_envelope& envelope) {
  const auto from = peers_.number_of(envelope.sender);
  if (!from || envelope.cluster_id != config_.cluster_id)
    return error{errc::invalid_argument, "unknown sender"};
  // This log contradicts that of the cluster: entries must not be copied in either direction.
  if (config_.admission->reads_fenced()) return {};
  if (envelope.kind == peer_kind::request) {
    const auto request = wire::decode_repair(envelope.head, envelope.body);
    if (!request) return request.error();
    send(*from, wire::encode_repair_answer(answer_repair(*config_.reader, *request)));
    return {};
  }
  const auto answer = wire::decode_repair_answer(envelope.head, envelope.body);
  if (!answer) return answer.error();
  repair_.set_time(config_.env->monotonic_ns());
  repair_.receive(*from, *answer);
  return {};
}

bool repair_state::send(raft::node_id to, wire::envelope_parts parts) {
  return send_parts(config_.hub, peers_.name_of(to), config_.cluster_id, config_.log_name,
                    std::move(parts));
}

void repair_state::drive() {
  repair_.set_time(config_.env->monotonic_ns());
  repair_.look();
  repair_.work();
  // If a request cannot be sent, the repair asks the next member.
  for (auto out = repair_.take(); !out.requests.empty() || !out.events.empty() || !out.lost.empty();
       out = repair_.take()) {
    for (const repair_event& event : out.events)
      report(event);
    for (const record_offset position : out.lost)
      self_->send(config_.streams, caf::migrate_atom_v, position.value());
    for (const auto& [to, request] : out.requests) {
      if (!send(to, wire::encode_repair(request))) repair_.request_dropped(request.id);
    }
  }
  const repair_counts counts = repair_.counts();
  const repair_counts before = std::exchange(published_, counts);
  config_.admission->checked_bytes += counts.checked_bytes - before.checked_bytes;
  config_.admission->repaired_entries += counts.repaired_entries - before.repaired_entries;
  config_.admission->damaged_entries = counts.damaged_entries;
  if (auto damage = repair_.segments(); damage != told_) {
    told_ = std::move(damage);
    self_->send(config_.log, segments_changed{.cleaned = false, .damage = told_});
  }
  if (!repair_.busy()) {
    for (auto& [request, promise] : std::exchange(waiting_, {}))
      promise.deliver(repair_.verdict(request.from));
  }
  set_alarm();
}

void repair_state::set_alarm() {
  const std::uint64_t due_ns = repair_.due_ns();
  if (due_ns == ~std::uint64_t{0} || (!alarms_ns_.empty() && *alarms_ns_.begin() <= due_ns)) return;
  alarms_ns_.insert(due_ns);
  const std::uint64_t now_ns = config_.env->monotonic_ns();
  if (due_ns <= now_ns) return self_->send(self_, caf::tick_atom_v, due_ns);
  self_->delayed_send(self_, std::chrono::nanoseconds(due_ns - now_ns), caf::tick_atom_v, due_ns);
}

void repair_state::report(const repair_event& event) const {
  const auto line = [&](log_level level, const char* state) {
    return events_.at(level, event_kind::disk)
        .sparsely(static_cast<std::uint64_t>(event.what))
        .field("state", state)
        .field("file", event.file)
        .field("byte", event.position_bytes)
        .field("offset", event.first_offset.value())
        .field("records", event.records);
  };
  switch (event.what) {
    case repair_event::kind::damaged:
      return line(log_level::warning, "damaged")
          .say("found damage in {}. Check the disk (dmesg, smartctl).", affected(event));
    case repair_event::kind::repaired:
      return line(log_level::info, "repaired")
          .field("from", peers_.name_of(event.peer))
          .say("repaired {}", affected(event));
    case repair_event::kind::stuck:
      return line(log_level::error, "unrepaired")
          .say("cannot repair {}: {}. The node keeps trying.", affected(event), event.detail);
  }
}

}  // namespace cairn::actors
