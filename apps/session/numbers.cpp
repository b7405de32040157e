#include "apps/session/numbers.hpp"

#include "apps/session/context.hpp"
#include "storage/base/amount.hpp"

#include <array>
#include <charconv>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

// Higher bounds only prevent overflow and are not shown.
constexpr std::uint64_t k_highest_told = std::uint64_t{1} << 40U;

/// Few people want less. The first row that is part of a flag's name applies.
constexpr std::array<std::pair<std::string_view, std::uint64_t>, 8> k_least_likely{{
    {"retention-ms", 60'000},
    {"expire-ms", 60'000},
    {"within-ms", 60'000},
    {"--retry", 61},
    {"-time", 1'000},
    {"-ms", 1'000},
    {"max-record-bytes", 65},
    {"-bytes", 1'025},
}};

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

CLI::Validator in_seconds(std::string flag) {
  const auto convert = [flag = std::move(flag)](std::string& word) {
    constexpr std::uint64_t k_second_ms = 1000;
    if (const auto bare = count_from_text(word)) {
      if (*bare > 0 && *bare % k_second_ms == 0 && *bare < k_highest_told) {
        print_error(fmt::format("warning: {0} {1} means {2}; for milliseconds, write {1}ms", flag,
                                word, duration_text(*bare * k_second_ms)));
      }
    } else if (const auto time_ms = milliseconds_from_text(word)) {
      word = fmt::format("{}", static_cast<double>(*time_ms) / k_second_ms);
    } else if (word.ends_with('s') && word.find_first_not_of("0123456789.") == word.size() - 1) {
      word.pop_back();
    }
    return std::string();
  };
  return {convert, ""};
}

void warn_of_missing_unit(std::string_view flag, std::string_view word) {
  const std::uint64_t number = count_from_text(word).value_or(0);
  const auto* const row = std::ranges::find_if(k_least_likely, [&](const auto& one) {
    return flag.find(one.first) != std::string_view::npos;
  });
  if (number == 0 || row == k_least_likely.end()) return;
  const bool is_time = !flag.ends_with("-bytes");
  const bool is_days_in_seconds = is_time && number % 86'400 == 0 && number % 60'000 != 0;
  if (number >= row->second && !is_days_in_seconds) return;
  print_error(
      fmt::format("warning: {0} {1} means {2}; for more, add a unit, as in {1}{3} or {1}{4}", flag,
                  number, is_time ? duration_text(number) : count_of(number, "byte"),
                  is_time ? "s" : "MiB", is_time ? "d" : "GiB"));
}

void add_rate_flag(CLI::App& command, std::uint64_t& rate_bytes) {
  const auto take = [&rate_bytes](const std::string& word) {
    const auto bytes = bytes_from_text(word);
    if (!bytes)
      throw CLI::ValidationError("--rate", fmt::format("'{}': expected a size such as 50MB", word));
    rate_bytes = *bytes;
    if (count_from_text(word) && rate_bytes > 0 && rate_bytes <= 10'000) {
      print_error(
          fmt::format("warning: --rate {0} means {0} bytes per second, not records; for "
                      "more, add a unit, as in {0}MB",
                      word));
    }
  };
  command
      .add_option_function<std::string>(
          "--rate", take,
          fmt::format("Bytes per second, such as 50MB; 0: no limit (default: {})",
                      rate_bytes == 0 ? "0" : fmt::format("{}MiB", rate_bytes >> 20U)))
      ->type_name("SIZE");
}

}  // namespace cairn::cli
