#include "storage/base/amount.hpp"

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <limits>
#include <string>

namespace cairn {

namespace {

struct unit {
  std::string_view name;
  std::uint64_t factor;
};

std::optional<std::uint64_t> with_unit(std::string_view text, std::initializer_list<unit> units) {
  if (const auto plain = count_from_text(text)) return plain;
  // No commas before a unit: "1,500GiB" may mean one and a half.
  const auto number_size = std::min(text.find_first_not_of("0123456789"), text.size());
  const auto number = count_from_text(text.substr(0, number_size));
  const auto* found = std::ranges::find(units, text.substr(number_size), &unit::name);
  if (!number || found == units.end()) return std::nullopt;
  if (*number > std::numeric_limits<std::uint64_t>::max() / found->factor) return std::nullopt;
  return *number * found->factor;
}

}  // namespace

std::optional<std::uint64_t> count_from_text(std::string_view text) {
  // Check where the commas are: "1,5" may mean one and a half.
  const bool grouped = text.find(',') != std::string_view::npos;
  if (grouped && text.starts_with('0')) return std::nullopt;
  std::string digits;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (!grouped || (text.size() - at) % 4 != 0) {
      digits += text[at];
    } else if (at == 0 || text[at] != ',') {
      return std::nullopt;
    }
  }
  std::uint64_t number = 0;
  const char* last = digits.data() + digits.size();
  const auto [end, failure] = std::from_chars(digits.data(), last, number);
  if (failure != std::errc{} || end != last) return std::nullopt;
  return number;
}

std::optional<std::uint64_t> bytes_from_text(std::string_view text) {
  return with_unit(text, {{"kB", 1'000},
                          {"MB", 1'000'000},
                          {"GB", 1'000'000'000},
                          {"TB", 1'000'000'000'000},
                          {"KiB", 1ULL << 10U},
                          {"MiB", 1ULL << 20U},
                          {"GiB", 1ULL << 30U},
                          {"TiB", 1ULL << 40U}});
}

std::optional<std::uint64_t> milliseconds_from_text(std::string_view text) {
  return with_unit(text,
                   {{"ms", 1}, {"s", 1'000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}});
}

}  // namespace cairn
