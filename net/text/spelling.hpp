// Finds what a misspelt name was meant to be. Thread-safe.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace cairn::net {

/// Edit distance (Wagner and Fischer 1974).
[[nodiscard]] std::size_t spelling_distance(std::string_view a, std::string_view b);

/// The one of `names` that is, resembles or completes `word`. Empty: none is near enough.
[[nodiscard]] std::string nearest_name(std::string_view word, std::span<const std::string> names);

}  // namespace cairn::net
