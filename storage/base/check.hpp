#pragma once
// CAIRN_CHECK stays on in release builds: a broken invariant ends the process before it harms the
// data.

#include <fmt/format.h>
#include <string>

namespace cairn {

/// Prints the failed condition with its location and message to stderr and aborts.
[[noreturn]] void check_failed(const char* file, int line, const char* condition,
                               const std::string& message);

/// Replaces the default output of a failed check. Called once, on the failing thread. Must not
/// block for long: the reader of stderr may be stuck too.
using check_printer = void (*)(const char* file, int line, const char* condition,
                               const std::string& message);
/// Null restores the default output.
void set_check_printer(check_printer printer);

}  // namespace cairn

/// Aborts unless `condition` holds. The rest is a fmt format string with its arguments.
#define CAIRN_CHECK(condition, ...)                                                      \
  do {                                                                                   \
    if (!(condition)) [[unlikely]] {                                                     \
      ::cairn::check_failed(__FILE__, __LINE__, #condition, ::fmt::format(__VA_ARGS__)); \
    }                                                                                    \
  } while (false)
