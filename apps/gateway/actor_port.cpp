#include "apps/gateway/actor_port.hpp"

#include "actors/events/actor_stats.hpp"
#include "actors/threads/strand.hpp"
#include "actors/type_ids.hpp"
#include "apps/gateway/port_consumers.hpp"
#include "apps/gateway/port_failure.hpp"
#include "proto/cairn/v1/quota.pb.h"
#include "storage/segment/frame.hpp"

#include <algorithm>
#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::apps {

namespace {

/// A batch is submitted early once it is this large: the log can start while we still parse.
constexpr std::uint64_t k_gathered_bytes_max = k_mib_bytes;

actors::request_rules rules_of(const actor_backend& backend) {
  const node_actors& node = backend.actors();
  return {{.id = backend.node_id(),
           .flags = actors::flags_of(node.config().log),
           .max_record_bytes = backend.settings().max_record_bytes,
           .auto_create = backend.settings().auto_create},
          [&node] { return node.cluster_view()->get()->version; }};
}

std::uint64_t hash_of_sent_key(const std::optional<sent_key>& key) {
  return key ? load_le<std::uint64_t>(key->name.data()) : 0;
}

}  // namespace

actor_port::actor_port(actor_backend& backend, std::string name, std::function<void()> wake)
    : backend_(backend),
      rules_(rules_of(backend)),
      inbox_(std::make_shared<port_inbox>(std::move(wake))),
      companion_(backend.actors().system().spawn<caf::actor_companion, caf::hidden>()),
      companion_ptr_(
          static_cast<caf::actor_companion*>(caf::actor_cast<caf::abstract_actor*>(companion_))),
      overload_(static_cast<std::uint64_t>(
          std::chrono::nanoseconds(backend.actors().config().election).count())),
      stages_(backend.actors().observer().times()->open()),
      name_(std::move(name)),
      consumers_(std::make_unique<port_consumers>(*this, backend)) {
  companion_ptr_->on_enqueue(
      [inbox = inbox_](caf::mailbox_element_ptr message) { inbox->put(std::move(message)); });
  gathered_.port = companion_;
  const auto& node = backend_.actors().node();
  caf::anon_send(node,
                 actors::actor_started{
                     .who = companion_, .kind = "gateway", .name = name_, .parent = node.id()});
}

actor_port::~actor_port() {
  flush();  // accepted appends must still be submitted
  auto& task_port = backend_.actors().raft_view()->task_port;
  if (*task_port.get() == companion_.address()) task_port.set({});
  companion_ptr_->on_enqueue(nullptr);
  inbox_->close();
  caf::anon_send(backend_.actors().node(), actors::actor_stopped{companion_.id()});
}

// --- local answers -------------------------------------------------------------------------------

void actor_port::run_ready() {
  // Requests made by completions wait for the next poll, so that one client cannot starve others.
  // Take one at a time: a completion may cancel another.
  auto left = ready_.size();
  while (left-- > 0 && !ready_.empty()) {
    auto completion = std::move(ready_.front().second);
    ready_.pop_front();
    ++completed_;
    completion();
  }
}

// --- appends -------------------------------------------------------------------------------------

