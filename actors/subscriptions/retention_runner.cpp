#include "actors/subscriptions/retention_runner.hpp"

#include "actors/subscriptions/retention_count.hpp"

namespace cairn::actors {
namespace {

/// Of each kind. Several, so that a large stream or a slow pack does not hold up the others.
constexpr int k_retention_reads_max = 4;
/// The leader finds further ones again.
constexpr std::size_t k_waiting_counts_max = 1024;
constexpr std::size_t k_waiting_checks_max = 16'384;
constexpr std::chrono::seconds k_retention_retry{5};
/// A task that was found before the last count was applied may still be on its way.
constexpr std::chrono::milliseconds k_rest_after_count{250};

}  // namespace

void retention_runner::run(const subscription_tasks& tasks) {
  for (const auto& task : tasks.counts) {
    if (uncounted_.size() < k_waiting_counts_max && streams_.insert(task->stream_id).second)
      uncounted_.push_back(task);
  }
  for (const gone_check& check : tasks.checks) {
    if (checks_.size() < k_waiting_checks_max && checks_.insert(check.key()).second)
      unchecked_.push_back(check);
  }
  start_counts();
  start_checks();
}

void retention_runner::start_counts() {
  for (; counting_ < k_retention_reads_max && !uncounted_.empty(); uncounted_.pop_front())
    count(std::make_shared<retention_count>(*uncounted_.front()), log_.now_ns());
}

void retention_runner::count(const std::shared_ptr<retention_count>& one, std::uint64_t begun_ns) {
  const std::uint64_t id = one->found().stream_id();
  if (one->is_done()) {
    v1::CompactionCommand c;
    *c.mutable_count() = one->found();
    const std::string body = c.SerializeAsString();
    return log_.write({.what = proto::op::compaction{body}},
                      [this, id](const append_outcome& done) {
                        rest(id, done.code == errc::none ? k_rest_after_count : k_retention_retry);
                      });
  }
  ++counting_;
  log_.read({one->query()}, [this, one, id, begun_ns](const read_outcome& got) {
    --counting_;
    if (one->take(got)) {
      count(one, begun_ns);
    } else {  // the next try reads it all again
      rest(id, k_retention_retry + std::chrono::nanoseconds(log_.now_ns() - begun_ns));
    }
    start_counts();
  });
}

void retention_runner::rest(std::uint64_t stream_id, std::chrono::nanoseconds length) {
  log_.after(length, [this, stream_id] { streams_.erase(stream_id); });
}

void retention_runner::start_checks() {
  for (; checking_ < k_retention_reads_max && !unchecked_.empty(); unchecked_.pop_front()) {
    const gone_check& check = unchecked_.front();
    read_request request{stream_query{.stream = check.stream, .stored_id = check.stream_id}};
    if (check.in_gap) {
      request.what = records_query{.stream = check.stream,
                                   .page = {record_offset(check.offset), 1, 1},
                                   .needs_record = true,
                                   .stored_id = check.stream_id};
    }
    ++checking_;
    log_.read(std::move(request), [this, check](const read_outcome& got) {
      --checking_;
      checked(check, got);
      start_checks();
    });
  }
}

void retention_runner::checked(const gone_check& check, const read_outcome& got) {
  std::uint64_t end = is_gone(got) ? got.bounds.lowest.value() : 0;
  errc code = got.code;
  if (code == errc::none && !check.in_gap) {
    const stream_info& info = got.as<stream_reply>().info;
    end = info.bounds.lowest.value();
    if (info.estimated) code = errc::unavailable;
  }
  if (end <= check.offset) return end_check(check, code);
  v1::ConsumerCommand c = proto::command_for(check.of);
  v1::ConsumerCommand::Tick::Gone& gone = *c.mutable_tick()->mutable_gone();
  gone.set_stream_id(check.stream_id);
  gone.set_offset(check.offset);
  gone.set_end_offset(end);
  log_.send(c, [this, check](const append_outcome& done) { end_check(check, done.code); });
}

// In a quiet log, the leader would not suspect the row again.
void retention_runner::end_check(const gone_check& check, errc code) {
  if (code == errc::unavailable || code == errc::overloaded || code == errc::outcome_unknown) {
    log_.after(k_retention_retry, [this, check] {
      unchecked_.push_back(check);
      start_checks();
    });
  } else {
    checks_.erase(check.key());
  }
}

}  // namespace cairn::actors
