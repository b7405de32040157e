// Clients of the Durable Streams protocol. Many of their commands must be refused.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option durable_ms{"durable_ms"};

}  // namespace opt

class durable_clients final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::durable_ms] != 0; }
  using part::part;

  void start() override {
    every(opt::durable_ms, [this] { act(); });
  }
  void stepped(node& n, const raft::core_status& before) override;

private:
  void act();
};

}  // namespace cairn::sim
