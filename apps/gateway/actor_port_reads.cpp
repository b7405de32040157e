// Reads of a port: from the page cache, from the disk by way of a SegmentActor, or later.

#include "actors/log/reader_actor.hpp"
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::apps {

namespace {

/// How long a linearizable read waits for the leader's confirmation.
constexpr std::uint64_t k_barrier_ns = 10'000'000'000;
/// A read that still fails after this many repairs gives up.
constexpr std::uint32_t k_repairs_max = 8;
constexpr std::size_t k_cold_in_flight_max = 8;
/// One poll() reads no more than this, so that a crowd of readers does not delay appends.
constexpr std::size_t k_poll_reads_max = 128;
constexpr std::uint64_t k_poll_bytes_max = 2 * k_mib_bytes;

}  // namespace

request_id actor_port::read(net::read_request request, net::completion<read_reply> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log(request.log)) {
    answer_later<read_reply>(id, std::move(done), *std::move(missing));
    return id;
  }
  open_read& read = reads_[id];
  read.done = std::move(done);
  read.earliest = request.start == net::read_start::earliest;
  const bool from_end = request.start == net::read_start::latest;
  read.request = {.by_time = request.start == net::read_start::at_time,
                  .time_ms = request.time_ms,
                  .from = from_end ? range().next : request.offset,
                  .bytes_max = request.max_bytes,
                  .records_max = request.max_records};
  if (request.wait.count() > 0) {
    read.wait_until = backend_.actors().system().clock().now() + request.wait;
  }
  if (request.linearizable && !backend_.actors().admission()->reads_fenced()) {
    read_after_barrier(id, from_end);
  } else {
    queue_read(id);
  }
  return id;
}

// After the barrier, everything that was acknowledged before this read is visible.
void actor_port::read_after_barrier(request_id id, bool from_end) {
  const actors::read_barrier barrier{backend_.actors().env().monotonic_ns() + k_barrier_ns};
  ask(backend_.actors().writer(), caf::make_message(barrier), id,
      [this, id, from_end](caf::message& message) {
        auto passed = outcome_of<actors::barrier_answer>(message);
        if (passed.code != errc::none) return fail_read(id, passed.code, std::move(passed.detail));
        if (from_end) reads_.at(id).request.from = passed.end;
        queue_read(id);
      });
}

void actor_port::queue_read(request_id id) {
  queued_reads_.push_back(id);
  if (queued_reads_.size() == 1 && !polling_) inbox_->wake();
}

void actor_port::run_reads() {
  // Many clients follow the end of the stream, and share one read.
  std::optional<actors::segment_read> last;
  actors::read_outcome outcome;
  std::uint64_t read_bytes = 0;
  for (auto left = std::min(queued_reads_.size(), k_poll_reads_max); left > 0; --left) {
    const auto id = queued_reads_.front();
    const auto found = reads_.find(id);
    if (found != reads_.end() && found->second.earliest)
      found->second.request.from = range().lowest;
    if (found != reads_.end() && found->second.request != last) {
      if (read_bytes >= k_poll_bytes_max) return;
      last = found->second.request;
      outcome = actors::read_log(*backend_.actors().reader(), *last, true);
      std::uint64_t bytes = 0;
      for (const auto& frame : outcome.reply.frames)
        bytes += frame.payload.size();
      if (bytes > 0) backend_.actors().observer().cached_read(bytes);
      read_bytes += bytes;
    }
    queued_reads_.pop_front();
    if (found != reads_.end()) take_outcome(id, outcome);
  }
}

void actor_port::take_outcome(request_id id, actors::read_outcome outcome) {
  if (const auto& admission = *backend_.actors().admission(); admission.reads_fenced()) {
    return fail_read(id, errc::unavailable, admission.closed_reason());
  }
  if (outcome.code == errc::would_block) return cold_queue_.push_back(id);
  if (outcome.code == errc::corruption || outcome.code == errc::io_error) {
    if (auto& request = reads_.at(id).request; outcome.failed_from) {
      request.by_time = false;
      request.from = *outcome.failed_from;
    }
    return read_after_repair(id, {outcome.code, std::move(outcome.detail)});
  }
  if (outcome.code != errc::none) return fail_read(id, outcome.code, std::move(outcome.detail));
  if (outcome.reply.frames.empty() && reads_.at(id).wait_until) {
    return wait_for_records(id, outcome.reply.start);
  }
  finish_read(id, std::move(outcome.reply));
}

void actor_port::fail_read(request_id id, errc code, std::string detail) {
  auto failure = make_failure(code, std::move(detail));
  failure.bounds = range();
  if (code == errc::unavailable) failure.leader = backend_.leader();
  finish_read(id, std::move(failure));
}

