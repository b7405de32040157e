#pragma once
// Validators for numeric options. (CLI::Range prints bounds with 310 digits, and does not accept
// numbers with separators.)

#include <CLI/CLI.hpp>
#include <cstdint>
#include <limits>

namespace cairn::cli {

/// For CLI::Option::transform(): accepts 1234567 and 1,234,567.
[[nodiscard]] CLI::Validator whole_number(
    std::uint64_t lowest, std::uint64_t highest = std::numeric_limits<std::uint64_t>::max());

/// For CLI::Option::check(): a number such as 0.25.
[[nodiscard]] CLI::Validator decimal_number(double lowest, double highest);

/// For the last CLI::Option::transform() of `flag`: turns 500ms, 1.5s or 2m into seconds. Warns of
/// a bare number that looks like milliseconds.
[[nodiscard]] CLI::Validator in_seconds(std::string flag);

/// Warns if `word`, the value of `flag`, is a bare number that was almost surely meant in a larger
/// unit than milliseconds or bytes.
void warn_of_missing_unit(std::string_view flag, std::string_view word);

/// Adds --rate. `rate_bytes` has the default, and must outlive the command.
void add_rate_flag(CLI::App& command, std::uint64_t& rate_bytes);

}  // namespace cairn::cli
