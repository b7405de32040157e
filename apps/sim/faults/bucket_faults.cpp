#include "apps/sim/faults/bucket_faults.hpp"

namespace cairn::sim {

testing::bucket_faults request_faults_of(const swarm& s) {
  const std::uint64_t one_in = s[opt::bucket_fault_one_in];
  return {.refused_one_in = one_in,
          .answer_lost_one_in = one_in,
          .late_one_in = s[opt::late_changes] != 0 ? one_in : 0,
          .wrong_bytes_one_in = one_in,
          .forgotten_one_in = one_in};
}

void bucket_faults::draw(swarm& s, dice& d) {
  const bool has_bucket = is_on(s);
  s.set(opt::outage_ms, has_bucket ? d.sometimes(3, 3000, 10'000) : 0);
  s.set(opt::bucket_fault_one_in, has_bucket ? d.sometimes(2, 10, 100) : 0);
  s.set(opt::late_changes, has_bucket ? d.below(2) : 0);
}

void bucket_faults::start() {
  set_down(false);
  every(opt::outage_ms, [this] {
    set_down(true);
    cluster_.after(1 + random_.below(5 * k_ns_per_s), [this] { set_down(false); });
  });
}

void bucket_faults::set_down(bool down) {
  testing::bucket_faults faults;
  if (cluster_.has_faults()) faults = request_faults_of(options_);
  faults.down = down;
  cluster_.bucket->objects().set_faults(faults);
}

void bucket_faults::before_keeper(node& /*n*/) {
  if (cluster_.has_faults() && has(opt::bucket_fault_one_in) &&
      random_.one_in(options_[opt::bucket_fault_one_in]))
    cluster_.bucket->lose_unread();
}

}  // namespace cairn::sim