std::optional<net::failure> actor_port::admit(open_append& append) {
  const subject_id who = append.who;
  const std::uint64_t bytes = append.bytes;
  if (bytes > storage::k_frame_payload_bytes_max) {
    return make_failure(errc::too_large, fmt::format("a batch of {} bytes is over the limit of {}",
                                                     bytes, storage::k_frame_payload_bytes_max));
  }
  auto& admission = *backend_.actors().admission();
  if (auto closed = admission.closed_reason(); !closed.empty() || writer_down_) {
    return make_failure(errc::unavailable, closed.empty() ? "the log has stopped" : closed);
  }
  if (append.may_be_shed &&
      overload_.refuses(who, bytes, append.received_ns, hash_of_sent_key(append.key))) {
    return refuse_overload(
        "appends arrive faster than the cluster can store them, and some timed out or lost their "
        "client; wait, then send fewer at once");
  }
  if (who != k_no_subject) {
    // An append may be larger than the whole queue.
    const std::uint64_t counted = std::min(bytes, backend_.queued_bytes.limit() / 2);
    auto refused = append.append_share.set(backend_.queued_appends, who);
    if (!refused) refused = append.bytes_share.set(backend_.queued_bytes, who, counted);
    if (refused) return refuse_overload(std::move(refused->detail));
  }
  if (!admission.admit_append(bytes)) {
    backend_.actors().observer().append_failed(errc::overloaded, 1);
    return make_failure(errc::overloaded,
                        fmt::format("the write queue is full ({} appends, {} bytes)",
                                    admission.queued_appends(), admission.queued_bytes()));
  }
  if (append.may_be_shed) overload_.admitted(who, bytes, append.received_ns);
  return std::nullopt;
}

net::failure actor_port::refuse_overload(std::string detail) {
  backend_.actors().admission()->count_refused();
  backend_.actors().observer().append_failed(errc::overloaded, 1);
  return make_failure(errc::overloaded, std::move(detail));
}

void actor_port::give_up(open_append& append, std::uint64_t now_ns) {
  if (append.may_be_shed && !std::exchange(append.is_given_up, true))
    overload_.gave_up(append.who, append.bytes, now_ns - append.received_ns, now_ns,
                      hash_of_sent_key(append.key));
}

void actor_port::release(open_append& append, errc code, std::uint64_t now_ns) {
  append.append_share.release();
  append.bytes_share.release();
  if (!append.may_be_shed) return;
  if (code != errc::none && now_ns >= append.deadline_ns) give_up(append, now_ns);
  overload_.answered(append.who, append.bytes, code == errc::none, now_ns);
}

void actor_port::client_left(request_id id) {
  const auto found = appends_.find(id);
  if (found != appends_.end()) give_up(found->second, backend_.actors().env().monotonic_ns());
}

request_id actor_port::write(std::span<proto::command> parts, net::steady_time deadline,
                             net::completion<net::append_receipt> done) {
  if (parts[0].is<proto::op::consumer>() || !parts[0].acks.empty())
    done = consumers_->after_dead_letters(next_id_, std::move(done));
  return submit(parts, deadline, std::move(done), true);
}

request_id actor_port::submit(std::span<proto::command> parts, net::steady_time deadline,
                              net::completion<net::append_receipt> done, bool is_of_client) {
  const auto id = next_id_++;
  const subject_id who = parts[0].subject;  // the queue counts it even if the log does not
  auto missing = missing_log();
  auto prepared =
      rules_.prepare_write(parts, missing ? nullptr : backend_.actors().streams().get());
  if (!prepared)
    return fail_later(id, std::move(done), make_failure(prepared.code(), prepared.error().detail));
  if (missing) return fail_later(id, std::move(done), *std::move(missing));
  append_item& item = *prepared;
  // Deadlines use the env's clock, as the log does, also in simulation.
  const auto now_ns = backend_.actors().env().monotonic_ns();
  const auto left = deadline - std::chrono::steady_clock::now();
  const auto left_ns = std::chrono::duration_cast<std::chrono::nanoseconds>(left).count();
  item.id = id;
  item.deadline_ns = left_ns > 0 ? now_ns + static_cast<std::uint64_t>(left_ns) : 0;
  item.received_ns = now_ns;
  item.access_epoch = parts[0].access_epoch;
  item.queue = parts[0].queue;
  open_append append{.who = who,
                     .bytes = item.payload.size(),
                     .may_be_shed = parts[0].may_be_shed && parts[0].is<proto::op::append>(),
                     .is_of_client = is_of_client,
                     .received_ns = now_ns,
                     .deadline_ns = item.deadline_ns,
                     .key = sent_key::of(parts)};
  if (auto refused = admit(append)) return fail_later(id, std::move(done), *std::move(refused));
  append.done = std::move(done);
  gathered_bytes_ += item.payload.size();
  gathered_.items.push_back(std::move(item));
  appends_.emplace(id, std::move(append));
  if (gathered_bytes_ >= k_gathered_bytes_max) flush();
  return id;
}

