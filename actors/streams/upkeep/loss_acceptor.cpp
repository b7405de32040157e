#include "actors/streams/upkeep/loss_acceptor.hpp"

#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/stored_entry.hpp"
#include "proto/lost_records.hpp"
#include "storage/log/verify.hpp"
#include "storage/runs/table_mending.hpp"

namespace cairn::actors {
namespace {

/// The commands of a data entry. Empty if it is malformed.
std::vector<proto::command> commands_in(const storage::stored_frame& frame) {
  std::vector<proto::command> all;
  std::vector<proto::command> write;
  std::uint64_t positions = 0;
  for (byte_span rest = frame.payload.span(); !rest.empty();) {
    if (frame.header.kind != storage::frame_kind::data || !proto::next_write(rest, write))
      return {};
    for (const proto::command& part : write)
      positions += all.emplace_back(part).positions();
  }
  if (positions != frame.header.record_count) all.clear();
  return all;
}

enum class entry_health : std::uint8_t { intact, records_lost, unknown };

// A flipped bit in a command, such as in a stream's name, would silently change its effect. So this
// tries each bit outside the records, and corrects the frame if the checksum then matches.
entry_health examine(storage::stored_frame& frame) {
  constexpr std::uint64_t k_hashed_bytes_max = std::uint64_t{1} << 37U;
  if (frame.payload.size() != frame.header.payload_bytes) return entry_health::unknown;
  if (storage::payload_matches(frame.header, frame.payload.span())) return entry_health::intact;
  const std::vector<proto::command> commands = commands_in(frame);
  const bool only_appends =
      !commands.empty() && std::ranges::all_of(commands, &proto::command::is<proto::op::append>);
  std::vector<bool> suspect(frame.payload.size(), true);
  for (const proto::command& c : commands) {
    const byte_span records = c.body().records;
    if (only_appends && !records.empty())
      std::fill_n(suspect.begin() + (records.data() - frame.payload.data()), records.size(), false);
  }
  const auto tries = 8 * static_cast<std::uint64_t>(std::ranges::count(suspect, true));
  if (tries * suspect.size() > k_hashed_bytes_max) return entry_health::unknown;
  std::string bytes(frame.payload.text());
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    const char found = bytes[at];
    for (unsigned bit = 0; bit < 8 && suspect[at]; ++bit) {
      bytes[at] = static_cast<char>(static_cast<unsigned char>(found) ^ (1U << bit));
      if (!storage::payload_matches(frame.header, as_byte_span(bytes))) continue;
      frame.payload = shared_bytes::from(std::move(bytes));
      return entry_health::intact;
    }
    bytes[at] = found;
  }
  return only_appends ? entry_health::records_lost : entry_health::unknown;
}

}  // namespace

result<stream_loss> loss_acceptor::assess() {
  auto found = files_.read();
  if (!found) return found.error();
  files_.resume(*found);
  state_ = std::move(found->state);

  const auto last = log_.open();
  if (!last) return last.error();
  const auto report = storage::verify_log(files_.disk().env(), directory_, {});
  const auto& tables = files_.tables();
  const bool needs_log = !tables.empty() && !tables.back()->info.cleaned;
  log_damaged_ = !report || report->damaged() ||
                 report->next_offset < files_.saved().next_position ||
                 (needs_log && *last < files_.saved().entry.index);
  if (auto applied = apply_rest(*last); !applied) return applied.error();
  if (state_->applied().entry.index == log_index{} && *last != log_index{})
    return error{errc::corruption,
                 directory_ + ": the start of the log is lost, and there is no checkpoint"};

  for (const auto& table : tables) {
    if (!table->info.cleaned && !log_damaged_) continue;
    const auto lost = keep_all(*table, nullptr);
    if (!lost) return lost.error();
    if (*lost) damaged_files_.insert(table->info.number);
  }
  for (const auto& [r, bytes] : unsaved_)
    keep(r, bytes.span(), nullptr);
  if (auto noted = note_dropped(*last); !noted) return noted.error();
  loss_.damaged = log_damaged_ || !damaged_files_.empty();
  return loss_;
}

