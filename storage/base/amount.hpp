#pragma once
// Reads numbers with units, the same way in cairnd's settings and in cairn's options. All functions
// return nullopt if the text is malformed or the amount does not fit in 64 bits. Thread-safe.

#include <cstdint>
#include <optional>
#include <string_view>

namespace cairn {

/// A whole number: 1234567 or 1,234,567.
[[nodiscard]] std::optional<std::uint64_t> count_from_text(std::string_view text);

/// A whole number of bytes, or of kB, MB, GB, TB, KiB, MiB, GiB or TiB: "64KiB".
[[nodiscard]] std::optional<std::uint64_t> bytes_from_text(std::string_view text);

/// A whole number of milliseconds, or of ms, s, m, h or d: "7d".
[[nodiscard]] std::optional<std::uint64_t> milliseconds_from_text(std::string_view text);

}  // namespace cairn
