#pragma once
// Prefixes of TraceStep.what for the steps that programs look for. Nodes send them to each other,
// so do not reword them.

namespace cairn::proto {

/// The system stream that takes the records of traces.
inline constexpr const char* k_trace_stream = "_trace";

}  // namespace cairn::proto

namespace cairn::proto::step {

inline constexpr const char* k_queued = "queued";
inline constexpr const char* k_proposed = "entry";
inline constexpr const char* k_written = "written to";
inline constexpr const char* k_synced = "synced";
inline constexpr const char* k_acknowledged = "written, synced and acknowledged";
inline constexpr const char* k_committed = "committed";
inline constexpr const char* k_answered = "answered";

}  // namespace cairn::proto::step
