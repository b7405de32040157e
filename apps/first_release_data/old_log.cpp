#include "apps/first_release_data/old_log.hpp"

#include "storage/files/file_window.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/whole_file.hpp"
#include "storage/segment/correction.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>

namespace cairn::first_release {
namespace {

constexpr std::uint64_t k_small_file_bytes_max = 512 * k_mib_bytes;
constexpr std::string_view k_hard_state_name = "hard_state";

/// The paths of the store files, by the number in their names.
result<std::map<std::uint64_t, std::string>> list_stores(storage::env& env,
                                                         const std::string& directory) {
  const auto entries = env.list(directory);
  if (!entries) return entries.error();
  std::map<std::uint64_t, std::string> stores;
  for (const storage::directory_entry& entry : *entries) {
    if (const auto base = storage::parse_segment_file_name(entry.name, storage::k_store_suffix))
      stores.emplace(base->value(), storage::join_path(directory, entry.name));
  }
  return stores;
}

result<std::vector<std::byte>> read_store_head(storage::env& env, const std::string& path) {
  const auto file = env.open(path, storage::open_mode::read);
  if (!file) return file.error();
  std::vector<std::byte> bytes(storage::k_store_header_bytes);
  const auto count = (*file)->pread(bytes, 0);
  if (!count) return count.error();
  bytes.resize(*count);
  return bytes;
}

raft::entry entry_of(const storage::frame_header& frame, byte_span payload) {
  raft::entry e;
  e.index = frame.index;
  e.term = frame.term;
  e.kind = static_cast<raft::entry_kind>(frame.kind);
  e.record_count = frame.record_count;
  e.base_offset = frame.base_offset;
  e.timestamp_ms = frame.timestamp_ms;
  e.payload = shared_bytes(nullptr, payload);
  return e;
}

/// Visits the good frames that continue `end`, up to entry `stop`. Applies the correction, if any.
status visit_frames(storage::file_window& window, std::uint64_t identity, log_index stop,
                    const std::optional<storage::correction>& corrected, storage::store_extent& end,
                    const old_log::visitor& visit) {
  std::vector<std::byte> mended;
  const auto bytes_at = [&](std::uint64_t position, std::size_t count) -> result<byte_span> {
    auto bytes = window.at(position, count);
    if (!bytes || !corrected || corrected->position < position ||
        corrected->position >= position + bytes->size())
      return bytes;
    mended.assign(bytes->begin(), bytes->end());
    mended[corrected->position - position] = corrected->value;
    return byte_span(mended);
  };
  while (end.next_index < stop) {
    const auto head = bytes_at(end.end_bytes, storage::k_frame_header_bytes);
    if (!head) return head.error();
    const auto frame = storage::decode_frame_header(*head, identity);
    if (!frame || !storage::continues(end, *frame)) break;
    const auto payload =
        bytes_at(end.end_bytes + storage::k_frame_header_bytes, frame->payload_bytes);
    if (!payload) return payload.error();
    if (!storage::payload_matches(*frame, *payload)) break;
    if (auto done = visit(entry_of(*frame, *payload)); !done) return done;
    end.add(*frame);
  }
  return {};
}

}  // namespace

result<bool> is_old_log(storage::env& env, const std::string& directory) {
  const auto stores = list_stores(env, directory);
  if (stores.code() == errc::not_found) return false;
  if (!stores) return stores.error();
  for (const auto& [base, path] : *stores) {
    const auto head = read_store_head(env, path);
    if (!head) continue;  // whoever opens the log reports or repairs that
    if (const auto version = parse_store_version(*head)) return *version == 1;
  }
  // No header tells. Only the first release had a segment 0, and sessions: in a file, or with the
  // snapshot that has just replaced its log.
  if (stores->contains(0) ||
      env.open(storage::join_path(directory, k_sessions_name), storage::open_mode::read))
    return true;
  const auto file = storage::read_whole_file(
      env, storage::join_path(directory, storage::k_configs_name), k_small_file_bytes_max);
  const auto configs = file ? parse_configs(*file) : std::nullopt;
  return configs &&
         std::ranges::any_of(*configs, [](const old_config& c) { return !c.sessions.empty(); });
}

result<old_log> old_log::open(storage::env& env, const std::string& directory) {
  old_log log(env, directory);
  status loaded = log.load_small_files();
  if (loaded && log.start_.index != log_index{}) loaded = log.load_trimmed_part();
  // While a snapshot is installed, all segments belong to the log that it replaces.
  if (loaded && !log.start_.installing) loaded = log.load_segments();
  if (!loaded) return loaded.error();
  return log;
}

result<shared_bytes> old_log::content_of(std::string_view name) const {
  auto bytes =
      storage::read_whole_file(*env_, storage::join_path(directory_, name), k_small_file_bytes_max);
  if (bytes.code() == errc::not_found) return shared_bytes();
  return bytes;
}

error old_log::damaged(std::string_view name) const {
  return {errc::corruption, storage::join_path(directory_, name) + " is damaged or missing"};
}

status old_log::load_small_files() {
  const auto start_file = content_of(storage::k_start_name);
  const auto state_file = content_of(k_hard_state_name);
  const auto mark_file = content_of(storage::k_mark_name);
  for (const auto* file : {&start_file, &state_file, &mark_file}) {
    if (!*file) return file->error();
  }
  const auto value = parse_slots(start_file->span());
  const auto start = value ? storage::decode_log_start(*value) : std::nullopt;
  if (!start) return damaged(storage::k_start_name);
  start_ = *start;
  const auto state = parse_slots(state_file->span());
  if (!state || state->size() < sizeof term_) return damaged(k_hard_state_name);
  term_ = term_id(load_le<std::uint64_t>(state->data()));
  mark_ = parse_mark(mark_file->span());
  return {};
}

// What the removed entries have left: the members and the receipts.
status old_log::load_trimmed_part() {
  const auto configs_file = content_of(storage::k_configs_name);
  if (!configs_file) return configs_file.error();
  std::optional<old_sessions> of_snapshot;
  for (const auto& [config, sessions] :
       parse_configs(*configs_file).value_or(std::vector<old_config>())) {
    const bool at_start = config.index == start_.index && config.term == start_.term;
    if (config.index < start_.index || at_start) start_config_ = config.payload;
    if (!at_start || sessions.empty()) continue;
    of_snapshot = parse_sessions(sessions.span());
    if (!of_snapshot) return damaged(storage::k_configs_name);
  }
  if (start_config_.empty()) return damaged(storage::k_configs_name);

  // The file is missing if no append with an identity was trimmed.
  const auto sessions_file = content_of(k_sessions_name);
  if (!sessions_file) return sessions_file.error();
  auto saved = parse_sessions(sessions_file->span());
  if (!saved && !of_snapshot && !sessions_file->empty()) return damaged(k_sessions_name);
  if (of_snapshot) sessions_ = std::move(*of_snapshot);
  if (saved && saved->applied >= sessions_.applied) sessions_ = std::move(*saved);
  return {};
}

status old_log::load_segments() {
  const auto stores = list_stores(*env_, directory_);
  if (!stores) return stores.error();
  for (const auto& [base, path] : *stores) {
    if (base < start_.first_offset.value()) continue;  // left by an interrupted trim
    const auto head = read_store_head(*env_, path);
    if (!head) return head.error();
    const auto header = parse_store_header(*head);
    if (!header || header->base_offset.value() != base)
      return error{errc::corruption, path + ": the file header is damaged"};
    segments_.push_back({path, *header});
  }
  const auto missing = [this](record_offset base) {
    return damaged(storage::segment_file_name(log_index(base.value()), storage::k_store_suffix));
  };
  if (!segments_.empty() && (segments_.front().header.base_offset != start_.first_offset ||
                             segments_.front().header.base_index != start_.index.next()))
    return missing(start_.first_offset);
  if (mark_.identity != 0 &&
      (segments_.empty() || mark_.base_offset > segments_.back().header.base_offset))
    return missing(mark_.base_offset);
  return {};
}

result<old_log::notes> old_log::read(const visitor& visit) const {
  notes found;
  storage::store_extent end;
  end.frames = 1;  // so that the first entry is compared with the start
  end.next_offset = start_.first_offset;
  end.next_index = start_.index.next();
  end.last_term = start_.term;
  end.last_timestamp_ms = start_.last_timestamp_ms;
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    if (auto done = read_segment(i, end, visit, found); !done) return done.error();
  }
  if (end.last_term > term_) return damaged(k_hard_state_name);
  return found;
}

