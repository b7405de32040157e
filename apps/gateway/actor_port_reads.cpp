// A port's reads: from the page cache, from disk through a SegmentActor, or after a wait for new
// records.
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::apps {
namespace {

/// How long a read waits for the leader's confirmation.
constexpr std::uint64_t k_barrier_ns = 10'000'000'000;
/// A read that still fails after this many repairs gives up.
constexpr std::uint32_t k_repairs_max = 8;
constexpr std::size_t k_cold_in_flight_max = 8;
/// One poll() reads no more than this, so that many readers do not delay appends.
constexpr std::size_t k_poll_reads_max = 128;
constexpr std::uint64_t k_poll_bytes_max = 2 * k_mib_bytes;
/// Used instead of a stream's hash: any change wakes the read.
constexpr std::size_t k_any_stream = 0;

std::size_t awaited_by(const read_request& request) {
  const auto* const query = request.as<records_query>();
  return query == nullptr ? k_any_stream : std::hash<std::string_view>{}(query->stream);
}

bool is_at_end(const read_request& request, const read_reply& reply) {
  if (!reply.frames.empty()) return false;
  const auto* const query = request.as<records_query>();
  if (query == nullptr) return reply.searched_to >= reply.bounds.next;
  return !(query->durable && reply.closed) && !(query->waits_for_stream && reply.stream_id != 0);
}

}  // namespace

request_id actor_port::read(read_request request, net::completion<read_reply> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log()) {
    answer_later<read_reply>(id, std::move(done), *std::move(missing));
    return id;
  }
  open_read& read = reads_[id];
  read.done = std::move(done);
  read.request = std::move(request);
  if (const auto* page = read.request.page(); page != nullptr && page->wait.count() > 0)
    read.wait_until = backend_.actors().system().clock().now() + page->wait;
  if (read.request.linearizable && !backend_.actors().admission()->reads_fenced()) {
    read_after_barrier(id);
  } else {
    queue_read(id);
  }
  return id;
}

// After the barrier, everything that was acknowledged before this read is visible.
void actor_port::read_after_barrier(request_id id) {
  reads_.at(id).request.linearizable = true;
  const actors::read_barrier barrier{backend_.actors().env().monotonic_ns() + k_barrier_ns};
  ask(backend_.actors().writer(), caf::make_message(barrier), id,
      [this, id](caf::message& message) {
        auto passed = outcome_of<actors::barrier_answer>(message);
        if (passed.code != errc::none) return fail_read(id, passed.code, std::move(passed.detail));
        queue_read(id);
      });
}

void actor_port::queue_read(request_id id) {
  queued_reads_.push_back(id);
  if (queued_reads_.size() == 1 && !polling_) inbox_->wake();
}

void actor_port::run_reads() {
  if (queued_reads_.empty()) return;
  const actors::stream_reader reader(backend_.actors().streams(), backend_.actors().reader());
  // Many clients follow the end of a stream, and share one read.
  std::optional<read_request> last;
  actors::read_outcome outcome;
  std::uint64_t read_bytes = 0;
  for (auto left = std::min(queued_reads_.size(), k_poll_reads_max); left > 0; --left) {
    const auto id = queued_reads_.front();
    const auto found = reads_.find(id);
    if (found != reads_.end() && found->second.request != last) {
      if (read_bytes >= k_poll_bytes_max) return;
      last = found->second.request;
      outcome = reader.read(*last, true);
      std::uint64_t bytes = 0;
      for (const auto& frame : outcome.reply.frames)
        bytes += frame.payload.size();
      if (bytes > 0) backend_.actors().observer().cached_read(bytes);
      read_bytes += bytes + outcome.reply.frames.size() * sizeof(record_frame);
    }
    queued_reads_.pop_front();
    if (found != reads_.end()) take_outcome(id, outcome);
  }
}

void actor_port::take_outcome(request_id id, actors::read_outcome outcome) {
  if (const auto& admission = *backend_.actors().admission(); admission.reads_fenced()) {
    return fail_read(id, errc::unavailable, admission.closed_reason());
  }
  open_read& read = reads_.at(id);
  read.position = outcome.last_position;
  const errc code = outcome.code;
  if (code == errc::would_block) return cold_queue_.push_back(id);
  if (code == errc::corruption || code == errc::io_error)
    return read_after_repair(id, {code, std::move(outcome.detail)});
  // "Not found" is final only after this node has applied everything the leader has committed.
  if ((code == errc::not_found || code == errc::offset_not_written) && !read.request.linearizable)
    return read_after_barrier(id);
  if (code == errc::offset_not_written || code == errc::offset_trimmed) {
    return finish_read(
        id, net::failure{
                .code = code, .detail = std::move(outcome.detail), .bounds = outcome.reply.bounds});
  }
  if (code != errc::none) return fail_read(id, code, std::move(outcome.detail));
  if (read.wait_until && is_at_end(read.request, outcome.reply))
    return wait_for_records(id, outcome);
  finish_read(id, std::move(outcome.reply));
}

void actor_port::fail_read(request_id id, errc code, std::string detail) {
  auto failure = make_failure(code, std::move(detail));
  if (code == errc::unavailable) failure.leader = backend_.leader();
  finish_read(id, std::move(failure));
}

