#include "actors/streams/copy/catch_up_copy.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/files/byte_origin.hpp"

namespace cairn::actors {
namespace {

const error k_overtaken{errc::unavailable, "this node has caught up and no longer needs the copy"};

/// Checks all blocks of a state file, but loads only its last entry, its cluster version and its
/// round of compaction. Nothing else of the result may be used.
result<std::unique_ptr<stream_state>> read_state_head(const stream_files& disk,
                                                      const state_file_info& file) {
  const auto key_of = [](row_subkind head) {
    return static_cast<std::uint64_t>(head) << k_row_kind_bits |
           static_cast<std::uint64_t>(row_kind::other);
  };
  auto head = std::make_unique<stream_state>();
  status row;
  const status read = disk.read_rows({&file, 1}, [&](std::uint64_t key, std::string_view value) {
    if (key == static_cast<std::uint64_t>(row_kind::log) || key == key_of(row_subkind::rules) ||
        key == key_of(row_subkind::rounds))
      row = head->restore(key, value);
    return row.ok();
  });
  if (!read) return row ? read.error() : row.error();
  return head;
}

}  // namespace

void catch_up_copy::begin(const copy_wanted& wanted, copy_receiver* running) {
  offered_ = std::max(offered_, wanted.index);
  done_to_.reset();
  store_.out.copied = copy_ended{wanted.index, false};  // the leader will offer it again
  if (!store_.writable || room_.asks(wanted.from)) return;
  if (running != nullptr) running->stop();
  room_.want(raft::k_nobody);
  if (const raft::log_position applied = store_.applied().entry; applied.index >= wanted.index) {
    // Entries have arrived after all, or else an earlier copy was complete.
    if (applied != files_.saved().entry || files_.cleaned_count() < files_.tables().size()) return;
    done_to_ = wanted.index;
  }
  store_.out.copied.reset();
  if (done_to_) return;
  const auto exists = [this](const auto& file) {
    return file->info.file_bytes == 0 || store_.env.open(file->path, storage::open_mode::read).ok();
  };
  const bool resumes = !copied_.empty() && copied_[0]->begin == files_.cleaned_end() &&
                       std::ranges::all_of(copied_, exists);
  drop_copied(resumes ? wanted.end.value() : 0);
  wanted_ = wanted;
  needed_bytes_ = 0;
  origin_ = files_.content().copied_origin;
  round_ = UINT64_MAX;
  replaces_all_ = false;
  state_ = {files_.new_number(), 0, wanted.index};
  start({wanted.from}, {.from = copied_end(), .end = wanted.end.value(), .sizes = true});
}

void catch_up_copy::stop() {
  copy_receiver::stop();
  state_writer_.reset();
  if (const state_file_info unused = std::exchange(state_, {}); unused.number != 0)
    static_cast<void>(store_.env.remove(files_.disk().path(unused.name())));
}

void catch_up_copy::report() {
  CAIRN_CHECK(files_.is_committed(), "the log would be reset before the copy is durable");
  CAIRN_CHECK(!done_to_ || *done_to_ <= files_.saved().entry.index, "no checkpoint has the copy");
  if (done_to_) store_.out.copied = copy_ended{*std::exchange(done_to_, {}), true};
}

void catch_up_copy::drop_copied(std::uint64_t position) {
  run_files kept = copied_;
  if (std::erase_if(kept, [position](const auto& file) { return file->info.end > position; }) > 0)
    files_.apply({.copied = std::move(kept)});
}

void catch_up_copy::end_if_overtaken() {
  if (is_running() && wanted_.index < store_.applied().entry.index) fail(k_overtaken);
}

void catch_up_copy::drop_overtaken() {
  if (!is_running() && copied_end() <= store_.applied().next_position.value()) drop_copied();
}

void catch_up_copy::give_up(log_index last_entry) {
  stop();
  room_.stop();
  drop_copied();
  offered_ = {};
  // What its own log has, it will still apply.
  if (files_.content().whole_at > std::max(store_.applied().entry.index, last_entry))
    files_.apply({.forgets_whole_at = true});
}

std::string catch_up_copy::why_behind() const {
  if (is_needed() && !trouble_.empty()) return trouble_;
  if (is_needed()) return "this node is far behind, and is copying the streams from the leader";
  const log_index applied = store_.applied().entry.index;
  if (applied >= files_.content().whole_at) return {};
  return fmt::format(
      "this node is still catching up, and may lack records: it has applied entry {} of {}",
      applied.value(), files_.content().whole_at.value());
}

std::uint64_t catch_up_copy::copied_end() const {
  if (!copied_.empty()) return copied_.back()->info.end;
  return replaces_all_ ? 0 : files_.cleaned_end();
}

std::uint64_t catch_up_copy::copied_round() const {
  return copied_.empty() ? round_ : std::min(round_, files_.content().copied_round);
}

// The copy brings the sender's state, so it keeps no file that counts from another origin. True if
// it must start at another position.
bool catch_up_copy::follow_origin(std::uint64_t origin) {
  if (origin == 0) return false;
  const std::uint64_t before = copied_end();
  replaces_all_ = origin != byte_origin(*store_.streams);
  if (std::exchange(origin_, origin) != origin ||
      (replaces_all_ && !copied_.empty() && copied_[0]->begin != 0))
    drop_copied();
  return copied_end() != before;
}

status catch_up_copy::take_size(const wire::copy_answer& answer) {
  if (answer.portion.empty()) {  // an older program sends the records instead
    if (follow_origin(answer.origin)) {
      needed_bytes_ = 0;
      ask(copied_end());
      return {};
    }
    const auto complete = take_sizes(answer);
    if (!complete) return complete.error();
    needed_bytes_ += answer.end + answer.other_bytes - std::min(answer.saved_bytes, answer.end);
    if (const std::uint64_t room = store_.space().room_bytes; needed_bytes_ > room)
      return error{errc::disk_full,
                   fmt::format("the copy needs at least {} bytes, and the disk has room for {}",
                               needed_bytes_, room)};
    if (!*complete) return {};
  }
  store_.tell(stream_event::kind::copying,
              fmt::format("this node is too far behind for the leader's log; copying the streams "
                          "up to position {}",
                          request_.end));
  trouble_.clear();
  lacks_room_ = false;
  request_ = {.state = wanted_.index, .end = request_.end};
  state_writer_ =
      std::make_unique<storage::block_writer>(store_.env, files_.disk().path(state_.name()));
  ask(0);
  return {};
}

status catch_up_copy::take_state(const wire::copy_answer& answer) {
  if (request_.from == 0) state_.bytes = answer.end;
  if (answer.end != state_.bytes)
    return error{errc::unavailable, "the leader has a newer checkpoint"};
  if (answer.portion.empty() || answer.next != request_.from + answer.portion.size())
    return k_bad_portion;
  state_writer_->add_bytes(answer.portion.text());
  ask(answer.next);
  if (answer.next < answer.end) return {};
  if (auto written = std::exchange(state_writer_, {})->finish(); !written) return written;
  request_.state = {};
  ask(copied_end());
  return request_.from < request_.end ? status() : finish();
}

status catch_up_copy::take(const wire::copy_answer& answer) {
  if (request_.sizes) return take_size(answer);
  if (state_writer_) return take_state(answer);
  const auto runs = take_runs(answer, nullptr);
  if (!runs) return runs.error();
  round_ = std::min(copied_round(), answer.round);
  for (const live_run& r : *runs)
    writer_->add(r, r.bytes.text());
  ask(answer.next);
  const bool complete = answer.next == request_.end;
  // The cluster's retention drops whole files, and must not take only the front of an append.
  const bool is_in_append = std::ranges::any_of(*runs, [&](const live_run& r) {
    return !r.is_gap() && r.end_position() + r.rest_count > answer.next;
  });
  if (!complete && (is_in_append || writer_->plain_bytes() < store_.file_bytes_max())) return {};
  const auto made = std::exchange(writer_, {})->finish(answer.next);
  if (!made) return made.error();
  file_edit edit{
      .copied = copied_, .whole_at = whole_at_, .copied_origin = origin_, .copied_round = round_};
  edit.copied->push_back(*made);
  files_.apply(edit);
  CAIRN_CHECK(files_.content().whole_at >= answer.applied, "holes would go unnoticed");
  return complete ? finish() : status();
}

// The copy is committed, so readers may see it at once, although the log is still behind.
//
// The new manifest is written first. If the node ends while it loads the copy, its next start then
// loads only that.
status catch_up_copy::finish() {
  CAIRN_CHECK(!writer_ && !state_writer_, "a file of the copy is unfinished");
  const stream_files& disk = files_.disk();
  auto state = read_state_head(disk, state_);
  if (!state) return state.error();
  const applied_point at = (*state)->applied();
  if (at.next_position != wanted_.end || at.entry.index != state_.index) return k_bad_portion;
  if (at.entry.index < store_.applied().entry.index) return k_overtaken;
  const auto old =
      files_.tables().slice(replaces_all_ ? 0 : files_.cleaned_count(), files_.tables().size());
  file_edit edit{old, copied_, state_, true, at, run_files{}};
  // A later round may concern entries that the log will bring. If the files that this node keeps
  // have missed a finished round, repair_copy replaces them next.
  const bool keeps_files = !replaces_all_ && files_.cleaned_end() > 0;
  edit.round = std::min({copied_round(), (*state)->compaction().round(),
                         keeps_files ? files_.content().round : UINT64_MAX});
  const auto next = files_.after(edit);
  if (!next) return next.error();

  // The manifest on the disk may name the copy, so its files must stay and the node must stop.
  const auto in_doubt = [this](const status& written) {
    state_ = {};
    return error{errc::io_error, written.error().detail};
  };
  const status saved = disk.write_manifest(*next);
  if (!saved && saved.code() != errc::disk_full) return in_doubt(saved);
  if (const status loaded = load_state(next->tables, *edit.saved); !loaded) {
    // Even a write that has failed may have replaced the manifest.
    const status undone = disk.write_manifest(files_.content());
    return undone ? loaded : in_doubt(undone);
  }
  files_.apply(edit);
  state_ = {};
  stop();
  replaced_();
  done_to_ = at.entry.index;
  store_.tell(stream_event::kind::copied,
              fmt::format("copied the streams up to position {}", at.next_position.value()));
  return {};
}

// Readers use the old state until the new one is loaded, unless the memory cannot hold both.
status catch_up_copy::load_state(const table_files& tables, applied_point& at) {
  const auto read = [&] {
    auto state = files_.disk().read_state({&state_, 1});
    if (state) at = (*state)->applied();  // with the fields that depend on other rows
    return state;
  };
  applied_streams& streams = *store_.streams;
  if (streams.memory.fits_beside(streams.memory_used(), state_.bytes)) {
    auto state = read();
    if (!state) return state.error();
    return streams.replace(*std::move(state), tables) ? status() : k_overtaken;
  }
  const auto read_or_end = [&] {
    auto state = read();
    // The old state is gone, and only a new start can bring it back.
    if (!state) static_cast<void>(files_.disk().write_manifest(files_.content()));
    CAIRN_CHECK(state.ok(), "cannot load the copied state: {}", state.error().detail);
    return *std::move(state);
  };
  return streams.reload(state_.index, read_or_end, tables) ? status() : k_overtaken;
}

void catch_up_copy::failed(const error& why, bool) {
  store_.out.copied = copy_ended{wanted_.index, false};
  trouble_ = "cannot copy the streams from the leader: " + why.detail;
  lacks_room_ = why.code == errc::disk_full;
  if (lacks_room_) {
    trouble_ += ". If this lasts, add disk space, or delete or trim streams";
    drop_copied();
    room_.want(wanted_.from);
  }
  store_.tell(stream_event::kind::trouble, trouble_);
}

}  // namespace cairn::actors
