#include "apps/sim/workloads/backups/backup_operator.hpp"

#include "apps/sim/faults/bucket_mishaps.hpp"
#include "apps/sim/workloads/keys/gaps.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_last_backup_ns = 120 * k_ns_per_s;

}  // namespace

void backup_operator::draw(swarm& s, dice& d) {
  // Most can go wrong beside transactions and compaction.
  s.set(opt::backup_ms, d.sometimes(s[opt::keyed_ms] != 0 ? 2 : 8, 1500, 5000));
}

void backup_operator::start() {
  pages_.repeat(options_[opt::backup_ms], [this] { back_up(); });
}

void backup_operator::settle() {
  is_last_ = true;
  pages_.insist_for(k_last_backup_ns);
  back_up();
  if (cluster_.ok())
    cluster_.run_until("waits after the last backup", [this] { return cluster_.is_at_rest(); });
}

void backup_operator::back_up() {
  // The catalogs of a started copy are of another cluster's states.
  if (cluster_.bucket && !has(opt::started_copy))
    report(restores_.from_history(cluster_.bucket->objects()));
  bool lacks_page = false;
  const auto read = [&](const read_request& request) {
    auto page = pages_.read(request);
    lacks_page |= !page;
    return page;
  };
  const std::atomic<bool> never = false;
  backup::pacer pace{never};
  const auto to = target_.open();
  const bool full = random_.one_in(5);
  const std::uint64_t committed = past_.end();
  const auto made = backup::take_backup({"c", read}, *to, "", full, pace);
  if (!made) {
    counts_.add("backups", "interrupted");
    // unavailable: the cleaner was faster.
    if (is_last_ || (!lacks_page && made.code() != errc::unavailable))
      report("a backup fails: " + made.error().detail);
    return;
  }
  counts_.add("backups", full || taken_.empty() ? "full" : "incremental");
  taken_.push_back(static_cast<const backup::manifest&>(*made));
  if (made->position < committed)
    return report(fmt::format("a backup lacks what was committed below position {}", committed));
  report(restores_.from_backups(*to, taken_));
}

void backup_operator::report(const std::string& wrong) const {
  if (wrong.empty()) return;
  std::string positions;
  for (const backup::manifest& one : taken_)
    positions += fmt::format(" {}", one.position);
  cluster_.fail(fmt::format("{}; backups at:{}", wrong, positions));
}

}  // namespace cairn::sim
