// The bucket of a simulated cluster, and what is known about its objects.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "apps/sim/model/model.hpp"
#include "storage/objects/object_target.hpp"
#include "storage/sim/sim_bucket.hpp"

namespace cairn::sim {

class watched_bucket final : public storage::object_target {
public:
  struct pack {
    std::string name;
    std::uint64_t begin = 0;  ///< a position
    std::uint64_t end = 0;
    std::vector<shared_bytes> records;  ///< of each run
  };

  explicit watched_bucket(std::uint64_t seed) : dice_(seed) {}

  result<std::unique_ptr<storage::object_store>> open(patience /*how*/) override {
    return objects_.open();
  }
  [[nodiscard]] std::string name() const override { return "sim:/"; }

  /// The target of a node that does not share this one.
  [[nodiscard]] std::shared_ptr<watched_bucket> elsewhere();

  // These two return what is wrong; empty: nothing. `records` must not be behind any node.
  /// Call it before a node's keeper works.
  [[nodiscard]] std::string watch(const actors::applied_streams& streams, const model& records);
  /// Call it after a keeper has worked that may have changed the bucket.
  [[nodiscard]] std::string check(const model& records);

  /// Removes the newest pack if the last watch() was the first to see its positions.
  void lose_unread();
  /// Removes any of the packs in use. False: none was removed.
  bool lose_any();
  /// Tries to store the lost packs again that are still in use.
  void put_back();
  /// True if it has all packs in use.
  [[nodiscard]] bool is_whole() const;
  /// True if it has the cluster's newest catalog, and that is of a later job.
  [[nodiscard]] bool has_catalog_after(std::uint64_t job) const;
  /// All that were ever committed, by token.
  [[nodiscard]] const std::map<std::uint64_t, pack>& packs() const { return packs_; }
  [[nodiscard]] testing::sim_bucket& objects() { return objects_; }

private:
  /// Also looks elsewhere().
  [[nodiscard]] const std::string* find_anywhere(const std::string& name) const;
  bool lose(const pack& one);

  testing::sim_env dice_;
  testing::sim_bucket objects_{dice_};
  std::map<std::uint64_t, pack> packs_;
  std::uint64_t last_commit_ = 0;
  std::vector<const pack*> needed_;  // at last_commit_, by position
  std::string catalog_;              // the name of the newest
  std::uint64_t catalog_job_ = 0;
  std::vector<pack> catalogued_;             // without records
  std::map<std::string, std::string> lost_;  // bytes by name
  std::shared_ptr<watched_bucket> elsewhere_;
  std::uint64_t end_ = 0;           // of the packs
  std::uint64_t unread_from_ = 0;   // end_ before the last watch()
  std::uint64_t confirmed_to_ = 0;  // by any node
};

}  // namespace cairn::sim
