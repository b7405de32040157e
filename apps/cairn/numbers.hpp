#pragma once
// Validators for numeric options. (CLI::Range prints bounds with 310 digits, and does not accept
// numbers with separators.)

#include <CLI/CLI.hpp>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

/// For CLI::Option::transform(): accepts 1234567 and 1,234,567.
[[nodiscard]] CLI::Validator whole_number(
    std::uint64_t lowest, std::uint64_t highest = std::numeric_limits<std::uint64_t>::max());

/// For CLI::Option::check(): a number such as 0.25.
[[nodiscard]] CLI::Validator decimal_number(double lowest, double highest);

/// Names of units with their factors.
using unit_table = std::vector<std::pair<std::string_view, std::uint64_t>>;

[[nodiscard]] const unit_table& size_units();

/// Reads an integer with one of the units, such as "7d". nullopt: malformed or too large.
[[nodiscard]] std::optional<std::uint64_t> parse_amount(std::string_view word,
                                                        const unit_table& units);

}  // namespace cairn::cli
