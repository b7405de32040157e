// Makes room on a follower that is behind. Its own cleaner cannot: the entries that deleted its
// records are those that it has no room for. So it asks the leader what is still live in each of
// its files, and replaces them one by one. It never gives up a live record.
#include "actors/streams/stream_store.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_room_pause_ns_min = 2'000'000'000;
constexpr std::uint64_t k_room_pause_ns_max = 60'000'000'000;
/// The log is trimmed by another thread, so the room that one step gains comes a little later.
constexpr std::uint64_t k_trim_wait_ns = 200'000'000;
constexpr std::uint32_t k_trim_waits_max = 5;

}  // namespace

// --- the sender ----------------------------------------------------------------------------------

status stream_store::serve_sizes(const wire::copy_request& request, wire::copy_answer& answer) {
  answer.next = request.from;
  for (int i = 0; i < k_looks_per_answer && answer.next < request.end; ++i) {
    const auto live = reader_.read_live(answer.next, request.end, 0);
    if (!live) {
      static_cast<void>(repair(record_offset(answer.next)));
      return live.error();
    }
    answer.end += live->live_bytes;
    if (const auto share = live->compressed_to) {  // as if the dead records had not shrunk at all
      const auto all_bytes = static_cast<double>(live->live_bytes + live->dead_bytes);
      const auto saved = static_cast<std::uint64_t>((1 - std::min(*share, 1.0)) * all_bytes);
      answer.saved_bytes += std::min(saved, live->live_bytes);
    }
    answer.other_bytes +=
        (live->compressed_to ? k_compact_row_bytes_min : k_row_bytes_min) * live->runs.size();
    answer.next = live->next;
  }
  if (answer.next == request.end) answer.other_bytes += counts().state_bytes;
  return {};
}

// --- the receiver --------------------------------------------------------------------------------

// Leaves some for the manifest: without a new one, no file can be removed.
std::uint64_t stream_store::room_bytes() const {
  const auto free = files_.env().free_bytes(files_.directory());
  if (!free) return UINT64_MAX;
  const std::uint64_t files = manifest_.tables.size() + manifest_.copied.size();
  return *free - std::min({*free, config_.segment_bytes / 4, 16 * k_kib_bytes + 256 * files});
}

status stream_store::take_sizes(copy_job& job, const wire::copy_answer& answer) {
  if (!answer.piece.empty()) {  // an older program sends the records instead
    if (!job.wanted) return error{errc::unsupported, "the leader runs an older version"};
    begin_copy(job, *job.wanted);
    return {};
  }
  if (job.wanted && follow_origin(job, answer.origin)) {
    job.live_bytes = 0;
    ask(copied_end());
    return {};
  }
  const bool complete = answer.next == job.request.end;
  if (!complete && (answer.next <= job.request.from || answer.next > job.request.end))
    return error{errc::corruption, "a member has sent wrong sizes"};
  job.live_bytes += answer.end;
  if (job.wanted) job.live_bytes += answer.other_bytes - std::min(answer.saved_bytes, answer.end);
  if (const std::uint64_t room = room_bytes(); job.wanted && job.live_bytes > room) {
    return error{errc::disk_full,
                 fmt::format("the copy needs at least {} bytes, and the disk has room for {}",
                             job.live_bytes, room)};
  }
  if (!complete) {
    ask(answer.next);
  } else if (job.wanted) {
    begin_copy(job, *job.wanted);
  } else if (job.room) {
    return take_measured(job, *job.room, answer.applied);
  }
  return {};
}

void stream_store::make_room(raft::node_id leader) {
  room_source_ = leader;
}

bool stream_store::room_is_due() const {
  return room_source_ != raft::k_nobody && !job_ && now_ns() >= room_at_ns_;
}

status stream_store::begin_room() {
  if (auto dropped = drop_second_copies(); !dropped) return dropped;
  drop_copied(0);
  copy_job& job = job_.emplace(copy_job{});
  job.sources = {std::exchange(room_source_, raft::k_nobody)};
  room_search& room = job.room.emplace(room_search{});
  room.begun_ns = now_ns();
  // A copy starts after the cleaned segments, so it would store the log's records a second time.
  room.for_copy = streams_->summary().applied.entry.index < offered_;
  for (const auto& table : manifest_.tables) {
    if (room.for_copy && !table->info.cleaned) {
      room.stale.push_back(table);
    } else if (!table->info.cleaned || table->info.run_bytes > 0) {
      room.unmeasured.push_back(table);
    }
  }
  if (auto begun = next_in_room(job, room); !begun) copy_failed(begun.error());
  return fenced_.empty() ? status() : error{errc::io_error, fenced_};
}

status stream_store::take_measured(copy_job& job, room_search& room, log_index source_applied) {
  if (source_applied <= streams_->summary().applied.entry.index) {
    end_room(room);  // the cleaner knows as much
    return {};
  }
  const auto table = std::move(room.unmeasured.front());
  room.unmeasured.pop_front();
  const bool gains = table->info.run_bytes > 0 && job.live_bytes <= table->info.run_bytes * 9 / 10;
  if (!table->info.cleaned) {
    // The log can only drop its oldest segments.
    room.in_front.push_back(table);
    if (gains) std::ranges::move(std::exchange(room.in_front, {}), std::back_inserter(room.stale));
  } else if (gains) {
    room.stale.insert(job.live_bytes == 0 ? room.stale.begin() : first_in_log(room), table);
  }
  return next_in_room(job, room);
}

