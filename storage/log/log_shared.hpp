#pragma once
// State shared by a log's writer and its readers.

#include "storage/base/ids.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/lru_cache.hpp"
#include "storage/base/result.hpp"
#include "storage/base/shared_list.hpp"
#include "storage/files/env.hpp"
#include "storage/segment/frame.hpp"
#include "storage/segment/segment.hpp"

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace cairn::storage {

class durable_mark;

/// The header of an entry and its position in the store.
struct located_header {
  frame_header header;
  std::uint64_t position = 0;
};

using segment_list = shared_list<std::shared_ptr<segment>>;

/// @pre the list's last segment takes no more writes.
inline void add_segment(segment_list& list, const std::shared_ptr<segment>& part) {
  if (!list.empty()) part->bytes_before = list.back()->bytes_before + list.back()->end_bytes;
  list.splice(list.size(), 0, {&part, 1});
}

/// Segments in which readers have found damage, by their base index. Thread-safe.
class suspect_segments {
public:
  void add(log_index base) {
    const std::lock_guard lock(mutex_);
    bases_.insert(base);
  }
  [[nodiscard]] std::vector<log_index> take() {
    const std::lock_guard lock(mutex_);
    std::vector<log_index> all(bases_.begin(), bases_.end());
    bases_.clear();
    return all;
  }

private:
  std::mutex mutex_;
  std::set<log_index> bases_;  // guarded by mutex_; no more than there are segments
};

/// Where the frames of one block of a sealed index start. As unverified as that index.
using frame_starts = std::array<std::uint32_t, sealed_index::k_block_entries>;

/// Keeps only the most recently used sealed segments open, so that a log of thousands of segments
/// needs few descriptors. Thread-safe.
class segment_cache {
public:
  segment_cache(env& env, std::size_t open_max) : env_(env), open_max_(open_max) {}

  /// Returns the handles of a segment, and opens them if needed. With `cached_only` it returns
  /// would_block instead of reading or rebuilding the index. offset_trimmed: the files have been
  /// removed.
  [[nodiscard]] result<std::shared_ptr<segment_handles>> acquire(
      const std::shared_ptr<segment>& target, bool cached_only);

  /// Runs `read` with the segment's handles. If it fails with corruption on a sealed segment,
  /// rebuilds the index from the store and retries once. If that fails too, marks the segment as
  /// suspect.
  template <class Read>
  [[nodiscard]] status use(const std::shared_ptr<segment>& target, bool cached_only,
                           const Read& read) {
    std::shared_lock reading(target->reopen_mutex, std::try_to_lock);
    if (!reading && cached_only) return error{errc::would_block, "segment is being reopened"};
    if (!reading) reading.lock();
    for (bool again = false;; again = true) {
      auto handles = acquire(target, cached_only);
      auto done = handles ? read(**handles) : status(handles.error());
      if (done.code() != errc::corruption && done.code() != errc::io_error) return done;
      drop_starts(*target);
      if (again || !handles || done.code() == errc::io_error || !target->sealed ||
          (*handles)->around_damage) {
        suspects.add(target->header.base_index);
        return done;
      }
      target->index_suspect = true;
    }
  }

  /// Hands the segment's handles over to the cache, which may close them.
  void adopt(const std::shared_ptr<segment>& target);

  /// Closes the segment's handles as soon as no reader has them.
  void drop(const std::shared_ptr<segment>& target);

  /// Like drop(), for a segment that is about to be removed. It is never opened again.
  void forget(const std::shared_ptr<segment>& target);

  /// The header of entry `number` of a segment. corruption, io_error, and as acquire(). @pre the
  /// segment has that entry, and nobody truncates it meanwhile.
  [[nodiscard]] result<located_header> read_header(const std::shared_ptr<segment>& target,
                                                   std::uint64_t number);

  /// The block of a sealed segment's `index` that begins with entry number `first`. It is kept,
  /// also when the segment is closed, so that a scattered record costs one read instead of two.
  /// Null: see `index.outcome()`. @pre called within use(), and `index` has all entries.
  [[nodiscard]] std::shared_ptr<const frame_starts> starts(const segment& part, index_search& index,
                                                           std::uint64_t first);

  suspect_segments suspects;

private:
  static constexpr std::uint64_t k_start_blocks_max = 10'000;  // about 4 MiB

  void evict_beyond_limit();
  void drop_starts(const segment& part);

  env& env_;
  const std::size_t open_max_;
  std::atomic<std::uint64_t> clock_{0};
  std::mutex mutex_;  // guards open_; never held together with a segment's handles_mutex
  std::vector<std::shared_ptr<segment>> open_;
  // By the segment's base index, and the number of the block's first entry.
  lru_cache<std::pair<std::uint64_t, std::uint64_t>, std::shared_ptr<const frame_starts>> starts_{
      k_start_blocks_max};
};

/// The position after an entry.
struct entry_end {
  record_offset next_offset;
  std::uint64_t end_bytes = 0;  ///< in its store
};

/// End positions of entries that are appended but not published. Has its own lock, because the
/// writer fills it and the publishing thread drains it.
class unpublished_entries {
public:
  /// The log was opened with `last` as its last entry, ending at `end`. Publishing an earlier entry
  /// needs an index lookup.
  void reset(log_index last, entry_end end);
  void append(entry_end end);
  /// The log now ends with `last`. @pre `last` has not been published.
  void truncate(log_index last, entry_end end);

private:
  friend class log_publisher;
  friend struct log_shared;
  std::mutex mutex_;
  // Invariant: ends_ holds the entries first_ and following; the newest one stays when it is
  // published.
  log_index first_;
  std::deque<entry_end> ends_;
};

struct log_shared {
  log_shared(env& e, std::size_t open_max) : environment(e), cache(e, open_max) {}

  env& environment;
  segment_cache cache;
  /// Published range. Invariant: lowest <= visible_end; visible_end never falls.
  std::atomic<std::uint64_t> lowest{0};
  std::atomic<std::uint64_t> visible_end{0};
  /// The last entry that readers see. Never falls. Written under the lock of `unpublished`.
  std::atomic<std::uint64_t> visible_index{0};
  unpublished_entries unpublished;
  /// Set for a damaged_log: its files may be padded or cut, and its last entries uncommitted.
  struct unopened_log {
    log_index committed;
  };
  std::optional<unopened_log> unopened;
  /// Records the published end while the log is open; otherwise null. Guarded by the same lock.
  durable_mark* mark = nullptr;

  void remember_in(durable_mark* page);

  /// Lets readers see the records below `end`, the entries up to `last`, and the bytes below
  /// `end_bytes` of the store that has `last`. @pre the lock of `unpublished` is held.
  void show(log_index last, record_offset end, std::uint64_t end_bytes);

  /// Segments in offset order, the last one active. Immutable: a change makes a new list.
  [[nodiscard]] std::shared_ptr<const segment_list> segments() const { return segments_.get(); }
  void set_segments(segment_list list) { segments_.set(std::move(list)); }

private:
  latest<segment_list> segments_;
};

}  // namespace cairn::storage
