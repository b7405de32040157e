// One connection to each node, which sends appends without waiting for their answers. The log must
// have them in the order of their sending, even those whose outcome is unknown.
#pragma once

#include "apps/sim/cluster/part.hpp"

#include <map>

namespace cairn::sim {
namespace opt {

/// The time between two bursts of appends.
inline constexpr option pipeline_ms{"pipeline_ms"};

}  // namespace opt

class pipelines final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::pipeline_ms] != 0; }
  using part::part;

  void start() override;
  void leadership_changed(node& n) override;
  void after_commit(const raft::entry& e) override;

private:
  /// A node's index and life: a connection ends with its process.
  using connection = std::pair<std::uint64_t, std::uint64_t>;

  void send_burst(node& n);
  void append(node& n);
  void check_stored(std::uint64_t value);

  std::map<std::uint64_t, connection> pending_;      // by value: neither stored nor refused
  std::map<connection, std::uint64_t> last_stored_;  // values rise in the order of sending
};

}  // namespace cairn::sim
