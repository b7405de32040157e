#include "net/kafka/api/time_search.hpp"

#include "net/kafka/api/names.hpp"
#include "net/kafka/batch.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::kafka {
namespace {

/// So much of a partition is always read without skipping.
constexpr std::uint64_t k_small_part_bytes = 4 * k_mib_bytes;
/// Likewise, for all larger partitions of a request together.
constexpr std::uint64_t k_exact_search_bytes = 256 * k_mib_bytes;
/// A skip ends so long before the time, for producers whose clocks are ahead.
constexpr unix_ms k_clock_lead_ms = 5'000;
/// It goes further back this often, if the record before its end shows a greater lead.
constexpr int k_steps_back_max = 4;
/// Clients have given up by then.
constexpr std::chrono::seconds k_search_time_max{120};

}  // namespace

// Each answer is used in a turn of its own, so that a long search leaves the thread to others.
template <class Query, class Use>
void time_search::ask(Query query, Use use) {
  x_.read(std::move(query), [this, use](outcome<typename Query::reply> got) {
    x_.next_turn([this, use, kept = std::move(got)] {
      if (const auto* const failed = std::get_if<failure>(&kept)) return fail(*failed);
      use(std::get<typename Query::reply>(kept));
    });
  });
}

void time_search::start(question wanted, std::function<void(answer)> done) {
  CAIRN_CHECK(!done_, "the search in '{}' has not ended", wanted_.stream);
  wanted_ = std::move(wanted);
  done_ = std::move(done);
  if (!until_) until_ = x_.service().now + k_search_time_max;
  end_ = {};
  if (is_unfinished(x_, wanted_.stream)) return x_.next_turn([this] { fail({errc::unavailable}); });
  ask(stream_query{.stream = wanted_.stream, .estimate = true, .lasting = true},
      [this](const stream_reply& found) {
        stream_ = found;
        end_ = wanted_.only_committed ? found.info.stable_offset : found.info.bounds.next;
        if (wanted_.shows_log_time || found.highest_ms == 0) {
          stream_.indexed_from = found.info.bounds.next;
          stream_.highest_ms = found.info.last_append_ms;
        }
        begin_pass(wanted_.time_ms.value_or(stream_.highest_ms));
      });
}

records_query time_search::page_at(read_start from, std::uint32_t records) const {
  return {.stream = wanted_.stream,
          .stream_id = stream_.info.stream_id,
          .page = {.start = std::move(from), .max_records = records, .max_bytes = pass_.step_bytes},
          .uncommitted = true};  // end_ decides
}

record_offset time_search::part_end() const {
  return pass_.next < stream_.indexed_from ? std::min(stream_.indexed_from, end_) : end_;
}

bool time_search::can_afford_part() {
  const auto [lowest, next] = stream_.info.bounds;
  CAIRN_CHECK(lowest < next, "a search in the empty stream '{}'", wanted_.stream);
  const std::uint64_t bytes =
      stream_.info.bytes / next.since(lowest) * part_end().since(pass_.next);
  if (bytes <= k_small_part_bytes) return true;
  // The log's time is exact for records from other protocols.
  if (!wanted_.is_of_kafka && !pass_.has_used_index) return false;
  if (bytes > k_exact_search_bytes - spent_bytes_) return false;
  spent_bytes_ += bytes;
  return true;
}

void time_search::begin_pass(unix_ms time_ms) {
  pass_ = {.time_ms = time_ms, .next = stream_.info.bounds.lowest};
  go_on();
}

void time_search::go_on() {
  if (pass_.next >= end_) return end_pass();
  if (pass_.next >= stream_.indexed_from && !pass_.has_used_index) return skip_by_index();
  if (std::exchange(pass_.has_weighed, true)) return scan();
  if (wanted_.shows_log_time) return skip_by_log_time(0, 0);
  return can_afford_part() ? scan() : skip_by_log_time(k_clock_lead_ms, k_steps_back_max);
}

void time_search::skip_to(record_offset offset) {
  if (offset <= pass_.next) return;
  pass_.next = std::min(offset, part_end());
  pass_.has_skipped = true;
}

