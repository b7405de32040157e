#include "actors/log/raft_actor.hpp"

#include "storage/base/log_line.hpp"

#include <algorithm>
#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::actors {
raft_state::raft_state(hosted_actor* self, raft_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "raft", config_.log_name, config_.parent),
      replica_(config_.replica, config_.boot, *config_.random, std::move(config_.unapplied)),
      chronicle_(*config_.env, events_, peers_, config_.replica.core.self, config_.node_id),
      times_(config_.observer->times()) {
  replica_.set_time({config_.env->monotonic_ns(), config_.env->now_ms()});
  members_ = std::make_shared<const raft::configuration>(replica_.members());
  peers_.update(*members_);
}

caf::behavior raft_state::make_behavior() {
  self_->monitor(config_.log);
  self_->set_down_handler([this](const caf::down_msg& message) { down(message); });
  self_->set_exit_handler([this](const caf::exit_msg& end) { self_->quit(end.reason); });
  self_->send(config_.log, attach_raft{caf::actor{self_}});
  if (config_.hub != nullptr) {
    const caf::actor me{self_};
    config_.hub->route(peer_kind::raft, config_.log_name, me);
    config_.hub->route(peer_kind::append, config_.log_name, me);
    config_.hub->route(peer_kind::append_outcomes, config_.log_name, me);
    config_.hub->watch(me);
  }
  next_tick_ = self_->clock().now();
  schedule_tick();
  flush();  // apply startup effects before the first request
  return client_handlers()
      .or_else(storage_handlers())
      .or_else(group_handlers())
      .or_else(times_handlers())
      .or_else(peer_handlers());
}

// --- inputs --------------------------------------------------------------------------------------

// Runs before inputs that may commit entries. Publishing them writes to a file, which blocks on a
// frozen file system. So the flush must not run on a gateway's thread.
void raft_state::entered() {
  lent_thread::give_back();
  queue_flush();
}

// Sets the time and schedules one flush for the whole mailbox.
void raft_state::queue_flush() {
  stats_.count();
  now_ns_ = config_.env->monotonic_ns();
  replica_.set_time({now_ns_, config_.env->now_ms()});
  if (flush_queued_) return;
  flush_queued_ = true;
  flush_asked_ns_ = now_ns_;
  self_->send(self_, flush_group{});
}

