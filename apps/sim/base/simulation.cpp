#include "apps/sim/base/simulation.hpp"

#include <fmt/format.h>

namespace cairn::sim {

void simulation::run_to(std::uint64_t end_ns) {
  while (ok() && time.run_one(end_ns)) {
  }
}

bool simulation::run_until(const char* what, const std::function<bool()>& holds) {
  note(what);
  const std::uint64_t end_ns = now_ns() + k_liveness_ns;
  for (std::uint64_t look_ns = 0; ok();) {
    if (!time.run_one(end_ns)) fail(fmt::format("liveness: the run still {}", what));
    if (now_ns() < look_ns) continue;
    look_ns = now_ns() + 20 * k_ns_per_ms;
    if (holds()) break;
  }
  return ok();
}

void simulation::fail(const std::string& why, std::uint64_t who) {
  if (!ok() || why.empty()) return;
  failure_ = fmt::format("{:.6f} s, {}: {}", static_cast<double>(now_ns()) / 1e9,
                         who == 0 ? "cluster" : fmt::format("node {}", who), why);
}

}  // namespace cairn::sim
