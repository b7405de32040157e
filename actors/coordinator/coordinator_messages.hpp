#pragma once
// The CoordinatorActor's messages and their CAF type ids, which init_type_ids() registers.
//
//   group_call -> group_reply, raft_changed, append_outcomes, group_alarm

#include "actors/inspect/inspect_type_ids.hpp"

#include <memory>

namespace cairn::v1 {
class GroupAnswer;
class GroupCall;
}  // namespace cairn::v1

namespace cairn::actors {

struct group_call {
  std::shared_ptr<const v1::GroupCall> what;  ///< never null
};
struct group_reply {
  std::shared_ptr<const v1::GroupAnswer> what;  ///< never null
};
/// Its timer.
struct group_alarm {
  std::uint64_t at_ms = 0;
};

}  // namespace cairn::actors

CAF_BEGIN_TYPE_ID_BLOCK(cairn_coordinator, caf::id_block::cairn_inspect::end)

CAIRN_LOCAL_MESSAGE(cairn_coordinator, actors::group_call)
CAIRN_LOCAL_MESSAGE(cairn_coordinator, actors::group_reply)
CAIRN_LOCAL_MESSAGE(cairn_coordinator, actors::group_alarm)

CAF_END_TYPE_ID_BLOCK(cairn_coordinator)
