// An operator who sets quotas near what their prefixes use, and lifts them after the faults.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "apps/sim/workloads/tenants/usage_book.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option quota_ms{"quota_ms"};  ///< a quota is set or removed

}  // namespace opt

/// It is in every run, because no write may be refused without a quota.
class quota_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  /// At rest, every member's figures must soon be right.
  void settle() override;
  /// No refused value was in the node's log, because such a retry must get its receipt.
  void check() override;
  void after_commit(const raft::entry& e) override;
  /// A refusal must name a quota that was set, and is used up.
  void answered(node& n, actors::client_token client, const append_outcome& outcome) override;

private:
  void change();
  void lift_after(std::uint64_t delay_ms);
  void set(const std::string& prefix, std::optional<std::uint64_t> bytes_max);
  /// How its quotas and its usage differ from the model; empty: they do not.
  /// @pre it has applied all.
  [[nodiscard]] std::string compare(const node& n);

  usage_book usage_{model_};
  std::map<std::string, std::uint64_t> limits_;  // by prefix
  std::set<std::pair<std::string, std::uint64_t>> past_limits_;
};

}  // namespace cairn::sim
