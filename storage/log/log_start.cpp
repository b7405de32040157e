#include "storage/log/log_start.hpp"

namespace cairn::storage {

namespace {

// Byte positions of the fields, see docs/internals/formats/hard_state.md.
constexpr std::size_t k_at_lowest = 0;
constexpr std::size_t k_at_start_version = 8;
constexpr std::size_t k_at_flags = 12;
constexpr std::size_t k_at_index = 16;
constexpr std::size_t k_at_start_term = 24;
constexpr std::size_t k_at_first_offset = 32;
constexpr std::size_t k_at_time = 40;
constexpr std::size_t k_bytes = 48;
constexpr std::uint32_t k_start_version = 3;
constexpr std::uint32_t k_flag_installing = 1;

}  // namespace

std::vector<std::byte> encode_log_start(const log_start& start) {
  std::vector<std::byte> bytes(k_bytes);
  store_le(bytes.data() + k_at_lowest, start.lowest.value());
  store_le(bytes.data() + k_at_start_version, k_start_version);
  store_le(bytes.data() + k_at_flags, start.installing ? k_flag_installing : 0U);
  store_le(bytes.data() + k_at_index, start.index.value());
  store_le(bytes.data() + k_at_start_term, start.term.value());
  store_le(bytes.data() + k_at_first_offset, start.first_offset.value());
  store_le(bytes.data() + k_at_time, start.last_timestamp_ms);
  return bytes;
}

std::optional<log_start> decode_log_start(byte_span value) {
  if (value.size() != k_bytes) return std::nullopt;
  const auto flags = load_le<std::uint32_t>(value.data() + k_at_flags);
  if (load_le<std::uint32_t>(value.data() + k_at_start_version) != k_start_version ||
      flags > k_flag_installing) {
    return std::nullopt;
  }
  return log_start{
      .lowest = record_offset(load_le<std::uint64_t>(value.data() + k_at_lowest)),
      .index = log_index(load_le<std::uint64_t>(value.data() + k_at_index)),
      .term = term_id(load_le<std::uint64_t>(value.data() + k_at_start_term)),
      .first_offset = record_offset(load_le<std::uint64_t>(value.data() + k_at_first_offset)),
      .last_timestamp_ms = load_le<unix_ms>(value.data() + k_at_time),
      .installing = flags == k_flag_installing};
}

}  // namespace cairn::storage
