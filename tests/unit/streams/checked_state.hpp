// An applied state for tests.
#pragma once

#include "actors/state/stream_state.hpp"
#include "tests/support/writes.hpp"
#include "tests/unit/state_digests/state_log.hpp"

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
  REQUIRE(state->broken_rows() == 0);
  return state;
}

/// The due commands of one kind: their bodies, or else their streams.
template <class Op>
std::vector<std::string> due_of(actors::stream_state& state, const actors::expiry_time& now) {
  actors::due_commands due{now};
  state.take_due(due);
  std::vector<std::string> found;
  std::vector<proto::command> write;
  for (const append_item& item : due.writes) {
    byte_span bytes = item.payload.span();
    REQUIRE(proto::next_write(bytes, write));
    const Op* const what = write[0].as<Op>();
    if (what == nullptr) continue;
    if constexpr (requires { what->body; }) {
      found.emplace_back(what->body);
    } else {
      found.emplace_back(write[0].stream);
    }
  }
  return found;
}

/// After each entry, a state loaded from all checkpoints must equal the one that was never saved.
/// So must one whose checkpoints are taken in small slices between the entries.
struct checked_state {
  explicit checked_state(const actors::identity_limits& given = {})
      : limits(given),
        plain(given),
        loaded(std::make_unique<actors::stream_state>(given)),
        sliced(given) {}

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
    recorder.add(e, plain);
    REQUIRE(plain.apply(e, out).ok());
    REQUIRE(loaded->apply(e, out).ok());
    runs.insert(runs.end(), out.runs.begin(), out.runs.end());
    rows.insert(0, loaded->take_changes(false).blocks.at(0));
    loaded = state_of_rows(rows, limits);
    const auto expected = plain.take_changes(true).blocks;
    REQUIRE(loaded->take_changes(true).blocks == expected);
    if (!apply_and_take_slice(e)) return;
    REQUIRE(state_of_rows(sliced_rows, limits)->take_changes(true).blocks == expected);
    if (++sliced_checkpoints % 3 != 0) return;
    sliced.mark_all_changed();
    sliced_rows.clear();
  }

  /// True if that has finished a checkpoint.
  bool apply_and_take_slice(const raft::entry& e) {
    actors::applied_entry ignored;
    REQUIRE(sliced.apply(e, ignored).ok());
    actors::state_rows slice{.blocks = {""}, .room = ++slices};
    sliced.take_slice(slice);
    sliced_rows.insert(0, slice.blocks.at(0));
    if (slice.is_full()) return false;
    slices = 0;
    sliced_rows.insert(0, sliced.take_changes(false).blocks.at(0));
    return true;
  }

  [[nodiscard]] std::ptrdiff_t live(std::string_view name) const {
    const auto& s = *loaded->find(name);
    return std::ranges::count_if(runs, [&](const storage::run& r) {
      return r.stream == s.id && loaded->floor_of(s).keeps(r);
    });
  }

  const actors::identity_limits limits;
  log_recorder recorder{limits};
  actors::stream_state plain;
  std::unique_ptr<actors::stream_state> loaded;
  actors::stream_state sliced;
  std::string sliced_rows;
  std::size_t slices = 0;
  std::size_t sliced_checkpoints = 0;
  actors::applied_entry out;
  std::vector<storage::run> runs;
  std::string rows;
  unix_ms now_ms = 1'000'000;
  term_id term{1};
};

}  // namespace cairn::testing
