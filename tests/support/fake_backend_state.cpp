#include "tests/support/fake_backend_state.hpp"

#include "tests/support/writes.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::testing {

namespace {

constexpr std::chrono::seconds k_patience{10};

}  // namespace

failure no_such_log(const std::string& log) {
  return {.code = errc::not_found, .detail = fmt::format("there is no log '{}'", log)};
}

outcome<append_receipt> fake_backend::state::append(const append_request& request) {
  if (append_failure) return *append_failure;
  if (request.stream != k_fake_log) return no_such_log(request.stream);
  proto::command c =
      testing::append_of(request.batch.payload.text(), k_fake_log, request.batch.record_count);
  c.expected = request.expected_offset;
  c.identity = request.identity;
  const unix_ms now_ms = k_first_timestamp_ms + static_cast<unix_ms>(bounds.next.value());
  actors::applied_entry applied;
  CAIRN_CHECK(judge
                  .apply(testing::entry_of_write({&c, 1}, log_index(frames.size() + 1), bounds.next,
                                                 now_ms, term_id(3)),
                         applied)
                  .ok(),
              "the gateway made a bad append");
  const append_outcome& got = applied.outcomes[0];
  if (got.code != errc::none) {
    failure failed{got.code, got.detail};
    if (got.code == errc::expected_offset_missed) failed.next_offset = got.offset;
    if (got.code == errc::sequence_gap || got.code == errc::sequence_too_old)
      failed.expected_seq = got.expected_seq;
    return failed;
  }
  if (!got.replayed) {
    frames.push_back({got.offset, got.count, now_ms, got.term, got.index, request.batch.payload});
    bounds.next = got.offset.plus(got.count);
    answer_waiting(std::chrono::steady_clock::now());
  }
  return append_receipt{got, 1, 1};
}

outcome<record_offset> fake_backend::state::start_of(const records_query& request) const {
  const read_start& start = request.page.start;
  if (std::holds_alternative<start_before_end>(start)) return bounds.next;
  if (const auto* at = std::get_if<start_at_time>(&start)) {
    for (const record_frame& frame : frames) {
      if (frame.timestamp_ms >= at->time_ms) return frame.base_offset;
    }
    return bounds.next;
  }
  if (!std::holds_alternative<record_offset>(start)) return bounds.lowest;
  const record_offset offset = std::get<record_offset>(start);
  if (offset > bounds.next || (request.needs_record && offset == bounds.next)) {
    return failure{.code = errc::offset_not_written,
                   .detail = fmt::format("offset {} is beyond the end", offset.value()),
                   .bounds = bounds};
  }
  if (offset < bounds.lowest) {
    return failure{.code = errc::offset_trimmed,
                   .detail = fmt::format("offset {} is trimmed", offset.value()),
                   .bounds = bounds};
  }
  return offset;
}

outcome<read_reply> fake_backend::state::read(const read_request& asked) const {
  if (read_failure) return *read_failure;
  stream_info only{std::string(k_fake_log), bounds, 0, k_first_timestamp_ms, 0, {}, {}, 1};
  only.stable_offset = bounds.next;
  if (asked.as<list_query>() != nullptr) return read_reply(list_reply{.streams = {only}});
  records_query request;
  if (const auto* records = asked.as<records_query>()) request = *records;
  if (const auto* one = asked.as<stream_query>()) request.stream = one->stream;
  if (const auto* cursors = asked.as<cursors_query>()) request.stream = cursors->stream;
  if (request.stream != k_fake_log) return no_such_log(request.stream);
  if (asked.as<stream_query>() != nullptr) return read_reply(stream_reply{.info = only});
  if (asked.as<cursors_query>() != nullptr)
    return read_reply(cursors_reply{.bounds = bounds, .stream_id = only.stream_id});
  const auto start = start_of(request);
  if (const auto* failed = std::get_if<failure>(&start)) return *failed;
  records_reply reply{std::get<record_offset>(start), {}, bounds, only.stream_id};
  reply.searched_to = reply.start;
  reply.stable = bounds.next;
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
  for (const record_frame& frame : frames) {
    if (frame.base_offset.plus(frame.record_count) <= reply.start) continue;
    if (!reply.frames.empty() && (bytes + frame.payload.size() > request.page.max_bytes ||
                                  records >= request.page.max_records)) {
      break;
    }
    reply.frames.push_back(frame);
    reply.searched_to = frame.base_offset.plus(frame.record_count);
    bytes += frame.payload.size();
    records += frame.record_count;
  }
  return read_reply(std::move(reply));
}

void fake_backend::state::answer_waiting(net::steady_time now) {
  for (auto it = waiting.begin(); it != waiting.end();) {
    auto got = read(it->request);
    const auto* reply = std::get_if<records_reply>(std::get_if<read_reply>(&got));
    if (reply != nullptr && reply->frames.empty() && now < it->until) {
      ++it;
      continue;
    }
    it->to->post(it->id, [done = std::move(it->done), answer = std::move(got)] { done(answer); });
    it = waiting.erase(it);
  }
  changed.notify_all();
}

void fake_backend::state::submit(const std::shared_ptr<mailbox>& to, request_id id,
                                 std::function<void()> answer) {
  if (!holding) return answer();
  held.push_back({to, id, std::move(answer)});
  changed.notify_all();
}

void fake_backend::state::run_clock() {
  std::unique_lock lock(mutex);
  while (!stopping) {
    auto next = net::steady_time::max();
    for (const waiting_read& read : waiting)
      next = std::min(next, read.until);
    if (next == net::steady_time::max()) {
      changed.wait(lock);
    } else {
      changed.wait_until(lock, next);
      const auto now = std::chrono::steady_clock::now();
      if (now >= next) answer_waiting(now);
    }
  }
}

bool fake_backend::state::wait_until(const std::function<bool()>& reached) {
  std::unique_lock lock(mutex);
  return changed.wait_for(lock, k_patience, reached);
}

}  // namespace cairn::testing
