// What rows of the replicated state take in a node's memory. The leader estimates a write by these
// figures, and a client a whole copy. tests/unit/streams/state_memory_test.cpp compares them with
// the heap. See docs/internals/memory.md.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::proto {

/// malloc adds a header of 8 bytes, and rounds up to 16.
[[nodiscard]] constexpr std::uint64_t allocated_bytes(std::uint64_t size) {
  return (size + 23) / 16 * 16;
}

/// The memory that a std::string with this text takes outside itself. A short one needs none.
[[nodiscard]] constexpr std::uint64_t heap_bytes(std::string_view text) {
  return text.size() < 16 ? 0 : allocated_bytes(text.size() + 1);
}

/// A whole Protobuf message on the heap. It looks at every field, so it is too slow for appends.
[[nodiscard]] std::uint64_t message_bytes(const auto& message) {
  return message.SpaceUsedLong() * 3 / 2 + 16;  // which leaves out what malloc adds to each part
}

/// One node of a std::map or std::set.
template <class Container>
inline constexpr std::uint64_t k_node_bytes =
    allocated_bytes(4 * sizeof(void*) + sizeof(typename Container::value_type));

/// One row with its indexes, and without its texts.
namespace cost {
/// A receipt takes about 100 bytes. The rest is for a checkpoint, in which it hardly shrinks.
inline constexpr std::uint64_t k_receipt = 160;
inline constexpr std::uint64_t k_producer = 256;
inline constexpr std::uint64_t k_fence = 72;
inline constexpr std::uint64_t k_stream = 152;
inline constexpr std::uint64_t k_limits = 80;       ///< of a stream with settings or a trim
inline constexpr std::uint64_t k_expiry = 48;       ///< likewise, if it expires
inline constexpr std::uint64_t k_durable = 208;     ///< if it has a content type
inline constexpr std::uint64_t k_compaction = 816;  ///< if it is compacted
inline constexpr std::uint64_t k_mark = 17;         ///< while it is being restored
inline constexpr std::uint64_t k_cursor = 96;
inline constexpr std::uint64_t k_commit = 192;  ///< besides its cursor
inline constexpr std::uint64_t k_range = 352;
inline constexpr std::uint64_t k_transactional_id = 640;
inline constexpr std::uint64_t k_removal = 1024;  ///< for each of its streams
inline constexpr std::uint64_t k_place = 96;      ///< of a cursor or subscription in a removal
}  // namespace cost

/// Beyond the state's budget, for writes that others must not lock out.
[[nodiscard]] constexpr std::uint64_t state_reserve_bytes(std::uint64_t budget_bytes) {
  return budget_bytes / 8;
}

}  // namespace cairn::proto
