#pragma once
// Maps Raft's node numbers to node ids.

#include "actors/raft/configuration.hpp"

#include <map>
#include <optional>
#include <string>

namespace cairn::actors {

/// Owner: one actor. Takes names from configurations. Until it has one, it trusts the names that
/// peers give.
class raft_peers {
public:
  /// Adds the names in a configuration's context. Keeps names of nodes that have left, as numbers
  /// are never reused. False: the context is invalid.
  bool update(const raft::configuration& config);

  /// Empty: unknown.
  [[nodiscard]] std::string name_of(raft::node_id number) const;
  /// The latest number with this name.
  [[nodiscard]] std::optional<raft::node_id> number_of(const std::string& name) const;

  /// True if node `name` may use `number`: the number belongs to it, or is unassigned and higher
  /// than all earlier numbers of the name. Then remembers it.
  bool admit(const std::string& name, raft::node_id number);

private:
  std::map<raft::node_id, std::string> names_;
  std::map<std::string, raft::node_id> numbers_;
};

}  // namespace cairn::actors
