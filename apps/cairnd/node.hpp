#pragma once
// Runs a node from start to shutdown.

#include "apps/cairnd/client_ports.hpp"
#include "apps/config/node_config.hpp"

namespace cairn::apps {

// Exit codes of cairnd, documented in --help and the README.
inline constexpr int k_exit_ok = 0;
inline constexpr int k_exit_failed = 1;
inline constexpr int k_exit_bad_configuration = 2;

/// Starts the node, serves until a signal or a failed log stops it, shuts down and returns the exit
/// code. Call it from the main thread before any other thread exists. It ends the process itself if
/// a thread is stuck in the kernel, for example on a disk that hangs.
[[nodiscard]] int run_node(const node_config& config, const client_protocols& protocols);

}  // namespace cairn::apps
