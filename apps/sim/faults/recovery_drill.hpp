// What if all machines were lost, except one that has been down for a while? The drill recovers it
// with a duplicate of the bucket and in a time of its own, so the cluster can go on afterwards.
#pragma once

#include "apps/sim/cluster/bucket_advice.hpp"
#include "apps/sim/cluster/lone_node.hpp"
#include "apps/sim/cluster/watched_bucket.hpp"

namespace cairn::sim {

class recovery_drill {
public:
  /// Takes the node's disk as it is now. @pre lone_node::can_copy(survivor)
  recovery_drill(const node& survivor, std::uint64_t seed)
      : bucket_(std::make_shared<watched_bucket>(~seed)), node_(survivor, seed, bucket_, "r") {}

  /// The cluster ends at `now_ns`, with this bucket and these records. The bucket has the `faults`
  /// for the first seconds. Returns what is wrong; empty: nothing. Call it once.
  [[nodiscard]] std::string run(watched_bucket& original, const model& records,
                                const testing::bucket_faults& faults, std::uint64_t now_ns);
  /// The takeover was refused, so the operator has repeated it with --accept-gaps.
  [[nodiscard]] bool was_refused() const { return was_refused_; }

private:
  /// False: `holds` has not become true in this time.
  bool run_until(std::uint64_t limit_ms, advice_taken taken, const std::function<bool()>& holds);
  [[nodiscard]] std::string check_records(const model& records, record_offset end) const;
  [[nodiscard]] std::string check_erasure(const watched_bucket& original);
  [[nodiscard]] std::string in_vain(std::string_view awaited) const;

  const std::shared_ptr<watched_bucket> bucket_;
  lone_node node_;
  std::uint64_t now_ns_ = 0;
  bool was_refused_ = false;
};

}  // namespace cairn::sim
