// Runs of the simulator as checks of a test.
#pragma once

#include "apps/sim/run.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

/// See sim::run_choice for `changes`. The run may have failed.
inline sim::seed_result run_of(std::uint64_t seed, const std::string& changes = {}) {
  auto ran = sim::run_seed({seed, changes});
  REQUIRE_MESSAGE(ran.ok(), ran.error().detail);
  return *std::move(ran);
}

/// The run must pass.
inline sim::run_report check_run(std::uint64_t seed, const std::string& changes = {}) {
  const sim::seed_result result = run_of(seed, changes);
  CHECK_MESSAGE(result.ok(), result.failure_text());
  return result.report;
}

}  // namespace cairn::testing