status loss_acceptor::apply_rest(log_index last) {
  for (applied_entry out; state_->applied().entry.index < last;) {
    auto found = log_.frame(state_->applied().entry.index.next());
    if (!found) return found.error();
    std::optional<storage::stored_frame>& frame = *found;
    if (!frame || frame->header.base_offset != state_->applied().next_position) break;
    // In a log without damage, a bad frame is a torn write.
    if (!log_damaged_ && !storage::payload_matches(frame->header, frame->payload.span())) break;
    const entry_health health = examine(*frame);
    if (health == entry_health::unknown) break;
    const raft::entry e = entry_of(*std::move(frame));
    if (auto applied = state_->apply(e, out); !applied) return applied;
    for (const storage::run& r : out.runs)
      unsaved_.emplace_back(
          r, health == entry_health::intact ? e.payload.slice(r.at, r.size) : shared_bytes());
  }
  return {};
}

status loss_acceptor::note_dropped(log_index last) {
  const applied_point at = state_->applied();
  if (!log_damaged_ || at.entry.index >= last) return {};
  loss_.cut = at;
  for (log_index i = at.entry.index.next(); i <= last; i = i.next()) {
    const auto found = log_.frame(i);
    if (!found) return found.error();
    const std::optional<storage::stored_frame>& frame = *found;
    if (!frame || !storage::payload_matches(frame->header, frame->payload.span())) continue;
    for (const proto::command& c : commands_in(*frame)) {
      if (c.stream.empty()) continue;
      const auto* const s = state_->find(c.stream);
      const std::uint64_t end = s == nullptr ? 0 : s->next_offset;
      auto& lost = loss_.dropped.try_emplace(std::string(c.stream), stream_loss::offsets{end, end})
                       .first->second;
      if (c.is<proto::op::append>() && !c.stripped()) lost.end += c.body().count;
    }
  }
  return {};
}

result<bool> loss_acceptor::keep_all(const storage::run_file& table, rewriter* to) {
  if (table.info.end <= state_->applied().kept_below.value()) return false;
  const auto runs = storage::recover_runs(files_.disk().env(), table);
  if (!runs) return runs.error();
  storage::file_remains own;
  if (auto opened = own.open(files_.disk().env(), table.path); !opened) return opened.error();
  if (table.info.compressed()) return keep_compressed(table, *runs, to);
  bool lost = false;
  for (std::size_t i = 0; i < runs->size(); ++i) {
    const storage::run r = (*runs)[i];
    const result<byte_span> bytes =
        table.info.cleaned ? result<byte_span>(own.at(r.at, r.size)) : log_.bytes_of(r);
    if (!bytes) return bytes.error();
    lost = keep(r, *bytes, to) || lost;
  }
  return lost;
}

result<bool> loss_acceptor::keep_compressed(const storage::run_file& table,
                                            const storage::packed_runs& runs, rewriter* to) {
  constexpr std::size_t k_runs_at_once = 256;
  bool lost = false;
  for (std::size_t next = 0; next < runs.size();) {
    std::vector<shared_bytes> found;
    const status read = table.read(runs.slice(next, k_runs_at_once), false, found);
    if (!read && read.code() != errc::corruption) return read.error();
    if (!read) found.emplace_back();
    for (const shared_bytes& bytes : found) {
      storage::run r = runs[next++];
      r.checksum = checksum32(bytes.span());
      lost = keep(r, bytes.span(), to) || lost;
    }
  }
  return lost;
}

