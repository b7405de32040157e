#pragma once
// Counts in sentences. Pure.

#include <concepts>
#include <string>
#include <string_view>

namespace cairn {

/// "1 read", "2 reads", "2 entries".
[[nodiscard]] std::string plural(std::integral auto count, std::string_view noun) {
  std::string text = std::to_string(count).append(" ").append(noun);
  if (count == 1) return text;
  return noun.ends_with("ry") ? text.replace(text.size() - 1, 1, "ies") : text + 's';
}

}  // namespace cairn
