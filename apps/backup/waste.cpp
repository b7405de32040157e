#include "apps/backup/waste.hpp"

#include "proto/cairn/v1/undo.pb.h"
#include "proto/saved_consumers.hpp"

namespace cairn::backup {

result<bool> is_wasteful(const cluster_access& cluster, const manifest& last) {
  constexpr std::uint64_t k_waste_bytes_min = std::uint64_t{16} << 20U;
  // 32 bytes are for the header of a run, which may have only one record.
  std::uint64_t needed = 2 * last.live_bytes + 32 * last.record_count + k_waste_bytes_min;
  if (total_bytes(last.records) <= needed) return false;
  bool keeps_any = false;  // a shorter retention of the cluster, whose size is not known
  const status listed = cluster.list_removals(last.prefix, [&](const proto::backup_page& page) {
    const auto saved = proto::attached<v1::SavedRemovals>(page);
    if (!saved) return status(saved.error());
    needed += 2 * saved->kept_bytes();
    for (const auto& row : saved->rows())
      keeps_any |= row.second.streams().empty();
    return status();
  });
  if (!listed && listed.code() != errc::unsupported) return listed.error();
  return !keeps_any && total_bytes(last.records) > needed;
}

}  // namespace cairn::backup
