// An applied state for tests.
#pragma once

#include "actors/state/stream_state.hpp"
#include "tests/support/writes.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

/// `rows`: the newest first.
inline std::unique_ptr<actors::stream_state> state_of_rows(
    std::string_view rows, const actors::identity_limits& limits = {}) {
  auto state = std::make_unique<actors::stream_state>(limits);
  std::set<std::uint64_t> seen;
  bool ok = true;
  for (varint_reader from(rows); !from.empty();) {
    const std::uint64_t key = from.number();
    const std::string_view value = from.text();
    if (seen.insert(key).second && !value.empty()) ok = ok && state->restore(key, value).ok();
  }
  REQUIRE(ok);
  REQUIRE(state->finish_restore().ok());
  return state;
}

/// After each entry, a state loaded from all checkpoints must equal the one that was never saved.
/// So must one whose checkpoints are taken in small pieces between the entries.
struct checked_state {
  explicit checked_state(const actors::identity_limits& given = {})
      : limits(given),
        plain(given),
        loaded(std::make_unique<actors::stream_state>(given)),
        pieced(given) {}

  append_outcome write(const std::vector<proto::command>& parts) {
    apply(entry_of_write(parts, plain.applied().entry.index.next(), plain.applied().next_position,
                         now_ms, term));
    return out.outcomes.at(0);
  }
  append_outcome operator()(const proto::command& c) { return write({c}); }

  void tick(unix_ms settled_ms) {
    apply({plain.applied().entry.index.next(), term, raft::entry_kind::control, 0, 0,
           plain.applied().next_position, now_ms, actors::encode_control({{}, settled_ms})});
  }

  void apply(const raft::entry& e) {
    REQUIRE(plain.apply(e, out).ok());
    REQUIRE(loaded->apply(e, out).ok());
    runs.insert(runs.end(), out.runs.begin(), out.runs.end());
    rows.insert(0, loaded->take_changes(false).blocks.at(0));
    loaded = state_of_rows(rows, limits);
    const auto expected = plain.take_changes(true).blocks;
    REQUIRE(loaded->take_changes(true).blocks == expected);
    if (!apply_and_take_piece(e)) return;
    REQUIRE(state_of_rows(pieced_rows, limits)->take_changes(true).blocks == expected);
    if (++pieced_checkpoints % 3 != 0) return;
    pieced.mark_all_changed();
    pieced_rows.clear();
  }

  /// True if that has finished a checkpoint.
  bool apply_and_take_piece(const raft::entry& e) {
    actors::applied_entry ignored;
    REQUIRE(pieced.apply(e, ignored).ok());
    actors::state_rows piece{.blocks = {""}, .room = ++pieces};
    pieced.take_slice(piece);
    pieced_rows.insert(0, piece.blocks.at(0));
    if (piece.is_full()) return false;
    pieces = 0;
    pieced_rows.insert(0, pieced.take_changes(false).blocks.at(0));
    return true;
  }

  [[nodiscard]] std::ptrdiff_t live(std::string_view name) const {
    const auto& s = *loaded->find(name);
    return std::ranges::count_if(runs, [&](const storage::run& r) {
      return r.stream == s.id && loaded->floor_of(s).keeps(r);
    });
  }

  const actors::identity_limits limits;
  actors::stream_state plain;
  std::unique_ptr<actors::stream_state> loaded;
  actors::stream_state pieced;
  std::string pieced_rows;
  std::size_t pieces = 0;
  std::size_t pieced_checkpoints = 0;
  actors::applied_entry out;
  std::vector<storage::run> runs;
  std::string rows;
  unix_ms now_ms = 1'000'000;
  term_id term{1};
};

}  // namespace cairn::testing
