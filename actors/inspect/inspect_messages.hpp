#pragma once
// Messages of the InspectActor within a node. They contain the same Protobuf questions and answers
// as between nodes (proto/cairn/v1/inspect.proto), by shared pointer because CAF copies messages.

#include "storage/base/bytes.hpp"

#include <caf/actor.hpp>
#include <cstdint>
#include <memory>

namespace cairn::v1 {
class InspectAnswer;
class InspectRequest;
}  // namespace cairn::v1

namespace cairn::actors {

/// A request; the response is an inspect_reply within the question's deadline_ms. `id` and
/// `forwarded` are ignored.
struct inspect_question {
  std::shared_ptr<const v1::InspectRequest> what;  ///< never null
};

struct inspect_reply {
  std::shared_ptr<const v1::InspectAnswer> what;  ///< never null; may contain an error code
  shared_bytes body{};                            ///< of a recorder's dump
};

// Sent by the InspectActor to itself.

/// A handler has answered a pending question.
struct inspect_done {
  std::uint64_t ticket = 0;
  inspect_reply reply;
};
/// New events are available.
struct inspect_wake {};
/// A pending question may have timed out.
struct inspect_alarm {
  std::uint64_t generation = 0;
};

// Messages of the TraceActor.

struct trace_asker;
/// A question from the InspectActor. Never leaves the process.
struct trace_question {
  std::shared_ptr<const v1::InspectRequest> what;
  std::shared_ptr<const trace_asker> asker;
};
/// The InspectActor used to ask other nodes.
struct trace_through {
  caf::actor inspect;
};
/// Timer of the TraceActor.
struct trace_alarm {
  std::uint64_t ticket = 0;
};

struct inspect_actor_config;
/// The node has opened its log: the same configuration, with the log's parts added.
struct inspect_log_opened {
  std::shared_ptr<const inspect_actor_config> config;
};

}  // namespace cairn::actors
