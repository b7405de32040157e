#include "actors/history/takeover_before_proofs.hpp"

namespace cairn::actors {

void limit_without_proof(const own_history& own, const v1::PackRow& missing,
                         const v1::Catalog& other, bool times_differ, rebuild_plan& plan) {
  const common_past past = find_common_past(own, other);
  const std::uint64_t job = missing.job();
  const std::uint64_t ours = past.ours == nullptr ? 0 : past.ours->last_job();
  const std::uint64_t theirs = past.theirs == nullptr ? 0 : past.theirs->last_job();
  const std::uint64_t common_job = std::max(std::min(ours, theirs), past.pack_job);
  const auto& tenures = own.head.tenures();
  plan.takes_long_gaps = !times_differ && (common_job >= job || tenures.empty());
  // In both cases, the other log may lack the commit of the missing pack.
  plan.skips_compacted =
      std::ranges::any_of(plan.sources, [job](const auto& pack) { return pack->job() < job; }) ||
      (common_job == job && theirs == job && std::max(ours, own.head.settled_job()) > job);
  if (common_job >= job) return;

  // If the logs have forked before they had tenures, only the times of their rows can show it.
  const bool is_before_tenures =
      tenures.empty() ||
      (ours == 0 && std::max(tenures.size(), other.tenures_size()) < k_tenures_max &&
       job < tenures[0].last_job() &&
       (tenures[0].token() != own.head.lineage().token() || other.tenures().empty()));
  if (is_before_tenures && !times_differ) return;

  // Two logs that have a job are equal up to the end of its pack.
  plan.skips_compacted = true;
  plan.end = 0;
  for (const pack_row& pack : own.packs) {
    if (pack->job() <= common_job) plan.end = std::max(plan.end, pack->end());
  }
  for (const v1::PackRow& pack : other.packs()) {
    if (pack.job() <= common_job) plan.end = std::max(plan.end, pack.end());
  }
}

}  // namespace cairn::actors
