#include "storage/log/log_reader.hpp"

#include "storage/base/checksum.hpp"
#include "storage/log/log_shared.hpp"

#include <algorithm>
#include <utility>

namespace cairn::storage {

namespace {

/// Entries or runs [first, last) of one segment, to be read with one pread.
struct slice {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t begin_bytes = 0;
  std::uint64_t end_bytes = 0;
  /// The last entry ends exactly at the end of the slice. False if more may have been appended
  /// after it.
  bool ends_exactly = true;
};

/// The readable entries of a segment, and an upper bound for the end of the last one.
struct readable {
  index_search index;
  std::uint64_t end_bytes = 0;
};

readable published_part(const segment& part, const segment_handles& handles, bool cached_only) {
  const std::uint64_t count = part.published_entries.load(std::memory_order_acquire);
  return {handles.search(count, cached_only), part.published_bytes.load(std::memory_order_relaxed)};
}

readable whole_part(const segment& part, const segment_handles& handles, bool cached_only) {
  const std::uint64_t count = part.entries.load(std::memory_order_acquire);
  return {handles.search(count, cached_only), part.end_bytes.load(std::memory_order_relaxed)};
}

/// `head`: the bytes found in place of a header, if known.
error bad_frame(const segment& part, std::uint64_t position, byte_span head = {}) {
  const auto unknown = unknown_in_frame(head, part.header.identity);
  if (!unknown.empty()) return unknown_frame(part.store_path, position, unknown);
  return {errc::corruption, fmt::format("{}: damaged frame at byte {}", part.store_path, position)};
}

/// Reads the slice into one buffer and checks each frame. Index and store must agree on which
/// frames these are, and where the last one ends.
status read_slice(const segment& part, file& store, const slice& range, bool cached_only,
                  std::vector<stored_frame>& into) {
  const std::uint64_t size = range.end_bytes - range.begin_bytes;
  auto owner = std::make_shared_for_overwrite<std::byte[]>(size);
  const mutable_byte_span buffer(owner.get(), size);
  auto count = cached_only ? store.pread_cached(buffer, range.begin_bytes)
                           : store.pread(buffer, range.begin_bytes);
  if (!count) return count.error();
  const shared_bytes bytes(std::move(owner), byte_span(buffer).first(*count));
  std::uint64_t at = 0;
  for (std::uint64_t i = range.first; i < range.last; ++i) {
    const std::uint64_t position = range.begin_bytes + at;
    if (at > bytes.size()) return bad_frame(part, position);
    const auto head = bytes.span().subspan(at);
    const auto frame = decode_frame_header(head, part.header.identity);
    if (!frame) return bad_frame(part, position, head);
    if (frame->index != part.header.base_index.plus(i) ||
        head.size() < k_frame_header_bytes + frame->payload_bytes) {
      return bad_frame(part, position);
    }
    auto payload = bytes.slice(at + k_frame_header_bytes, frame->payload_bytes);
    if (!payload_matches(*frame, payload.span())) return bad_frame(part, position);
    at += frame->stride_bytes();
    into.push_back({*frame, std::move(payload)});
  }
  const bool agrees = range.ends_exactly ? at == size : at <= size;
  return agrees ? status() : bad_frame(part, range.begin_bytes + at);
}

/// Reads as many of the entries [first, last) as fit in `bytes_max`, and at least one if `into` is
/// empty. @pre first < last, and first < from.index.size()
status read_some(const segment& part, const segment_handles& handles, readable& from,
                 std::uint64_t first, std::uint64_t last, std::uint64_t bytes_max,
                 const read_limits& limits, std::vector<stored_frame>& into) {
  auto& index = from.index;
  const std::uint64_t begin = index.at(first).position;
  const auto end_of = [&](std::uint64_t count) {
    return count < index.size() ? index.at(count).position : from.end_bytes;
  };
  bytes_max = std::min(bytes_max, from.end_bytes);  // so that no sum overflows
  // Each entry takes at least a header, and the first may exceed the limit. With this bound, the
  // search does not grow with the segment.
  last = std::min({last, index.size(), first + 1 + bytes_max / k_frame_header_bytes});
  std::uint64_t end = end_of(last);
  if (end > begin + bytes_max) {
    const std::uint64_t begun = index.count_to_position(begin + bytes_max, first + 1, last);
    if (!index.outcome()) return index.outcome();
    last = std::max(begun - 1, into.empty() ? first + 1 : first);
    end = end_of(last);
  }
  if (!index.outcome()) return index.outcome();
  if (last == first) return {};
  // A corrupt index could cause a huge allocation.
  constexpr std::uint64_t k_largest = frame_stride_bytes(k_frame_payload_bytes_max);
  if (end <= begin || end - begin > std::max(bytes_max, k_largest)) return bad_frame(part, begin);
  const bool exact = last < index.size();
  return read_slice(part, *handles.store, {first, last, begin, end, exact}, limits.cached_only,
                    into);
}

/// Where the first of `runs` start in the store: all that are in this segment, and at least one.
result<std::vector<std::uint64_t>> starts_in(const segment& part, const segment_handles& handles,
                                             segment_cache& cache, std::span<const run> runs,
                                             bool cached_only) {
  auto index = handles.search(part.entries.load(std::memory_order_acquire), cached_only);
  std::shared_ptr<const frame_starts> block;
  std::uint64_t block_first = UINT64_MAX;
  std::vector<std::uint64_t> starts;
  starts.reserve(runs.size());
  for (const run& r : runs) {
    const std::uint64_t number = r.index - part.header.base_index.value();
    if (number >= index.size()) break;
    const std::uint64_t place = number % sealed_index::k_block_entries;
    // Consecutive entries share their reads of the index, so they go to its file. Then a replay
    // displaces little from the cache, and still finds an index that needs to be rebuilt.
    const bool is_next = !starts.empty() && runs[starts.size() - 1].index + 1 == r.index;
    if (handles.sealed && !is_next && block_first != number - place) {
      block_first = number - place;
      block = cache.starts(part, index, block_first);
    }
    const std::uint64_t frame = block && !is_next ? (*block)[place] : index.at(number).position;
    starts.push_back(frame + k_frame_header_bytes + r.at);
  }
  if (!index.outcome()) return index.outcome().error();
  if (starts.empty()) return error{errc::offset_trimmed, {}};
  return starts;
}

/// The runs from number `first` on that are close enough for one read.
slice neighbours(std::span<const run> runs, std::span<const std::uint64_t> starts,
                 std::size_t first) {
  constexpr std::uint64_t k_gap_bytes_max = 1024;
  slice range{first, first, starts[first], starts[first]};
  for (; range.last < starts.size(); ++range.last) {
    const std::uint64_t start = starts[range.last];
    if (start < range.end_bytes || start > range.end_bytes + k_gap_bytes_max) break;
    range.end_bytes = start + runs[range.last].size;
  }
  return range;
}

/// Lets the disk work on all reads at once. The first needs no notice.
void announce_runs(file& store, std::span<const run> runs, std::span<const std::uint64_t> starts) {
  for (slice range = neighbours(runs, starts, 0); range.last < starts.size();) {
    range = neighbours(runs, starts, range.last);
    store.will_read(range.begin_bytes, range.end_bytes - range.begin_bytes);
  }
}

/// Takes a run from the front of `runs` for each of `starts`.
status read_runs_at(const segment& part, file& store, std::span<const run>& runs,
                    std::span<const std::uint64_t> starts, bool cached_only,
                    std::vector<shared_bytes>& to) {
  while (!starts.empty()) {
    const slice range = neighbours(runs, starts, 0);
    auto owner = std::make_shared_for_overwrite<std::byte[]>(range.end_bytes - starts[0]);
    const mutable_byte_span buffer(owner.get(), range.end_bytes - starts[0]);
    const auto count =
        cached_only ? store.pread_cached(buffer, starts[0]) : store.pread(buffer, starts[0]);
    if (!count) return count.error();
    for (const std::uint64_t start : starts.first(range.last)) {
      const run& r = runs[0];
      const byte_span bytes = buffer.subspan(start - starts[0], r.size);
      if (start - starts[0] + r.size > *count || checksum32(bytes) != r.checksum)
        return bad_frame(part, start - r.at - k_frame_header_bytes);
      to.emplace_back(owner, bytes);
      runs = runs.subspan(1);
    }
    starts = starts.subspan(range.last);
  }
  return {};
}

}  // namespace

log_reader::log_reader(std::shared_ptr<log_shared> shared) : shared_(std::move(shared)) {}

record_offset log_reader::lowest_offset() const {
  return record_offset(shared_->lowest.load(std::memory_order_acquire));
}

record_offset log_reader::end_offset() const {
  return record_offset(shared_->visible_end.load(std::memory_order_acquire));
}

log_index log_reader::segment_start(record_offset offset) const {
  const auto list = shared_->segments();
  const auto after = std::ranges::upper_bound(
      *list, offset, {}, [](const auto& part) { return part->header.base_offset; });
  return after == list->begin() ? log_index{} : (*std::prev(after))->header.base_index;
}

std::optional<segment_edge> log_reader::edge_after(log_index last) const {
  const auto list = shared_->segments();
  const auto after = std::ranges::upper_bound(
      *list, last, {}, [](const auto& part) { return part->header.base_index; });
  if (after == list->end()) return std::nullopt;
  return segment_edge{(*after)->header.base_index, (*after)->header.base_offset};
}

record_offset log_reader::active_offset() const {
  const auto list = shared_->segments();
  return list->empty() ? record_offset{} : list->back()->header.base_offset;
}

std::uint64_t log_reader::bytes_around(record_offset begin, record_offset end) const {
  const auto list = shared_->segments();
  const auto base = [](const auto& part) { return part->header.base_offset; };
  const auto to = std::ranges::lower_bound(*list, end, {}, base);
  if (to == list->begin()) return 0;
  const auto from = std::ranges::upper_bound(list->begin() + 1, to, begin, {}, base) - 1;
  return to[-1]->bytes_before + to[-1]->end_bytes - (*from)->bytes_before;
}

std::uint64_t log_reader::active_bytes() const {
  const auto list = shared_->segments();
  return list->empty() ? 0 : list->back()->end_bytes.load(std::memory_order_relaxed);
}

result<std::vector<stored_frame>> log_reader::read_entries(log_index from,
                                                           const read_limits& limits) const {
  std::vector<stored_frame> frames;
  const auto list = shared_->segments();
  if (list->empty()) return frames;
  if (from < list->front()->header.base_index) {
    return error{errc::invalid_argument,
                 fmt::format("index {} is below the first index {}", from.value(),
                             list->front()->header.base_index.value())};
  }
  const auto after = std::ranges::upper_bound(
      *list, from, {}, [](const auto& part) { return part->header.base_index; });
  std::uint64_t bytes_left = limits.bytes_max;
  log_index next = from;
  for (auto it = after - 1; it != list->end() && (*it)->header.base_index <= next; ++it) {
    const auto& part = *it;
    const std::size_t before = frames.size();
    auto done =
        shared_->cache.use(part, limits.cached_only, [&](const segment_handles& handles) -> status {
          frames.resize(before);
          readable known = limits.published_only
                               ? published_part(*part, handles, limits.cached_only)
                               : whole_part(*part, handles, limits.cached_only);
          const std::uint64_t first = next.since(part->header.base_index);
          if (first >= known.index.size() || limits.before <= next) return {};
          const std::uint64_t last = limits.before.since(part->header.base_index);
          return read_some(*part, handles, known, first, last, bytes_left, limits, frames);
        });
    if (!done) return done.error();
    if (frames.size() == before) break;
    std::uint64_t used = 0;
    for (std::size_t k = before; k < frames.size(); ++k)
      used += frames[k].header.stride_bytes();
    next = frames.back().header.index.next();
    if (used >= bytes_left) break;
    bytes_left -= used;
  }
  return frames;
}

void log_reader::will_read(std::span<const run> runs) const {
  const auto list = shared_->segments();
  const auto for_each_run = [&](const auto& announce) {
    for (const run& r : runs) {
      const auto after = std::ranges::upper_bound(
          *list, log_index(r.index), {}, [](const auto& part) { return part->header.base_index; });
      if (after == list->begin()) continue;
      const auto& part = *std::prev(after);
      static_cast<void>(shared_->cache.use(part, true, [&](const segment_handles& handles) {
        announce(*part, handles, r);
        return status();
      }));
    }
  };
  for_each_run([](const segment& part, const segment_handles& handles, const run& r) {
    if (handles.sealed) handles.sealed->will_read(r.index - part.header.base_index.value());
  });
  for_each_run([this](const segment& part, const segment_handles& handles, const run& r) {
    if (const auto starts = starts_in(part, handles, shared_->cache, {&r, 1}, false))
      handles.store->will_read(starts->front(), r.size);
  });
}

status log_reader::read_runs(std::span<const run> runs, bool cached_only,
                             std::vector<shared_bytes>& to, bool is_cold) const {
  const auto list = shared_->segments();
  while (!runs.empty()) {
    const auto after =
        std::ranges::upper_bound(*list, log_index(runs[0].index), {},
                                 [](const auto& part) { return part->header.base_index; });
    status done = error{errc::offset_trimmed, {}};
    if (after != list->begin()) {
      const auto& part = *std::prev(after);
      done = shared_->cache.use(part, cached_only, [&](const segment_handles& handles) -> status {
        const auto starts = starts_in(*part, handles, shared_->cache, runs, cached_only);
        if (!starts) return starts.error();
        if (is_cold) announce_runs(*handles.store, runs, *starts);
        return read_runs_at(*part, *handles.store, runs, *starts, cached_only, to);
      });
    }
    if (done.code() == errc::offset_trimmed)
      return error{errc::unavailable,
                   fmt::format("entry {} was just trimmed from the log", runs[0].index)};
    if (!done) return done;
  }
  return {};
}

}  // namespace cairn::storage
