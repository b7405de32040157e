// The state on disk is a set of rows. A checkpoint writes only those that have changed.
// docs/internals/formats/streams.md.
#pragma once

#include "storage/base/varint.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

enum class row_kind : std::uint8_t { log, identities, stream, cursor, keys, producer, held, other };
inline constexpr unsigned k_row_kind_bits = 3;

/// All further kinds of rows share row_kind::other. Each needs a new cluster version.
enum class row_subkind : std::uint8_t {
  rules = 0,
  key_owners = 1,
  producer_fence = 2,
  producer_owner = 3,
  time_jumps = 5,
  stream_owner = 7,
  cursor_owner = 8,
  defaults_owner = 9,
  subscription = 10,
  range = 11,
  range_counter = 12,
  log_cursor = 13,
  topic = 14,
  group = 15,
  commit = 16,
  history = 17,
  pack = 18,
  trash = 19,
  settings = 20,
  rounds = 21,
  compaction = 22,
  later_defaults = 23,
  transaction = 24,
  transaction_part = 25,
  open_range = 26,
  aborted_range = 27,
  producer_times = 28,
  floor_step = 29,
  recent_producers = 30,
  journal = 31,
  removals = 34,
  removal = 35,
  retention = 36,
  access = 37,
  access_rule = 38,
  access_token = 39,
  quota = 40,
  undo_hold = 41,
  breaks = 42,
  border = 43,
};
inline constexpr unsigned k_row_subkind_bits = 8;

/// Rows in blocks of about 256 KiB. A row is a key (number and kind) and a value.
struct state_rows {
  static constexpr std::size_t k_block_bytes = std::size_t{256} * 1024;

  std::vector<std::string> blocks;
  /// How many more rows are wanted. A long row counts as several. add() does not enforce it.
  std::size_t room = SIZE_MAX;

  [[nodiscard]] bool is_full() const { return room == 0; }

  /// An empty value deletes the row.
  void add(row_kind kind, std::uint64_t number, std::string_view value) {
    add(number << k_row_kind_bits | static_cast<unsigned>(kind), value);
  }
  /// `body` is a Protobuf message, which may be empty. Without a body, deletes the row.
  void add(row_subkind subkind, std::uint64_t number, std::optional<std::string_view> body) {
    std::string value;
    if (body) put_text(value, *body);
    add(row_kind::other, number << k_row_subkind_bits | static_cast<unsigned>(subkind), value);
  }
  void add(std::uint64_t key, std::string_view value) {
    if (blocks.empty() || blocks.back().size() >= k_block_bytes) blocks.emplace_back();
    put_numbers(blocks.back(), key);
    put_text(blocks.back(), value);
    room -= std::min(room, 1 + value.size() / 128);
  }
  /// Appends rows. Where a key is in both, readers use the row that was here first.
  void add_older(state_rows older) {
    for (std::string& block : older.blocks) {
      if (!blocks.empty() && blocks.back().size() + block.size() <= k_block_bytes) {
        blocks.back() += block;
      } else {
        blocks.push_back(std::move(block));
      }
    }
  }
};

/// The kind of a row, with its subkind if it has one.
struct row_type {
  static constexpr std::size_t k_count = (1U << k_row_kind_bits) + (1U << k_row_subkind_bits);

  constexpr row_type(row_kind of) : kind(of) {}
  constexpr row_type(row_subkind of) : kind(row_kind::other), subkind(of) {}
  bool operator==(const row_type&) const = default;

  /// Below k_count, and different for each type.
  [[nodiscard]] std::size_t index() const {
    return static_cast<std::size_t>(kind) + static_cast<std::size_t>(subkind);
  }
  /// Without a body, deletes the row.
  void add(state_rows& to, std::uint64_t number, std::optional<std::string_view> body) const {
    if (kind == row_kind::other) return to.add(subkind, number, body);
    to.add(kind, number, body.value_or(""));
  }

  row_kind kind;
  row_subkind subkind{};
};

}  // namespace cairn::actors
