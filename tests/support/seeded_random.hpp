#pragma once
// Repeatable random numbers for the Raft and SWIM cores.

#include "storage/sim/sim_random.hpp"

namespace cairn::testing {

/// `Source` is raft::random_source or swim::random_source.
template <class Source>
class seeded_random final : public Source {
public:
  explicit seeded_random(std::uint64_t seed) : random_(seed) {}
  std::uint64_t next() override { return random_.next(); }

private:
  sim_random random_;
};

}  // namespace cairn::testing
