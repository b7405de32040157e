#include "apps/sim/workloads/streams/uploads.hpp"

#include "apps/sim/faults/clock_faults.hpp"

namespace cairn::sim {

void uploads::settle() {
  const node* const leader = cluster_.leader();
  if (leader != nullptr && !cluster_.has_bad_disk() && !has(opt::clock_jump_ms) &&
      leader->store->streams()->summary().rules >= proto::k_cluster_version_history) {
    const std::vector<node*> members = cluster_.members_of(*leader);
    const std::uint64_t end = cluster_.log.end().value();
    cluster_.run_until("waits for uploads", [&] {
      return std::ranges::all_of(members, [&](const node* n) {
        return n->up() && !model_.has_live(n->store->streams()->tables()->local_from, end);
      });
    });
  }
  cluster_.keepers_rest = true;
  const std::uint64_t quiet_ns = cluster_.now_ns() + 3 * k_ns_per_s;
  cluster_.run_until("waits for the keepers", [&] {
    return cluster_.now_ns() > quiet_ns && cluster_.is_at_rest() &&
           std::ranges::none_of(cluster_.nodes,
                                [](const node& n) { return n.up() && n.keeper->is_waiting(); });
  });
}

}  // namespace cairn::sim
