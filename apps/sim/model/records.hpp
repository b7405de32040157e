// The records of simulated clients: a unique number, and filler derived from it.
#pragma once

#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"
#include "storage/runs/run.hpp"
#include "storage/sim/sim_random.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace cairn::sim {

inline constexpr std::size_t k_record_bytes_min = 16;
/// Takes the dead letters of all subscriptions.
inline constexpr std::string_view k_dead_stream = "dead";
/// The copy of an undo that never gets a record. Backups leave out such names.
inline constexpr std::string_view k_stalled_copy = "_stalled";
/// Stands for a dead letter that only points to its record. Clients' values start at 1.
inline constexpr std::uint64_t k_pointer_value = 0;

inline constexpr std::string_view k_due_header = "due";
/// A tombstone has its number and filler here.
inline constexpr std::string_view k_tombstone_header = "n";

/// Empty: it has none.
[[nodiscard]] inline std::string_view header_of(const proto::record_view& record,
                                                std::string_view name) {
  for (const proto::header_view& header : record.headers) {
    if (header.name == name) return as_text(header.value);
  }
  return {};
}

struct record_sizes {
  std::size_t usual = k_record_bytes_min;  ///< at least that
  std::uint64_t large_one_in = 0;          ///< these cut their append into pieces; 0: none

  [[nodiscard]] std::size_t of(std::uint64_t value) const {
    return large_one_in != 0 && value % large_one_in == 0 ? storage::k_piece_bytes : usual;
  }
};

/// One record for each value. With `now_ms`, some are
/// due soon after it, and a few have a k_due_header that is no time.
[[nodiscard]] inline shared_bytes encode_records(const std::vector<std::uint64_t>& values,
                                                 record_sizes sizes, unix_ms now_ms = 0) {
  proto::batch_encoder encoder;
  for (const std::uint64_t value : values) {
    std::vector<std::byte> bytes(sizes.of(value), static_cast<std::byte>(value));
    store_le(bytes.data(), value);
    if (now_ms == 0 || value % 23 != 0) {
      encoder.append(bytes, proto::value_kind::bytes);
      continue;
    }
    const std::string due =
        value % 19 == 1 ? "soon" : utc_text(now_ms + static_cast<unix_ms>(value * 37 % 1500));
    const proto::header_view header{k_due_header, as_byte_span(due)};
    encoder.append({bytes, std::nullopt, {&header, 1}, proto::value_kind::bytes, {}});
  }
  return encoder.finish().payload;
}

/// Likewise, with one of `keys` keys each. Low keys are frequent, and a quarter are tombstones.
[[nodiscard]] inline shared_bytes encode_keyed(const std::vector<std::uint64_t>& values,
                                               record_sizes sizes, std::uint64_t keys) {
  proto::batch_encoder encoder;
  for (const std::uint64_t value : values) {
    std::vector<std::byte> bytes(sizes.of(value), static_cast<std::byte>(value));
    store_le(bytes.data(), value);
    testing::sim_random random(value);
    const std::uint64_t number = random.below(1 + random.below(keys));
    const std::string key = number == 1 ? "" : std::to_string(number);
    const proto::header_view header{k_tombstone_header, bytes};
    proto::new_record record{bytes, as_byte_span(key), {}, proto::value_kind::bytes, {}};
    if (random.one_in(4)) record = {{}, record.key, {&header, 1}, record.kind, {}, {}, true};
    encoder.append(record);
  }
  return encoder.finish().payload;
}

/// Nothing: the simulator did not write this record.
[[nodiscard]] inline std::optional<std::uint64_t> value_of(const proto::record_view& record) {
  if (record.kind == proto::value_kind::json) return k_pointer_value;
  const byte_span value =
      record.value.empty() ? as_byte_span(header_of(record, k_tombstone_header)) : record.value;
  if (value.size() < k_record_bytes_min || value[8] != value[0] ||
      as_text(value).substr(9) != as_text(value).substr(8, value.size() - 9))
    return std::nullopt;
  return load_le<std::uint64_t>(value.data());
}

/// The values in order, up to the first record that the simulator did not write.
[[nodiscard]] inline std::vector<std::uint64_t> decode_records(byte_span bytes) {
  std::vector<std::uint64_t> values;
  proto::batch_reader reader(bytes);
  for (proto::record_view record; reader.next(record);) {
    const auto value = value_of(record);
    if (!value) break;
    values.push_back(*value);
  }
  return values;
}

/// Calls `found` for whatever looks like such a record. It knows no file format. Values
/// whose filler is zero are left out, because they look like other numbers.
template <class Found>
void find_values(byte_span bytes, std::uint64_t value_max, Found found) {
  constexpr std::uint64_t k_every_byte = 0x0101'0101'0101'0101;
  for (std::size_t at = 0; at + 16 <= bytes.size(); ++at) {
    const auto filler = static_cast<std::uint64_t>(bytes[at]);
    if (load_le<std::uint64_t>(bytes.data() + at + 8) != filler * k_every_byte) continue;
    const auto value = load_le<std::uint64_t>(bytes.data() + at);
    if (value == filler * k_every_byte) {
      at += 8;  // no value consists of equal bytes
    } else if (filler != 0 && value <= value_max) {
      found(value);
    }
  }
}

}  // namespace cairn::sim
