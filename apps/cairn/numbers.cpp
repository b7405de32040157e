#include "apps/cairn/numbers.hpp"

#include "apps/cairn/context.hpp"
#include "storage/base/amount.hpp"

#include <charconv>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

// Higher bounds only prevent overflow and are not shown.
constexpr std::uint64_t k_highest_told = std::uint64_t{1} << 40U;

}  // namespace

CLI::Validator whole_number(std::uint64_t lowest, std::uint64_t highest) {
  const bool bounded = highest <= k_highest_told;
  return CLI::Validator(
      [=](std::string& word) -> std::string {
        const auto number = count_from_text(word);
        if (number && *number >= lowest && *number <= highest) {
          word = std::to_string(*number);
          return {};
        }
        return bounded ? fmt::format("'{}': expected an integer from {} to {}", word, lowest,
                                     count_text(highest))
                       : fmt::format("'{}': expected an integer of at least {}", word, lowest);
      },
      bounded ? fmt::format("[{} - {}]", lowest, highest) : "");
}

CLI::Validator decimal_number(double lowest, double highest) {
  return CLI::Validator(
      [=](std::string& word) -> std::string {
        double number = 0;
        const char* last = word.data() + word.size();
        const auto [end, failure] = std::from_chars(word.data(), last, number);
        if (failure == std::errc() && end == last && number >= lowest && number <= highest)
          return {};
        return fmt::format("'{}': expected a number from {} to {}", word, lowest, highest);
      },
      fmt::format("[{} - {}]", lowest, highest));
}

}  // namespace cairn::cli
