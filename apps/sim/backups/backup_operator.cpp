#include "apps/sim/backups/backup_operator.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_page_wait_ns = 500 * k_ns_per_ms;
constexpr std::uint64_t k_last_backup_ns = 120 * k_ns_per_s;
constexpr int k_page_attempts = 8;

}  // namespace

backup_operator::backup_operator(std::uint64_t seed, surroundings around)
    : random_(seed),
      world_(std::move(around)),
      past_(world_.streams),
      restores_(random_.next(), past_, counts_),
      end_ns_(world_.config.fault_ms * k_ns_per_ms) {
  back_up_later();
}

void backup_operator::back_up_later() {
  const std::uint64_t delay_ns = 1 + random_.below(2 * world_.config.backup_ms * k_ns_per_ms);
  if (world_.time.now_ns() + delay_ns >= end_ns_) return;
  world_.time.after(delay_ns, [this] {
    back_up();
    back_up_later();
  });
}

void backup_operator::finish() {
  is_last_ = true;
  end_ns_ = world_.time.now_ns() + k_last_backup_ns;
  back_up();
}

void backup_operator::back_up() {
  // The catalogs of a started copy are of another cluster's states.
  if (world_.history != nullptr && world_.config.mishap != bucket_mishap::started_copy)
    report(restores_.from_history(*world_.history));
  bool lacks_page = false;
  const auto read = [&](const read_request& request) {
    auto page = read_page(request);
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
    ++counts_.interrupted;
    // unavailable: the cleaner was faster.
    if (is_last_ || (!lacks_page && made.code() != errc::unavailable))
      report("a backup fails: " + made.error().detail);
    return;
  }
  ++(full || taken_.empty() ? counts_.full : counts_.incremental);
  taken_.push_back(static_cast<const backup::manifest&>(*made));
  if (made->position < committed)
    return report(fmt::format("a backup lacks what was committed below position {}", committed));
  report(restores_.from_backups(*to, taken_));
}

// Each page may come from another node, and much may happen between two of them.
result<shared_bytes> backup_operator::read_page(const read_request& request) {
  error why{errc::unavailable, "no node answers"};
  for (int attempt = 0; is_last_ || attempt < k_page_attempts; ++attempt) {
    const std::uint64_t pause_ms = attempt > 0 ? 100 : (random_.one_in(12) ? 1000 : 10);
    if (!is_last_ || attempt > 0) wait(random_.below(pause_ms * k_ns_per_ms), [] { return false; });
    if (world_.time.now_ns() >= end_ns_ || !world_.failure.empty()) break;
    const auto got = std::make_shared<std::optional<actors::read_outcome>>();
    world_.visit([request, got](machine& m) {
      m.consumers->read(request, [got](actors::read_outcome one) { *got = std::move(one); });
    });
    wait(k_page_wait_ns + 4 * world_.config.net.delay_jitter_ns, [&] { return got->has_value(); });
    if (!*got) continue;
    if ((*got)->code == errc::none) return (*got)->as<backup_reply>().page;
    why = {(*got)->code, (*got)->detail};
  }
  return why;
}

void backup_operator::wait(std::uint64_t wait_ns, const std::function<bool()>& done) {
  const std::uint64_t until_ns = std::min(world_.time.now_ns() + wait_ns, end_ns_);
  while (world_.failure.empty() && !done() && world_.time.run_one(until_ns)) {
  }
}

void backup_operator::report(const std::string& wrong) const {
  if (wrong.empty()) return;
  std::string positions;
  for (const backup::manifest& one : taken_)
    positions += fmt::format(" {}", one.position);
  world_.fail(fmt::format("{}; backups at:{}", wrong, positions));
}

}  // namespace cairn::sim
