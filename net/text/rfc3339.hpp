#pragma once
// Parses times given by clients.

#include "storage/base/ids.hpp"

#include <optional>
#include <string_view>

namespace cairn::net {

/// Parses an RFC 3339 time such as 2026-11-22T21:14:00.123+01:00, or a number of milliseconds since
/// the epoch. Truncates finer fractions. nullopt if invalid.
[[nodiscard]] std::optional<unix_ms> parse_time(std::string_view text);

}  // namespace cairn::net
