#include "apps/sim/workloads/streams/cleaning.hpp"

#include "actors/streams/live/stream_holes.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/faults/disk_faults.hpp"

namespace cairn::sim {

// Whatever the others ask for, a node with a good disk must clean its log.
void cleaning::after_upkeep(node& n, actors::stream_effects& /*out*/) {
  watch& seen = watches_[n.index];
  const std::uint64_t now_ns = cluster_.now_ns();
  const std::uint64_t passed_ns =
      std::min(now_ns - std::exchange(seen.seen_ns, now_ns), k_ns_per_s);
  std::uint64_t live_bytes = 0;
  std::uint64_t dead_bytes = 0;
  std::uint64_t front_bytes = 0;
  std::uint64_t front = 0;
  bool in_front = true;
  const auto tables = n.store->streams()->tables();
  for (const auto& table : tables->files) {
    live_bytes += table->info.disk_bytes() - table->dead_bytes();
    if (table->info.cleaned) {
      front = table->info.end;
      continue;
    }
    dead_bytes += table->dead_bytes();
    in_front = in_front && table->live_bytes == 0;
    if (in_front) front_bytes += table->dead_bytes();
  }
  const auto counts = n.store->admission().stream_counts.get();
  const std::uint64_t segment_bytes = options_[opt::segment_bytes];
  const bool is_healthy = !n.capacity_bytes && !has(opt::disk_full_ms) && n.rot.empty() &&
                          !n.flipped && counts->damaged_files == 0 && counts->unready.empty();
  const bool has_many = dead_bytes > live_bytes + 8 * segment_bytes + 2 * counts->state_bytes;
  const bool idles = std::exchange(seen.front, front) == front && is_healthy;
  seen.many_ns = idles && has_many ? seen.many_ns + passed_ns : 0;
  seen.front_ns = idles && front_bytes >= segment_bytes ? seen.front_ns + passed_ns : 0;
  if (seen.many_ns > 5 * k_ns_per_s || seen.front_ns > 35 * k_ns_per_s) {
    n.fail(fmt::format("keeps {} dead bytes in its log for too long; {} are live", dead_bytes,
                       live_bytes));
  }
}

// Leaves out the log's start: a node whose disk is full may release records early, and is not ready
// for that reason.
void cleaning::files_changed(node& n) {
  if (broken_rows_of(*n.store) != 0) return n.fail("has dropped broken rows of its state");
  if (!n.streams->counts().unready.empty()) return;
  const auto holes = actors::find_holes(*n.store->streams(), {});
  if (!holes || holes->empty()) return;
  n.fail(fmt::format("is ready, but stream {} lacks records below offset {}", holes->begin()->first,
                     holes->begin()->second));
}

}  // namespace cairn::sim
