// Members of consumer groups. They follow Kafka's protocol, but they stall, die and lose answers.
#pragma once

#include "apps/sim/workloads/kafka/producers.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option group_members{"group_members", 2};
/// So many of them form a group of their own.
inline constexpr option cooperative_members{"cooperative_members", 0, 0, &group_members};
inline constexpr option session_ms{"session_ms", 3000, 1000};  ///< also the rebalance timeout
/// A member stalls at one of so many steps, and dies as often.
inline constexpr option stall_one_in{"stall_one_in", 30, 2};

}  // namespace opt

/// An assignment is a set of partitions, with one digit for each.
using partition_set = std::string;

struct group_member {
  enum class step : std::uint8_t { join, sync, work, gone };

  std::uint64_t number = 0;
  std::string group;
  std::string instance;     ///< empty: a dynamic member
  bool cooperates = false;  ///< it keeps its partitions while it joins
  std::uint64_t turn = 0;   ///< counts its calls; events of an earlier one are dropped
  node* coordinator = nullptr;
  step next = step::join;
  std::string id{};
  std::int32_t generation = -1;
  partition_set owned{};
  std::vector<std::pair<std::string, partition_set>> assigns{};  ///< as the leader
  std::uint64_t confirmed_ns = 0;  ///< when its last successful heartbeat was sent
};

class group_members final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return coordinators::is_on(s); }
  using part::part;

  void start() override;
  /// The groups must become stable, outlive their coordinator's node, and then become empty.
  void settle() override;
  [[nodiscard]] std::string describe() const override;

private:
  void act_soon(group_member& m, std::uint64_t within_ns);
  void act(group_member& m);
  void hear(group_member& m, const v1::GroupAnswer& answer, std::uint64_t sent_ns);
  void end(group_member& m, group_member::step then);
  void commit_offsets(const group_member& m);
  [[nodiscard]] bool stalls();
  /// True if the committed generations have exactly our members, and each knows that it is current.
  [[nodiscard]] bool are_stable(std::uint64_t since_ns) const;

  coordinators& ports_ = earlier<coordinators>();
  const group_checker& checker_ = ports_.checker();
  std::deque<group_member> members_;
};

}  // namespace cairn::sim
