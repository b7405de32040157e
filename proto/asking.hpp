#pragma once

#include "proto/cairn/v1/inspect.pb.h"

namespace cairn {

using inspect_request = v1::InspectRequest;

/// A question without arguments: `asking(&inspect_request::mutable_raft)`.
template <class Ask>
[[nodiscard]] inspect_request asking(Ask* (inspect_request::*what)()) {
  inspect_request question;
  (question.*what)();
  return question;
}

/// The state of the log, without the list of its segments.
[[nodiscard]] inline inspect_request asking_log_totals() {
  inspect_request question;
  question.mutable_log_state()->set_without_segments(true);
  return question;
}

}  // namespace cairn
