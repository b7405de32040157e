#include "actors/streams/copy/room_copy.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_room_pause_ns_max = 60'000'000'000;
/// The log is trimmed by another thread, so the room that one step gains comes a little later.
constexpr std::uint64_t k_trim_wait_ns = 200'000'000;
constexpr std::uint32_t k_trim_waits_max = 5;

/// Writes a table with the runs from position `begin` on. Their records stay in the log.
result<storage::run_file_info> write_rest(file_set& files, const storage::run_file& table,
                                          std::uint64_t begin) {
  CAIRN_CHECK(!table.info.cleaned, "the log does not have the records of {}", table.path);
  const auto runs = table.rows_from(begin);
  if (!runs) return runs.error();
  storage::run_file_info info{.number = files.new_number(), .begin = begin, .end = table.info.end};
  storage::block_writer to(files.disk().env(), files.disk().path(info.name()));
  if (auto written = storage::write_run_file(to, *runs, info); !written) return written.error();
  const double share = static_cast<double>(info.run_bytes) /
                       static_cast<double>(std::max<std::uint64_t>(table.info.run_bytes, 1));
  const auto part_of = [share](std::uint64_t bytes) {
    return static_cast<std::uint64_t>(share * static_cast<double>(bytes));
  };
  info.log_bytes = 1 + part_of(table.info.log_bytes);
  info.void_bytes = part_of(table.info.void_bytes);
  return info;
}

}  // namespace

void room_copy::begin(bool for_catch_up) {
  CAIRN_CHECK(leader_ != raft::k_nobody, "no room is wanted");
  start({std::exchange(leader_, raft::k_nobody)}, {});
  pass_.begun_ns = store_.now_ns();
  for (const auto& table : files_.tables()) {
    if (table->info.cleaned && table->info.run_bytes == 0) continue;
    (for_catch_up && !table->info.cleaned ? pass_.stale : pass_.unmeasured).push_back(table);
  }
  if (auto begun = go_on(); !begun) fail(begun.error());
}

void room_copy::stop() {
  copy_receiver::stop();
  pass_ = {};
}

void room_copy::failed(const error& why, bool) {
  store_.tell(stream_event::kind::trouble, "cannot make room on the disk: " + why.detail);
  at_ns_ = store_.now_ns() + k_retry_ns;
}

// Asks about the next table, or ends the pass.
status room_copy::go_on() {
  request_.sizes = !pass_.unmeasured.empty();
  const auto& queue = request_.sizes ? pass_.unmeasured : pass_.stale;
  while (!request_.sizes && !queue.empty() && queue[0]->begin == queue[0]->info.end) {
    writer_ = std::make_unique<rewriter>(files_.disk(), files_.new_number(), queue[0]->begin);
    if (auto done = replace_stale(queue[0]->begin); !done) return done;
  }
  if (!queue.empty()) {
    request_.end = queue[0]->info.end;
    ask(queue[0]->begin);
    return {};
  }
  // A pass that finds nothing still costs the leader time.
  const std::uint64_t now_ns = store_.now_ns();
  const std::uint64_t rest_ns =
      rest_after(pace::reclaim, pass_.gained ? 0 : now_ns - pass_.begun_ns);
  at_ns_ = now_ns + std::clamp(rest_ns, k_retry_ns, k_room_pause_ns_max);
  leader_ = raft::k_nobody;
  stop();
  return {};
}

status room_copy::take_measured(const wire::copy_answer& answer) {
  if (!answer.portion.empty()) return error{errc::unsupported, "the leader runs an older version"};
  pass_.live_bytes += answer.end;
  const auto complete = take_sizes(answer);
  if (!complete || !*complete) return complete ? status() : complete.error();
  CAIRN_CHECK(!pass_.unmeasured.empty(), "no sizes were asked for");
  const auto table = std::move(pass_.unmeasured.front());
  pass_.unmeasured.pop_front();
  const std::uint64_t live_bytes = std::exchange(pass_.live_bytes, 0);
  const bool gains = table->info.run_bytes > 0 && live_bytes <= table->info.run_bytes * 9 / 10;
  auto& stale = pass_.stale;
  if (answer.applied <= store_.applied().entry.index) {
    pass_ = {.begun_ns = pass_.begun_ns};  // the cleaner knows as much
  } else if (!table->info.cleaned) {
    pass_.in_front.push_back(table);  // the log can only drop its oldest segments
    if (gains) std::ranges::move(std::exchange(pass_.in_front, {}), std::back_inserter(stale));
  } else if (gains) {
    const auto goes_before = [&](const auto& other) {
      return live_bytes > 0 && other->info.cleaned;
    };
    stale.insert(std::ranges::partition_point(stale, goes_before), table);
  }
  return go_on();
}

// If the live records of a table in the log do not fit, takes those that do. Their place in the log
// then makes room for the others.
status room_copy::take(const wire::copy_answer& answer) {
  if (request_.sizes) return take_measured(answer);
  CAIRN_CHECK(!pass_.stale.empty(), "no runs were asked for");
  const storage::run_file_info info = pass_.stale.front()->info;
  if (!writer_) {
    const std::uint64_t room = store_.space().room_bytes;
    pass_.room_bytes = room - (info.cleaned ? 0 : std::min(room, info.file_bytes));  // for the rest
  }
  const auto runs = take_runs(answer, pass_.stale.front().get());
  if (!runs) return runs.error();
  note_mixing(answer);
  std::uint64_t next = answer.next;
  for (const live_run& r : *runs) {
    if (writer_->size_bytes() + sizeof(storage::run) + r.size > pass_.room_bytes && !r.is_gap())
      next = std::min(next, r.position);
    if (r.first_position() < next) writer_->add(r, r.bytes.text());
  }
  if (next == answer.next && next < info.end) {
    ask(next);
    return {};
  }
  if (next == info.end || (!info.cleaned && next > info.begin)) {
    const status replaced = replace_stale(next);
    return replaced ? go_on() : replaced;
  }
  writer_.reset();
  if (info.cleaned) {
    pass_.stale.pop_front();  // others may gain the room for it
    return go_on();
  }
  if (++pass_.waits > k_trim_waits_max)
    return error{errc::disk_full, "the disk has no room for the live records of one segment"};
  ask(info.begin, store_.now_ns() + k_trim_wait_ns);
  return {};
}

// Replaces the first stale table up to position `end` with what has been fetched.
status room_copy::replace_stale(std::uint64_t end) {
  const auto table = std::move(pass_.stale.front());
  pass_.stale.pop_front();
  CAIRN_CHECK(writer_ && end <= table->info.end, "position {} was not fetched", end);
  const auto made = std::exchange(writer_, {})->finish(end);
  if (!made) return made.error();
  file_edit edit{.removed = {table}, .added = {*made}, .whole_at = whole_at_};
  if (end < table->info.end) {
    const auto rest = write_rest(files_, *table, end);
    if (!rest) {
      static_cast<void>(store_.env.remove((*made)->path));
      return rest.error();
    }
    pass_.stale.push_front(edit.added.emplace_back(files_.disk().open(*rest)));
  }
  files_.apply(edit);
  pass_.waits = 0;
  pass_.gained = true;
  store_.tell(
      stream_event::kind::cleaned,
      fmt::format("made room: kept {} bytes of positions {} to {}, which the leader has too",
                  (*made)->info.file_bytes, table->begin, end));
  return files_.commit();
}

}  // namespace cairn::actors
