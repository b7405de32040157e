#include "storage/segment/segment_check.hpp"

#include "storage/base/checksum.hpp"
#include "storage/files/whole_file.hpp"

#include <cstring>
#include <utility>

namespace cairn::storage {

segment_check::segment_check(std::shared_ptr<segment> where, std::unique_ptr<file> store,
                             const check_limit& limit)
    : where_(std::move(where)),
      store_(std::move(store)),
      end_(limit.extent),
      exact_end_(limit.exact_end),
      bytes_(*store_, end_.end_bytes, unreadable::is_junk),
      at_(empty_extent(where_->header)) {
  // Index entries are relative to this time, even if the first frame is damaged.
  at_.first_timestamp_ms = where_->first_timestamp_ms.load(std::memory_order_relaxed);
}

/// The intact frame at `position`, if there is one and it can follow at_.
std::optional<frame_header> segment_check::good_frame(std::uint64_t position) {
  const auto head = bytes_.at(position, k_frame_header_bytes);
  if (!head) return std::nullopt;
  const auto frame = decode_frame_header(*head, where_->header.identity);
  if (!frame || position + frame->stride_bytes() > end_.end_bytes) return std::nullopt;
  if (frame->index < at_.next_index || frame->index >= end_.next_index ||
      frame->base_offset < at_.next_offset || frame->term < at_.last_term ||
      frame->timestamp_ms < at_.last_timestamp_ms) {
    return std::nullopt;
  }
  const auto whole = bytes_.at(position, k_frame_header_bytes + frame->payload_bytes);
  if (!whole || whole->size() < k_frame_header_bytes ||
      !payload_matches(*frame, whole->subspan(k_frame_header_bytes))) {
    return std::nullopt;
  }
  return frame;
}

bool segment_check::step(std::uint64_t bytes_max) {
  const std::uint64_t stop_at = at_.end_bytes + bytes_max;
  while (at_.next_index < end_.next_index && damage_.size() < k_damage_max) {
    const auto frame = good_frame(at_.end_bytes);
    if (frame && continues(at_, *frame)) {
      add(*frame);
    } else {
      pass_damage();
    }
    if (at_.end_bytes >= stop_at) break;
  }
  return at_.next_index >= end_.next_index || damage_.size() >= k_damage_max;
}

void segment_check::add(const frame_header& frame) {
  if (at_.first_timestamp_ms == 0) at_.first_timestamp_ms = frame.timestamp_ms;
  const auto entry = make_index_entry(where_->header, at_, frame);
  entries_.push_back(entry.value_or(index_entry{}));
  at_.add(frame);
}

// A payload may contain the bytes of a frame, but only of an older one, with a lower index than we
// need.
void segment_check::pass_damage() {
  damaged_range range{where_,         at_, end_.next_index, end_.next_offset,
                      end_.end_bytes, {},  !exact_end_};
  for (std::uint64_t position = at_.end_bytes + k_frame_header_bytes; position < end_.end_bytes;
       position += k_frame_align_bytes) {
    const auto frame = good_frame(position);
    if (!frame || frame->index == at_.next_index) continue;
    range.end_index = frame->index;
    range.end_offset = frame->base_offset;
    range.end_bytes = position;
    range.behind = frame;
    range.loose_end = false;
    break;
  }
  at_.end_bytes = range.end_bytes;
  at_.frames += range.end_index.since(at_.next_index);
  at_.next_index = range.end_index;
  at_.next_offset = range.end_offset;
  damage_.push_back(std::move(range));
}

std::vector<index_entry> index_around_damage(env& env, segment& target, std::uint64_t count) {
  std::vector<index_entry> entries(count);
  auto store = env.open(target.store_path, open_mode::read);
  if (!store) return entries;
  check_limit limit{empty_extent(target.header), false};
  limit.extent.end_bytes = target.end_bytes.load(std::memory_order_relaxed);
  limit.extent.frames = count;
  limit.extent.next_index = target.header.base_index.plus(count);
  limit.extent.next_offset = record_offset(~std::uint64_t{0});
  // The caller keeps the segment alive.
  segment_check check(std::shared_ptr<segment>(std::shared_ptr<void>(), &target), std::move(*store),
                      limit);
  while (!check.step(limit.extent.end_bytes)) {
  }
  for (const index_entry& good : check.entries())
    entries[good.relative_index] = good;
  for (const damaged_range& range : check.damage()) {
    const std::uint64_t first = range.first_index().since(target.header.base_index);
    const std::uint64_t end = range.end_index.since(target.header.base_index);
    for (std::uint64_t i = first; i < end; ++i) {
      entries[i].relative_offset =
          static_cast<std::uint32_t>(range.first_offset().since(target.header.base_offset));
      entries[i].relative_index = static_cast<std::uint32_t>(i);
      entries[i].position =
          static_cast<std::uint32_t>(range.before.end_bytes + (i - first) * k_frame_align_bytes);
      entries[i].relative_time_ms = i == 0 ? 0 : entries[i - 1].relative_time_ms;
    }
  }
  return entries;
}

namespace {

error misfit(const damaged_range& range, std::string_view what) {
  return {errc::invalid_argument,
          fmt::format("{}: entry {} at byte {}: {}", range.where->store_path,
                      range.first_index().value(), range.before.end_bytes, what)};
}

/// The header for an entry at the start of the damage, if the entry fits there.
result<frame_header> header_for(const damaged_range& range, const frame_input& entry,
                                std::span<const byte_span> payload) {
  std::uint64_t size = 0;
  for (const auto& piece : payload)
    size += piece.size();
  if (size > k_frame_payload_bytes_max) return misfit(range, "the copy is too large for a frame");
  if (!is_known_codec(static_cast<std::uint32_t>(entry.codec))) {
    return misfit(range, "the copy has an unknown codec");
  }
  frame_header header;
  header.payload_bytes = static_cast<std::uint32_t>(size);
  header.record_count = entry.record_count;
  header.payload_checksum = checksum64(payload);
  header.term = entry.term;
  header.index = entry.index;
  header.base_offset = entry.base_offset.value_or(range.first_offset());
  header.timestamp_ms = entry.timestamp_ms;
  header.durable_bytes = static_cast<std::uint32_t>(range.before.end_bytes);
  header.kind = entry.kind;
  header.codec = entry.codec;
  if (!continues(range.before, header)) {
    return misfit(range, "the copy does not continue the entry before it");
  }
  store_extent after = range.before;
  after.add(header);
  const bool inside = after.next_index < range.end_index && after.end_bytes < range.end_bytes;
  const bool last = after.next_index == range.end_index && after.end_bytes <= range.end_bytes;
  const bool meets = after.end_bytes == range.end_bytes && after.next_offset == range.end_offset &&
                     (!range.behind || continues(after, *range.behind));
  if (!inside && !(last && (range.loose_end || meets))) {
    return misfit(range, "the copy does not fit in front of the next good entry");
  }
  return header;
}

/// If only the payload is damaged, the copy must match the intact header.
status check_remains(const damaged_range& range, file& store, frame_header& header) {
  frame_header_bytes bytes{};
  const auto count = store.pread(bytes, range.before.end_bytes);
  const auto old =
      decode_frame_header(byte_span(bytes).first(count ? *count : 0), range.where->header.identity);
  if (!old) {
    // A committed entry on top of stale ones would hide them from Raft's log matching. A neighbour
    // of the same term rules that out.
    const bool same_leader = header.term == range.before.last_term ||
                             (range.behind && header.term == range.behind->term);
    if (header.index <= range.committed || same_leader) return {};
    return misfit(range, "cannot verify that the copy is the damaged entry");
  }
  header.durable_bytes = old->durable_bytes;
  if (*old == header) return {};
  return misfit(range, "the copy differs from the damaged entry");
}

}  // namespace

status replace_frames(env& env, damaged_range& range, std::span<const frame_input> entries) {
  const segment& part = *range.where;
  // The lock prevents the segment from being removed and its file from being recycled.
  const std::lock_guard lock(range.where->handles_mutex);
  if (part.removed) {
    return error{errc::offset_trimmed, fmt::format("{} has been trimmed", part.store_path)};
  }
  auto store = env.open(part.store_path, open_mode::read_write);
  if (!store) return store.error();
  damaged_range left = range;
  std::vector<std::byte> bytes;
  for (const frame_input& entry : entries) {
    std::vector<byte_span> payload;
    for (const auto& piece : entry.payload)
      payload.push_back(piece.span());
    auto header = header_for(left, entry, payload);
    if (!header) return header.error();
    if (auto s = check_remains(left, **store, *header); !s) return s;
    const std::size_t at = bytes.size();
    bytes.resize(at + header->stride_bytes());
    encode_frame_header(*header, part.header.identity,
                        std::span(bytes).subspan(at).first<k_frame_header_bytes>());
    std::size_t to = at + k_frame_header_bytes;
    for (const auto& piece : payload) {
      if (!piece.empty()) std::memcpy(bytes.data() + to, piece.data(), piece.size());
      to += piece.size();
    }
    left.before.add(*header);
  }
  // Use a single write. It covers unreadable pages completely, so the kernel need not read them
  // first.
  const byte_span piece(bytes);
  if (auto s = (*store)->pwrite({&piece, 1}, range.before.end_bytes); !s) return s;
  if (auto s = (*store)->sync_data(); !s) return s;
  range = std::move(left);
  return {};
}

bool restore_store_header(env& env, segment& part) {
  const std::lock_guard lock(part.handles_mutex);
  if (part.removed) return false;
  auto store = env.open(part.store_path, open_mode::read_write);
  std::array<std::byte, k_store_header_bytes> good{};
  encode_store_header(part.header, good);
  if (store.code() == errc::not_found && part.sealed)
    return replace_whole_file(env, part.store_path, good).ok();
  if (!store) return false;
  std::array<std::byte, k_store_header_bytes> found{};
  if ((*store)->pread(found, 0).ok() && found == good) return false;
  const byte_span piece(good);
  return (*store)->pwrite({&piece, 1}, 0).ok() && (*store)->sync_data().ok();
}

}  // namespace cairn::storage
