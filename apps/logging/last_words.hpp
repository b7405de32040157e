#pragma once
// Log lines for fatal signals such as SIGSEGV. A signal handler must not allocate or format, so the
// lines are prepared in advance and only the time is filled in.

#include "apps/logging/log_format.hpp"

#include <array>
#include <csignal>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::apps {

/// The signals that end a process by default, and that the node can expect to get.
inline constexpr std::array k_fatal_signals{SIGABRT, SIGSEGV, SIGBUS,  SIGFPE,  SIGILL, SIGTRAP,
                                            SIGSYS,  SIGXCPU, SIGXFSZ, SIGQUIT, SIGINT, SIGTERM,
                                            SIGUSR1, SIGUSR2, SIGALRM, SIGPWR};

class last_words {
public:
  last_words(log_format format, std::string_view node_id);

  /// The line for one of k_fatal_signals with the current time and a newline; empty for other
  /// signals. `sent`: by another process. Async-signal-safe. Valid until the next call.
  [[nodiscard]] std::string_view of(int signal_number, bool sent) noexcept;

private:
  struct line {
    int signal_number = 0;
    bool sent = false;
    std::string text;
    std::size_t time_at = 0;  // of the first digit of the year
  };
  std::vector<line> lines_;
};

}  // namespace cairn::apps
