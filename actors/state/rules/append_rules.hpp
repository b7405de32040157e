// Decides whether an append is stored, and with which receipt. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Starts to load the streams of the next few writes, and overwrites `at.write`. Returns the size
/// of the writes after them.
[[nodiscard]] std::size_t prefetch_targets(const state_tables& state, byte_span writes,
                                           const write_step& at);
/// Fills `at.targets`, which the next two functions need.
void find_targets(const state_tables& state, const write_step& at);
/// Checks existence, conditions and limits, but not the identity.
[[nodiscard]] append_outcome check_append(const state_tables& state, const write_step& at);
/// Stores all parts or none. Not for Durable Streams.
[[nodiscard]] append_outcome apply_append(state_tables& state, const write_step& at);
/// True if the write is a duplicate, or its expected offset has passed: its records are not needed.
[[nodiscard]] bool is_futile_write(const state_tables& state,
                                   std::span<const proto::command> write);
/// The outcome of apply_append(), if the write's transaction or identity alone decides it.
[[nodiscard]] std::optional<append_outcome> judge_sender(const state_tables& state,
                                                         std::span<const proto::command> write);
/// The receipt, if this write is the retry of a stored append.
[[nodiscard]] std::optional<append_outcome> receipt_of_retry(const state_tables& state,
                                                             std::span<const proto::command> write);

}  // namespace cairn::actors
