#pragma once
// How a node keeps copies of data directories out of its cluster, and learns that it is one
// (docs/internals/adr/0104-one-history.md).

#include "net/peer/hello.hpp"

#include <functional>
#include <optional>
#include <string>

namespace cairn::net {

/// A process that has answered a probe, or the code of its refusal. Neither: nobody is there.
struct probe_answer {
  std::optional<peer_hello> hello{};
  peer_refusal refusal = peer_refusal::none;
};

/// How far a member's log has come. All 0 until it is open.
struct member_progress {
  std::uint64_t number = 0;
  std::uint64_t members_index = 0;  ///< see peer_hello
  std::uint64_t last_index = 0;
};

/// Set all functions. They are called on the endpoint's thread, and must not block.
struct identity_guard {
  /// True if all members answer probes. Otherwise every process may link.
  std::function<bool()> is_active;
  /// What this process says to a probe.
  std::function<peer_standing()> standing;
  std::function<member_progress()> progress;
  /// Gets each hello from this cluster. True: a later member has its node id.
  std::function<bool(const peer_hello&)> has_removed;
  /// Gets each hello from another cluster. True: this node was recovered to replace that cluster.
  std::function<bool(const peer_hello&)> replaces;
  /// The member `node`, dialled at its stored address, has refused this process with `copy`,
  /// `removed` or `replaced`. May be called again.
  std::function<void(peer_refusal why, const std::string& node, const std::string& reason)>
      on_disowned;
};

}  // namespace cairn::net
