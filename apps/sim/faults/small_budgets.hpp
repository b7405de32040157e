// Makes searches stop and resume after very little work. The log of a simulated run is too short to
// use up their real budgets.
#pragma once

#include "actors/streams/live/search_budget.hpp"
#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

/// This share of all budgets is lowered, until the faults stop.
inline constexpr option small_budget_percent{"small_budget_percent"};

}  // namespace opt

class small_budgets final : public part {
public:
  static void draw(swarm& s, dice& d) { s.set(opt::small_budget_percent, d.sometimes(3, 20, 100)); }
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::small_budget_percent] != 0; }
  using part::part;

  void start() override {
    lowered_.emplace([this]() -> std::uint64_t {
      if (!chance(opt::small_budget_percent)) return UINT64_MAX;
      ++lowered_count_;
      return 1 + random_.below(std::uint64_t{2} << random_.below(8));
    });
  }
  void stop_faults() override { lowered_.reset(); }
  void count(counters& to) const override { to.add("reads", "small budgets", lowered_count_); }

private:
  std::optional<actors::budget_override> lowered_;
  std::uint64_t lowered_count_ = 0;
};

}  // namespace cairn::sim
