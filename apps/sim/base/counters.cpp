#include "apps/sim/base/counters.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::sim {

void counters::add(std::string_view group, std::initializer_list<named> numbers) {
  auto row = std::ranges::find(groups_, group, &group_row::name);
  if (row == groups_.end()) row = groups_.insert(row, {group});
  for (const auto& [name, number] : numbers) {
    auto found = std::ranges::find(row->numbers, name, &named::first);
    if (found == row->numbers.end()) found = row->numbers.insert(found, {name, 0});
    found->second += number;
  }
}

void counters::add(const counters& other) {
  for (const group_row& row : other.groups_) {
    for (const named& one : row.numbers)
      add(row.name, {one});
  }
}

std::uint64_t counters::of(std::string_view group, std::string_view name) const {
  const auto row = std::ranges::find(groups_, group, &group_row::name);
  if (row == groups_.end()) return 0;
  const auto found = std::ranges::find(row->numbers, name, &named::first);
  return found == row->numbers.end() ? 0 : found->second;
}

std::string counters::text() const {
  std::string lines;
  for (const group_row& row : groups_) {
    lines += row.name;
    for (const named& one : row.numbers)
      lines +=
          fmt::format("{} {} {}", &one == row.numbers.data() ? ':' : ',', one.second, one.first);
    lines += '\n';
  }
  return lines;
}

}  // namespace cairn::sim
