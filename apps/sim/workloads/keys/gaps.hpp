// Checks transactions and compaction, whichever clients use them.
#pragma once

#include "apps/sim/workloads/kafka/coordinators.hpp"
#include "apps/sim/workloads/keys/gap_checker.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option keyed_ms{"keyed_ms"};  ///< a write with keys; 0: there are no keyed_clients

}  // namespace opt

class gaps final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) {
    return s[opt::topic_ms] + s[opt::keyed_ms] != 0;
  }

  gaps(cluster& of, std::uint64_t seed);

  void check_member(node& n) override { n.fail(checker.check_states(*n.store)); }
  void count(counters& to) const override { to.add("compaction", "rounds", checker.rounds()); }
  [[nodiscard]] std::string describe() const override;
  void before_commit(const raft::entry& e) override { cluster_.fail(checker.foresee(e)); }
  void after_commit(const raft::entry& e) override { cluster_.fail(checker.apply(e)); }
  /// A node that has missed a round renews its files from its peers.
  void configure(const node& /*n*/, node_config& config) const override {
    config.knows_peers = true;
  }

  gap_checker checker;
};

}  // namespace cairn::sim
