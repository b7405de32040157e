#pragma once
// CAF type ids of the InspectActor's messages. A separate block after type_ids.hpp, so that other
// code does not depend on the Protobuf types. Registered by init_type_ids().

#include "actors/inspect/inspect_messages.hpp"
#include "actors/type_ids.hpp"

CAF_BEGIN_TYPE_ID_BLOCK(cairn_inspect, caf::id_block::cairn::end)

CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_question)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_reply)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_done)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_wake)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_alarm)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::inspect_log_opened)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::trace_question)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::trace_through)
CAIRN_LOCAL_MESSAGE(cairn_inspect, actors::trace_alarm)

CAF_END_TYPE_ID_BLOCK(cairn_inspect)
