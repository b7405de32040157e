// The state on disk is a set of rows. A checkpoint writes only those that have changed.
// docs/formats/streams.md.
#pragma once

#include "storage/base/varint.hpp"

#include <string>
#include <vector>

namespace cairn::actors {

enum class row_kind : std::uint8_t { log, identities, stream, cursor, keys, producer, held };
inline constexpr unsigned k_row_kind_bits = 3;

/// Rows in blocks of about 256 KiB. A row is a key (number and kind) and a value.
struct state_rows {
  std::vector<std::string> blocks;

  /// An empty value deletes the row.
  void add(row_kind kind, std::uint64_t number, std::string_view value) {
    add(number << k_row_kind_bits | static_cast<unsigned>(kind), value);
  }
  void add(std::uint64_t key, std::string_view value) {
    if (blocks.empty() || blocks.back().size() >= 256 * 1024) blocks.emplace_back();
    put_numbers(blocks.back(), key);
    put_text(blocks.back(), value);
  }
};

}  // namespace cairn::actors