void actor_port::flush() {
  if (gathered_.items.empty()) return;
  // This thread runs the RaftActor for a small batch, which saves a wake-up.
  std::optional<actors::lent_thread> lent;
  if (std::exchange(gathered_bytes_, 0) <= actors::lent_thread::k_bytes_max) lent.emplace();
  if (!std::exchange(watches_writer_, true)) companion_ptr_->monitor(backend_.actors().writer());
  caf::anon_send(backend_.actors().writer(),
                 std::exchange(gathered_, actors::append_batch{.port = companion_, .items = {}}));
}

void actor_port::receive_appends(append_outcomes& outcomes) {
  const auto now_ns = backend_.actors().env().monotonic_ns();
  auto& total = stages_->of(actors::append_stage::total);
  const shared_retirement& retirement = backend_.actors().admission()->retirement;
  for (auto& outcome : outcomes.items) {
    auto pending = appends_.extract(outcome.id);
    if (pending.empty()) continue;  // see writer_down()
    release(pending.mapped(), outcome.code, now_ns);
    if (outcome.code != errc::none && pending.mapped().is_of_client)
      backend_.actors().observer().append_failed(outcome.code, 1);
    const auto& done = pending.mapped().done;
    if (!done) continue;
    ++completed_;
    // The receipt may have left the RaftActor before it knew.
    if (outcome.code == errc::none && retirement.is_retired()) {
      done(make_failure(errc::outcome_unknown, retirement.reason()));
      continue;
    }
    if (outcome.code == errc::none) {
      total.add(now_ns - pending.mapped().received_ns);
      done(net::append_receipt{std::move(outcome), outcomes.durable_on, outcomes.replicas});
    } else {
      auto failure = make_failure(outcome.code, std::move(outcome.detail));
      if (outcome.index != log_index{} && outcome.code != errc::too_many_streams &&
          outcome.code != errc::lease_lost && outcome.code != errc::subscription_not_found)
        failure.part = outcome.part;
      if (outcome.code == errc::unavailable || outcome.code == errc::outcome_unknown) {
        failure.leader = backend_.leader();
      }
      if (outcome.code == errc::expected_offset_missed) {
        failure.next_offset = outcome.offset;
        failure.stream_id = outcome.stream_id;
      }
      // After a restore, 0 means that only the backup knows where to resume.
      if (outcome.code == errc::rolled_back &&
          (outcome.position != record_offset{} ||
           !backend_.actors().streams()->jumps().has_restore()))
        failure.resume.position = shown_position(outcome.position.value());
      if (v1::Quota quota;
          outcome.code == errc::quota_exceeded && quota.ParseFromString(outcome.answer)) {
        failure.quota = quota_info{quota.prefix(), quota.bytes_max(), quota.bytes()};
        failure.part = outcome.part;
      }
      const bool told = outcome.code == errc::sequence_gap ||
                        (outcome.code == errc::sequence_too_old && outcome.expected_seq > 0);
      if (told) failure.expected_seq = outcome.expected_seq;
      if (const auto& key = pending.mapped().key)
        explain_used_key(*key, outcome, *backend_.actors().streams(), failure);
      failure.entry = outcome.index;
      failure.durable = outcome.durable;
      done(std::move(failure));
    }
  }
}

void actor_port::writer_down() {
  writer_down_ = true;
  for (auto& [id, append] : std::exchange(appends_, {})) {
    if (!append.done) continue;
    fail_later(id, std::move(append.done),
               make_failure(errc::outcome_unknown, "the log stopped; the records may be stored"));
  }
}

// --- subscriptions -------------------------------------------------------------------------------