void time_search::skip_by_index() {
  pass_.has_used_index = true;
  pass_.has_weighed = false;
  if (pass_.time_ms > stream_.highest_ms) return end_pass();
  const stream_query query{
      .stream = wanted_.stream, .stream_id = stream_.info.stream_id, .producer_ms = pass_.time_ms};
  ask(query, [this](const stream_reply& found) {
    if (found.info.estimated) return fail({errc::unavailable});
    skip_to(found.info.bounds.lowest);
    return pass_.next < end_ ? scan() : end_pass();
  });
}

void time_search::skip_by_log_time(unix_ms lead_ms, int steps_left) {
  ask(page_at(start_at_time{pass_.time_ms - lead_ms}, 1), [=, this](const records_reply& page) {
    const record_offset first = std::min(page.start, part_end());
    if (first <= std::max(pass_.next, page.bounds.lowest) || steps_left == 0) {
      skip_to(first);
      return go_on();
    }
    ask(page_at(record_offset(first.value() - 1), 1), [=, this](const records_reply& before) {
      proto::record_walk walk(before.frames, before.start);
      if (proto::record_view record; walk.next(record)) {
        const unix_ms log_ms = walk.frame().timestamp_ms;
        if (const unix_ms time_ms = time_of(record, log_ms, false); time_ms >= pass_.time_ms) {
          const auto ahead_ms = std::clamp(time_ms - log_ms, unix_ms{0}, unix_ms{k_setting_max});
          return skip_by_log_time(ahead_ms + k_clock_lead_ms, steps_left - 1);
        }
      }
      skip_to(first);
      go_on();
    });
  });
}

void time_search::scan() {
  if (x_.service().now > until_) {
    log_warning(log_component::gateway)
        .sparsely()
        .field("stream", wanted_.stream)
        .say("a Kafka search by time was stopped after {} s; start at an offset instead",
             k_search_time_max.count());
    return finish({error_code::timed_out});
  }
  ask(page_at(pass_.next, k_read_limit_max), [this](const records_reply& page) {
    proto::record_walk walk(page.frames, page.start);
    for (proto::record_view record; walk.next(record) && walk.offset() < end_;) {
      const unix_ms time_ms = time_of(record, walk.frame().timestamp_ms, wanted_.shows_log_time);
      if (time_ms > pass_.best.time_ms)
        pass_.best = {.time_ms = time_ms,
                      .offset = static_cast<std::int64_t>(walk.offset().value())};
      const bool is_highest =
          walk.offset() >= stream_.indexed_from && time_ms >= stream_.highest_ms;
      if (wanted_.time_ms ? time_ms >= pass_.time_ms : is_highest) return finish(pass_.best);
    }
    if (!walk.ok()) return fail({errc::corruption});
    if (page.searched_to <= pass_.next) return fail({errc::unavailable});
    pass_.next = page.searched_to;
    pass_.step_bytes = std::min(4 * pass_.step_bytes, k_read_step_bytes);
    go_on();
  });
}

// The record with the highest time so far may be gone, or open. The next best is usually near.
void time_search::end_pass() {
  if (wanted_.time_ms) return finish({});
  if (!pass_.has_skipped || pass_.time_ms == 0 || pass_.best.time_ms >= pass_.time_ms)
    return finish(pass_.best);
  constexpr unix_ms k_growth = 16;
  const unix_ms span_ms = std::max<unix_ms>(stream_.highest_ms - pass_.time_ms, 64);
  begin_pass(span_ms > stream_.highest_ms / k_growth ? 0 : stream_.highest_ms - k_growth * span_ms);
}

void time_search::fail(const failure& what) {
  if (what.code == errc::offset_trimmed && what.bounds && what.bounds->lowest > pass_.next) {
    pass_.next = what.bounds->lowest;
    return go_on();
  }
  // "Out of range" would make a consumer jump. With the other code it asks again.
  const error_code code = of_read(what);
  finish({code == error_code::offset_out_of_range ? error_code::not_leader : code});
}

void time_search::finish(answer found) {
  std::exchange(done_, nullptr)(found);
}

}  // namespace cairn::net::kafka
