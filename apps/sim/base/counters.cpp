#include "apps/sim/base/counters.hpp"

#include <fmt/format.h>
#include <utility>

namespace cairn::sim {

void counters::add(const counters& other) {
  for (const auto& [group, numbers] : other.groups_) {
    for (const auto& [name, number] : numbers)
      add(group, name, number);
  }
}

std::uint64_t counters::of(std::string_view group, std::string_view name) const {
  const auto row = groups_.find(group);
  return row != groups_.end() && row->second.contains(name) ? row->second.at(name) : 0;
}

std::string counters::text() const {
  std::string lines;
  for (const auto& [group, numbers] : groups_) {
    lines += group;
    for (char before = ':'; const auto& [name, number] : numbers)
      lines += fmt::format("{} {} {}", std::exchange(before, ','), number, name);
    lines += '\n';
  }
  return lines;
}

}  // namespace cairn::sim