void actor_port::finish_read(request_id id, net::outcome<read_reply> outcome) {
  ++completed_;
  reads_.extract(id).mapped().done(std::move(outcome));
}

// A crowd of readers waits here: a refusal would break off responses that have started.
void actor_port::run_cold_reads() {
  while (!cold_queue_.empty() && cold_in_flight_.size() < k_cold_in_flight_max) {
    const auto id = cold_queue_.front();
    cold_queue_.pop_front();
    if (reads_.contains(id)) read_cold(id);
  }
}

void actor_port::read_cold(request_id id) {
  const actors::segment_read& request = reads_.at(id).request;
  // The start of a search by time is not known yet, so it counts for the lowest segment.
  const auto segment =
      backend_.actors().directory()->find(request.by_time ? record_offset{} : request.from);
  if (!segment) return fail_read(id, errc::unavailable, "the log is closing");
  cold_in_flight_.insert(id);
  ask(segment, caf::make_message(request), id, [this, id](caf::message& message) {
    cold_in_flight_.erase(id);
    take_outcome(id, outcome_of<actors::read_outcome>(message));
  });
}

void actor_port::read_after_repair(request_id id, error cause) {
  open_read& read = reads_.at(id);
  if (++read.repairs > k_repairs_max) return fail_read(id, cause.code, std::move(cause.detail));
  ask(backend_.actors().repair(),
      caf::make_message(
          actors::await_repair{read.request.from, read.repairs > 1 && !read.request.by_time}),
      id, [this, id](caf::message& message) {
        auto left = outcome_of<actors::repair_result>(message);
        if (left.code == errc::none) return queue_read(id);
        actors::segment_read& request = reads_.at(id).request;
        // It is not known where a search by time has failed, so try it once more.
        if (request.by_time && reads_.at(id).repairs == 1) return queue_read(id);
        if (request.by_time || left.first_damaged <= request.from) {
          return fail_read(id, left.code, std::move(left.detail));
        }
        // The records before the damage are still good.
        request.records_max = std::min(request.records_max, left.first_damaged.since(request.from));
        queue_read(id);
      });
}

// --- waiting -------------------------------------------------------------------------------------

void actor_port::wait_for_records(request_id id, record_offset end) {
  if (auto& readers = backend_.actors().admission()->waiting_readers; !readers.try_add(1)) {
    return fail_read(id, errc::overloaded,
                     fmt::format("{} reads are already waiting for new records", readers.max()));
  }
  open_read& read = reads_.at(id);
  read.earliest = false;
  read.request.from = end;
  waiting_.emplace(*read.wait_until, id);
  await_commit(end);
  set_alarm();
}

void actor_port::await_commit(record_offset beyond) {
  if (awaiting_beyond_ && *awaiting_beyond_ <= beyond) return;
  awaiting_beyond_ = beyond;
  caf::anon_send(backend_.actors().writer(),
                 actors::await_commit{.port = companion_, .beyond = beyond});
}

void actor_port::log_grew(const log_range& grown) {
  // The writer forgets what it was asked by the same rule.
  if (!awaiting_beyond_ || grown.next <= *awaiting_beyond_) return;
  awaiting_beyond_.reset();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto id = (next++)->second;
    if (reads_.at(id).request.from >= grown.next) continue;
    stop_waiting(id);
    queue_read(id);
  }
  // These had seen the new end before this notice arrived.
  if (!waiting_.empty()) await_commit(grown.next);
}

void actor_port::set_alarm() {
  if (waiting_.empty()) return;
  const auto first = waiting_.begin()->first;
  if (alarm_at_ && *alarm_at_ <= first) return;
  alarm_at_ = first;
  auto& clock = backend_.actors().system().clock();
  clock.schedule_message(first, caf::actor_cast<caf::weak_actor_ptr>(companion_),
                         caf::make_mailbox_element(nullptr, caf::make_message_id(), {},
                                                   actors::wait_alarm{++alarm_generation_}));
}

void actor_port::alarm(std::uint64_t generation) {
  if (generation != alarm_generation_) return;  // an earlier one has been set since
  alarm_at_.reset();
  const auto now = backend_.actors().system().clock().now();
  while (!waiting_.empty() && waiting_.begin()->first <= now) {
    const auto id = waiting_.begin()->second;
    stop_waiting(id);
    reads_.at(id).wait_until.reset();
    queue_read(id);
  }
  set_alarm();
}

void actor_port::stop_waiting(request_id id) {
  if (const auto& until = reads_.at(id).wait_until) {
    backend_.actors().admission()->waiting_readers.remove(waiting_.erase({*until, id}));
  }
}

}  // namespace cairn::apps
