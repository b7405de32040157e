#include "storage/segment/scan.hpp"

#include "storage/files/file_window.hpp"

#include <algorithm>
#include <cstring>
#include <limits>

namespace cairn::storage {

namespace {

bool all_zero(byte_span bytes) {
  return bytes.empty() || (bytes[0] == std::byte{} &&
                           std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

}  // namespace

void store_extent::add(const frame_header& frame) {
  end_bytes += frame.stride_bytes();
  if (frames == 0) {
    first_term = frame.term;
    first_timestamp_ms = frame.timestamp_ms;
  }
  ++frames;
  next_offset = frame.next_offset();
  next_index = frame.index.next();
  last_term = frame.term;
  last_timestamp_ms = frame.timestamp_ms;
}

store_extent empty_extent(const store_header& header) {
  store_extent extent;
  extent.next_offset = header.base_offset;
  extent.next_index = header.base_index;
  return extent;
}

std::optional<index_entry> make_index_entry(const store_header& store, const store_extent& extent,
                                            const frame_header& frame) {
  const unix_ms first_ms = extent.frames == 0 ? frame.timestamp_ms : extent.first_timestamp_ms;
  const std::uint64_t offset = frame.base_offset.since(store.base_offset);
  const std::uint64_t time_ms = ms_between(first_ms, frame.timestamp_ms);
  constexpr std::uint64_t k_max = std::numeric_limits<std::uint32_t>::max();
  if (offset > k_max || extent.frames > k_max || extent.end_bytes > k_max || time_ms > k_max) {
    return std::nullopt;
  }
  return index_entry{static_cast<std::uint32_t>(offset), static_cast<std::uint32_t>(extent.frames),
                     static_cast<std::uint32_t>(extent.end_bytes),
                     static_cast<std::uint32_t>(time_ms)};
}

bool continues(const store_extent& extent, const frame_header& frame) {
  if (frame.base_offset != extent.next_offset || frame.index != extent.next_index) return false;
  return extent.frames == 0 ||
         (frame.term >= extent.last_term && frame.timestamp_ms >= extent.last_timestamp_ms);
}

error unknown_frame(const std::string& store_path, std::uint64_t position,
                    const std::string& unknown) {
  return {errc::unsupported,
          fmt::format("{}: the frame at byte {} has {}, which this version of Cairn does not "
                      "know: a later version wrote it",
                      store_path, position, unknown)};
}

result<store_scan> scan_store(file& store, const store_header& header, const scan_visitor& visit) {
  store_scan scan;
  scan.extent = empty_extent(header);
  auto size = store.size_bytes();
  if (!size) return size.error();
  scan.file_bytes = *size;
  file_window bytes(store, scan.file_bytes);
  for (;;) {
    const std::uint64_t position = scan.extent.end_bytes;
    auto head = bytes.at(position, k_frame_header_bytes);
    if (!head) return head.error();
    const auto frame = decode_frame_header(*head, header.identity);
    scan.stopped_at_data = !all_zero(*head);
    if (!frame) scan.unknown = unknown_in_frame(*head, header.identity);
    if (!frame || !continues(scan.extent, *frame)) break;
    if (position + frame->stride_bytes() > std::numeric_limits<std::uint32_t>::max()) break;
    auto whole = bytes.at(position, k_frame_header_bytes + frame->payload_bytes);
    if (!whole) return whole.error();
    if (whole->size() < k_frame_header_bytes ||
        !payload_matches(*frame, whole->subspan(k_frame_header_bytes))) {
      break;
    }
    const auto entry = make_index_entry(header, scan.extent, *frame);
    if (!entry) break;  // Cairn cannot have written this frame
    scan.entries.push_back(*entry);
    scan.extent.add(*frame);
    if (visit) visit(*frame, position);
  }
  return scan;
}

result<tail_evidence> search_tail(file& store, const store_header& header, std::uint64_t position,
                                  std::uint64_t file_bytes) {
  tail_evidence evidence;
  file_window bytes(store, file_bytes);
  constexpr std::uint64_t k_step_bytes = k_window_bytes - k_frame_header_bytes;
  for (std::uint64_t at = position; at < file_bytes; at += k_step_bytes) {
    // Headers may begin in this piece and end in the next.
    auto piece = bytes.at(at, k_step_bytes + k_frame_header_bytes);
    if (!piece) return piece.error();
    if (all_zero(*piece)) continue;  // reserved room
    for (std::uint64_t i = 0; i < k_step_bytes && i + k_frame_header_bytes <= piece->size();
         i += k_frame_align_bytes) {
      if (load_le<std::uint64_t>(piece->data() + i) == 0) continue;
      // Cheap test of kind, codec and reserved bytes before the checksum: most places hold no
      // header.
      const auto marks = load_le<std::uint32_t>(piece->data() + i + 60);
      if ((marks & 0xffu) == 0 || (marks & 0xffu) > 4 || (marks >> 8) != 0) continue;
      const auto frame = decode_frame_header(piece->subspan(i), header.identity);
      if (!frame) continue;
      evidence.durable_bytes =
          std::max<std::uint64_t>(evidence.durable_bytes, frame->durable_bytes);
      evidence.frames_end_bytes =
          std::max(evidence.frames_end_bytes, std::min(at + i + frame->stride_bytes(), file_bytes));
    }
  }
  return evidence;
}

}  // namespace cairn::storage
