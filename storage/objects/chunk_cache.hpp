// Keeps pieces of objects that never change: the most recent in memory, and more of them in files.
#pragma once

#include "storage/base/units.hpp"
#include "storage/files/env.hpp"

#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <set>

namespace cairn::storage {

struct chunk_id {
  std::uint64_t object = 0;
  std::uint64_t number = 0;

  auto operator<=>(const chunk_id&) const = default;
};

/// Thread-safe; calls wait for the disk. Nothing is synced or checked, so readers must verify what
/// they get. A disk that is full or fails only makes it keep less. It does not know the files of an
/// earlier process: remove those first.
class chunk_cache {
public:
  static constexpr std::uint64_t k_memory_bytes = 32 * k_mib_bytes;

  /// Does no I/O. `env` must outlive this.
  chunk_cache(env& env, std::string directory, std::uint64_t disk_bytes_max)
      : env_(env), directory_(std::move(directory)), disk_bytes_max_(disk_bytes_max) {}

  [[nodiscard]] std::optional<shared_bytes> find(chunk_id id);
  [[nodiscard]] bool has(chunk_id id) const;
  /// @pre no other thread puts the same chunk.
  void put(chunk_id id, const shared_bytes& bytes);
  void forget(std::uint64_t object);

  /// From now on, only these objects may have files. At first, none may.
  void keep_only(std::set<std::uint64_t> objects);
  /// True if no other object has a file. Their removal is durable after a sync of the directory.
  [[nodiscard]] bool is_tidy();
  /// Removes files until the disk has this much free space, and leaves it free from now on.
  void keep_free(std::uint64_t bytes);
  [[nodiscard]] std::uint64_t disk_bytes() const;

private:
  /// The chunks of one level, by their last use.
  struct level {
    struct entry {
      std::uint64_t size_bytes = 0;
      shared_bytes bytes;  // empty on the disk
      std::list<chunk_id>::iterator place;
    };

    [[nodiscard]] const entry* use(chunk_id id);
    void add(chunk_id id, std::uint64_t size, shared_bytes bytes);
    void remove(chunk_id id);

    std::map<chunk_id, entry> entries;
    std::list<chunk_id> order;  // the least recently used comes first
    std::uint64_t size_bytes = 0;
  };

  [[nodiscard]] std::string path_of(chunk_id id) const;
  [[nodiscard]] bool write(chunk_id id, const shared_bytes& bytes) const;
  // These need the lock.
  void remember(chunk_id id, const shared_bytes& bytes);
  [[nodiscard]] bool make_room(std::uint64_t bytes);
  void remove_file(chunk_id id);
  template <class Unwanted>
  void remove_objects(Unwanted unwanted);

  env& env_;
  const std::string directory_;
  const std::uint64_t disk_bytes_max_;

  mutable std::mutex mutex_;  // guards the rest
  level memory_;
  level disk_;  // Invariant: its size and writing_bytes_ together are at most disk_bytes_max_
  std::set<std::uint64_t> kept_;
  std::set<chunk_id> writing_;
  std::uint64_t writing_bytes_ = 0;
  std::set<chunk_id> unremoved_;
  std::uint64_t free_bytes_min_ = 0;
};

}  // namespace cairn::storage
