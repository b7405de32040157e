// An applied state for tests.
#pragma once

#include "actors/state/stream_state.hpp"
#include "tests/support/writes.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

/// After each entry, a state loaded from all checkpoints must equal the one that was never saved.
struct checked_state {
  explicit checked_state(const actors::identity_limits& given = {})
      : limits(given), plain(given), loaded(std::make_unique<actors::stream_state>(given)) {}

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
    loaded = std::make_unique<actors::stream_state>(limits);
    std::set<std::uint64_t> seen;
    for (varint_reader from(rows); !from.empty();) {
      const std::uint64_t key = from.number();
      const std::string_view value = from.text();
      if (seen.insert(key).second && !value.empty()) REQUIRE(loaded->restore(key, value).ok());
    }
    loaded->finish_restore();
    REQUIRE(loaded->take_changes(true).blocks == plain.take_changes(true).blocks);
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
  actors::applied_entry out;
  std::vector<storage::run> runs;
  std::string rows;
  unix_ms now_ms = 1'000'000;
  term_id term{1};
};

}  // namespace cairn::testing
