#include "apps/logging/last_words.hpp"

#include "storage/base/check.hpp"
#include "storage/base/text.hpp"

#include <chrono>
#include <csignal>
#include <cstring>
#include <ctime>
#include <fmt/format.h>

namespace cairn::apps {

namespace {

std::string_view cause_of(int signal_number, bool sent) {
  if (sent) return "another process sent it";
  switch (signal_number) {
    case SIGBUS:
      return "the program or one of its libraries was truncated, or the disk could not read it. "
             "Check dmesg for disk errors";
    case SIGXCPU:
    case SIGXFSZ:
      return "the process has reached a limit on CPU time or file size. Check ulimit";
    case SIGINT:
    case SIGQUIT:
      return "it came from the terminal";
    case SIGABRT:
      return "the process ran out of memory, or has a bug. Please report this line and those "
             "before it";
    default:
      return "a bug in this program. Please report this line, with the core file if there is one";
  }
}

/// Decimal digits with leading zeros.
void put(char* at, int digits, unsigned value) noexcept {
  for (int i = digits - 1; i >= 0; --i) {
    at[i] = static_cast<char>('0' + value % 10);
    value /= 10;
  }
}

/// Overwrites a time in the format of utc_text(): "2026-01-31T12:00:00.000Z".
void put_now(char* at) noexcept {
  using namespace std::chrono;
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  const sys_seconds time{seconds(now.tv_sec)};
  const auto day = floor<days>(time);
  const year_month_day date(day);
  const hh_mm_ss of_day(time - day);
  put(at, 4, static_cast<unsigned>(static_cast<int>(date.year())));
  put(at + 5, 2, static_cast<unsigned>(date.month()));
  put(at + 8, 2, static_cast<unsigned>(date.day()));
  put(at + 11, 2, static_cast<unsigned>(of_day.hours().count()));
  put(at + 14, 2, static_cast<unsigned>(of_day.minutes().count()));
  put(at + 17, 2, static_cast<unsigned>(of_day.seconds().count()));
  put(at + 20, 3, static_cast<unsigned>(now.tv_nsec / 1'000'000));
}

}  // namespace

last_words::last_words(log_format format, std::string_view node_id) {
  const auto placeholder = utc_text(0);
  for (const int number : k_fatal_signals) {
    for (const bool sent : {false, true}) {
      log_record told;
      told.level = log_level::critical;
      told.message = fmt::format(
          "killed by SIG{}: {}. Acknowledged records are not affected; the next start recovers.",
          ::sigabbrev_np(number), cause_of(number, sent));
      line made{number, sent, formatted(format, told, node_id, 0) + "\n"};
      made.time_at = made.text.find(placeholder);
      CAIRN_CHECK(made.time_at != std::string::npos, "no time in {}", made.text);
      lines_.push_back(std::move(made));
    }
  }
}

std::string_view last_words::of(int signal_number, bool sent) noexcept {
  for (line& one : lines_) {
    if (one.signal_number != signal_number || one.sent != sent) continue;
    put_now(one.text.data() + one.time_at);
    return one.text;
  }
  return {};
}

}  // namespace cairn::apps
