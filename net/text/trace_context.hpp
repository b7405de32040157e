#pragma once
// W3C Trace Context. Requests without a trace still have an id in the node's log
// (exchange::trace_id()).

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::net {

/// True for a valid traceparent: version 00 or later, with a non-zero trace id and span id.
[[nodiscard]] bool is_traceparent(std::string_view value);

/// The trace id, 32 hexadecimal digits. @pre is_traceparent(value).
[[nodiscard]] std::string_view trace_id_of(std::string_view value);
/// The id of the caller's span, 16 hexadecimal digits. @pre is_traceparent(value).
[[nodiscard]] std::string_view span_id_of(std::string_view value);
/// True if the caller records this trace. @pre is_traceparent(value).
[[nodiscard]] bool is_sampled(std::string_view value);

/// Appends a version 00 traceparent with the trace id and flags of `parent` and the span `span_id`.
/// @pre is_traceparent(parent); `span_id` is not 0.
void append_child_traceparent(std::string& out, std::string_view parent, std::uint64_t span_id);

}  // namespace cairn::net
