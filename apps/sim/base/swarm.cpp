#include "apps/sim/base/swarm.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::sim {

void swarm::set(const option& which, std::uint64_t value) {
  const auto found = std::ranges::find(settings_, &which, &setting::first);
  if (found == settings_.end()) {
    settings_.emplace_back(&which, value);
  } else {
    found->second = value;
  }
}

const option* swarm::find(std::string_view name) const {
  const auto found =
      std::ranges::find(settings_, name, [](const auto& s) { return s.first->name; });
  return found == settings_.end() ? nullptr : found->first;
}

std::string swarm::text() const {
  constexpr std::size_t k_columns = 100;
  std::string lines;
  std::size_t line_start = 0;
  for (const auto& [one, value] : settings_) {
    if (value == 0 && one->default_value == 0) continue;
    const std::string pair = fmt::format("{} {}", one->name, value);
    const bool fits = lines.size() - line_start + pair.size() < k_columns;
    if (!lines.empty()) lines += fits ? ' ' : '\n';
    if (!fits) line_start = lines.size();
    lines += pair;
  }
  return lines;
}

}  // namespace cairn::sim
