#include "apps/sim/cluster/page_reader.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_page_wait_ns = 500 * k_ns_per_ms;
constexpr int k_page_attempts = 8;

}  // namespace

void page_reader::repeat(std::uint64_t pause_ms, const std::function<void()>& work) {
  const std::uint64_t delay_ns = 1 + random_.below(2 * pause_ms * k_ns_per_ms);
  if (cluster_.now_ns() + delay_ns >= end_ns_) return;
  cluster_.after(delay_ns, [this, pause_ms, work] {
    work();
    repeat(pause_ms, work);
  });
}

void page_reader::insist_for(std::uint64_t time_ns) {
  insists_ = true;
  end_ns_ = cluster_.now_ns() + time_ns;
}

result<shared_bytes> page_reader::read(const read_request& request) {
  error why{errc::unavailable, "no node answers"};
  for (int attempt = 0; insists_ || attempt < k_page_attempts; ++attempt) {
    const std::uint64_t pause_ms = attempt > 0 ? 100 : (random_.one_in(12) ? 1000 : 10);
    if (!insists_ || attempt > 0) wait(random_.below(pause_ms * k_ns_per_ms), [] { return false; });
    if (cluster_.now_ns() >= end_ns_ || !cluster_.ok()) break;
    const auto got = std::make_shared<std::optional<actors::read_outcome>>();
    reader_.visit([request, got](node& n) {
      n.consumers->read(request, [got](actors::read_outcome one) { *got = std::move(one); });
    });
    wait(k_page_wait_ns + 4000 * cluster_.options[opt::delay_jitter_us],
         [&] { return got->has_value(); });
    if (!*got) continue;
    if ((*got)->code == errc::none) return (*got)->as<backup_reply>().page;
    why = {(*got)->code, (*got)->detail};
    if (why.code == errc::not_found) break;
  }
  return why;
}

void page_reader::wait(std::uint64_t wait_ns, const std::function<bool()>& done) {
  const std::uint64_t until_ns = std::min(cluster_.now_ns() + wait_ns, end_ns_);
  while (cluster_.ok() && !done() && cluster_.time.run_one(until_ns)) {
  }
}

}  // namespace cairn::sim
