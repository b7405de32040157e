// Partitions, isolated leaders, clogged links, and links that lose only large packets.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option partition_ms{"partition_ms"};
inline constexpr option isolate_ms{"isolate_ms"};  ///< the leader is cut off, sometimes one way
inline constexpr option clog_ms{"clog_ms"};
inline constexpr option coup_percent{"coup_percent"};  ///< of new leaders are cut off soon
/// Of new leaders are cut off at once or at their first commit. All other links return then.
inline constexpr option relay_percent{"relay_percent"};
inline constexpr option large_loss_ms{"large_loss_ms"};

}  // namespace opt

class network_faults final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  void stepped(node& n, const raft::core_status& before) override;

private:
  void partition();
  void isolate(const node& n);
  void clog();
  void lose_large();
  void depose(const node& leader);
  void relay(const node& leader);
  void heal_later();

  std::map<raft::node_id, term_id> relays_;  // as the leader of this term, at its first commit
};

}  // namespace cairn::sim
