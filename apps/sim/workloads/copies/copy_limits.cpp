#include "apps/sim/workloads/copies/copy_limits.hpp"

namespace cairn::sim {

copy_limits::copy_limits(testing::sim_random& random) {
  for (std::uint64_t* const bytes : {&free_bytes, &disk_bytes, &quota_bytes}) {
    if (random.one_in(4)) *bytes = random.below(600);
  }
  if (random.one_in(3)) commands_until_full = 1 + random.below(5);
}

copying::cluster_access copy_limits::around(copying::cluster_access cluster, bool is_binding) {
  cluster.limits = [this] {
    return copying::cluster_limits{.has_retention_bytes = true,
                                   .disks = {{"n1", disk_bytes}},
                                   .quotas = {{"", 0, quota_bytes}}};
  };
  cluster.retention = [this](std::uint64_t) {
    return copying::retention_use{k_plenty_bytes, k_plenty_bytes - free_bytes};
  };
  cluster.write = [this, is_binding, write = cluster.write](std::string_view body) -> status {
    const auto page = proto::decode_page({nullptr, as_byte_span(body)});
    if (!page) return page.error();
    std::uint64_t bytes = 0;
    for (const proto::saved_run& r : page->runs)
      bytes += r.count == 0 ? 0 : r.bytes.size();
    if (is_binding && bytes > free_bytes)
      return error{errc::internal,
                   fmt::format("a page of {} bytes has passed the guards, but only {} are free",
                               bytes, free_bytes)};
    free_bytes -= std::min(free_bytes, bytes);
    if (--commands_until_full == 0) free_bytes = 0;
    return write(body);
  };
  return cluster;
}

bool copy_limits::relieve(const status& outcome) {
  if (outcome.code() != errc::limit_reached && outcome.code() != errc::disk_full) return false;
  std::uint64_t& bytes = outcome.code() == errc::disk_full ? disk_bytes : free_bytes;
  const bool was_short = bytes < k_plenty_bytes / 2;
  bytes = k_plenty_bytes;
  return was_short;
}

}  // namespace cairn::sim
