// The cluster's retention. Wrong clocks on a minority must neither cause early expiry nor prevent
// expiry, and the cap on the log's size must count only live records.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option trim_ms{"trim_ms"};  ///< the nodes look for expired segments

}  // namespace opt

class retention final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override {
    every(opt::trim_ms, [this] { trim(); });
  }
  /// Writes have stopped, so all segments but the last must expire on every node. The last one must
  /// too, if it is sealed by age.
  void settle() override;
  void before_commit(const raft::entry& e) override;
  void before_upkeep(node& n) override;

private:
  /// Of one node's live records.
  struct measurement {
    std::uint64_t end = 0;
    std::uint64_t cap_bytes = 0;
    std::weak_ptr<const actors::run_tables> tables{};
    std::uint64_t crowded_below = 0;  // the cap may remove segments that start below this position
  };

  void trim();
  void check_cap(const node& n, record_offset begin) const;
  void check_expired(node& n, const node& leader, unix_ms old_ms) const;

  std::vector<measurement> measured_{cluster_.nodes.size()};      // by index
  std::vector<log_index> active_at_look_{cluster_.nodes.size()};  // the base index of that segment
};

}  // namespace cairn::sim
