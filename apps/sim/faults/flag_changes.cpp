#include "apps/sim/faults/flag_changes.hpp"

namespace cairn::sim {

void flag_changes::draw(swarm& s, dice& d) {
  const bool has_flags =
      s[opt::retention_ms] + s[opt::cap_segments] + s[opt::erase_ms] + s[opt::upload_ms] != 0;
  s.set(opt::flag_ms, has_flags ? d.sometimes(3, 1000, 5000) : 0);
  s.set(opt::upgrade_at_ms, d.sometimes(6, 1, s[opt::fault_ms]));
  s.set(opt::old_version,
        d.one_in(3)
            ? d.one_of({proto::k_cluster_version_access, proto::k_cluster_version_scale,
                        proto::k_cluster_version_one_history}) -
                  1
            : d.one_of({proto::k_cluster_version_history, proto::k_cluster_version_undo - 1}));
  if (s[opt::standbys] != 0)
    s.set(opt::old_version,
          d.between(proto::k_cluster_version_access, proto::k_cluster_version_max - 1));
  s.set(opt::starts_at_version_2, d.sometimes(8, 1, 1));
}

flag_changes::flag_changes(cluster& of, std::uint64_t seed) : part(of, seed) {
  if (has(opt::flag_ms)) cluster_.flags.announce();
  if (!has(opt::upgrade_at_ms)) return;
  cluster_.flags.set_version(static_cast<std::uint32_t>(options_[opt::old_version]));
  cluster_.after(ns_of(opt::upgrade_at_ms),
                 [this] { cluster_.flags.set_version(proto::k_cluster_version_max); });
}

void flag_changes::start() {
  every(opt::flag_ms, [this] { change(); });
  if (!cluster_.flags.context().empty()) announce();
}

void flag_changes::configure(const node& /*n*/, node_config& config) const {
  if (cluster_.now_ns() < ns_of(opt::upgrade_at_ms))
    config.replica.version_assumed = static_cast<std::uint32_t>(options_[opt::old_version]);
  if (has(opt::starts_at_version_2) && cluster_.now_ns() < k_ns_per_s)
    config.replica.version_assumed = proto::k_cluster_version_restore;
}

void flag_changes::change() {
  if (random_.one_in(3)) {
    const std::string patch = cluster_.flags.draw_patch(random_);
    return send({.what = proto::op::patch_settings{patch}});
  }
  node& n = any_node();
  n.crash();
  cluster_.flags.redraw(n.index, random_);
  const cluster_settings& now = cluster_.flags.of(n.index);
  n.note("gets other flags: retention ms, bytes, erasure", now.retention_ms, now.retention_bytes,
         now.erase_within_ms);
  if (random_.coin()) n.start();
}

// Stands for the ClusterActors. It is slow, so that nodes also lead with flags that nobody knows.
void flag_changes::announce() {
  node* const leader = cluster_.leader();
  if (leader != nullptr && leader->status.config.context.text() != cluster_.flags.context().text())
    leader->change_members({});
  cluster_.after(1 + random_.below(3 * k_ns_per_s), [this] { announce(); });
}

}  // namespace cairn::sim
