#pragma once
// Explains the changes in a step of a core, one sentence each, from the input and the state before
// and after it.

#include "actors/recorder/describe.hpp"
#include "actors/recorder/replay.hpp"

namespace cairn::actors {

enum class change_topic : std::uint8_t {
  election,  ///< roles, terms, votes, leadership, permanent stop
  log,       ///< entries, commits, configurations
  peers,     ///< replication states
};

struct explained_change {
  change_topic topic = change_topic::election;
  std::string text;
};

/// Empty: no relevant change.
[[nodiscard]] std::vector<explained_change> explain(const replay_step& step,
                                                    const raft::core_config& config,
                                                    const node_namer& name);

}  // namespace cairn::actors