request_id actor_port::pull(pull_request request, net::completion<leases> done) {
  const auto id = next_id_++;
  if (const auto& retirement = backend_.actors().config().retirement; retirement.is_retired())
    return fail_later(id, std::move(done), make_failure(errc::unavailable, retirement.reason()));
  // A follower could still get leases from the leader, but neither apply nor deliver them.
  if (backend_.actors().has_log() && backend_.actors().admission()->disk_full()) {
    return fail_later(
        id, std::move(done),
        make_failure(errc::disk_full, "this node's disk is full, so it gives out no leases"));
  }
  consumers_->pull(id, std::move(request), std::move(done));
  return id;
}

void actor_port::accept_tasks() {
  auto& task_port = backend_.actors().raft_view()->task_port;
  if (!*task_port.get()) task_port.set(companion_.address());
}

// --- messages ------------------------------------------------------------------------------------

void actor_port::answer_describe(caf::mailbox_element& message) {
  actors::actor_report report;
  report.id = companion_.id();
  report.kind = "gateway";
  report.name = name_;
  report.parent = backend_.actors().node().id();
  report.processed = completed_;
  report.mailbox = ready_.size() + inbox_->size();
  report.busy_ns = actors::thread_cpu_ns();
  report.state =
      fmt::format("{} appends open, {} reads open, {} of them waiting for records", appends_.size(),
                  reads_.size(), scheduler_ ? scheduler_->waiting_count() : 0);
  message.sender->enqueue(
      caf::make_mailbox_element(caf::actor_cast<caf::strong_actor_ptr>(companion_),
                                message.mid.response_id(), {}, std::move(report)),
      nullptr);
}

request_id actor_port::ask(const caf::actor& whom, caf::message question, request_id id,
                           response_handler handler) {
  const auto mid = companion_ptr_->new_request_id(caf::message_priority::normal);
  questions_.emplace(mid.response_id().integer_value(), std::pair{id, std::move(handler)});
  // If `whom` has ended, CAF puts an error into our inbox instead of a response.
  caf::actor_cast<caf::abstract_actor*>(whom)->enqueue(
      caf::actor_cast<caf::strong_actor_ptr>(companion_), mid, std::move(question), nullptr);
  return id;
}

void actor_port::receive(caf::mailbox_element& message) {
  auto& content = message.content();
  if (message.mid.is_response()) {
    auto question = questions_.extract(message.mid.integer_value());
    if (question.empty()) return;  // cancelled
    ++completed_;
    question.mapped().second(content);
  } else if (content.match_elements<append_outcomes>()) {
    receive_appends(content.get_mutable_as<append_outcomes>(0));
  } else if (content.match_elements<actors::log_advanced>()) {
    scheduler_->log_grew();
  } else if (content.match_elements<actors::wait_alarm>()) {
    alarm();
  } else if (content.match_elements<actors::subscription_tasks>()) {
    consumers_->run(content.get_as<actors::subscription_tasks>(0));
  } else if (content.match_elements<actors::describe>()) {
    answer_describe(message);
  } else if (content.match_elements<caf::down_msg>()) {
    writer_down();
  }
}

void actor_port::poll() {
  polling_ = true;
  for (auto& message : inbox_->take())
    receive(*message);
  run_ready();
  if (scheduler_) run_reads();
  polling_ = false;
  if (!ready_.empty() || (scheduler_ && scheduler_->has_work())) inbox_->wake();
}

void actor_port::cancel(request_id id) {
  if (const auto found = appends_.find(id); found != appends_.end()) {
    found->second.done = nullptr;
    return client_left(id);
  }
  if (reads_.erase(id) > 0) return scheduler_->cancel(id);
  if (consumers_->cancel_request(id)) return;
  std::erase_if(ready_, [&](const auto& entry) { return entry.first == id; });
  std::erase_if(questions_, [&](const auto& question) { return question.second.first == id; });
}

std::optional<net::failure> actor_port::missing_log() const {
  if (backend_.actors().has_log()) return std::nullopt;
  return make_failure(errc::unavailable, backend_.actors().why_no_log());
}

}  // namespace cairn::apps
