#include "apps/backup/take/waste.hpp"

#include "proto/cairn/v1/undo.pb.h"
#include "proto/saved_consumers.hpp"

namespace cairn::backup {
namespace {

/// Estimates which share of the backup's bytes are records, and not headers or gaps.
result<double> share_of_records(target& in, const manifest& last) {
  constexpr std::uint64_t k_samples = 4;
  const std::uint64_t total = total_bytes(last.records);
  CAIRN_CHECK(total > 0, "backup {} has no records", last.number);
  // The samples are evenly spaced over the bytes, so a large parcel may count several times.
  const auto samples_in = [total](std::uint64_t bytes) {
    return (bytes * k_samples + total / 2) / total;
  };
  double sum = 0;
  std::uint64_t passed = 0;
  for (const parcel& one : last.records) {
    const std::uint64_t weight = samples_in(passed + one.size_bytes) - samples_in(passed);
    passed += one.size_bytes;
    if (weight == 0) continue;
    const status read = read_parcels(in, last, {&one, 1}, [&](const proto::backup_page& page) {
      for (const proto::saved_run& r : page.runs)
        sum += static_cast<double>(weight * r.bytes.size()) / static_cast<double>(one.size_bytes);
      return status();
    });
    if (!read) return read.error();
  }
  return sum / k_samples;
}

}  // namespace

result<bool> is_wasteful(const cluster_access& cluster, target& in, const manifest& last) {
  constexpr std::uint64_t k_waste_bytes_min = std::uint64_t{16} << 20U;
  constexpr std::uint64_t k_header_bytes_max = 32;  // of a run, which may have only one record
  const std::uint64_t stored =
      std::max(total_bytes(last.records), k_waste_bytes_min) - k_waste_bytes_min;
  std::uint64_t needed = 2 * last.live_bytes;
  if (stored <= needed) return false;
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
  if (keeps_any || stored <= needed) return false;
  if ((stored - needed) / k_header_bytes_max >= last.record_count) return true;
  if (!last.has_gaps) return false;
  // `record_count` includes the gaps, so it grows with every update of a compacted stream, and says
  // nothing about the headers that a full backup would have.
  const auto share = share_of_records(in, last);
  // A full backup also replaces a parcel that is damaged or missing.
  if (share.code() == errc::corruption || share.code() == errc::not_found) return true;
  if (!share) return share.error();
  return static_cast<double>(stored) * *share > static_cast<double>(needed);
}

}  // namespace cairn::backup
