// Opens packs: compressed segments in the bucket. See docs/internals/formats/history.md.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "actors/streams/history_config.hpp"
#include "storage/objects/object_reader.hpp"

namespace cairn::v1 {
class PackRow;
}

namespace cairn::actors {

struct pack_failure {
  std::uint64_t position = 0;  ///< the pack's first
  error why;
  std::uint64_t at_ns = 0;
  std::uint64_t token = 0;
};

/// Thread-safe. The functions of a pack wait for the network; never pass them `cached_only`.
class pack_reader {
public:
  /// The cache's files go into `directory`. Without a target, all reads fail. Does no I/O.
  pack_reader(storage::env& env, const history_config& config, const std::string& directory);

  /// Does no I/O.
  [[nodiscard]] std::shared_ptr<storage::run_file> open(const v1::PackRow& pack) const;
  /// Stands for packs that this node does not know yet. Reading it fails.
  [[nodiscard]] std::shared_ptr<storage::run_file> open_unknown(std::uint64_t begin,
                                                                std::uint64_t end) const;
  /// Asks the bucket, not the cache. not_found: the object is missing.
  [[nodiscard]] static status probe(const storage::run_file& pack);
  /// Call it after each use of a pack. It bounds the memory of their directories, and drops cached
  /// bytes that were wrong.
  void used(const std::shared_ptr<storage::run_file>& pack, const status& outcome);
  /// The last one that used() was told, if that was less than 30 s ago.
  [[nodiscard]] std::optional<pack_failure> recent_failure();
  /// Fetches `pack` and `next` (which may be null) in the background, if much of `pack` was read.
  void look_ahead(const storage::run_file& pack, const storage::run_file* next) const;

  /// Null without a target.
  [[nodiscard]] storage::object_reader* objects() const { return objects_.get(); }

private:
  storage::env& env_;
  const std::string target_name_;
  const std::shared_ptr<storage::object_reader> objects_;

  std::mutex mutex_;  // guards the rest
  std::deque<std::pair<std::shared_ptr<storage::run_file>, std::uint64_t>> loaded_;  // with bytes
  std::set<const storage::run_file*> is_loaded_;
  std::uint64_t loaded_bytes_ = 0;
  std::optional<pack_failure> failure_;
};

/// The packs that stand in for the records which a node has let go of. Never changes.
struct pack_list {
  run_files packs;  ///< from position 0 on, without gaps
  std::shared_ptr<pack_reader> reader;

  [[nodiscard]] bool has(const storage::run_file_info& pack) const {
    const auto found = std::ranges::partition_point(
        packs, [&pack](const auto& one) { return one->info.begin < pack.begin; });
    return found != packs.end() && (*found)->info.number == pack.number;
  }
};

}  // namespace cairn::actors
