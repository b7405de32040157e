#include "storage/segment/correction.hpp"

#include <algorithm>
#include <vector>

namespace cairn::storage {
namespace {

result<std::optional<correction>> find_correction(file& store, std::uint64_t identity,
                                                  const store_scan& scan) {
  const std::optional<correction> none;
  const std::uint64_t position = scan.extent.end_bytes;
  const std::uint64_t payload_position = position + k_frame_header_bytes;
  if (!scan.stopped_at_data || payload_position > scan.file_bytes) return none;
  frame_header_bytes head{};
  if (auto count = store.pread(head, position); !count) return count.error();
  std::optional<frame_header> frame;
  const auto is_next_frame = [&] {
    frame = decode_frame_header(head, identity);
    return frame && continues(scan.extent, *frame);
  };
  std::optional<correction> found;
  if (!is_next_frame()) {
    const auto at = correct_one_byte(head, is_next_frame);
    if (!at) return none;
    found = correction{position + *at, head.at(*at)};
  }
  if (payload_position + frame->payload_bytes > scan.file_bytes ||
      (!found && frame->payload_bytes > k_corrected_payload_bytes_max))
    return none;

  std::vector<std::byte> payload(frame->payload_bytes);
  if (auto count = store.pread(payload, payload_position); !count) return count.error();
  const auto is_whole = [&] { return payload_matches(*frame, payload); };
  if (is_whole()) return found;
  const auto at = found ? std::nullopt : correct_one_byte(payload, is_whole, wrong_part::bit);
  return at ? std::optional(correction{payload_position + *at, payload[*at]}) : none;
}

}  // namespace

result<tail_verdict> judge_tail(file& store, const store_header& header, const store_scan& scan,
                                std::uint64_t marked_bytes) {
  const std::uint64_t end = scan.extent.end_bytes;
  const auto tail = search_tail(store, header, end, scan.file_bytes);
  if (!tail) return tail.error();
  std::uint64_t torn_end = std::max(end, tail->frames_end_bytes);
  if (scan.stopped_at_data && !header.recycled)
    torn_end = std::max(torn_end, std::min(end + k_frame_header_bytes, scan.file_bytes));
  tail_verdict verdict{.durable_bytes = std::max(tail->durable_bytes, marked_bytes),
                       .torn_bytes = torn_end - end};
  if (verdict.durable_bytes > end) return verdict;
  const auto found = find_correction(store, header.identity, scan);
  if (!found) return found.error();
  verdict.corrected = *found;
  return verdict;
}

}  // namespace cairn::storage
