// Copies from other members: a checkpoint and all records for a node that is too far behind, or the
// records of one damaged file. Records are asked for by position, so it does not matter how the
// sender has cut or cleaned its files.
#include "actors/state/stream_state.hpp"
#include "actors/streams/files/byte_origin.hpp"
#include "actors/streams/stream_store.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_piece_bytes = k_mib_bytes;
/// Doubles with each attempt.
constexpr std::uint64_t k_first_timeout_ns = 500'000'000;
constexpr std::uint64_t k_repair_pause_ns = 30'000'000'000;

const error k_bad_piece{errc::corruption, "a member has sent damaged data"};

/// Reads and checks the runs of an answer, and leaves `piece` at their records. False: damaged.
bool read_piece(const wire::copy_request& request, const wire::copy_answer& answer,
                varint_reader& piece, std::vector<storage::run>& runs) {
  const auto checksum = piece.fixed<std::uint64_t>();
  const std::string_view rows = piece.text();
  if (checksum != checksum64(as_byte_span(rows), answer.next) || !storage::decode_runs(rows, runs))
    return false;
  std::uint64_t position = request.from;
  if (answer.next <= position || answer.next > request.end) return false;
  varint_reader unchecked = piece;
  for (const storage::run& r : runs) {
    const bool fits = r.position >= position && r.position < answer.next &&
                      (r.previous <= r.position || r.stream == storage::k_event_stream) &&
                      r.count > r.cut && r.count <= answer.next - r.position;
    if (!fits || checksum32(as_byte_span(unchecked.bytes(r.size))) != r.checksum || !unchecked.ok())
      return false;
    position = r.position + r.count;
  }
  return true;
}

}  // namespace

status stream_store::receive(raft::node_id from, peer_kind kind, const shared_bytes& head,
                             const shared_bytes& body) {
  if (!fenced_.empty()) return {};
  if (kind == peer_kind::copy) {
    const auto request = wire::decode_copy_request(head, body);
    if (!request) return request.error();
    if (const auto& report = request->erasure) {
      ledger_.hear(from, *report, now_ns());
      return {};
    }
    wire::copy_answer answer{request->id};
    if (!request->sizes) log_hold_.asked(now_ns());
    const status served = request->state == log_index{} ? serve_runs(*request, answer)
                                                        : serve_state(*request, answer);
    if (!served) answer.refusal = served.error().detail;
    answer.applied = std::max(manifest_.whole_at, streams_->summary().applied.entry.index);
    answer.origin = own_origin();
    answer.local_from = manifest_.local_from;
    out_.messages.emplace_back(from, wire::encode_copy(answer));
    return {};
  }
  const auto answer = wire::decode_copy_answer(head, body);
  if (!answer) return answer.error();
  if (!job_ || answer->id != job_->request.id || from != job_->sources.back()) return {};
  counts_.copied_bytes += answer->piece.size();
  if (job_->request.from < answer->local_from && !job_->state_writer &&
      must_keep_below(answer->local_from)) {
    copy_failed({errc::unavailable,
                 "catching up would delete local records that this node cannot find in its "
                 "--history-target. Check its target and credentials"});
    return {};
  }
  // Only what is stored from this answer on lacks those records.
  if (answer->refusal.empty() && !job_->request.sizes && !job_->state_writer &&
      job_->request.from < answer->local_from)
    let_go_below(answer->local_from);
  status taken = error{errc::corruption, answer->refusal};
  if (answer->refusal.empty() && job_->request.sizes) {
    taken = take_sizes(*job_, *answer);
  } else if (answer->refusal.empty()) {
    taken = job_->state_writer ? take_state(*answer) : take_runs(*answer);
  }
  if (!taken) copy_failed(taken.error());
  return {};
}

// --- the sender ----------------------------------------------------------------------------------

// Serves the state files up to that checkpoint, newest first, as one byte sequence.
status stream_store::serve_state(const wire::copy_request& request, wire::copy_answer& answer) {
  states_hold_.asked(now_ns());
  auto state = std::ranges::find(manifest_.states.rbegin(), manifest_.states.rend(), request.state,
                                 &state_file_info::index);
  std::string piece;
  answer.next = request.from;
  for (; state != manifest_.states.rend(); answer.end += (state++)->bytes) {
    storage::block_reader file(files_.env(), files_.path(state->name()));
    while (piece.size() < k_piece_bytes && answer.next < answer.end + state->bytes) {
      const auto block = file.block(answer.next - answer.end, state->bytes);
      if (!block) {
        if (auto good = files_.read_rows({&*state, 1}, [](auto, auto) { return true; }); !good)
          state_is_damaged(good.error());
        return block.error();
      }
      storage::put_block(piece, block->text());
      answer.next = request.from + piece.size();
    }
  }
  if (piece.empty()) return error{errc::not_found, "the leader has a newer checkpoint"};
  answer.piece = shared_bytes::from(std::move(piece));
  return {};
}

