// What `cairnd --dev` adds to a node: a temporary directory, and talking to the test that runs it.
#pragma once

#include "apps/cairnd/end_signal.hpp"
#include "apps/config/node_config.hpp"
#include "apps/node/node_actors.hpp"
#include "net/backend.hpp"

#include <thread>

namespace cairn::apps {

/// Sets `config.data_dir` to a new directory in $TMPDIR, which exit() and quick_exit() remove.
/// First removes those of this user's nodes that were killed, unless another process has used them
/// since. Call it once, before any other thread exists. io_error.
[[nodiscard]] status use_temporary_directory(node_config& config);

/// If `data_dir` is what a killed node has left, no later use_temporary_directory() removes it.
void keep_named_directory(const std::string& data_dir);

/// Starts a thread that stops the node at the end of standard input. `end` must outlive it.
[[nodiscard]] std::jthread stop_when_stdin_closes(end_signal& end);

/// Starts a thread that prints the node's addresses once it is ready. It must end before
/// `actors` do.
[[nodiscard]] std::jthread print_addresses(const node_config& config, const listen_address& http,
                                           const node_actors& actors, const net::backend& node);

}  // namespace cairn::apps