void actor_port::finish_read(request_id id, net::outcome<read_reply> outcome) {
  ++completed_;
  reads_.extract(id).mapped().done(std::move(outcome));
}

// Excess reads wait here, because refusing them would abort responses that have already started.
void actor_port::run_cold_reads() {
  while (!cold_queue_.empty() && cold_in_flight_.size() < k_cold_in_flight_max) {
    const auto id = cold_queue_.front();
    cold_queue_.pop_front();
    if (reads_.contains(id)) read_cold(id);
  }
}

// Lists, and reads of cleaned segments, go to the actor of the log's oldest segment.
void actor_port::read_cold(request_id id) {
  const open_read& read = reads_.at(id);
  const auto take = [this, id](caf::message& message) {
    cold_in_flight_.erase(id);
    take_outcome(id, outcome_of<actors::read_outcome>(message));
  };
  const auto ask_reader = [this, id, take] {
    ask(backend_.actors().any_reader(),
        caf::make_message(actors::cold_read{reads_.at(id).request, {}}), id, take);
  };
  cold_in_flight_.insert(id);
  const auto segment = backend_.actors().directory()->find(read.position);
  if (!segment) return ask_reader();
  ask(segment, caf::make_message(read.request), id, [take, ask_reader](caf::message& message) {
    if (message.match_elements<caf::error>()) return ask_reader();  // it has just been cleaned
    take(message);
  });
}

// Repairs the log's frames first. If they were not the cause, or no member has a good copy, repairs
// the run table and its records.
void actor_port::read_after_repair(request_id id, error cause) {
  open_read& read = reads_.at(id);
  if (++read.repairs > k_repairs_max) return fail_read(id, cause.code, std::move(cause.detail));
  const actors::await_repair wanted{read.position, read.repairs > 1};
  ask(backend_.actors().repair(), caf::make_message(wanted), id,
      [this, id, wanted](caf::message& message) {
        auto frames = outcome_of<actors::repair_result>(message);
        if (frames.first_damaged > *wanted.from) frames = {};
        if (frames.code == errc::none && !wanted.again) return queue_read(id);
        if (frames.code != errc::none && frames.code != errc::corruption)
          return fail_read(id, frames.code, frames.detail);
        ask(backend_.actors().streams_actor(), caf::make_message(wanted), id,
            [this, id, wanted, frames](caf::message& response) {
              const auto table = outcome_of<actors::repair_result>(response);
              if (frames.code != errc::none && (table.code != errc::none || wanted.again))
                return fail_read(id, frames.code, frames.detail);
              // Read again even if that failed: the table's damage may not affect this read.
              if (table.code != errc::none && reads_.at(id).repairs > 2)
                return fail_read(id, table.code, table.detail);
              queue_read(id);
            });
      });
}

// --- waiting -------------------------------------------------------------------------------------

void actor_port::wait_for_records(request_id id, const actors::read_outcome& seen) {
  if (auto& readers = backend_.actors().admission()->waiting_readers; !readers.try_add(1)) {
    return fail_read(id, errc::overloaded,
                     fmt::format("{} reads are already waiting for new records", readers.max()));
  }
  open_read& read = reads_.at(id);
  read_request& request = read.request;
  auto* const of_stream = std::get_if<records_query>(&request.what);
  read_start& start = request.page()->start;
  if (!std::holds_alternative<start_at_time>(start) &&
      (!std::holds_alternative<start_earliest>(start) || of_stream == nullptr))
    start = std::max(seen.reply.start, seen.reply.searched_to);
  if (of_stream != nullptr) of_stream->stream_id = seen.reply.stream_id;
  changes_from_ = waiting_.empty() ? seen.applied_to : std::min(changes_from_, seen.applied_to);
  waiting_.emplace(*read.wait_until, id);
  waiting_by_stream_.emplace(awaited_by(request), id);
  await_commit();
  set_alarm();
}

void actor_port::await_commit() {
  if (waiting_.empty() || (awaiting_beyond_ && *awaiting_beyond_ <= changes_from_)) return;
  awaiting_beyond_ = changes_from_;
  caf::anon_send(backend_.actors().writer(),
                 actors::await_commit{.port = companion_, .beyond = changes_from_});
}

void actor_port::log_grew() {
  const auto wake = [this](std::size_t first, std::size_t last) {
    for (auto next = waiting_by_stream_.lower_bound({first, 0});
         next != waiting_by_stream_.end() && next->first <= last;) {
      const auto id = (next++)->second;
      stop_waiting(id);
      queue_read(id);
    }
  };
  awaiting_beyond_.reset();
  if (const auto changed = backend_.actors().streams()->changed_since(changes_from_)) {
    for (const std::size_t stream : *changed)
      wake(stream, stream);
    wake(k_any_stream, k_any_stream);
  } else {
    wake(0, SIZE_MAX);
  }
  await_commit();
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
  if (generation != alarm_generation_) return;  // replaced by an earlier alarm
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
  const open_read& read = reads_.at(id);
  if (!read.wait_until) return;
  backend_.actors().admission()->waiting_readers.remove(waiting_.erase({*read.wait_until, id}));
  waiting_by_stream_.erase({awaited_by(read.request), id});
}

}  // namespace cairn::apps
