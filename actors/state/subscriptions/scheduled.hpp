#pragma once

#include "actors/state/subscriptions/range_table.hpp"

namespace cairn::actors {

/// The first record of `r` waits for its time, by its header or the action `delay`, and not for a
/// retry. Applying depends on it.
[[nodiscard]] inline bool is_scheduled(const range& r) {
  return r.state == v1::PendingRow::DELAYED && (r.due_ms != 0 || r.attempt == 0);
}

}  // namespace cairn::actors
