// Which records a stream takes, by its settings and its content type. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Why a stream with these settings does not take the records; nothing if it does.
[[nodiscard]] std::optional<append_outcome> refuse_records(const stream_settings& settings,
                                                           const proto::command& part);
[[nodiscard]] bool has_type(const stream_row& s, std::string_view type);
[[nodiscard]] append_outcome wrong_type(const stream_row& s, std::string_view type);
[[nodiscard]] append_outcome already_closed(const stream_row& s);
/// Why a stream of Durable Streams refuses an append of another protocol; nothing if it does not.
[[nodiscard]] std::optional<append_outcome> check_native(const state_tables& state,
                                                         const stream_row& s,
                                                         const proto::command& c);

}  // namespace cairn::actors
