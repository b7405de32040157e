// The commands about Kafka's topics, and what keeps their partitions together. Pure. See
// docs/internals/formats/kafka.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Why a command about one stream would break up its topic; nothing if it would not.
[[nodiscard]] std::optional<append_outcome> refuse_partition(const state_tables& state,
                                                             const stream_row& s,
                                                             const proto::command& c);
/// Creates or changes all partitions, or none.
[[nodiscard]] append_outcome put_topic(state_tables& state, const v1::KafkaCommand::Topic& to,
                                       bool creates, const write_step& at);
/// Removes all partitions, or none.
[[nodiscard]] append_outcome remove_topic(state_tables& state, const proto::command& c,
                                          const write_step& at);
/// Its last step. `events` is proto::removals_of() for `all`, in the entry.
void remove_partitions(state_tables& state, std::span<const stream_row* const> all,
                       byte_span events, const write_step& at);

/// False: applying this entry makes no stream spared.
[[nodiscard]] bool may_spare(const state_tables& state, const raft::entry& e);

}  // namespace cairn::actors
