// Appends the copies in dead letters to the streams that they came from.
#pragma once

#include "apps/session/session.hpp"

#include <vector>

namespace cairn::cli {

/// Offsets, both included.
struct letter_span {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
};

/// Prints the result, and each letter that it cannot append. A second run
/// stores nothing twice, as long as the cluster remembers idempotency keys.
status requeue_letters(const std::string& stream, const std::vector<letter_span>& spans,
                       command_session& session);

}  // namespace cairn::cli