// Cleaned segments go first: they gain room at once.
stream_store::table_queue::iterator stream_store::first_in_log(room_search& room) {
  return std::ranges::partition_point(room.stale, [](const auto& t) { return t->info.cleaned; });
}

status stream_store::next_in_room(copy_job& job, room_search& room) {
  job.live_bytes = 0;
  job.request.sizes = !room.unmeasured.empty();
  while (!job.request.sizes && !room.stale.empty() &&
         room.stale.front()->begin == room.stale.front()->info.end) {
    if (auto done = replace_stale(job, room, room.stale.front()->begin); !done) return done;
  }
  const table_queue& queue = job.request.sizes ? room.unmeasured : room.stale;
  if (queue.empty()) {
    end_room(room);
    return {};
  }
  job.request.end = queue.front()->info.end;
  ask(queue.front()->begin);
  return {};
}

// If the live records of a table in the log do not fit, takes those that do. Their place in the log
// then makes room for the others.
status stream_store::take_fresh(copy_job& job, room_search& room,
                                std::span<const storage::run> runs, varint_reader records,
                                const wire::copy_answer& answer) {
  const storage::run_file_info info = room.stale.front()->info;
  std::uint64_t next = answer.next;
  if (!job.writer) {
    job.writer = std::make_unique<cleaned_writer>(files_, ++manifest_.last_number, info.begin,
                                                  answer.compressed || info.compressed());
    room.bytes = room_bytes();
    if (!info.cleaned) room.bytes -= std::min(room.bytes, info.file_bytes);  // for the rest
  }
  bool full = false;
  for (const storage::run& r : runs) {
    full = job.writer->size_bytes() + sizeof(r) + r.size > room.bytes;
    if (full) {
      next = r.position;
      break;
    }
    job.writer->add(r, records.bytes(r.size));
  }
  if (!full && next < info.end) {
    ask(next);
    return {};
  }
  if (!full || (!info.cleaned && next > info.begin)) {
    if (auto done = replace_stale(job, room, next); !done) return done;
    return next_in_room(job, room);
  }
  job.writer.reset();
  if (info.cleaned) {
    room.stale.pop_front();  // others may gain the room for it
    return next_in_room(job, room);
  }
  if (++room.waits > k_trim_waits_max)
    return error{errc::disk_full, "the disk has no room for the live records of one segment"};
  ask(info.begin);
  job.again_ns = now_ns() + k_trim_wait_ns;
  return {};
}

// Replaces the first stale table up to position `end` with what has been fetched.
status stream_store::replace_stale(copy_job& job, room_search& room, std::uint64_t end) {
  const auto table = std::move(room.stale.front());
  room.stale.pop_front();
  const auto i = static_cast<std::size_t>(std::ranges::find(manifest_.tables, table) -
                                          manifest_.tables.begin());
  if (i == manifest_.tables.size() || i > cleaned_count())
    return error{errc::unavailable, "the files have changed meanwhile"};
  if (!job.writer)
    job.writer = std::make_unique<cleaned_writer>(files_, ++manifest_.last_number, table->begin);
  const auto made = std::exchange(job.writer, {})->finish(end);
  if (!made) return made.error();
  run_files with{*made};
  if (end < table->info.end) {
    const auto rest = write_rest(*table, end);
    if (!rest) {
      static_cast<void>(files_.env().remove((*made)->path));
      return rest.error();
    }
    with.push_back(*rest);
    room.stale.push_front(*rest);
  }
  replace_tables(i, i + 1, with);
  room.waits = 0;
  room.gained = true;
  tell(stream_event::kind::cleaned,
       fmt::format("made room: kept {} bytes of positions {} to {}, which the leader has too",
                   (*made)->info.file_bytes, table->begin, end));
  return commit();
}

// Writes a table with the runs from position `begin` on. Their records stay in the log.
result<std::shared_ptr<storage::run_file>> stream_store::write_rest(const storage::run_file& table,
                                                                    std::uint64_t begin) {
  std::vector<storage::run> runs;
  if (auto read = table.scan(begin, 0, SIZE_MAX, false, runs); !read) return read.error();
  storage::run_file_info info{
      .number = ++manifest_.last_number, .begin = begin, .end = table.info.end};
  storage::block_writer to(files_.env(), files_.path(info.name()));
  if (auto written = storage::write_run_file(to, runs, info); !written) return written.error();
  const double share = static_cast<double>(info.run_bytes) /
                       static_cast<double>(std::max<std::uint64_t>(table.info.run_bytes, 1));
  const auto part_of = [share](std::uint64_t bytes) {
    return static_cast<std::uint64_t>(share * static_cast<double>(bytes));
  };
  info.log_bytes = 1 + part_of(table.info.log_bytes);
  info.void_bytes = part_of(table.info.void_bytes);
  return files_.open(info);
}

// A search that finds nothing may cost the leader a fifth of the time.
void stream_store::end_room(const room_search& room) {
  const std::uint64_t wasted_ns = room.gained ? 0 : now_ns() - room.begun_ns;
  room_at_ns_ = now_ns() + std::clamp(4 * wasted_ns, k_room_pause_ns_min, k_room_pause_ns_max);
  room_source_ = raft::k_nobody;
  job_.reset();
}

}  // namespace cairn::actors
