#pragma once
// The one block of CAF type ids. Ids follow from the order. Only the first type crosses processes:
// leave it first, and append to the rest. Every program calls init_type_ids() before it creates an
// actor_system.

#include "actors/messages.hpp"
#include "actors/peer/envelope_inspect.hpp"
#include "actors/peer/peer_hub.hpp"

#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/is_error_code_enum.hpp>
#include <caf/type_id.hpp>

/// A message that stays in its process: serializing it is a bug and fails.
#define CAIRN_LOCAL_MESSAGE(block, type) \
  CAF_ADD_TYPE_ID(block, (cairn::type)) CAF_ALLOW_UNSAFE_MESSAGE_TYPE(cairn::type)

CAF_BEGIN_TYPE_ID_BLOCK(cairn, caf::first_custom_type_id)

CAF_ADD_TYPE_ID(cairn, (cairn::actors::peer_envelope))
CAF_ADD_TYPE_ID(cairn, (cairn::errc))
CAIRN_LOCAL_MESSAGE(cairn, actors::append_batch)
CAIRN_LOCAL_MESSAGE(cairn, append_outcomes)
CAIRN_LOCAL_MESSAGE(cairn, actors::await_commit)
CAIRN_LOCAL_MESSAGE(cairn, actors::log_advanced)
CAIRN_LOCAL_MESSAGE(cairn, actors::wait_alarm)
CAIRN_LOCAL_MESSAGE(cairn, read_request)
CAIRN_LOCAL_MESSAGE(cairn, actors::segment_read)
CAIRN_LOCAL_MESSAGE(cairn, actors::segment_records)
CAIRN_LOCAL_MESSAGE(cairn, actors::read_outcome)
CAIRN_LOCAL_MESSAGE(cairn, actors::segment_facts)
CAIRN_LOCAL_MESSAGE(cairn, actors::watch_log)
CAIRN_LOCAL_MESSAGE(cairn, actors::run_chores)
CAIRN_LOCAL_MESSAGE(cairn, actors::chores_done)
CAIRN_LOCAL_MESSAGE(cairn, actors::apply_retention)
CAIRN_LOCAL_MESSAGE(cairn, actors::flush_group)
CAIRN_LOCAL_MESSAGE(cairn, actors::close_log)
CAIRN_LOCAL_MESSAGE(cairn, actors::log_closed)
CAIRN_LOCAL_MESSAGE(cairn, actors::describe)
CAIRN_LOCAL_MESSAGE(cairn, actors::actor_report)
CAIRN_LOCAL_MESSAGE(cairn, actors::actor_started)
CAIRN_LOCAL_MESSAGE(cairn, actors::actor_stopped)
CAIRN_LOCAL_MESSAGE(cairn, actors::list_actors)
CAIRN_LOCAL_MESSAGE(cairn, actors::actor_list)
CAIRN_LOCAL_MESSAGE(cairn, actors::list_alarm)
CAIRN_LOCAL_MESSAGE(cairn, actors::ask_log)
CAIRN_LOCAL_MESSAGE(cairn, actors::log_report)
CAIRN_LOCAL_MESSAGE(cairn, actors::log_fenced)
CAIRN_LOCAL_MESSAGE(cairn, actors::persist)
CAIRN_LOCAL_MESSAGE(cairn, actors::persisted)
CAIRN_LOCAL_MESSAGE(cairn, actors::reserve_room)
CAIRN_LOCAL_MESSAGE(cairn, actors::room_reserved)
CAIRN_LOCAL_MESSAGE(cairn, actors::load_entries)
CAIRN_LOCAL_MESSAGE(cairn, actors::loaded)
CAIRN_LOCAL_MESSAGE(cairn, actors::attach_raft)
CAIRN_LOCAL_MESSAGE(cairn, actors::trim_wanted)
CAIRN_LOCAL_MESSAGE(cairn, actors::trim_log)
CAIRN_LOCAL_MESSAGE(cairn, actors::log_trimmed)
CAIRN_LOCAL_MESSAGE(cairn, actors::link_changed)
CAIRN_LOCAL_MESSAGE(cairn, actors::watch_raft)
CAIRN_LOCAL_MESSAGE(cairn, actors::raft_changed)
CAIRN_LOCAL_MESSAGE(cairn, actors::change_members)
CAIRN_LOCAL_MESSAGE(cairn, actors::request_transfer)
CAIRN_LOCAL_MESSAGE(cairn, actors::request_answer)
CAIRN_LOCAL_MESSAGE(cairn, actors::ask_raft)
CAIRN_LOCAL_MESSAGE(cairn, actors::raft_report)
CAIRN_LOCAL_MESSAGE(cairn, actors::change_cluster)
CAIRN_LOCAL_MESSAGE(cairn, actors::cluster_change_done)
CAIRN_LOCAL_MESSAGE(cairn, actors::cluster_report)
CAIRN_LOCAL_MESSAGE(cairn, actors::read_barrier)
CAIRN_LOCAL_MESSAGE(cairn, actors::barrier_answer)
CAIRN_LOCAL_MESSAGE(cairn, actors::raft_tick)
CAIRN_LOCAL_MESSAGE(cairn, actors::flush_due)
CAIRN_LOCAL_MESSAGE(cairn, actors::cluster_tick)
CAIRN_LOCAL_MESSAGE(cairn, actors::serves_clients)
CAIRN_LOCAL_MESSAGE(cairn, actors::copy_wanted)
CAIRN_LOCAL_MESSAGE(cairn, actors::copy_ended)
CAIRN_LOCAL_MESSAGE(cairn, actors::ask_timeline)
CAIRN_LOCAL_MESSAGE(cairn, actors::entry_timeline)
CAIRN_LOCAL_MESSAGE(cairn, actors::await_repair)
CAIRN_LOCAL_MESSAGE(cairn, actors::repair_result)
CAIRN_LOCAL_MESSAGE(cairn, actors::repair_segment)
CAIRN_LOCAL_MESSAGE(cairn, actors::segments_changed)
CAIRN_LOCAL_MESSAGE(cairn, actors::sync_segments)
CAIRN_LOCAL_MESSAGE(cairn, actors::subscription_tasks)
CAIRN_LOCAL_MESSAGE(cairn, actors::pack_read)

CAF_END_TYPE_ID_BLOCK(cairn)

// The filter of peer frames relies on this.
static_assert(caf::type_id_v<cairn::actors::peer_envelope> == caf::first_custom_type_id);

// caf::error carries our codes one to one.
CAF_ERROR_CODE_ENUM(cairn::errc)

namespace cairn {

template <class Inspector>
bool inspect(Inspector& f, errc& x) {
  auto get = [&x] { return static_cast<std::uint8_t>(x); };
  auto set = [&x](std::uint8_t value) {
    x = static_cast<errc>(value);
    return true;
  };
  return f.apply(get, set);
}

}  // namespace cairn

namespace cairn::actors {

/// Registers CAF's types and Cairn's. Call it before the first actor_system; later calls do
/// nothing.
void init_type_ids();

}  // namespace cairn::actors
