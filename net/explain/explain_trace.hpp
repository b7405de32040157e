#pragma once
// Finds what a traced append waited for. Pure.

#include "proto/cairn/v1/inspect.pb.h"

#include <string>

namespace cairn::console {

/// The disks of all nodes work in parallel. The append waited for the one that completed the
/// majority, and for the steps before them. False for steps without a duration.
[[nodiscard]] bool waited_for(const v1::Trace& trace, const v1::TraceStep& step);

/// Points into `trace`. Null: it has no step that was waited for.
[[nodiscard]] const v1::TraceStep* longest_wait(const v1::Trace& trace);

/// "This append took 1.11 ms. 85 % of it was waiting for n3."
[[nodiscard]] std::string headline(const v1::Trace& trace);

}  // namespace cairn::console
