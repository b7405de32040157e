#include "apps/sim/cluster/options.hpp"

#include "storage/base/cluster_settings.hpp"

#include <algorithm>

namespace cairn::sim {
namespace {

// Standbys take the place of voters if they can, so that a run costs no more.
void draw_nodes(swarm& s, dice& d, std::uint64_t nodes) {
  const std::uint64_t voters = nodes >= 4 && d.coin() ? d.between(3, nodes - 1) : nodes;
  std::uint64_t standbys = 0;
  if (nodes >= 4 && d.below(5) < 2) standbys = nodes > 4 && d.one_in(3) ? 2 : 1;
  s.set(opt::nodes, nodes);
  s.set(opt::voters, std::max<std::uint64_t>(3, voters - standbys));
  s.set(opt::standbys, standbys);
  s.set(opt::fault_ms, opt::fault_ms.default_value);
}

void draw_timing(swarm& s, dice& d) {
  s.set(opt::delay_min_us, d.between(20, 1000));
  s.set(opt::delay_jitter_us, d.one_in(4) ? d.between(5'000, 200'000) : d.between(10, 5000));
  s.set(opt::loss_percent, d.sometimes(2, 1, 30));
  s.set(opt::duplicate_percent, d.sometimes(2, 1, 50));
  s.set(opt::duplicate_delay_ms, d.between(1, 3000));
  s.set(opt::disk_delay_us, d.between(100, d.one_in(3) ? 60'000 : 3000));
  s.set(opt::disk_kib_per_s, d.sometimes(4, 500, 5000));
  s.set(opt::link_kib_per_s, d.sometimes(4, 500, 5000));
  s.set(opt::mailbox_us, d.between(1, d.coin() ? 50 : 2000));
  s.set(opt::down_ms, d.between(50, 4000));
  s.set(opt::client_timeout_ms, d.between(500, 6000));
  s.set(opt::clock_skew_percent, d.sometimes(3, 1, 20));
}

void draw_flags(swarm& s, dice& d) {
  s.set(opt::small_windows, d.below(2));
  s.set(opt::append_bytes, d.one_of({1, 600}));
  s.set(opt::segment_bytes, d.one_of({4, 16, 128}) * 1024);
  s.set(opt::key_table_bytes, d.one_of({256, 4096, 4096}));
  s.set(opt::recorder_bytes, 0);
  const std::uint64_t retention = d.below(6);
  s.set(opt::retention_ms, retention == 0 ? d.between(2000, 8000) : 0);
  s.set(opt::segment_ms, retention == 0 ? d.sometimes(2, 1000, 3000) : 0);
  s.set(opt::cap_segments, retention == 1 ? 3 : 0);
  s.set(opt::compress_ms, d.sometimes(4, 100, 8000));
  s.set(opt::erase_ms, d.sometimes(4, 1000, 9000));
  // With the default, no removal ends by its age.
  s.set(opt::undo_ms, d.one_of({0, d.between(300, 8000), k_undo_ms_default}));
  s.set(opt::upload_ms, d.sometimes(3, 100, 5000));
  s.set(opt::cache_bytes, d.sometimes(2, 1000, 200'000));
  s.set(opt::settle_ms, s[opt::upload_ms] % 2 * (s[opt::upload_ms] % 1000));
}

}  // namespace

void draw_cluster(swarm& s, dice& d, std::uint64_t nodes) {
  const std::uint64_t drawn = d.one_of({3, 3, 3, 4, 5, 5, 6, 7});
  draw_nodes(s, d, nodes != 0 ? nodes : drawn);
  draw_timing(s, d);
  draw_flags(s, d);
}

}  // namespace cairn::sim
