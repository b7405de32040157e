// The bucket of a simulated cluster, and what the world knows about its objects.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "storage/objects/object_target.hpp"
#include "storage/sim/sim_bucket.hpp"

#include <set>

namespace cairn::sim {

class watched_bucket final : public storage::object_target {
public:
  struct pack {
    std::string name;
    std::uint64_t end = 0;              ///< a position
    std::vector<shared_bytes> records;  ///< of each run
  };

  explicit watched_bucket(std::uint64_t seed) : dice_(seed) {}

  result<std::unique_ptr<storage::object_store>> open(patience /*how*/) override {
    return objects_.open();
  }
  [[nodiscard]] std::string name() const override { return "sim:/"; }

  /// Call it before and after a node's keeper works. Returns what is wrong; empty: nothing.
  [[nodiscard]] std::string watch(const actors::applied_streams& streams);
  /// Removes the newest pack if no node has confirmed it. Nothing could bring back another one.
  void lose_unconfirmed();
  /// All that were ever committed, by token.
  [[nodiscard]] const std::map<std::uint64_t, pack>& packs() const { return packs_; }
  [[nodiscard]] testing::sim_bucket& objects() { return objects_; }

private:
  testing::sim_env dice_;
  testing::sim_bucket objects_{dice_};
  std::map<std::uint64_t, pack> packs_;
  std::uint64_t last_commit_ = 0;
  std::vector<std::uint64_t> needed_;  // tokens of the packs at last_commit_, by position
  std::set<std::uint64_t> lost_;
  std::uint64_t confirmed_to_ = 0;  // by any node
};

}  // namespace cairn::sim