caf::message_handler raft_state::client_handlers() {
  return {
      [this](append_batch& batch) {
        queue_flush();
        replica_.append(token_of(batch.port), std::move(batch.items));
      },
      [this](const await_commit& request) {
        queue_flush();
        replica_.await(token_of(request.port), request.beyond);
      },
      [this](const read_barrier& request) -> caf::result<barrier_answer> {
        entered();
        if (has_last_copy()) return barrier_answer{.detail = {}, .end = replica_.range().next};
        auto promise = self_->make_response_promise<barrier_answer>();
        barriers_.emplace(++last_request_, promise);
        replica_.barrier(self_->id(), last_request_, request.deadline_ns);
        return promise;
      },
      [this](ask_log asked) { return self_->delegate(config_.log, asked); },
      [this](close_log) { return close(); },
      [this](describe) {
        stats_.count();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
      [this](flush_group) { flush(); },
      [this](flush_due) { entered(); },
      [this](raft_tick) { tick(); },
  };
}

void raft_state::follow_retirement() {
  if (config_.admission->retirement.is_retired() && !std::exchange(retired_, true))
    replica_.retire(config_.admission->retirement.reason());
}

// No other node can have newer records, and a backup needs linearizable reads to save these.
bool raft_state::has_last_copy() const {
  return retired_ && config_.admission->retirement.facts().cause == retirement_cause::deleted &&
         !members_->joint() && members_->voters == raft::node_set{config_.replica.core.self};
}

caf::message_handler raft_state::storage_handlers() {
  return {
      [this](const persisted& done) {
        entered();
        time_written(done);
        follow_retirement();  // this write may have found the data directory deleted
        replica_.persisted(done.ticket, done.code, done.detail,
                           {done.room_bytes, done.room_frames, done.short_of_room});
      },
      [this](const room_reserved& room) {
        entered();
        replica_.room_reserved(room.code, room.detail,
                               {room.room_bytes, room.room_frames, room.short_of_room});
      },
      [this](loaded& read) {
        entered();
        if (read.code != errc::none) load_failed(read);
        replica_.loaded(read.peer, read.request, std::move(read.entries));
      },
      [this](const trim_wanted& wanted) {
        entered();
        replica_.want_trim(wanted.begin, wanted.settings_changes);
      },
      [this](const log_trimmed& trimmed) {
        entered();
        replica_.log_trimmed(trimmed.start.index, trimmed.start_offset);
      },
      [this](const copy_ended& result) {
        entered();
        replica_.copied(result);
      },
  };
}

caf::message_handler raft_state::group_handlers() {
  return {
      [this](const watch_raft& request) {
        stats_.count();
        watchers_.push_back(request.who);
        self_->send(request.who, changed());
      },
      [this](const change_members& wanted) { return change(wanted); },
      [this](const request_transfer& wanted) { return transfer(wanted); },
      [this](ask_raft) {
        stats_.count();
        return report();
      },
  };
}

// Only metrics read it, so an idle node builds it rarely.
void raft_state::publish_report() {
  constexpr std::uint32_t k_idle_ticks = 20;
  if (report_due_ticks_-- > 0) return;
  report_due_ticks_ = k_idle_ticks;
  config_.view->report.set(report());
}

void raft_state::tick() {
  // Ticks have priority in the mailbox. A peer with unread messages must not count as silent.
  const bool behind =
      flush_queued_ && config_.env->monotonic_ns() - flush_asked_ns_ >= config_.replica.tick_ns;
  entered();
  time_shared_ms_.reset();
  survey_peers();
  for (; ticks_due_ > 0; --ticks_due_) {
    replica_.tick(behind);
    watch_flow();
    publish_report();
  }
  // A learner never campaigns, so it keeps the name of a leader that it no longer hears.
  const bool is_led = replica_.leads() || replica_.core().in_lease();
  if (const auto shown = config_.view->get(); is_led != (shown->leaderless_since_ns == 0))
    config_.view->set({shown->lead, shown->leader, is_led ? 0 : now_ns_});
  chronicle_.backpressure(config_.admission->refused_appends(), config_.admission->queued_bytes(),
                          config_.admission->queued_bytes_max());
  if (closing_ && !log_closing_ && config_.env->monotonic_ns() >= close_by_ns_) {
    replica_.abandon("the node is shutting down");
  }
  schedule_tick();
}

bool raft_state::is_idle_leader() {
  const log_index last = replica_.core().log().last_index();
  return std::exchange(ticked_index_, last) == last && replica_.leads() && replica_.drained() &&
         !closing_;
}

// Skip missed ticks: a pause of this node must not make its peers time out. An idle leader wakes
// only once for each heartbeat.
void raft_state::schedule_tick() {
  const std::chrono::nanoseconds length(config_.replica.tick_ns);
  ticks_due_ = is_idle_leader() ? config_.replica.core.heartbeat_ticks : 1;
  next_tick_ = std::max(next_tick_, self_->clock().now() - length) + ticks_due_ * length;
  tick_alarm_.set(next_tick_);
}

client_token raft_state::token_of(const caf::actor& port) {
  const auto [known, added] = ports_.try_emplace(port.id(), port.address());
  if (added) self_->monitor(port);
  return known->first;
}

void raft_state::down(const caf::down_msg& message) {
  if (message.source == config_.log.address()) {
    self_->quit(message.reason ? message.reason : caf::exit_reason::user_shutdown);
    return;
  }
  if (ports_.erase(message.source.id()) > 0) replica_.forget(message.source.id());
}

// --- effects -------------------------------------------------------------------------------------

void raft_state::flush() {
  const actor_stats::busy_scope busy(stats_);
  flush_queued_ = false;
  now_ns_ = config_.env->monotonic_ns();
  replica_.set_time({now_ns_, config_.env->now_ms()});
  follow_retirement();
  replica_effects out = replica_.take();
  share_time();
  time_taken(out, now_ns_);
  if (std::exchange(flush_at_ns_, out.take_at_ns) != out.take_at_ns && out.take_at_ns)
    flush_alarm_.set(self_->clock().now() + std::chrono::nanoseconds(*out.take_at_ns - now_ns_));
  carry_out(out);
  report_fence();
  finish_close();
}

// The log's time counts milliseconds, and a busy node flushes many times in each.
void raft_state::share_time() {
  const unix_ms wall_ms = config_.env->now_ms();
  if (std::exchange(time_shared_ms_, wall_ms) == wall_ms) return;
  const unix_ms log_ms = replica_.log_time();
  config_.admission->jumped_to_ms.store(replica_.clock().jumped_to(), std::memory_order_relaxed);
  config_.admission->log_time_ms.store(log_ms, std::memory_order_release);  // after its jump
  config_.admission->clock_unset.store(replica_.clock().is_missing(), std::memory_order_relaxed);
  config_.admission->settled_time_ms.store(replica_.settled_time(), std::memory_order_relaxed);
}

void raft_state::carry_out(replica_effects& out) {
  if (!publish(out)) return;
  if (out.persist || out.publish || out.lead || out.clocks_changed) report_due_ticks_ = 0;
  // Clients first: waking a gateway is quicker than a send, and its answer ends a request.
  answer_clients(out);
  send_to_peers(out);
  time_answered(out);
  // The log closes after the writes before. Nothing is acknowledged that depends on a later one.
  if (out.persist && !log_closing_) {
    ++groups_;
    self_->send(config_.log, persist{std::move(out.persist)});
  }
  if (out.checkpoint_due) self_->send(config_.streams, run_chores{});
  if (!out.tasks.empty()) {
    if (const auto port = caf::actor_cast<caf::actor>(*config_.view->task_port.get()))
      caf::anon_send(port, std::move(out.tasks));
  }
  if (out.copy) self_->send(config_.streams, *out.copy, peers_.name_of(out.copy->from));
  if (out.reserve && !log_closing_) self_->send(config_.log, *out.reserve);
  for (const raft::load_request& load : out.loads)
    self_->send(config_.log, load_entries{load});
  answer_requests(out);
  take_notices(out.notices);
  take_changes(out);
}

// Publish before answering, so that a client can read what it has just written.
bool raft_state::publish(const replica_effects& out) {
  if (!out.publish) return true;
  const auto end = config_.publish(out.publish_last);
  if (end.ok() && *end == *out.publish) return true;
  const std::string why =
      end.ok() ? fmt::format("entry {} ends at offset {} on disk, and at {} in the group",
                             out.publish_last.value(), end->value(), out.publish->value())
               : end.error().detail;
  fence_reported_ = true;
  config_.admission->fence(why);
  self_->send(config_.node, log_fenced{why});
  return false;
}

void raft_state::answer_clients(replica_effects& out) {
  if (out.proposed_appends > 0) config_.observer->proposed(out.proposed_appends);
  if (out.released_appends > 0) {
    config_.admission->release_appends(out.released_appends, out.released_bytes);
  }
  if (out.disk_full) {
    config_.admission->set_disk_full(*out.disk_full);
    chronicle_.disk_full(*out.disk_full, replica_.no_room());
  }
  for (client_outcomes& answers : out.outcomes) {
    for (const append_outcome& outcome : answers.outcomes.items) {
      // The count is reported as a full queue.
      if (outcome.code == errc::overloaded && !outcome.detail.contains(memory_guard::k_refusal))
        config_.admission->count_refused();
    }
    const auto port = ports_.find(answers.client);
    if (port == ports_.end()) continue;
    if (const auto to = caf::actor_cast<caf::actor>(port->second)) {
      caf::anon_send(to, std::move(answers.outcomes));
    }
  }
  for (const client_token client : out.advanced) {
    const auto port = ports_.find(client);
    if (port == ports_.end()) continue;
    if (const auto to = caf::actor_cast<caf::actor>(port->second)) {
      caf::anon_send(to, log_advanced{out.range});
    }
  }
}

void raft_state::answer_requests(const replica_effects& out) {
  for (const barrier_answer& answer : out.barriers) {
    auto found = barriers_.extract(answer.id);
    if (found.empty()) continue;
    found.mapped().deliver(answer);
  }
  for (const request_answer& answer : out.requests) {
    auto found = requests_.extract(answer.id);
    if (found.empty()) continue;
    found.mapped().deliver(answer);
  }
}

void raft_state::take_changes(const replica_effects& out) {
  chronicle_.elections(out.elections);
  if (out.clocks_changed) tell_clocks();
  if (out.yielded) tell_slow_disk(*out.yielded);
  if (out.yielded_to) tell_slow_link(*out.yielded_to);
  if (!out.lead && !out.members_changed) return;
  if (out.members_changed) {
    const auto before =
        std::exchange(members_, std::make_shared<const raft::configuration>(replica_.members()));
    if (!peers_.update(*members_)) {
      log_error(log_component::raft)
          .sparsely()
          .field("log", config_.log_name)
          .say(
              "cannot read the node names in the configuration, so new members are unreachable "
              "from this node. Check that all nodes run the same version.");
    }
    chronicle_.members(*before, *members_);
  }
  if (out.lead) {
    leadership_ = *out.lead;
    chronicle_.lead(leadership_);
  }
  config_.view->set(
      {leadership_, peers_.name_of(leadership_.leader), config_.view->get()->leaderless_since_ns});
  for (const caf::actor& who : watchers_)
    self_->send(who, changed());
}

void raft_state::report_fence() {
  if (fence_reported_ || replica_.fence_reason().empty()) return;
  fence_reported_ = true;
  config_.admission->fence(replica_.fence_reason());
  self_->send(config_.node, log_fenced{replica_.fence_reason()});
}

// --- the group -----------------------------------------------------------------------------------

caf::result<request_answer> raft_state::change(const change_members& wanted) {
  entered();
  auto promise = self_->make_response_promise<request_answer>();
  requests_.emplace(++last_request_, promise);
  replica_.change_membership(last_request_, wanted.changes, wanted.context);
  return promise;
}

caf::result<request_answer> raft_state::transfer(const request_transfer& wanted) {
  entered();
  auto promise = self_->make_response_promise<request_answer>();
  requests_.emplace(++last_request_, promise);
  replica_.transfer(last_request_, wanted.target);
  return promise;
}

raft_changed raft_state::changed() const {
  return {
      .lead = leadership_, .members = members_, .last_entry = replica_.core().log().last_index()};
}

// --- shutdown ------------------------------------------------------------------------------------

caf::result<log_closed> raft_state::close() {
  entered();
  config_.admission->set_closing();
  if (closed_) return *closed_;
  auto promise = self_->make_response_promise<log_closed>();
  closers_.push_back(promise);
  if (!closing_) {
    closing_ = true;
    const auto drain_ns = std::chrono::duration_cast<std::chrono::nanoseconds>(config_.drain);
    close_by_ns_ = config_.env->monotonic_ns() + static_cast<std::uint64_t>(drain_ns.count());
    replica_.close("the node is shutting down");
  }
  return promise;
}

void raft_state::finish_close() {
  if (!closing_ || log_closing_ || !(replica_.drained() || replica_.core().fenced())) return;
  log_closing_ = true;
  const auto tell = [this](const log_closed& closed) {
    closed_ = closed;
    for (auto& closer : std::exchange(closers_, {}))
      closer.deliver(closed);
  };
  self_->request(config_.log, caf::infinite, close_log{}).then(tell, [tell](const caf::error& why) {
    tell({.code = errc::unavailable, .detail = "the log has ended: " + caf::to_string(why)});
  });
}

}  // namespace cairn::actors
