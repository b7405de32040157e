#pragma once
// One segment: a store file, its index file, and their state. The log's owner thread writes;
// readers get handles from the segment cache.

#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"
#include "storage/segment/index_search.hpp"
#include "storage/segment/scan.hpp"
#include "storage/segment/store_header.hpp"

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <vector>

namespace cairn::storage {

/// Open files of a segment. Shared by readers; closed when the last reader releases them.
struct segment_handles {
  std::unique_ptr<file> store;
  // The index is in one of three places. For the active segment, in these slots. They are not
  // initialised, so that unused ones take no memory.
  std::unique_ptr<std::byte[]> slots;
  std::size_t slot_count = 0;
  /// For a sealed segment, in its file.
  std::unique_ptr<sealed_index> sealed;
  /// In memory, if it was rebuilt and could not be written.
  std::vector<index_entry> rebuilt;
  /// Some frames are damaged. Their entries are placeholders and must not be written to the index
  /// file.
  bool around_damage = false;

  /// For searches in the first `count` entries. @pre the segment has that many.
  [[nodiscard]] index_search search(std::uint64_t count, bool cached_only) const;
  /// The first `count` entries, likewise. corruption: the index has to be rebuilt.
  [[nodiscard]] result<std::vector<index_entry>> read_entries(std::uint64_t count) const;
  /// For the writer: all slots of the active segment's index.
  [[nodiscard]] std::span<index_entry> writable_entries() const;
};

class segment {
public:
  segment(store_header header, const std::string& directory);

  const store_header header;
  const std::string store_path;
  const std::string index_path;

  // Owner thread only.
  store_extent extent;
  /// Reserved up to here; writes below it cannot fail with disk_full.
  std::uint64_t allocated_bytes = 0;
  std::uint64_t durable_bytes = k_store_header_bytes;
  /// Blocks up to here have been written before, so syncing a write to them needs no journal commit
  /// by the file system.
  std::uint64_t filled_bytes = k_store_header_bytes;
  std::uint64_t syncs = 0;  ///< since it became the active one

  // Any thread. Entries and bytes below these are complete in index and store.
  std::atomic<std::uint64_t> entries{0};
  /// The entries that lie wholly below the published end. Readers use only these, because the rest
  /// may be truncated and rewritten. Never decreases.
  std::atomic<std::uint64_t> published_entries{0};
  /// Where they end. Written before published_entries, so a later reader may see more, never less.
  std::atomic<std::uint64_t> published_bytes{k_store_header_bytes};
  /// Time of the first entry. Readers may use it only once that entry is published.
  std::atomic<unix_ms> first_timestamp_ms{0};
  std::atomic<std::uint64_t> end_bytes{k_store_header_bytes};
  /// The size of the earlier segments, with some that are gone. Set before others see the segment.
  std::uint64_t bytes_before = 0;
  std::atomic<bool> sealed{false};
  /// Set when a lookup finds an entry that contradicts the store. The next open rebuilds the index.
  std::atomic<bool> index_suspect{false};

  /// Readers lock it shared. It is locked exclusively while a sealed segment becomes active again,
  /// because the old handles would not see new entries. Lock it before handles_mutex.
  std::shared_mutex reopen_mutex;

  // For the cache.
  std::mutex handles_mutex;
  std::shared_ptr<segment_handles> handles;
  bool removed = false;  ///< being deleted or gone: never recreate its files
  std::atomic<std::uint64_t> last_used{0};

  /// Adopts the extent after a write or a scan. Owner thread only.
  void advance(const store_extent& to);
};

/// Opens both files of an existing segment for reading and checks that the index fits
/// `segment.entries`; an index that does not is rebuilt from the store. corruption if the store
/// does not hold what it should.
[[nodiscard]] result<std::shared_ptr<segment_handles>> open_sealed_handles(env& env,
                                                                           segment& target);

/// Writes a whole index file under a temporary name, syncs it and renames it. It never overwrites
/// the old file, which readers may still have open.
[[nodiscard]] status write_index_file(env& env, segment& target, index_span entries);

/// Releases the reserved space after the last frame of a sealed segment, and moves its index from
/// memory to its file. May run on any thread while others read. On an error the segment is
/// unchanged.
void seal_files(env& env, segment& target);

}  // namespace cairn::storage
