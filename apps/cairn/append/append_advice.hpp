#pragma once
// What `cairn append` says after a failure: which lines are stored, and how to store the rest.

#include "apps/cairn/append/append_session.hpp"

#include <string>
#include <vector>

namespace cairn::cli {

/// The command that failed.
struct append_invocation {
  /// From "cairn" on, without the file, --from-line, --producer, --epoch and --batch-records.
  std::vector<std::string> words;
  std::string file;
  std::optional<std::uint64_t> batch_records;
  /// With this --producer, the same command continues a run that had none. Empty: it cannot.
  std::string own_producer;
};

/// Indented lines for stderr; empty if there is nothing to say. Pure. @pre the outcome is a failure
[[nodiscard]] std::string append_advice(const append_invocation& command,
                                        const append_settings& settings,
                                        const append_outcome& outcome);

}  // namespace cairn::cli
