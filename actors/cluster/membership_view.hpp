#pragma once
// State that the MembershipActor shares without messages: which members this node considers alive.

#include "actors/swim/core.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/latest.hpp"

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace cairn::actors {

struct member_status {
  swim::member_info info;
  swim::member_state state = swim::member_state::alive;
  std::uint64_t incarnation = 0;
  unix_ms since_ms = 0;  ///< time of the latest change, by this node's clock
  std::string by;        ///< the node that suspected it or marked it as failed; empty for alive
  bool linked = false;   ///< true for this node
};

struct membership_report {
  std::vector<member_status> members;  ///< including this node, sorted by id

  /// Null: unknown.
  [[nodiscard]] const member_status* find(std::string_view node) const {
    for (const auto& one : members) {
      if (one.info.node_id == node) return &one;
    }
    return nullptr;
  }
};

struct membership_counters {
  swim::counters core;
  std::uint32_t health_score = 0;  ///< 0: this node itself is healthy (Lifeguard)
  std::uint64_t refused = 0;       ///< invalid envelopes
  std::uint64_t dropped = 0;       ///< messages dropped for lack of a link
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
};

/// Thread-safe.
struct membership_view : latest<membership_report> {
  latest<membership_counters> counters;
  latest<std::map<std::string, std::uint64_t>> round_trips_us;  ///< by node id, if it answers
};

}  // namespace cairn::actors
