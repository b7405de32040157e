#include "actors/state/rows/row_table.hpp"

#include "tests/unit/streams/checked_state.hpp"

#include <random>

namespace cairn::testing::row_tables {
namespace {

struct cell {
  std::uint64_t row = 0;
  std::string text;
};

template <class Rows>
struct cell_format {
  using rows = Rows;
  static std::string save(const cell& one) { return one.text; }
  static std::string save(int /*key*/, const cell& one) { return one.text; }
  static bool load(std::uint64_t number, std::string_view body, cell& one) {
    one = {number, std::string(body)};
    return true;
  }
  static bool load(std::uint64_t number, std::string_view body, int& key, cell& one) {
    key = static_cast<int>(number);
    return load(number, body, one);
  }
};

using disk_image = std::map<std::uint64_t, std::string>;

void write_to(disk_image& disk, const actors::state_rows& rows) {
  for (const std::string& block : rows.blocks) {
    for (varint_reader from(block); !from.empty();) {
      const std::uint64_t key = from.number();
      if ((disk[key] = from.text()).empty()) disk.erase(key);
    }
  }
}

template <class Rows>
void check_against_a_map() {
  using table = actors::row_table<cell_format<Rows>>;
  actors::table_list tables;
  table cells(tables, actors::row_subkind::topic, actors::state_part::other);
  disk_image model;
  disk_image disk;
  std::mt19937 random(1);
  for (int step = 0; step < 5000; ++step) {
    const std::uint64_t number = random() % 20 * 100;
    const auto key = static_cast<typename table::key>(number);
    if (random() % 3 == 0) {
      REQUIRE(cells.erase(key).has_value() == (model.erase(number) == 1));
    } else if (cells.contains(key) && random() % 2 == 0) {
      cells.edit(key).text = model[number] = std::to_string(step);
    } else {
      cells.put(key, {number, model[number] = ""});  // an empty body is no deletion
    }
    if (random() % 50 == 0) {
      tables.mark_all_changed();
      disk.clear();
    }
    actors::state_rows slice{.blocks = {}, .room = random() % 4};
    tables.take_slice(slice);
    write_to(disk, slice);
    if (slice.is_full()) continue;

    actors::table_list fresh;
    table loaded(fresh, actors::row_subkind::topic, actors::state_part::other);
    for (const auto& [row, value] : disk)
      REQUIRE(fresh.restore(row, value).ok());
    disk_image found;
    loaded.for_each(
        [&](auto k, const cell& one) { found[static_cast<std::uint64_t>(k)] = one.text; });
    REQUIRE(found == model);
    REQUIRE(fresh.take_changes(false).blocks.empty());
  }
}

TEST_CASE("row table: its slices give the table, whatever changes between them") {
  check_against_a_map<std::map<std::uint64_t, cell>>();
  check_against_a_map<actors::id_table<cell>>();
  check_against_a_map<std::map<int, cell>>();
}

TEST_CASE("row table: a row without its stream is counted, and leaves with the next checkpoint") {
  checked_state s;
  s(append_of("a record", "gone"));
  s({.stream = "gone", .what = proto::op::set_cursor{"reader", 1}});
  disk_image disk;
  write_to(disk, s.plain.take_changes(true));
  REQUIRE(disk.erase(s.plain.find("gone")->id << actors::k_row_kind_bits |
                     static_cast<unsigned>(actors::row_kind::stream)) == 1);
  for (const std::uint64_t broken : {1U, 0U}) {
    actors::stream_state state;
    for (const auto& [key, value] : disk)
      REQUIRE(state.restore(key, value).ok());
    REQUIRE(state.finish_restore().ok());
    CHECK(state.broken_rows() == broken);
    CHECK(state.all_cursors().empty());
    write_to(disk, state.take_changes(false));
  }
}

}  // namespace
}  // namespace cairn::testing::row_tables
