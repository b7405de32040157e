#pragma once
// CAIRN_CHECK stays on in release builds: a broken invariant ends the process before it harms the
// data.

#include <fmt/format.h>
#include <string>

namespace cairn {

/// Prints the failed condition with its location and message to stderr and aborts.
[[noreturn]] void check_failed(const char* file, int line, const char* condition,
                               const std::string& message);

/// For CAIRN_CHECK. It keeps the formatting out of the function that makes the check.
template <class... Args>
[[noreturn, gnu::cold, gnu::noinline]] void format_failed_check(const char* file, int line,
                                                                const char* condition,
                                                                fmt::format_string<Args...> text,
                                                                Args&&... args) {
  check_failed(file, line, condition, fmt::vformat(text, fmt::make_format_args(args...)));
}

/// Replaces the default output of a failed check. Called once, on the failing thread. Must not
/// block for long: the reader of stderr may be stuck too.
using check_printer = void (*)(const char* file, int line, const char* condition,
                               const std::string& message);
/// Null restores the default output.
void set_check_printer(check_printer printer);

}  // namespace cairn

/// Aborts unless `condition` holds. The rest is a fmt format string with its arguments.
#define CAIRN_CHECK(condition, ...)                                              \
  do {                                                                           \
    if (!(condition)) [[unlikely]] {                                             \
      ::cairn::format_failed_check(__FILE__, __LINE__, #condition, __VA_ARGS__); \
    }                                                                            \
  } while (false)