status old_log::read_segment(std::size_t i, storage::store_extent& end, const visitor& visit,
                             notes& found) const {
  using severity = storage::verify_finding::severity;
  const auto& [path, header] = segments_[i];
  const storage::store_header* const next =
      i + 1 < segments_.size() ? &segments_[i + 1].header : nullptr;
  const auto file = env_->open(path, storage::open_mode::read);
  if (!file) return file.error();
  const auto size = (*file)->size_bytes();
  if (!size) return size.error();
  storage::file_window window(**file, *size);
  end.end_bytes = storage::k_store_header_bytes;
  const log_index stop = next == nullptr ? log_index(UINT64_MAX) : next->base_index;
  for (std::optional<storage::correction> corrected;;) {  // each one lets it pass another frame
    if (auto done = visit_frames(window, header.identity, stop, corrected, end, visit); !done)
      return done;
    if (next != nullptr) {
      if (end.next_index == next->base_index && end.next_offset == next->base_offset) return {};
      break;
    }
    const auto head = window.at(end.end_bytes, storage::k_frame_header_bytes);
    if (!head) return head.error();
    storage::store_scan scan;
    scan.extent = end;
    scan.file_bytes = *size;
    scan.stopped_at_data = std::ranges::any_of(*head, [](std::byte b) { return b != std::byte{}; });
    const std::uint64_t marked = mark_.identity == header.identity ? mark_.durable_bytes : 0;
    const auto tail = storage::judge_tail(**file, header, scan, marked);
    if (!tail) return tail.error();
    if (tail->durable_bytes > end.end_bytes) break;
    corrected = tail->corrected;
    if (!corrected) {
      if (tail->torn_bytes != 0)
        found.push_back(
            {severity::note, path, end.end_bytes,
             "an unfinished write, with no sign of a sync; the migration leaves it out"});
      return {};
    }
    found.push_back({severity::note, path, corrected->position,
                     "a wrong byte in the last write; the migration corrects it. Check the disk "
                     "(dmesg, smartctl)"});
  }
  return error{errc::corruption,
               fmt::format("{}: the data at byte {}, from offset {}, is damaged or missing", path,
                           end.end_bytes, end.next_offset.value())};
}

}  // namespace cairn::first_release
