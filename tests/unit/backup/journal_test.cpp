// What a journal that merges and drops its steps still tells about each point, against the state.
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "apps/backup/plan/whole_point.hpp"
#include "tests/support/keyed_writes.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {
namespace {

struct journaled_state {
  static constexpr std::uint64_t k_id = 2;
  static constexpr actors::journal_limits k_limits{200, {800, 600, 200}};
  struct moment {
    std::uint64_t next = 0;
    std::uint64_t stable = 0;
    std::uint64_t cursor = 0;
  };

  journaled_state() { state->journal().set_limits(k_limits); }

  void use_rules(std::uint32_t version) {
    apply({.index = state->applied().entry.index.next(),
           .term = term_id(1),
           .kind = raft::entry_kind::control,
           .base_offset = state->applied().next_position,
           .timestamp_ms = 1,
           .payload = actors::encode_control({{}, 1, version})});
  }
  void apply(const raft::entry& e) const {
    actors::applied_entry out;
    REQUIRE(state->apply(e, out).ok());
  }
  void write(const proto::command& c) {
    apply(testing::entry_of_write({&c, 1}, state->applied().entry.index.next(),
                                  state->applied().next_position, 1));
    const auto& s = *state->find(k_id);
    past[state->applied().next_position.value()] = {s.next_offset, state->stable_offset(s),
                                                    place_in(state->cursors(s, {}))};
  }
  void work(int count) {
    writer.put("a");
    while (count-- > 0) {
      writer.put_open("b");
      write({"kept", proto::op::set_cursor{"c", state->find(k_id)->next_offset}});
      writer.end(true);
    }
  }
  void reload() {
    auto loaded = std::make_unique<actors::stream_state>();
    loaded->journal().set_limits(k_limits);
    for (const std::string& block : state->take_changes(true).blocks) {
      for (varint_reader from(block); !from.empty();) {
        const std::uint64_t key = from.number();
        if (const std::string_view row = from.text(); !row.empty())
          REQUIRE(loaded->restore(key, row).ok());
      }
    }
    REQUIRE(loaded->finish_restore().ok());
    state = std::move(loaded);
  }
  [[nodiscard]] std::string saved() const { return state->journal().save().SerializeAsString(); }
  static std::uint64_t place_in(const std::vector<cursor_info>& cursors) {
    return cursors.empty() ? 0 : cursors[0].offset.value();
  }

  std::unique_ptr<actors::stream_state> state = std::make_unique<actors::stream_state>();
  testing::letter_writer writer{[this](const proto::command& c) { write(c); }};
  std::map<std::uint64_t, moment> past;
};

TEST_CASE_FIXTURE(journaled_state, "a full journal is exact at a point, or says that it is not") {
  use_rules(proto::k_cluster_version_max);
  work(300);
  CHECK(saved().size() < 1500);
  std::set<std::uint64_t> exact;
  std::set<std::uint64_t> suggested;
  for (const auto& [position, then] : past) {
    restore_plan plan;
    plan.journal = state->journal().save();
    const auto undone = undo_steps(plan, {.before_position = position}, 0);
    REQUIRE(undone.ok());
    if (plan.caveats.whole_before) suggested.insert(*plan.caveats.whole_before);
    if (!undone->is_known || undone->blurs_commits) continue;
    exact.insert(position);
    const auto open = plan.hidden.first_in({k_id, 0, then.next, 0, 0, {}});
    CHECK((open ? open->first : then.next) == then.stable);
    proto::saved_stream s{{}, k_id, {}, state->cursors(*state->find(k_id), {})};
    s.bounds.next = record_offset(UINT32_MAX);
    undone->cursors.apply(s);
    CHECK(place_in(s.cursors) == then.cursor);
  }
  CHECK(exact.size() > 50);
  CHECK(suggested.size() > 5);
  CHECK(std::ranges::includes(exact, suggested));
  CHECK_FALSE(exact.contains(past.begin()->first));
}

TEST_CASE("members have the same journal from its version on, whenever they restart") {
  journaled_state steady;
  journaled_state restarted;
  for (const std::uint32_t version : {10U, 11U, 11U}) {
    for (journaled_state* const member : {&steady, &restarted}) {
      member->use_rules(version);
      member->work(100);
    }
    restarted.reload();
    CHECK((steady.saved() == restarted.saved()) == (version == 11));
    CHECK(restarted.state->journal().save().chunks().empty() == (version == 10));
  }
}

}  // namespace
}  // namespace cairn::backup
