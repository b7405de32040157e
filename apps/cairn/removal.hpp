#pragma once
// Runs the commands that can remove records. On a terminal it asks first, and everywhere it says on
// stderr how many went. The counts are for people: other writers and clocks can make them inexact.

#include "apps/cairn/context.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace cairn::cli {

/// A change of one stream: a deletion, a trim, or new settings.
struct removal {
  std::string stream;
  bool deletes = false;
  std::optional<std::uint64_t> before_offset{};
  net::setting_values settings{};
  bool confirmed = false;  ///< --yes
};

/// Calls `apply` unless the user declines, and returns the exit code. Prints `done` to stdout after
/// a success. A subject that may not read the stream can still change it, but gets no count.
[[nodiscard]] int run_removal(const removal& change, const global_options& global,
                              const std::function<status(net::log_client&)>& apply,
                              const std::string& done);

/// Asks on the terminal. True if the answer is yes, or if nobody is there to ask: standard input or
/// output is not a terminal, or this is a background job.
[[nodiscard]] bool user_agrees(const std::string& question);
[[nodiscard]] bool can_ask_user();
/// exit_ok if user_agrees(). Otherwise it says that nothing was changed.
[[nodiscard]] int confirm(const std::string& question);

}  // namespace cairn::cli
