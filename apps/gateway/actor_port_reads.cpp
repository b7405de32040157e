// Connects a port's read_scheduler with the actors and with the clock.
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"
#include "proto/cluster_version.hpp"

#include <caf/actor_clock.hpp>
#include <caf/send.hpp>

namespace cairn::apps {
namespace {

/// How long a read waits for the leader's confirmation.
constexpr std::uint64_t k_barrier_ns = 10'000'000'000;
/// Owns the scheduler's questions. They need their answers even after cancel().
constexpr request_id k_scheduler = 0;

}  // namespace

request_id actor_port::read(read_request request, net::completion<read_reply> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log()) return fail_later(id, std::move(done), *std::move(missing));
  if (const status allowed = rules_.check_read(request); !allowed)
    return fail_later(id, std::move(done), make_failure(allowed.code(), allowed.error().detail));
  if (const node_actors& node = backend_.actors(); !scheduler_) {
    scheduler_ = std::make_unique<actors::read_scheduler>(node.streams(), node.reader(),
                                                          *node.admission(), node.observer());
  }
  if (request.wants_time())
    request.now_ms = backend_.actors().admission()->log_time_ms.load(std::memory_order_relaxed);
  const bool idle = !polling_ && !scheduler_->has_work();
  reads_.emplace(id, std::move(done));
  scheduler_->start(id, std::move(request), clock_ns());
  if (idle) inbox_->wake();
  return id;
}

request_id actor_port::describe_settings(bool linearizable, net::completion<settings_report> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log()) return fail_later(id, std::move(done), *std::move(missing));
  const node_actors& node = backend_.actors();
  const auto allowed = [&node] {
    return node.cluster_view()->require_version(proto::k_cluster_version_settings,
                                                "reading cluster settings");
  };
  const auto answer = [&node, allowed, done] {
    settings_report report = node.streams()->report_settings();
    if (!report.members.empty()) return done(std::move(report));
    const status why = allowed();
    done(why ? make_failure(errc::unavailable,
                            "this node has not applied the new cluster version yet")
             : make_failure(why.code(), why.error().detail));
  };
  // A node may learn of the version before it has applied the entry.
  const bool is_behind = allowed() && node.streams()->report_settings().members.empty();
  if (!linearizable && !is_behind) return complete_later(id, answer);
  const actors::read_barrier barrier{node.env().monotonic_ns() + k_barrier_ns};
  return ask(node.writer(), caf::make_message(barrier), id, [answer, done](caf::message& response) {
    const auto confirmed = outcome_of<actors::barrier_answer>(response);
    if (confirmed.code == errc::none) return answer();
    done(make_failure(confirmed.code, confirmed.detail));
  });
}

// An answer may start the next read, as for each lease of a pull. If those reads are small, a turn
// of the event loop for each would cost more than they do.
void actor_port::run_reads() {
  constexpr std::uint64_t k_turn_bytes_max = 64 * k_kib_bytes;
  constexpr std::uint64_t k_answer_cost_bytes = k_kib_bytes;
  for (std::uint64_t bytes = 0; bytes < k_turn_bytes_max;) {
    actors::read_effects out = scheduler_->work();
    const bool has_backlog = scheduler_->has_work();
    for (auto& asked : out.questions)
      std::visit([&](auto& question) { pass_on(asked.first, std::move(question)); }, asked.second);
    if (out.await_beyond)
      caf::anon_send(backend_.actors().writer(),
                     actors::await_commit{companion_, *out.await_beyond});
    if (scheduler_->due_ns() < alarm_ns_) {
      alarm_ns_ = scheduler_->due_ns();
      backend_.actors().system().clock().schedule_message(
          caf::actor_clock::time_point(std::chrono::nanoseconds(alarm_ns_)),
          caf::actor_cast<caf::weak_actor_ptr>(companion_),
          caf::make_mailbox_element(nullptr, caf::make_message_id(), {}, actors::wait_alarm{}));
    }
    for (auto& [id, outcome] : out.answers) {
      const std::uint64_t payload = actors::payload_bytes(outcome.reply);
      // The cost of an answer without records is not known.
      bytes += payload == 0 ? k_turn_bytes_max : payload + k_answer_cost_bytes;
      finish_read(id, std::move(outcome));
    }
    if (has_backlog || out.answers.empty() || !scheduler_->has_work()) return;
  }
}

