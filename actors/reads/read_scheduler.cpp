#include "actors/reads/read_scheduler.hpp"

#include "actors/reads/read_waits.hpp"

#include <fmt/format.h>

namespace cairn::actors {

read_scheduler::read_scheduler(std::shared_ptr<const applied_streams> streams,
                               std::shared_ptr<const storage::log_reader> log,
                               admission_control& admission, log_observer& observer)
    : streams_(std::move(streams)),
      reader_(streams_, std::move(log)),
      admission_(admission),
      observer_(observer) {}

read_scheduler::~read_scheduler() {
  admission_.waiting_readers.remove(waiting_.size());
  admission_.cold_reads.remove(cold_.size());
}

void read_scheduler::start(request_id id, read_request request, std::uint64_t now_ns) {
  const auto [entry, is_new] = reads_.emplace(id, open_read{std::move(request)});
  CAIRN_CHECK(is_new, "read {} is already open", id);
  open_read& read = entry->second;
  if (auto* const last = std::get_if<last_query>(&read.request.what))
    last->must_be_current = read.request.linearizable && !last->position;
  if (const auto wait_ns = std::chrono::nanoseconds(wait_of(read.request)).count(); wait_ns > 0)
    read.wait_until_ns = now_ns + static_cast<std::uint64_t>(wait_ns);
  if (const auto* const pause = read.request.as<pause_query>()) {
    read.timer_ns = now_ns + static_cast<std::uint64_t>(pause->length.count());
    timers_.emplace(read.timer_ns, id);
  }
  if (const auto* const query = read.request.as<stream_query>(); query != nullptr && query->hurries)
    read.timer_ns = now_ns + k_describe_ns;
  if (!read.request.linearizable || admission_.reads_fenced()) return queue_.push_back(id);
  out_.questions.emplace_back(id, ask_leader{});
}

void read_scheduler::cancel(request_id id) {
  stop_waiting(id);
  if (const auto read = reads_.extract(id)) timers_.erase({read.mapped().timer_ns, id});
}

void read_scheduler::confirmed(request_id id, const barrier_answer& answer) {
  if (!reads_.contains(id)) return;
  if (answer.code != errc::none) return finish(id, {answer.code, answer.detail});
  reads_.at(id).confirmed = true;
  queue_.push_back(id);
}

bool read_scheduler::has_work() const {
  return !queue_.empty() || (!cold_queue_.empty() && cold_.size() < admission_.disk_turns) ||
         !out_.questions.empty() || !out_.answers.empty() || out_.await_beyond.has_value();
}

read_effects read_scheduler::work() {
  // Those whose turn at the disk has come go first. The page cache may have their records by now.
  for (auto turns = std::min(cold_queue_.size(), admission_.disk_turns - cold_.size()); turns > 0;
       --turns) {
    queue_.push_front(cold_queue_.front());
    cold_queue_.pop_front();
  }
  std::optional<read_outcome> shared;  // many clients follow the end of a stream
  std::uint64_t read_bytes = 0;
  std::uint64_t listed_bytes = 0;  // each client gets its own copy of a list
  for (auto left = std::min(queue_.size(), k_work_reads_max); left > 0; --left) {
    if ((!shared && read_bytes >= k_work_bytes_max) || listed_bytes >= k_work_bytes_max) break;
    const request_id id = queue_.front();
    queue_.pop_front();
    if (!reads_.contains(id)) continue;
    const read_request& request = reads_.at(id).request;
    if (request.as<pause_query>() != nullptr) continue;  // queued so that the driver sees due_ns()
    if (!shared) {
      shared = reader_.read(request, true);
      const std::uint64_t bytes = payload_bytes(shared->reply);
      if (bytes > 0) observer_.cached_read(bytes);
      read_bytes += bytes + rows_of(shared->reply) * sizeof(record_frame);
    }
    listed_bytes += list_bytes_of(shared->reply);
    const auto next = queue_.empty() ? reads_.end() : reads_.find(queue_.front());
    if (next != reads_.end() && next->second.request == request) {
      take(id, *shared);
    } else {
      take(id, *std::exchange(shared, std::nullopt));
    }
  }
  return std::exchange(out_, {});
}

void read_scheduler::take(request_id id, read_outcome outcome) {
  if (admission_.reads_fenced()) return finish(id, {errc::unavailable, admission_.closed_reason()});
  open_read& read = reads_.at(id);
  const errc code = outcome.code;
  if (code == errc::would_block && outcome.pack) {
    if (read.request.skips_bucket) return finish(id, {code, std::move(outcome.detail)});
    if (read.timer_ns != 0) timers_.emplace(read.timer_ns, id);
    return go_to_bucket(id, std::move(outcome.pack));
  }
  if (code == errc::would_block) return go_to_disk(id, std::move(outcome));
  read.losses = 0;
  if (outcome.lost) return finish(id, std::move(outcome));
  if ((code == errc::corruption || code == errc::io_error) && ++read.repairs <= k_retries_max) {
    read.damaged_at = outcome.last_position;
    out_.questions.emplace_back(id, repair_step{{read.damaged_at, read.repairs > 1}});
  } else if ((code == errc::not_found || code == errc::subscription_not_found ||
              code == errc::subscription_pushes || code == errc::offset_not_written ||
              outcome.id_unknown) &&
             !read.confirmed) {
    out_.questions.emplace_back(id, ask_leader{});
  } else if (code == errc::none && read.request.as<records_query>() != nullptr &&
             ends_early(read.request, outcome.as<records_reply>()) &&
             ++read.gap_steps < k_gap_steps_max) {
    pass_gap(id, outcome.as<records_reply>());
  } else if (code == errc::none && read.wait_until_ns != 0 &&
             is_at_end(read.request, outcome.reply)) {
    wait(id, outcome);
  } else if (outcome.held_back && read.wait_until_ns != 0) {
    // Only for what is open now: transactions may overlap for ever.
    auto& last = std::get<last_query>(read.request.what);
    if (std::exchange(last.must_be_current, false)) last.must_reach = outcome.applied_to;
    wait(id, outcome);
  } else {
    finish(id, std::move(outcome));
  }
}

void read_scheduler::pass_gap(request_id id, const records_reply& seen) {
  CAIRN_CHECK(seen.searched_to > seen.start, "a read is stuck at offset {}", seen.start.value());
  open_read& read = reads_.at(id);
  auto& query = std::get<records_query>(read.request.what);
  read.start = read.start.value_or(seen.start);
  query.stream_id = seen.stream_id;
  query.page.start = seen.searched_to;
  // The limit is a hint, and a low one would make each step short.
  if (query.page.max_records < k_look_rows) query.page.max_records = 4 * query.page.max_records + 1;
  queue_.push_back(id);
}

void read_scheduler::finish(request_id id, read_outcome outcome) {
  const auto read = reads_.extract(id);
  CAIRN_CHECK(!read.empty(), "read {} is answered twice", id);
  timers_.erase({read.mapped().timer_ns, id});
  if (auto* const page = std::get_if<records_reply>(&outcome.reply))
    page->start = read.mapped().start.value_or(page->start);
  out_.answers.emplace_back(id, std::move(outcome));
}

// --- the disk ------------------------------------------------------------------------------------

void read_scheduler::go_to_disk(request_id id, read_outcome outcome) {
  if (cold_.size() == admission_.disk_turns) return cold_queue_.push_back(id);
  if (!admission_.cold_reads.try_add(1)) {
    return finish(id, {errc::overloaded, fmt::format("{} reads are already waiting for the disk",
                                                     admission_.cold_reads.max())});
  }
  if (outcome.unread) {
    out_.questions.emplace_back(id, outcome.unread->read);
  } else {
    out_.questions.emplace_back(id, search{reads_.at(id).request});
  }
  cold_.emplace(id, std::move(outcome));
}

// A cancelled read keeps its turn until here, so that cancelling cannot flood the disk's queue.
read_outcome read_scheduler::leave_disk(request_id id) {
  auto entry = cold_.extract(id);
  CAIRN_CHECK(!entry.empty(), "read {} was not waiting for the disk", id);
  admission_.cold_reads.remove(1);
  return std::move(entry.mapped());
}

void read_scheduler::found(request_id id, read_outcome outcome) {
  leave_disk(id);
  if (reads_.contains(id)) take(id, std::move(outcome));
}

void read_scheduler::fetched(request_id id, segment_records records) {
  read_outcome outcome = leave_disk(id);
  if (!reads_.contains(id)) return;
  const bool lost = records.bytes.empty() && records.code == errc::unavailable;
  if (lost && ++reads_.at(id).losses <= k_retries_max) return queue_.push_back(id);
  add_records(outcome, std::move(records));
  take(id, std::move(outcome));
}

// --- the bucket ----------------------------------------------------------------------------------

bool read_scheduler::has_turn_at(std::uint64_t pack) const {
  const auto same = std::ranges::count(remote_, pack, [](const auto& read) { return read.second; });
  return remote_.size() < k_bucket_turns_per_disk_turn * admission_.disk_turns &&
         static_cast<std::size_t>(same) < k_pack_reads_max;
}

void read_scheduler::go_to_bucket(request_id id, std::shared_ptr<const storage::run_file> pack) {
  if (has_turn_at(pack->info.number)) {
    remote_.emplace(id, pack->info.number);
    out_.questions.emplace_back(id, pack_read{std::move(pack), reads_.at(id).request});
    return;
  }
  if (remote_queue_.size() == k_remote_queue_max)  // cancelled reads must not keep others out
    std::erase_if(remote_queue_, [this](const auto& read) { return !reads_.contains(read.first); });
  if (remote_queue_.size() < k_remote_queue_max) {
    remote_queue_.emplace_back(id, std::move(pack));
  } else {
    finish(id, {errc::overloaded,
                fmt::format("{} reads are already waiting for the bucket", remote_queue_.size())});
  }
}

void read_scheduler::downloaded(request_id id, read_outcome outcome) {
  CAIRN_CHECK(remote_.erase(id) == 1, "read {} was not waiting for the bucket", id);
  std::erase_if(remote_queue_, [this](const auto& read) { return !reads_.contains(read.first); });
  const auto next = std::ranges::find_if(
      remote_queue_, [this](const auto& read) { return has_turn_at(read.second->info.number); });
  if (next != remote_queue_.end()) {
    go_to_bucket(next->first, next->second);
    remote_queue_.erase(next);
  }
  if (!reads_.contains(id) || reads_.at(id).left_bucket) return;
  timers_.erase({reads_.at(id).timer_ns, id});
  take(id, std::move(outcome));
}

// --- repairs -------------------------------------------------------------------------------------

// Repairs the log's frames first. If they were not the cause, or no member has a good copy, repairs
// the run table and its records.
void read_scheduler::repaired(request_id id, repair_result result) {
  if (!reads_.contains(id)) return;
  open_read& read = reads_.at(id);
  const bool again = read.repairs > 1;
  if (!read.frames) {
    if (result.first_damaged > read.damaged_at) result = {};
    if (result.code == errc::none && !again) return queue_.push_back(id);
    if (result.code != errc::none && result.code != errc::corruption)
      return finish(id, {result.code, std::move(result.detail)});
    read.frames = std::move(result);
    out_.questions.emplace_back(id, repair_step{{read.damaged_at, again}, true});
    return;
  }
  repair_result frames = *std::exchange(read.frames, std::nullopt);
  if (frames.code != errc::none && (result.code != errc::none || again))
    return finish(id, {frames.code, std::move(frames.detail)});
  // Read again even if that failed: the table's damage may not affect this read.
  if (result.code != errc::none && read.repairs > 2)
    return finish(id, {result.code, std::move(result.detail)});
  queue_.push_back(id);
}

// --- waiting -------------------------------------------------------------------------------------

void read_scheduler::wait(request_id id, const read_outcome& seen) {
  if (admission_.retirement.is_retired())
    return finish(id, {errc::unavailable, admission_.retirement.reason()});
  if (!admission_.waiting_readers.try_add(1)) {
    return finish(id, {errc::overloaded, fmt::format("{} reads are already waiting for new records",
                                                     admission_.waiting_readers.max())});
  }
  open_read& read = reads_.at(id);
  resume_after(read.request, seen.reply);
  if (const auto* const query = read.request.as<records_query>();
      query != nullptr && std::holds_alternative<record_offset>(query->page.start))
    read.start = read.start.value_or(seen.as<records_reply>().start);
  changes_from_ = waiting_.empty() ? seen.applied_to : std::min(changes_from_, seen.applied_to);
  waiting_.emplace(read.wait_until_ns, id);
  for (const std::size_t stream : awaited_by(read.request))
    waiting_by_stream_.emplace(stream, id);
  await_commit();
}

void read_scheduler::stop_waiting(request_id id) {
  const auto read = reads_.find(id);
  if (read == reads_.end() || waiting_.erase({read->second.wait_until_ns, id}) == 0) return;
  admission_.waiting_readers.remove(1);
  for (const std::size_t stream : awaited_by(read->second.request))
    waiting_by_stream_.erase({stream, id});
}

bool read_scheduler::is_waiting(request_id id) const {
  return reads_.contains(id) && waiting_.contains({reads_.at(id).wait_until_ns, id});
}

void read_scheduler::await_commit() {
  if (waiting_.empty() || (awaiting_beyond_ && *awaiting_beyond_ <= changes_from_)) return;
  out_.await_beyond = awaiting_beyond_ = changes_from_;
}

void read_scheduler::log_grew() {
  const auto wake = [this](std::size_t first, std::size_t last) {
    for (auto next = waiting_by_stream_.lower_bound({first, 0});
         next != waiting_by_stream_.end() && next->first <= last;
         next = waiting_by_stream_.lower_bound({first, 0})) {
      queue_.push_back(next->second);
      stop_waiting(next->second);
    }
  };
  awaiting_beyond_.reset();
  if (const auto changed = streams_->changed_since(changes_from_)) {
    for (const std::size_t stream : *changed)
      wake(stream, stream);
    wake(k_any_stream, k_any_stream);
  } else {
    wake(0, SIZE_MAX);
  }
  await_commit();
}

std::uint64_t read_scheduler::due_ns() const {
  return std::min(waiting_.empty() ? UINT64_MAX : waiting_.begin()->first,
                  timers_.empty() ? UINT64_MAX : timers_.begin()->first);
}

void read_scheduler::expire(std::uint64_t now_ns) {
  while (!timers_.empty() && timers_.begin()->first <= now_ns) {
    const request_id id = timers_.extract(timers_.begin()).value().second;
    open_read& read = reads_.at(id);
    if (auto* const query = std::get_if<stream_query>(&read.request.what)) {
      query->estimate = read.left_bucket = true;
      queue_.push_back(id);
    } else {
      finish(id, {});
    }
  }
  while (due_ns() <= now_ns) {
    const request_id id = waiting_.begin()->second;
    stop_waiting(id);
    reads_.at(id).wait_until_ns = 0;
    queue_.push_back(id);
  }
}

}  // namespace cairn::actors
