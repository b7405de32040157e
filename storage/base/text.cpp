#include "storage/base/text.hpp"

#include <array>
#include <chrono>

namespace cairn {

namespace {

constexpr std::int64_t k_year_0000_ms = -62'167'219'200'000;
constexpr std::int64_t k_year_9999_end_ms = 253'402'300'799'999;

char* put_digits(char* to, unsigned number, int digits) {
  for (int i = digits - 1; i >= 0; --i) {
    to[i] = static_cast<char>('0' + number % 10);
    number /= 10;
  }
  return to + digits;
}

}  // namespace

// Formatted by hand for speed: every receipt and every record has a timestamp.
void append_utc(std::string& out, unix_ms timestamp_ms) {
  namespace chrono = std::chrono;
  const chrono::sys_time<chrono::milliseconds> moment{
      chrono::milliseconds(std::clamp(timestamp_ms, k_year_0000_ms, k_year_9999_end_ms))};
  const auto day = chrono::floor<chrono::days>(moment);
  const chrono::year_month_day date(day);
  const chrono::hh_mm_ss time(moment - day);
  std::array<char, 24> text;
  char* to = put_digits(text.data(), static_cast<unsigned>(static_cast<int>(date.year())), 4);
  *to++ = '-';
  to = put_digits(to, static_cast<unsigned>(date.month()), 2);
  *to++ = '-';
  to = put_digits(to, static_cast<unsigned>(date.day()), 2);
  *to++ = 'T';
  to = put_digits(to, static_cast<unsigned>(time.hours().count()), 2);
  *to++ = ':';
  to = put_digits(to, static_cast<unsigned>(time.minutes().count()), 2);
  *to++ = ':';
  to = put_digits(to, static_cast<unsigned>(time.seconds().count()), 2);
  *to++ = '.';
  to = put_digits(to, static_cast<unsigned>(time.subseconds().count()), 3);
  *to = 'Z';
  out.append(text.data(), text.size());
}

std::string utc_text(unix_ms timestamp_ms) {
  std::string text;
  append_utc(text, timestamp_ms);
  return text;
}

std::string clean_text(std::string_view text, std::size_t bytes_max) {
  std::string clean(text.substr(0, bytes_max));
  for (char& c : clean) {
    if (c < ' ' || c > '~') c = '?';
  }
  return clean;
}

std::string_view trimmed(std::string_view text) {
  const auto first = text.find_first_not_of(" \t");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t") - first + 1);
}

}  // namespace cairn
