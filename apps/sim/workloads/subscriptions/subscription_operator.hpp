// An operator who manages subscriptions and cursors on the log. After the faults, every
// subscription must drain.
#pragma once

#include "apps/sim/workloads/subscriptions/workers.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option subscribe_ms{"subscribe_ms", 500};

}  // namespace opt

class subscription_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return workers::is_on(s); }
  using part::part;

  void start() override {
    every(opt::subscribe_ms, [this] { manage(); });
  }
  /// First the poison stays. Then it is cured, and the operator resumes what is parked.
  void settle() override;

private:
  void manage();
  void draw_creation(v1::SubscriptionSettings& settings, std::uint64_t choice);
  void seek(const subscription_key& key);
  void redrive(const subscription_key& key);
  /// Of each subscription that has any. False: none has.
  bool redrive_dead_letters();
  void command(const v1::ConsumerCommand& c);
  void wait_until_drained();
  void check_no_lag(const node& n) const;

  workers& workers_ = earlier<workers>();
  delivery_checker& checker_ = workers_.checker;
};

}  // namespace cairn::sim