status stream_store::serve_runs(const wire::copy_request& request, wire::copy_answer& answer) {
  if (request.end > streams_->summary().applied.next_position.value())
    return error{errc::unavailable, "another member is still catching up"};
  if (request.sizes) return serve_sizes(request, answer);
  std::vector<storage::run> runs;
  std::string records;
  answer.next = request.from;
  for (int i = 0;
       i < k_looks_per_answer && answer.next < request.end && records.size() < k_piece_bytes; ++i) {
    const auto live = reader_.read_live(answer.next, request.end, k_piece_bytes - records.size());
    if (!live && i > 0) break;
    if (!live) {
      static_cast<void>(repair(record_offset(answer.next)));
      return live.error();
    }
    runs.insert(runs.end(), live->runs.begin(), live->runs.end());
    for (const shared_bytes& bytes : live->bytes)
      records += bytes.text();
    answer.next = live->next;
    answer.compressed |= live->compressed_to.has_value();
  }
  std::string rows;
  storage::encode_runs(rows, runs);
  std::string piece;
  put_fixed(piece, checksum64(as_byte_span(rows), answer.next));
  put_text(piece, rows);
  answer.piece = shared_bytes::from(std::move(piece += records));
  return {};
}

// --- the receiver --------------------------------------------------------------------------------

void stream_store::catch_up(const copy_wanted& wanted) {
  offered_ = std::max(offered_, wanted.index);
  caught_up_.reset();
  out_.copied.reset();
  if (job_ && job_->room && job_->sources.back() == wanted.from) {
    out_.copied = copy_ended{wanted.index, false};  // the leader will offer it again
    return;
  }
  end_job();
  room_source_ = raft::k_nobody;
  if (const applied_point applied = streams_->summary().applied;
      applied.entry.index >= wanted.index) {
    // An earlier copy was complete, or entries have arrived after all.
    if (applied.entry == saved_.entry && cleaned_count() == manifest_.tables.size()) {
      caught_up_ = wanted.index;
    } else {
      out_.copied = copy_ended{wanted.index, false};
    }
    return;
  }
  const auto exists = [this](const auto& file) {
    return file->info.file_bytes == 0 ||
           files_.env().open(file->path, storage::open_mode::read).ok();
  };
  const bool resumes = !manifest_.copied.empty() && manifest_.copied[0]->begin == cleaned_end() &&
                       std::ranges::all_of(manifest_.copied, exists);
  drop_copied(resumes ? wanted.end.value() : 0);
  // Ask for the size first, so that a copy which cannot fit costs the leader next to nothing.
  copy_job& job = job_.emplace(copy_job{});
  job.wanted = wanted;
  job.sources = {wanted.from};
  job.request = {.state = {}, .end = wanted.end.value(), .sizes = true};
  job.state = {++manifest_.last_number, 0, wanted.index};
  ask(copied_end());
}

std::uint64_t stream_store::copied_end() const {
  if (!manifest_.copied.empty()) return manifest_.copied.back()->info.end;
  return job_ && job_->replaces_all ? 0 : cleaned_end();
}

std::uint64_t stream_store::own_origin() const {
  return streams_->with_state([](const auto& state, const auto&) { return byte_origin(state); });
}

// The copy brings the sender's state, so it keeps no file that counts from another origin. True if
// it must start at another position.
bool stream_store::follow_origin(copy_job& job, std::uint64_t origin) {
  if (origin == 0) return false;
  const std::uint64_t before = copied_end();
  job.replaces_all = origin != own_origin();
  const run_files& copied = manifest_.copied;
  if (std::exchange(manifest_.copied_origin, origin) != origin ||
      (job.replaces_all && !copied.empty() && copied[0]->begin != 0))
    drop_copied(0);
  return copied_end() != before;
}