bool loss_acceptor::keep(storage::run r, byte_span found, rewriter* to) {
  const live_range live = liveness(*state_).kept(r);
  if (!live.needs_row() || r.position < files_.content().local_from) return false;
  if (live.is_gap) {
    shared_bytes none;
    cut_to(live, r, none);
    r.checksum = 0;
    if (to != nullptr) to->add(r, {});
    return false;
  }
  if (found.size() == r.size && checksum32(found) == r.checksum) {
    if (to != nullptr) to->add(r, as_text(found));
    return false;
  }
  const bool is_event = r.stream == storage::k_event_stream;
  const live_range shown = liveness(*state_).of(r);
  if (to == nullptr && is_event) {
    loss_.events.push_back(r.position);
  } else if (to == nullptr && shown) {
    auto& ranges = loss_.records[state_->find(r.stream)->name];
    if (ranges.empty() || ranges.back().end != shown.first) ranges.push_back({shown.first});
    ranges.back().end = shown.end;
  } else if (to != nullptr && !is_event) {
    const std::string bytes = proto::lost_records(r.count - r.cut);
    // The run ends at the same byte of its stream, so it expires when it would have.
    r.size += std::exchange(r.removed_bytes, 0);
    r.bytes_before += r.size - std::min<std::uint64_t>(r.size, bytes.size());
    r.size = bytes.size();
    r.checksum = checksum32(as_byte_span(bytes));
    to->add(r, bytes);
  }
  return true;
}

status loss_acceptor::accept(const shared_bytes& configuration) {
  CAIRN_CHECK(state_ != nullptr, "the loss was not assessed");
  if (auto made = files_.disk().env().make_directories(files_.disk().directory()); !made)
    return made;
  if (loss_.cut) {  // its positions will be used again
    files_.apply({.erased = erased_point{}, .all_erased = cluster_erasure{}});
    if (auto written = files_.commit(); !written) return written;
  }
  for (std::size_t i = 0; i < files_.tables().size(); ++i) {
    const storage::run_file_info& info = files_.tables()[i]->info;
    if (info.cleaned ? !damaged_files_.contains(info.number) : !log_damaged_) continue;
    if (auto replaced = replace_table(i); !replaced) return replaced;
  }
  if (!log_damaged_) return {};
  if (auto shortened = shorten_gaps(files_, *state_); !shortened) return shortened;
  if (auto written = write_checkpoint(); !written) return written;
  const applied_point at = state_->applied();
  return log_.restart({.lowest = at.next_position,
                       .index = at.entry.index,
                       .term = at.entry.term,
                       .first_offset = at.next_position,
                       .last_timestamp_ms = at.timestamp_ms},
                      configuration);
}

// Frees what it has replaced at once, so that little free space is enough.
status loss_acceptor::replace_table(std::size_t i) {
  auto old = files_.tables()[i];
  rewriter to(files_.disk(), files_.new_number(), old->begin, old->info.compressed());
  if (const auto copied = keep_all(*old, &to); !copied) return copied.error();
  const auto made = to.finish(old->info.end);
  if (!made) return made.error();
  const std::string old_path = old->path;
  const bool was_cleaned = old->info.cleaned;
  files_.apply({.removed = {std::move(old)}, .added = {*made}});
  if (auto written = files_.commit(); !written) return written;
  files_.remove_obsolete();
  if (files_.has_obsolete()) return error{errc::io_error, "cannot remove " + old_path};
  if (was_cleaned) return {};
  const auto runs = storage::recover_runs(files_.disk().env(), **made);
  if (!runs) return runs.error();
  return runs->empty() ? status() : log_.remove_before(log_index(runs->back().index));
}

status loss_acceptor::write_checkpoint() {
  const applied_point at = state_->applied();
  if (at.entry == files_.saved().entry) return {};
  file_edit edit{.replaces_states = true, .saved = at};
  if (at.next_position > files_.saved().next_position) {
    rewriter to(files_.disk(), files_.new_number(), files_.saved().next_position.value());
    for (const auto& [r, bytes] : unsaved_)
      keep(r, bytes.span(), &to);
    const auto made = to.finish(at.next_position.value());
    if (!made) return made.error();
    edit.added = {*made};
  }
  edit.state = {files_.new_number(), 0, at.entry.index};
  if (auto written = files_.disk().write_state(*edit.state, state_->take_changes(true)); !written)
    return written;
  files_.apply(edit);
  return files_.commit();
}

}  // namespace cairn::actors
