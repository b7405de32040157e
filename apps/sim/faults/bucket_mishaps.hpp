// What goes wrong with the bucket so that it needs an operator, and that operator. A run has at
// most one mishap.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "apps/sim/faults/recovery_drill.hpp"

namespace cairn::sim {
namespace opt {

// Each is 0 or 1.
inline constexpr option packs_put_back{"packs_put_back"};  ///< any pack may get lost
inline constexpr option packs_given_up{"packs_given_up"};  ///< likewise
/// The first node has another target until the faults stop.
inline constexpr option own_bucket{"own_bucket"};
/// Copies of a data directory run beside the cluster, one after the other.
inline constexpr option started_copy{"started_copy"};
inline constexpr option recovery{"recovery"};  ///< see recovery_drill.hpp

}  // namespace opt

inline constexpr std::array k_mishaps{&opt::packs_put_back, &opt::packs_given_up, &opt::own_bucket,
                                      &opt::started_copy, &opt::recovery};

class bucket_mishaps final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::upload_ms] != 0; }
  using part::part;

  void start() override;
  void settle() override;
  void configure(const node& n, node_config& config) const override;

private:
  [[nodiscard]] bool loses_packs() const {
    return has(opt::packs_put_back) || has(opt::packs_given_up);
  }
  void happen();
  /// `origin`: the state with which it has started at `begun_ns`.
  void drive_copy(const v1::HistoryRow& origin, std::uint64_t begun_ns);
  void tend();

  std::unique_ptr<lone_node> copy_;        // while one runs
  std::unique_ptr<recovery_drill> drill_;  // once its survivor is chosen
};

}  // namespace cairn::sim
