// Deletes the objects that the committed state calls trash, when their grace has passed. Packs
// stay until each standby has answered this node in its term.
#pragma once

#include "actors/history/bucket_tenure.hpp"

namespace cairn::actors {

/// See bucket_tenure. Above 0.
[[nodiscard]] std::uint64_t bucket_interval_ms(const cluster_settings& settings);

/// Deletes some objects, and returns the command that says so. Waits for the network. Errors go to
/// `deleting`.
[[nodiscard]] maybe_command collect_trash(history_context& node, bucket_tenure& tenure,
                                          const cluster_settings& settings, backoff& deleting);

}  // namespace cairn::actors
