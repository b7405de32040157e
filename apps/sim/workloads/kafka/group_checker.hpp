// Checks the guarantees of consumer groups against the committed log.
#pragma once

#include "actors/state/stream_state.hpp"
#include "apps/sim/base/counters.hpp"
#include "proto/topics.hpp"

namespace cairn::sim {

/// The real state says which commands took effect; the checker says whether they may have. Its
/// functions return the violated guarantee, or an empty string.
class group_checker {
public:
  explicit group_checker(counters& counts) : counts_(counts) {}

  /// Applies the next committed entry.
  [[nodiscard]] std::string apply(const raft::entry& e);
  /// A coordinator has given a member its assignment.
  [[nodiscard]] std::string saw_assignment(const v1::GroupCall& sync,
                                           const v1::GroupAnswer& answer) const;
  /// The last committed generation of each group.
  [[nodiscard]] const std::map<std::string, v1::Generation>& latest() const { return latest_; }

  std::uint64_t generations = 0;
  std::uint64_t replacements = 0;  ///< of static members, without a rebalance

private:
  [[nodiscard]] std::string stored(const v1::KafkaCommand::Store& store);
  [[nodiscard]] std::string committed(const v1::KafkaCommand::Commit& commit);

  counters& counts_;
  actors::stream_state state_;
  actors::applied_entry applied_;
  std::map<std::string, v1::Generation> latest_;
  /// By generation number and member id, which is unique among all groups.
  std::map<std::pair<std::int32_t, std::string>, std::string> assignments_;
};

}  // namespace cairn::sim
