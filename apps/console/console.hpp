#pragma once
// Runs the console with commands from -c, a pipe or a terminal.

#include "apps/console/inspector.hpp"

#include <chrono>
#include <string>
#include <vector>

namespace cairn::console {

struct console_options {
  std::vector<std::string> commands;  ///< from -c; empty: read stdin
  std::string subject;                ///< of the certificate; empty without TLS
  bool json = false;
  std::chrono::milliseconds timeout{5'000};
};

/// The list of commands, for `cairn console --help`.
[[nodiscard]] std::string help_for_usage();

/// Returns the exit code: for -c and pipes that of the first failed command. Only `help`
/// works if `through` is not linked.
[[nodiscard]] int run_console(inspector& through, const console_options& options);

}  // namespace cairn::console