void actor_port::finish_read(request_id id, actors::read_outcome outcome) {
  const auto read = reads_.extract(id);
  if (read.empty()) return;  // cancelled by an earlier completion
  ++completed_;
  const errc code = outcome.code;
  if (code == errc::none) return read.mapped()(std::move(outcome.reply));
  auto failure = make_failure(code, std::move(outcome.detail));
  if (code == errc::unavailable) failure.leader = backend_.leader();
  if (code == errc::offset_not_written || code == errc::offset_trimmed ||
      code == errc::offset_removed || (outcome.lost && outcome.bounds.next != record_offset{}))
    failure.bounds = outcome.bounds;
  failure.resume = outcome.resume;
  read.mapped()(std::move(failure));
}

void actor_port::pass_on(request_id id, actors::ask_leader /*question*/) {
  const actors::read_barrier barrier{backend_.actors().env().monotonic_ns() + k_barrier_ns};
  ask(backend_.actors().writer(), caf::make_message(barrier), k_scheduler,
      [this, id](caf::message& response) {
        scheduler_->confirmed(id, outcome_of<actors::barrier_answer>(response));
      });
}

void actor_port::pass_on(request_id id, actors::search question) {
  ask(backend_.actors().any_reader(id), caf::make_message(std::move(question.request)), k_scheduler,
      [this, id](caf::message& response) {
        scheduler_->found(id, outcome_of<actors::read_outcome>(response));
      });
}

void actor_port::pass_on(request_id id, actors::segment_read question) {
  const auto segment = backend_.actors().directory()->find(record_offset(question.runs[0].position),
                                                           question.cleaned.get());
  // The LogActor starts the actor of a newly cleaned file. A read must not wait for its fdatasync.
  const bool is_new = !segment && question.cleaned;
  ask_segment(
      is_new ? backend_.actors().any_reader(id) : segment, caf::make_message(std::move(question)),
      [this, id](caf::message& response) {
        scheduler_->fetched(id, outcome_of<actors::segment_records>(response));
      },
      [this, id] {
        scheduler_->fetched(id, {errc::unavailable,
                                 "cannot read the records: their segment was replaced or restarted "
                                 "repeatedly; try again"});
      });
}

// The LogActor starts a pack's actor for its first read, and may end it during a later one.
void actor_port::pass_on(request_id id, actors::pack_read question) {
  const node_actors& node = backend_.actors();
  const auto segment = node.directory()->find({}, question.pack.get());
  const auto take = [this, id](caf::message& response) {
    scheduler_->downloaded(id, outcome_of<actors::read_outcome>(response));
  };
  const auto message = caf::make_message(std::move(question));
  ask(segment ? segment : node.log(), message, k_scheduler,
      [this, take, message](caf::message& response) {
        if (!response.match_elements<caf::error>()) return take(response);
        ask(backend_.actors().bucket(), message, k_scheduler, take);
      });
}

void actor_port::pass_on(request_id id, actors::repair_step question) {
  const node_actors& node = backend_.actors();
  const record_offset position = question.wanted.from.value_or(record_offset{});
  const auto tables = node.streams()->tables();
  ask_segment(
      node.directory()->find(position, tables->cleaned(tables->find(position.value())).get()),
      caf::make_message(
          actors::repair_segment{question.wanted, question.of_table,
                                 question.of_table ? node.streams_actor() : node.repair()}),
      [this, id](caf::message& response) {
        scheduler_->repaired(id, outcome_of<actors::repair_result>(response));
      },
      // A repair may replace the segment. Reading again shows whether it did.
      [this, id] { scheduler_->repaired(id, {}); });
}

void actor_port::ask_segment(const caf::actor& segment, caf::message question,
                             response_handler answered, std::function<void()> lost) {
  auto sync = [this, lost = std::move(lost)](std::uint64_t ended) {
    ask(backend_.actors().log(), caf::make_message(actors::sync_segments{ended}), k_scheduler,
        [lost](caf::message&) { lost(); });
  };
  if (!segment) return sync(0);
  ask(segment, std::move(question), k_scheduler,
      [sync, answered = std::move(answered), asked = segment.id()](caf::message& response) {
        if (response.match_elements<caf::error>()) return sync(asked);
        // The actor may not know yet where its segment ends.
        if (response.match_elements<actors::segment_records>() &&
            response.get_as<actors::segment_records>(0).code == errc::unavailable)
          return sync(0);
        answered(response);
      });
}

void actor_port::alarm() {
  const std::uint64_t now_ns = clock_ns();
  if (alarm_ns_ <= now_ns) alarm_ns_ = UINT64_MAX;  // otherwise an earlier one had replaced this
  scheduler_->expire(now_ns);
}

std::uint64_t actor_port::clock_ns() const {
  const auto now = backend_.actors().system().clock().now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::nanoseconds(now).count());
}

}  // namespace cairn::apps
