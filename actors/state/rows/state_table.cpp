#include "actors/state/rows/state_table.hpp"

#include "storage/base/check.hpp"

#include <fmt/format.h>

namespace cairn::actors {

error too_new_to_load(std::string_view what, std::uint64_t which) {
  return {errc::unsupported,
          fmt::format("cannot load {} {}: a newer version of Cairn wrote it; upgrade this node",
                      what, which)};
}

state_table::state_table(table_list& all, std::initializer_list<row_type> heads,
                         std::initializer_list<row_type> rows) {
  all.tables_.push_back(this);
  const auto claim = [this](auto& loaders, row_type type) {
    CAIRN_CHECK(loaders.at(type.index()) == nullptr, "two tables load type {}", type.index());
    loaders.at(type.index()) = this;
  };
  for (const row_type type : heads)
    claim(all.head_loaders_, type);
  for (const row_type type : rows)
    claim(all.row_loaders_, type);
}

state_rows table_list::take_changes(bool all) {
  if (all) mark_all_changed();
  state_rows rows;
  for (const state_table* const table : tables_)
    table->put_head(rows);
  take_slice(rows);
  changed_count_ = 0;
  return rows;
}

void table_list::take_slice(state_rows& to) {
  for (state_table* const table : tables_)
    table->take_slice(to);
}

void table_list::mark_all_changed() {
  for (state_table* const table : tables_)
    table->mark_all_changed();
}

status table_list::restore(std::uint64_t key, std::string_view value) {
  row_type type = static_cast<row_kind>(key % (1U << k_row_kind_bits));
  std::uint64_t number = key >> k_row_kind_bits;
  bool is_framed = true;
  if (type.kind == row_kind::other) {
    type = static_cast<row_subkind>(number % (1U << k_row_subkind_bits));
    number >>= k_row_subkind_bits;
    varint_reader from(value);
    value = from.text();
    is_framed = from.ok() && from.empty();
  }
  state_table* const of_head = head_loaders_[type.index()];
  state_table* const of_rows = row_loaders_[type.index()];
  if (of_head == nullptr && of_rows == nullptr)
    return too_new_to_load("a row of subkind", static_cast<unsigned>(type.subkind));
  state_table* const loader = number == 0 && of_head != nullptr ? of_head : of_rows;
  if (is_framed && loader != nullptr && loader->restore(type, number, value)) return {};
  return error{errc::corruption, "malformed row"};
}

status table_list::finish_restore() {
  for (state_table* const table : tables_) {
    if (auto done = table->finish_restore(); !done) return done;
  }
  return {};
}

void table_list::take_due(due_commands& to) {
  for (state_table* const table : tables_)
    table->take_due(to);
}

state_bytes table_list::memory() const {
  state_bytes used;
  for (const state_table* const table : tables_)
    table->count_memory(used);
  return used;
}

}  // namespace cairn::actors
