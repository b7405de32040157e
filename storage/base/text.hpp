#pragma once
// Small helpers for text. Thread-safe.

#include "storage/base/ids.hpp"

#include <algorithm>
#include <string>
#include <string_view>

namespace cairn {

/// RFC 3339 in UTC with milliseconds: 2026-01-31T12:00:00.123Z. Years are clamped to 0000-9999.
[[nodiscard]] std::string utc_text(unix_ms timestamp_ms);
void append_utc(std::string& out, unix_ms timestamp_ms);

/// Makes external text safe to log and to send: cuts it, and replaces everything but printable
/// ASCII with '?'.
[[nodiscard]] std::string clean_text(std::string_view text, std::size_t bytes_max = 1024);

/// Compares ASCII case-insensitively. Beast's version reads past the end in Boost 1.81.
[[nodiscard]] inline bool iequals(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return std::ranges::equal(a, b, {}, lower, lower);
}

/// Strips spaces and tabs from both ends.
[[nodiscard]] std::string_view trimmed(std::string_view text);

}  // namespace cairn