void stream_store::begin_copy(copy_job& job, const copy_wanted& wanted) {
  tell(
      stream_event::kind::copying,
      fmt::format(
          "this node is too far behind for the leader's log; copying the streams up to position {}",
          wanted.end.value()));
  copy_trouble_.clear();
  job.request = {0, wanted.index, 0, wanted.end.value()};
  job.state_writer =
      std::make_unique<storage::block_writer>(files_.env(), files_.path(job.state.name()));
  ask(0);
}

// Removes the files before the manifest is written, because the disk may have no room for that.
void stream_store::drop_copied(std::uint64_t beyond) {
  for (run_files& copied = manifest_.copied; !copied.empty() && copied.back()->info.end > beyond;
       copied.pop_back()) {
    static_cast<void>(files_.env().remove(copied.back()->path));
    uncommitted_ = true;
  }
}

void stream_store::ask(std::uint64_t from) {
  job_->request.id = ++last_request_;
  job_->request.from = from;
  job_->attempts = 0;
  job_->again_ns = 0;
}

void stream_store::drive_copy() {
  if (job_ && now_ns() >= job_->again_ns &&
      job_->attempts == (job_->wanted ? 6
                         : job_->room ? 4
                                      : 2)) {
    job_->silent = true;
    copy_failed({errc::unavailable, "the member does not answer"});
  }
  for (const auto& table : manifest_.tables) {
    if (job_ || peers_.empty()) break;
    const table_facts& facts = facts_[table->info.number];
    if (!facts.damage || now_ns() < facts.repair_at_ns) continue;
    job_.emplace(copy_job{}).damaged = table;
    job_->sources = peers_;
    job_->request.end = table->info.end;
    ask(table->begin);
  }
  if (!job_ || now_ns() < job_->again_ns) return;
  job_->again_ns = now_ns() + (k_first_timeout_ns << job_->attempts++);
  out_.messages.emplace_back(job_->sources.back(), wire::encode_copy(job_->request));
}

status stream_store::take_state(const wire::copy_answer& answer) {
  copy_job& job = *job_;
  if (job.request.from == 0) job.state.bytes = answer.end;
  if (answer.end != job.state.bytes)
    return error{errc::unavailable, "the leader has a newer checkpoint"};
  if (answer.piece.empty() || answer.next != job.request.from + answer.piece.size())
    return k_bad_piece;
  job.state_writer->add_bytes(answer.piece.text());
  ask(answer.next);
  if (answer.next < answer.end) return {};
  if (auto written = std::exchange(job.state_writer, {})->finish(); !written) return written;
  job.request.state = {};
  ask(copied_end());
  return job.request.from < job.request.end ? status() : finish_catch_up();
}

status stream_store::take_runs(const wire::copy_answer& answer) {
  copy_job& job = *job_;
  varint_reader piece(answer.piece.text());
  std::vector<storage::run> runs;
  if (!read_piece(job.request, answer, piece, runs)) return k_bad_piece;
  if (!job.wanted && answer.origin != 0 && answer.origin != own_origin()) {
    const auto& own = job.room ? job.room->stale.front() : job.damaged;
    if (auto counted = count_bytes_like(*own, runs); !counted)
      return error{errc::unavailable, counted.error().detail};
  }
  manifest_.whole_at = std::max(manifest_.whole_at, answer.applied);
  if (job.room) return take_fresh(job, *job.room, runs, piece, answer);
  if (!job.wanted) {
    // Members that lacked a good copy of an earlier record may have one of the next.
    const raft::node_id source = std::exchange(job.sources, peers_).back();
    std::erase(job.sources, source);
    job.sources.push_back(source);
  }
  if (!job.writer) {
    // Otherwise the records might not fit where they did before, or where the sender has them.
    const bool compress = answer.compressed || (job.damaged && job.damaged->info.compressed());
    job.writer = std::make_unique<cleaned_writer>(files_, ++manifest_.last_number, job.request.from,
                                                  compress);
  }
  std::size_t at = answer.piece.size() - piece.rest().size();
  for (storage::run& r : runs) {
    shared_bytes bytes = answer.piece.slice(at, r.size);
    at += r.size;
    // A member that is behind sends records that this node may have erased.
    if (job.wanted || reader_.cut_to_live(r, bytes)) job.writer->add(r, bytes.text());
  }
  if (!job.wanted)
    manifest_.whole_at = std::max(manifest_.whole_at, streams_->summary().applied.entry.index);
  ask(answer.next);

  const bool complete = answer.next == job.request.end;
  const bool full =
      job.wanted && job.writer->plain_bytes() >=
                        std::min(config_.segment_bytes, applied_streams::k_checkpoint_bytes_max);
  if (!complete && !full) return {};
  const auto made = std::exchange(job.writer, {})->finish(answer.next);
  if (!made) {
    job.sources.resize(1);  // another member would not help
    return made.error();
  }
  if (job.wanted) {
    manifest_.copied.push_back(*made);
    uncommitted_ = true;
    return complete ? finish_catch_up() : status();
  }
  const auto i = static_cast<std::size_t>(std::ranges::find(manifest_.tables, job.damaged) -
                                          manifest_.tables.begin());
  replace_tables(i, i + 1, {*made});
  tell(stream_event::kind::repaired,
       fmt::format("repaired positions {} to {}", job.damaged->begin, answer.next));
  job_.reset();
  return {};
}

