#pragma once
// Runs the command of `cairn work` once. Thread-safe.

#include "storage/base/result.hpp"

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace cairn::cli {

/// Between SIGTERM and SIGKILL.
inline constexpr std::chrono::seconds k_job_grace{2};

struct job_call {
  std::vector<std::string> command;      ///< not empty; its program is looked up in PATH
  std::vector<std::string> environment;  ///< "NAME=value"
  std::string input;
  std::optional<std::chrono::milliseconds> time_limit{};
};

struct job_end {
  int exit_status = 0;  ///< if `signal` is 0
  int signal = 0;
  bool timed_out = false;
  bool aborted = false;
  std::string errors{};  ///< the end of its standard error

  /// A command may exit with 0 when it is told to stop, but its work is not done then.
  [[nodiscard]] bool succeeded() const {
    return exit_status == 0 && signal == 0 && !timed_out && !aborted;
  }
  /// Such as "exit status 3".
  [[nodiscard]] std::string cause() const;
};

/// invalid_argument: there is no such executable file. Success does not promise that it starts.
[[nodiscard]] status find_program(const std::string& name);

/// Runs the command in a session of its own, so that a terminal's Ctrl-C does not reach it. It
/// inherits standard output; its standard error is copied to ours. When `abort` is set or the time
/// is over, its process group gets SIGTERM, and then SIGKILL. Blocks until the command has exited,
/// but does not wait for its children. An error means that it did not start.
/// @pre SIGCHLD is not ignored
[[nodiscard]] result<job_end> run_job(const job_call& call, const std::atomic<bool>& abort);

/// Reaps the processes that commands have left behind, once they have ended. The kernel gives them
/// to the main thread of process 1, which this program may be in a container.
/// @pre this is the main thread, and it never calls run_job()
void reap_orphans();

}  // namespace cairn::cli
