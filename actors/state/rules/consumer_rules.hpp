// Connects the streams with their subscriptions and with the cursors on the log. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// `body` is a v1::ConsumerCommand. Changes nothing if it fails.
[[nodiscard]] append_outcome apply_consumer(state_tables& state, std::string_view body,
                                            const write_step& at);
/// Why the acks of an append would fail; nothing if they would not.
[[nodiscard]] std::optional<append_outcome> refuse_acks(const state_tables& state,
                                                        std::string_view body);

}  // namespace cairn::actors
