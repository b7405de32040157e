#include "actors/streams/stream_salvage.hpp"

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

result<stream_loss> stream_salvage::assess() {
  auto found = files_.read_manifest();
  if (!found) return found.error();
  manifest_ = *std::move(found);
  auto state = files_.read_state(manifest_.states, true);
  if (!state) return state.error();
  state_ = *std::move(state);
  saved_ = state_->applied();

  const auto last = log_.open();
  if (!last) return last.error();
  const auto report = storage::verify_log(files_.env(), directory_, {});
  const auto& tables = manifest_.tables;
  const bool needs_log = !tables.empty() && !tables.back()->info.cleaned;
  log_damaged_ = !report || report->damaged() || report->next_offset < saved_.next_position ||
                 (needs_log && *last < saved_.entry.index);
  if (auto applied = apply_rest(*last); !applied) return applied.error();
  if (state_->applied().entry.index == log_index{} && *last != log_index{})
    return error{errc::corruption,
                 directory_ + ": the start of the log is lost, and there is no checkpoint"};

  for (const auto& table : tables) {
    if (!table->info.cleaned && !log_damaged_) continue;
    const auto lost = salvage(*table, nullptr);
    if (!lost) return lost.error();
    if (*lost) damaged_files_.insert(table->info.number);
  }
  for (const auto& [r, bytes] : unsaved_)
    keep(r, bytes.span(), nullptr);
  if (auto noted = note_dropped(*last); !noted) return noted.error();
  loss_.damaged = log_damaged_ || !damaged_files_.empty();
  return loss_;
}

status stream_salvage::apply_rest(log_index last) {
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

status stream_salvage::note_dropped(log_index last) {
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

result<bool> stream_salvage::salvage(const storage::run_file& table, cleaned_writer* to) {
  if (table.info.end <= state_->dead_below().value()) return false;
  const auto runs = storage::salvage_runs(files_.env(), table);
  if (!runs) return runs.error();
  storage::file_remains own;
  if (auto opened = own.open(files_.env(), table.path); !opened) return opened.error();
  if (table.info.compressed()) return salvage_compressed(table, *runs, to);
  bool lost = false;
  for (const storage::run& r : *runs) {
    const result<byte_span> bytes =
        table.info.cleaned ? result<byte_span>(own.at(r.at, r.size)) : log_.bytes_of(r);
    if (!bytes) return bytes.error();
    lost = keep(r, *bytes, to) || lost;
  }
  return lost;
}

result<bool> stream_salvage::salvage_compressed(const storage::run_file& table,
                                                std::span<const storage::run> runs,
                                                cleaned_writer* to) {
  constexpr std::size_t k_runs_at_once = 256;
  bool lost = false;
  while (!runs.empty()) {
    std::vector<shared_bytes> found;
    const status read = table.read(runs.first(std::min(runs.size(), k_runs_at_once)), false, found);
    if (!read && read.code() != errc::corruption) return read.error();
    if (!read) found.emplace_back();
    for (const shared_bytes& bytes : found) {
      storage::run r = runs.front();
      runs = runs.subspan(1);
      r.checksum = checksum32(bytes.span());
      lost = keep(r, bytes.span(), to) || lost;
    }
  }
  return lost;
}

bool stream_salvage::keep(storage::run r, byte_span found, cleaned_writer* to) {
  const auto floor = state_->floor_if_live(r);
  if (!floor || r.position < manifest_.local_from) return false;
  if (found.size() == r.size && checksum32(found) == r.checksum) {
    if (to != nullptr) to->add(r, as_text(found));
    return false;
  }
  const auto* const s = state_->find(r.stream);
  if (to == nullptr && s == nullptr) {
    loss_.events.push_back(r.position);
  } else if (to == nullptr) {
    auto& ranges = loss_.records[s->name];
    const std::uint64_t first = std::max(r.offset + r.cut, floor->offset);
    if (ranges.empty() || ranges.back().end != first) ranges.push_back({first, first});
    ranges.back().end = r.offset + r.count;
  } else if (s != nullptr) {
    const std::string bytes = proto::lost_records(r.count - r.cut);
    // The run ends at the same byte of its stream, so it expires when it would have.
    r.bytes_before += r.size - std::min<std::uint64_t>(r.size, bytes.size());
    r.size = bytes.size();
    r.checksum = checksum32(as_byte_span(bytes));
    to->add(r, bytes);
  }
  return true;
}

status stream_salvage::accept(const shared_bytes& configuration) {
  if (auto made = files_.env().make_directories(files_.directory()); !made) return made;
  if (loss_.cut) {  // its positions will be used again
    manifest_.erased = {};
    manifest_.all_erased_to = {};
    manifest_.erasure_lags_at = {};
    if (auto written = files_.write_manifest(manifest_); !written) return written;
  }
  for (std::size_t i = 0; i < manifest_.tables.size(); ++i) {
    const storage::run_file_info& info = manifest_.tables[i]->info;
    if (info.cleaned ? !damaged_files_.contains(info.number) : !log_damaged_) continue;
    if (auto replaced = replace_table(i); !replaced) return replaced;
  }
  if (!log_damaged_) return {};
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
status stream_salvage::replace_table(std::size_t i) {
  const auto old = manifest_.tables[i];
  cleaned_writer to(files_, ++manifest_.last_number, old->begin, old->info.compressed());
  if (const auto copied = salvage(*old, &to); !copied) return copied.error();
  const auto made = to.finish(old->info.end);
  if (!made) return made.error();
  manifest_.tables[i] = *made;
  if (auto written = files_.write_manifest(manifest_); !written) return written;
  if (auto removed = files_.remove(old->path); !removed || old->info.cleaned) return removed;
  const auto runs = storage::salvage_runs(files_.env(), **made);
  if (!runs) return runs.error();
  return runs->empty() ? status() : log_.remove_before(log_index(runs->back().index));
}

status stream_salvage::write_checkpoint() {
  const applied_point at = state_->applied();
  if (at.entry == saved_.entry) return {};
  if (at.next_position > saved_.next_position) {
    cleaned_writer to(files_, ++manifest_.last_number, saved_.next_position.value());
    for (const auto& [r, bytes] : unsaved_)
      keep(r, bytes.span(), &to);
    const auto made = to.finish(at.next_position.value());
    if (!made) return made.error();
    manifest_.tables.push_back(*made);
  }
  state_file_info state{++manifest_.last_number, 0, at.entry.index};
  if (auto written = files_.write_state(state, state_->take_changes(true)); !written)
    return written;
  manifest_.states = {state};
  return files_.write_manifest(manifest_);
}

}  // namespace cairn::actors
