// Reads the times that utc_text() writes, and those with another zone or fraction. Thread-safe.
#pragma once

#include "storage/base/ids.hpp"

#include <optional>
#include <string_view>

namespace cairn {

/// Parses a time such as 2026-11-22T21:14:00.123+01:00. Truncates finer fractions. Nothing:
/// invalid.
[[nodiscard]] std::optional<unix_ms> parse_rfc3339(std::string_view text);

}  // namespace cairn
