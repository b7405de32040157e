// The commands about Kafka's consumer groups, and what the end of a transaction does to groups and
// readers. Pure. See docs/internals/formats/kafka.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Kafka's errors are in the outcome's `answer`.
[[nodiscard]] append_outcome apply_to_group(state_tables& state, const v1::KafkaCommand& c,
                                            const write_step& at);
/// `body` is a v1::TransactionCommand. Likewise.
[[nodiscard]] append_outcome apply_transaction(state_tables& state, std::string_view body,
                                               const write_step& at);

}  // namespace cairn::actors
