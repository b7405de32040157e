#include "storage/log/recovery.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/files/paths.hpp"
#include "storage/log/spare_segments.hpp"
#include "storage/segment/correction.hpp"

#include <algorithm>
#include <array>
#include <set>

namespace cairn::storage {

namespace {

// Erase up to this size by writing zeros, which keeps the blocks allocated. Truncate the file for
// more.
constexpr std::uint64_t k_erase_by_zeros_bytes_max = 4 * k_mib_bytes;

/// The frame header at `position`, if it is intact.
result<std::optional<frame_header>> read_frame_header(file& store, std::uint64_t identity,
                                                      std::uint64_t position) {
  frame_header_bytes bytes{};
  auto count = store.pread(bytes, position);
  if (!count) return count.error();
  return decode_frame_header(byte_span(bytes).first(*count), identity);
}

/// The extent according to the last of `count` index entries; nothing if index and store disagree.
result<std::optional<store_extent>> extent_of_last_entry(file& store, const store_header& header,
                                                         const index_entry& last,
                                                         std::uint64_t count) {
  const std::optional<store_extent> none;
  if (last.relative_index + std::uint64_t{1} != count) return none;
  auto frame = read_frame_header(store, header.identity, last.position);
  if (!frame) return frame.error();
  if (!*frame || (*frame)->index != header.base_index.plus(last.relative_index) ||
      (*frame)->base_offset != header.base_offset.plus(last.relative_offset)) {
    return none;
  }
  auto first = read_frame_header(store, header.identity, k_store_header_bytes);
  if (!first) return first.error();
  if (!*first || (*first)->index != header.base_index) return none;
  store_extent extent = empty_extent(header);
  extent.end_bytes = last.position;
  extent.frames = count - 1;
  extent.add(**frame);
  extent.first_term = (*first)->term;
  extent.first_timestamp_ms = (*first)->timestamp_ms;
  auto size = store.size_bytes();
  if (!size) return size.error();
  if (*size < last.position + k_frame_header_bytes + (*frame)->payload_bytes) return none;
  return std::optional(extent);
}

/// Reads a whole index file. Returns nothing if it is missing, too long for `store`, or not a whole
/// number of entries.
std::vector<index_entry> read_index(env& env, const std::string& path, file& store) {
  auto opened = env.open(path, open_mode::read);
  if (!opened) return {};
  auto size = (*opened)->size_bytes();
  if (!size || *size % sizeof(index_entry) != 0) return {};
  const auto store_bytes = store.size_bytes();
  if (!store_bytes || *size / sizeof(index_entry) > *store_bytes / k_frame_header_bytes) return {};
  std::vector<index_entry> entries(*size / sizeof(index_entry));
  auto count = (*opened)->pread(std::as_writable_bytes(std::span(entries)), 0);
  if (!count || *count != *size) return {};
  return entries;
}

/// Only the first and last entry, because there may be thousands of sealed segments.
struct index_ends {
  index_entry first, last;
  std::uint64_t count = 0;
};

std::optional<index_ends> read_index_ends(env& env, const std::string& path) {
  auto opened = env.open(path, open_mode::read);
  if (!opened) return std::nullopt;
  auto size = (*opened)->size_bytes();
  if (!size || *size == 0 || *size % sizeof(index_entry) != 0) return std::nullopt;
  index_ends ends;
  ends.count = *size / sizeof(index_entry);
  const auto read = [&](index_entry& entry, std::uint64_t position) {
    auto count = (*opened)->pread(std::as_writable_bytes(std::span(&entry, 1)), position);
    return count && *count == sizeof(index_entry);
  };
  if (!read(ends.first, 0) || !read(ends.last, *size - sizeof(index_entry))) return std::nullopt;
  return ends;
}

error damage(const std::string& path, std::uint64_t position, const std::string& what) {
  return {errc::corruption, fmt::format("{}: damaged frame at byte {}: {}", path, position, what)};
}

/// ok unless the scan ended at a frame of a later version, which is neither damaged nor torn.
status all_known(const std::string& path, const store_scan& scan) {
  if (scan.unknown.empty()) return {};
  return unknown_frame(path, scan.extent.end_bytes, scan.unknown);
}

}  // namespace

result<directory_content> list_log_directory(env& env, const std::string& directory) {
  auto entries = env.list(directory);
  if (!entries) return entries.error();
  directory_content content;
  std::set<log_index> indexes;
  for (auto& entry : *entries) {
    if (entry.is_directory) continue;
    if (const auto base = parse_segment_file_name(entry.name, k_store_suffix)) {
      content.segments.push_back(*base);
    } else if (const auto index = parse_segment_file_name(entry.name, k_index_suffix)) {
      indexes.insert(*index);
    } else if (entry.name.ends_with(k_temporary_suffix)) {
      content.temporaries.push_back(entry.name);
    } else if (entry.name.ends_with(k_spare_suffix)) {
      content.spares.push_back(entry);
    }
  }
  std::ranges::sort(content.segments);
  for (const auto base : content.segments)
    indexes.erase(base);
  for (const auto base : indexes) {
    content.orphan_indexes.push_back(segment_file_name(base, k_index_suffix));
  }
  return content;
}

result<store_header> read_store_header(env& env, const std::string& directory, log_index base,
                                       std::uint64_t log_id) {
  const std::string path = join_path(directory, segment_file_name(base, k_store_suffix));
  auto opened = env.open(path, open_mode::read);
  if (!opened) return opened.error();
  std::array<std::byte, k_store_header_bytes> bytes{};
  auto count = (*opened)->pread(bytes, 0);
  if (!count) return count.error();
  auto header = decode_store_header(byte_span(bytes).first(*count), path);
  if (!header) return header.error();
  if (header->base_index != base) {
    return error{errc::corruption,
                 fmt::format("{}: file header at byte 0: belongs to base index {}", path,
                             header->base_index.value())};
  }
  if (header->log_id != log_id) {
    return error{errc::corruption,
                 fmt::format("{}: file header at byte 0: belongs to log {:016x}, not {:016x}", path,
                             header->log_id, log_id)};
  }
  return header;
}

result<std::shared_ptr<segment>> load_sealed_segment(env& env, const std::string& directory,
                                                     const store_header& header,
                                                     const store_header& next,
                                                     recovery_report& report) {
  report.last_segment = header.base_index;
  auto loaded = std::make_shared<segment>(header, directory);
  loaded->sealed = true;
  auto store = env.open(loaded->store_path, open_mode::read_write);
  if (!store) return store.error();
  const auto meets_next = [&](const store_extent& extent) {
    return extent.next_offset == next.base_offset && extent.next_index == next.base_index;
  };

  const auto ends = read_index_ends(env, loaded->index_path);
  if (ends && ends->first.relative_offset == 0 && ends->first.position == k_store_header_bytes) {
    auto extent = extent_of_last_entry(**store, header, ends->last, ends->count);
    if (!extent) return extent.error();
    if (*extent && meets_next(**extent)) {
      loaded->advance(**extent);
      return loaded;
    }
  }

  auto scan = scan_store(**store, header);
  if (!scan) return scan.error();
  report.scanned_bytes += scan->extent.end_bytes;
  if (auto s = all_known(loaded->store_path, *scan); !s) return s.error();
  if (!meets_next(scan->extent)) {
    return damage(
        loaded->store_path, scan->extent.end_bytes,
        fmt::format("the next segment begins with entry {}, this one ends before entry {}",
                    next.base_index.value(), scan->extent.next_index.value()));
  }
  ++report.rebuilt_indexes;
  loaded->advance(scan->extent);
  // Both steps are optional: a full disk must not prevent an intact log from opening.
  if (!write_index_file(env, *loaded, scan->entries).ok()) loaded->index_suspect = true;
  if (scan->file_bytes > scan->extent.end_bytes &&
      (*store)->truncate(scan->extent.end_bytes).ok()) {
    static_cast<void>((*store)->sync_data());
  }
  return loaded;
}

status erase_frames(file& store, std::uint64_t position, std::uint64_t end_bytes) {
  if (end_bytes <= position) return {};
  const bool by_zeros = end_bytes - position <= k_erase_by_zeros_bytes_max;
  if (auto s = by_zeros ? fill_with_zeros(store, position, end_bytes - position)
                        : store.truncate(position);
      !s) {
    return s;
  }
  return store.sync_data();
}

status open_writable_index(env& env, const std::string& path, index_span entries,
                           std::uint64_t index_bytes, segment_handles& into) {
  if (auto s = env.remove(path); !s) return s;
  // Only so that every store has an index beside it: the node does not need the empty file.
  if (auto made = env.open(path, open_mode::create); made.code() == errc::io_error)
    return made.error();
  into.slot_count = std::max<std::size_t>(index_bytes / sizeof(index_entry), entries.size());
  into.slots = std::make_unique_for_overwrite<std::byte[]>(into.slot_count * sizeof(index_entry));
  std::ranges::copy(entries, into.writable_entries().begin());
  return {};
}

namespace {

/// After a graceful close the mark confirms the end and the index, so only the last frame is read.
result<std::optional<store_extent>> load_closed_extent(file& store, const store_header& header,
                                                       const durable_mark::mark& mark,
                                                       const std::vector<index_entry>& entries) {
  const std::optional<store_extent> none;
  const auto bytes = std::as_bytes(std::span(entries));
  if (checksum64(byte_span(bytes.data(), bytes.size())) != mark.index_checksum) return none;
  if (!plausible_index(entries)) return none;
  if (entries.empty()) {
    if (mark.position_bytes != k_store_header_bytes) return none;
    return std::optional(empty_extent(header));
  }
  auto extent = extent_of_last_entry(store, header, entries.back(), entries.size());
  if (!extent) return extent.error();
  if (!*extent || (*extent)->end_bytes != mark.position_bytes) return none;
  return extent;
}

status cut_torn_write(file& store, const segment& part, std::uint64_t end, std::uint64_t torn_bytes,
                      recovery_report& report) {
  if (torn_bytes == 0) return {};
  if (auto s = erase_frames(store, end, end + torn_bytes); !s) return s;
  report.torn_bytes += torn_bytes;
  report.warnings.push_back(fmt::format(
      "{}: cut {} bytes, starting at byte {}: an unfinished write, with no sign of a sync",
      part.store_path, torn_bytes, end));
  return {};
}

/// Scans the active segment after a crash, and leaves nothing but good frames in it. The caller
/// must sync. `marked_bytes`: the mark says that the file was synced that far.
result<store_scan> recover_frames(file& store, const segment& part, std::uint64_t marked_bytes,
                                  recovery_report& report) {
  for (;;) {  // each correction lets the scan pass one more frame
    auto scan = scan_store(store, part.header);
    if (!scan) return scan;
    report.scanned_bytes += scan->file_bytes;
    if (auto s = all_known(part.store_path, *scan); !s) return s.error();
    const std::uint64_t end = scan->extent.end_bytes;
    const auto tail = judge_tail(store, part.header, *scan, marked_bytes);
    if (!tail) return tail.error();
    if (tail->durable_bytes > end && !planted(45)) {
      return damage(part.store_path, end,
                    fmt::format("the file had been synced up to byte {}", tail->durable_bytes));
    }
    const std::optional<correction>& found = tail->corrected;
    if (!found || planted(45)) {
      if (auto s = cut_torn_write(store, part, end, tail->torn_bytes, report); !s) return s.error();
      return scan;
    }
    const byte_span value(&found->value, 1);
    if (auto s = store.pwrite({&value, 1}, found->position); !s) return s.error();
    report.warnings.push_back(fmt::format(
        "{}: corrected damage to the last write, at byte {}. Check the disk (dmesg, smartctl)",
        part.store_path, found->position));
  }
}

}  // namespace

result<std::shared_ptr<segment>> load_active_segment(env& env, const std::string& directory,
                                                     const store_header& header,
                                                     const std::optional<durable_mark::mark>& mark,
                                                     std::uint64_t index_bytes,
                                                     recovery_report& report) {
  report.last_segment = header.base_index;
  auto loaded = std::make_shared<segment>(header, directory);
  auto handles = std::make_shared<segment_handles>();
  auto store = env.open(loaded->store_path, open_mode::read_write);
  if (!store) return store.error();
  handles->store = std::move(*store);
  const bool mark_is_ours = mark && mark->identity == header.identity;

  std::vector<index_entry> entries;
  std::optional<store_extent> extent;
  if (mark_is_ours && mark->index_checksum != 0) {
    entries = read_index(env, loaded->index_path, *handles->store);
    auto closed = load_closed_extent(*handles->store, header, *mark, entries);
    if (!closed) return closed.error();
    extent = *closed;
  }
  if (!extent) {
    report.clean = false;
    auto scan =
        recover_frames(*handles->store, *loaded, mark_is_ours ? mark->position_bytes : 0, report);
    if (!scan) return scan.error();
    // A killed process may leave complete frames that were never synced. Sync them, because they
    // count as durable from now on.
    if (auto s = handles->store->sync_data(); !s) return s.error();
    if (!scan->entries.empty()) ++report.rebuilt_indexes;
    entries = std::move(scan->entries);
    extent = scan->extent;
  }
  if (auto s = open_writable_index(env, loaded->index_path, entries, index_bytes, *handles); !s) {
    return s.error();
  }
  if (auto s = env.sync_directory(directory); !s) return s.error();

  auto size = handles->store->size_bytes();
  if (!size) return size.error();
  loaded->allocated_bytes = loaded->filled_bytes = extent->end_bytes;
  // A copied directory may have lost its reserved space.
  if (*size > extent->end_bytes &&
      handles->store->allocate(extent->end_bytes, *size - extent->end_bytes).ok()) {
    loaded->allocated_bytes = *size;
  }
  loaded->durable_bytes = extent->end_bytes;
  loaded->handles = std::move(handles);
  loaded->advance(*extent);
  return loaded;
}

}  // namespace cairn::storage
