#pragma once
// The loop of `cairn work`: pulls records, runs the command for each, and acks. See
// docs/build/workers.md.

#include "apps/cairn/consumers/job.hpp"
#include "apps/session/session.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::cli {

/// Each job has a thread, a connection and up to three more descriptors.
inline constexpr std::uint64_t k_jobs_max = 128;

struct work_options {
  std::string subscription;
  std::vector<std::string> command;
  std::uint64_t jobs = 1;
  std::optional<std::uint64_t> count;  ///< of runs, whether they succeed or not
  bool until_empty = false;
  std::optional<std::uint64_t> max_time_ms;
  job_format format = job_format::text;
  std::string worker;  ///< empty: HOST:PID
};

/// Takes over the handling of signals, so call it only once, on the main thread.
status run_worker(const work_options& options, command_session& session);

}  // namespace cairn::cli
