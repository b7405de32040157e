// When a node says that the cluster has erased up to a position, this searches the members' disks
// and the bucket for the records that the model knew to be dead before it.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

class erasure final : public part {
public:
  using part::part;

  void start() override {
    if (has(opt::erase_ms)) watch_deaths();
  }
  void settle() override;
  void after_upkeep(node& n, actors::stream_effects& out) override;

private:
  using deaths = std::map<std::uint64_t, record_offset>;  // by value: the log's end at that time

  void watch_deaths();
  /// Those in this range that no client has sent again since.
  [[nodiscard]] deaths deaths_between(record_offset begin, record_offset end) const;
  void check_packs(const node& n, const deaths& dead) const;

  deaths deaths_;
  record_offset erased_to_;  // the highest that any node has named
};

}  // namespace cairn::sim