// The copy is committed, so readers may see it at once, although the log is still behind.
status stream_store::finish_catch_up() {
  auto state = files_.read_state({&job_->state, 1});
  if (!state) return state.error();
  const applied_point at = (*state)->applied();
  if (at.next_position != job_->wanted->end) return k_bad_piece;
  const std::size_t kept = job_->replaces_all ? 0 : cleaned_count();
  run_files tables = manifest_.tables;
  tables.resize(kept);
  tables.insert(tables.end(), manifest_.copied.begin(), manifest_.copied.end());
  if (!streams_->replace(*std::move(state), std::move(tables)))
    return error{errc::unavailable, "this node has caught up and no longer needs the copy"};

  replace_tables(kept, manifest_.tables.size(), std::exchange(manifest_.copied, {}));
  replace_states(job_->state);
  packs_version_.reset();
  follow_packs();
  saved_ = at;
  unwritten_.reset();
  state_damaged_ = erases_error_texts() && has_room_for_state();  // the sender's may have some
  runs_dropped_ = true;
  for (auto& [number, facts] : facts_)
    facts.removals.reset();
  caught_up_ = at.entry.index;
  tell(stream_event::kind::copied,
       fmt::format("copied the streams up to position {}", at.next_position.value()));
  job_.reset();
  return {};
}

void stream_store::copy_failed(const error& why) {
  if (why.code == errc::io_error) fenced_ = why.detail;
  job_->sources.pop_back();
  if (!job_->sources.empty()) return ask(job_->request.from);
  if (job_->wanted) {
    out_.copied = copy_ended{job_->wanted->index, false};
    copy_trouble_ = "cannot copy the streams from the leader: " + why.detail;
    if (why.code == errc::disk_full) {
      copy_trouble_ += ". If this lasts, add disk space, or delete or trim streams";
      drop_copied(0);
      make_room(job_->wanted->from);
    }
    tell(stream_event::kind::trouble, copy_trouble_);
  } else if (job_->room) {
    tell(stream_event::kind::trouble, "cannot make room on the disk: " + why.detail);
    room_at_ns_ = now_ns() + 4 * k_first_timeout_ns;
  } else {
    table_facts& facts = facts_[job_->damaged->info.number];
    facts.repair_at_ns = now_ns() + (job_->silent ? 4 * k_first_timeout_ns : k_repair_pause_ns);
    facts.damage->code = job_->silent ? errc::unavailable : errc::corruption;
    tell(stream_event::kind::trouble,
         fmt::format("cannot repair {}: {}", job_->damaged->path, why.detail));
  }
  end_job();
}

void stream_store::end_job() {
  if (job_ && job_->wanted) static_cast<void>(files_.env().remove(files_.path(job_->state.name())));
  job_.reset();
}

status stream_store::repair(record_offset position) {
  const std::size_t i = streams_->tables()->find(position.value());
  if (i >= manifest_.tables.size()) return {};
  storage::run_file& table = *manifest_.tables[i];
  const table_facts& facts = facts_[table.info.number];
  if (!facts.damage && measure(table, k_piece_bytes)) {
    if (auto good = table.verify(); !good) table_is_damaged(table, good.error());
  }
  if (!facts.damage) return {};
  if (facts.repair_at_ns == 0 && !peers_.empty()) return error{errc::would_block, {}};
  return *facts.damage;
}

}  // namespace cairn::actors
