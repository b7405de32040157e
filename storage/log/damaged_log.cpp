#include "storage/log/damaged_log.hpp"

#include "storage/files/file_remains.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/log/durable_mark.hpp"
#include "storage/log/log_shared.hpp"
#include "storage/log/log_start.hpp"
#include "storage/log/recovery.hpp"
#include "storage/segment/correction.hpp"

#include <algorithm>
#include <utility>

namespace cairn::storage {

namespace {

constexpr std::size_t k_damaged_open_max = 8;

struct known_segment {
  store_header header;
  store_extent extent;  ///< end_bytes, frames, next_index, next_offset
};

/// Where the last segment ends, according to its good frames and the mark.
result<store_extent> find_last_extent(env& env, const std::string& directory,
                                      const store_header& header, std::uint64_t file_bytes,
                                      const durable_mark& mark) {
  auto part = std::make_shared<segment>(header, directory);
  auto store = env.open(part->store_path, open_mode::read);
  if (!store) return store.error();
  check_limit everything;
  everything.extent.end_bytes = file_bytes;
  everything.extent.next_index = log_index(~std::uint64_t{0});
  everything.extent.next_offset = record_offset(~std::uint64_t{0});
  everything.exact_end = false;
  segment_check check(part, std::move(*store), everything);
  while (!check.step(k_window_bytes)) {
  }
  store_extent end = check.damage().back().before;
  const auto& synced = mark.current();
  const bool more =
      synced && synced->identity == header.identity && synced->position_bytes > end.end_bytes;
  if (more || mark.published() >= end.next_index) {
    // At least one entry is missing at the end. If there are more, the next attempt finds them.
    end.next_index = std::max(mark.published(), end.next_index).next();
    end.frames = end.next_index.since(header.base_index);
    end.end_bytes = file_bytes;
  }
  return end;
}

result<std::vector<known_segment>> find_segments(env& env, const std::string& directory,
                                                 std::uint64_t log_id, log_index start,
                                                 const durable_mark& mark) {
  auto content = list_log_directory(env, directory);
  if (!content) return content.error();
  std::vector<known_segment> found;
  for (const log_index base : content->segments) {
    if (base <= start) continue;  // left over by a trim
    auto header = read_store_header(env, directory, base, log_id);
    if (!header) return header.error();
    found.push_back({*header, empty_extent(*header)});
  }
  for (std::size_t i = 0; i < found.size(); ++i) {
    known_segment& part = found[i];
    const segment named(part.header, directory);
    auto store = env.open(named.store_path, open_mode::read);
    if (!store) return store.error();
    auto size = (*store)->size_bytes();
    if (!size) return size.error();
    if (i + 1 == found.size()) {
      auto end = find_last_extent(env, directory, part.header, *size, mark);
      if (!end) return end.error();
      part.extent = *end;
      continue;
    }
    part.extent.next_index = found[i + 1].header.base_index;
    part.extent.next_offset = found[i + 1].header.base_offset;
    part.extent.frames = part.extent.next_index.since(part.header.base_index);
    part.extent.end_bytes = *size;
  }
  return found;
}

/// The log up to `last`, for readers and the scrubber.
std::shared_ptr<log_shared> share(env& env, const std::string& directory,
                                  const std::vector<known_segment>& segments,
                                  const log_start& start, log_index last) {
  auto shared = std::make_shared<log_shared>(env, k_damaged_open_max);
  shared->lowest = shared->visible_end = start.lowest.value();
  shared->visible_index = start.index.value();
  segment_list list;
  for (const known_segment& known : segments) {
    if (known.header.base_index > last) break;
    auto part = std::make_shared<segment>(known.header, directory);
    const log_index end = std::min(known.extent.next_index, last.next());
    part->sealed = true;
    part->end_bytes = part->published_bytes = known.extent.end_bytes;
    part->entries = known.extent.frames;
    part->published_entries = end.since(known.header.base_index);
    shared->visible_index = end.value() - 1;
    shared->visible_end = known.extent.next_offset.value();
    add_segment(list, part);
  }
  shared->set_segments(std::move(list));
  return shared;
}

}  // namespace

std::vector<std::string> correct_store_headers(env& env, const std::string& directory) {
  std::vector<std::string> corrected;
  const auto content = list_log_directory(env, directory);
  if (!content) return corrected;
  for (const log_index base : content->segments) {
    const std::string path = join_path(directory, segment_file_name(base, k_store_suffix));
    const auto store = env.open(path, open_mode::read_write);
    std::array<std::byte, k_store_header_bytes> header{};
    if (!store || !(*store)->pread(header, 0)) continue;
    const auto is_good = [&] { return decode_store_header(header, {}).ok(); };
    if (is_good() || !correct_one_byte(header, is_good)) continue;
    const byte_span piece(header);
    if ((*store)->pwrite({&piece, 1}, 0) && (*store)->sync_data()) corrected.push_back(path);
  }
  return corrected;
}

bool correct_frame_header(file& store, std::uint64_t identity, log_index index,
                          std::uint64_t position) {
  frame_header_bytes bytes{};
  const auto is_good = [&] {
    const auto header = decode_frame_header(bytes, identity);
    return header && header->index == index;
  };
  const auto count = store.pread(bytes, position);
  if (!count || *count != bytes.size() || is_good() || !correct_one_byte(bytes, is_good))
    return false;
  const byte_span piece(bytes);
  return store.pwrite({&piece, 1}, position) && store.sync_data();
}

std::vector<std::string> correct_frame_headers(env& env, const std::string& directory,
                                               std::uint64_t log_id) {
  std::vector<std::string> corrected;
  const auto content = list_log_directory(env, directory);
  if (!content) return corrected;
  for (const log_index base : content->segments) {
    const std::string path = join_path(directory, segment_file_name(base, k_store_suffix));
    const auto header = read_store_header(env, directory, base, log_id);
    const auto store = env.open(path, open_mode::read_write);
    file_remains bytes;
    if (!header || !store || !bytes.open(env, path)) continue;
    log_index next = base;
    for (std::uint64_t at = k_store_header_bytes;;) {
      const auto frame = decode_frame_header(bytes.at(at, k_frame_header_bytes), header->identity);
      if (frame) {
        at += frame->stride_bytes();
        next = frame->index.next();
        continue;
      }
      if (!correct_frame_header(**store, header->identity, next, at)) break;
      corrected.push_back(path);
      if (!bytes.open(env, path)) break;  // it has the old bytes
    }
  }
  return corrected;
}

status restore_small_files(env& env, const std::string& directory) {
  for (const std::string_view name :
       {std::string_view("hard_state"), k_start_name, k_configs_name}) {
    const auto is_good = [&](const std::string& one) {
      if (name == k_configs_name) return read_config_file(env, one).ok();
      return env.open(one, open_mode::read) && slot_file::open(env, one, {});
    };
    const std::string path = join_path(directory, name);
    if (is_good(path) || !is_good(copy_path(path))) continue;
    if (auto restored = restore_from_copy(env, path); !restored) return restored;
  }
  return {};
}

result<damaged_log> read_damaged_log(env& env, const std::string& directory, std::uint64_t log_id,
                                     std::span<const log_index> suspects) {
  const std::string start_path = join_path(directory, k_start_name);
  if (auto found = env.open(start_path, open_mode::read); !found) return found.error();
  auto start_file = slot_file::open(env, start_path, {});
  if (!start_file) return start_file.error();
  const auto start = decode_log_start((*start_file)->value());
  if (!start || start->installing) {
    return error{errc::corruption, start_path + ": the start of the log is unknown"};
  }
  auto configs = read_config_file(env, join_path(directory, k_configs_name));
  if (!configs) return configs.error();
  auto mark = durable_mark::open(env, join_path(directory, k_mark_name));
  if (!mark) return mark.error();
  const log_index shown = (*mark)->published();
  auto segments = find_segments(env, directory, log_id, start->index, **mark);
  if (!segments) return segments.error();
  if (segments->empty()) return error{errc::corruption, directory + ": no segments"};

  const log_index last = log_index(segments->back().extent.next_index.value() - 1);
  const auto all = share(env, directory, *segments, *start, last);
  all->unopened = {.committed = shown};
  for (const log_index base : suspects)
    all->cache.suspects.add(base);
  return damaged_log{
      log_scrubber(all),
      std::make_shared<log_reader>(share(env, directory, *segments, *start, std::min(shown, last))),
      std::move(*configs)};
}

}  // namespace cairn::storage
