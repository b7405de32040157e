// Reads ranges of objects that never change, through a cache. Readers of the same chunk share one
// request, and one that goes on in order gets larger and larger ranges.
#pragma once

#include "storage/objects/chunk_cache.hpp"
#include "storage/objects/object_target.hpp"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <thread>

namespace cairn::storage {

struct stored_object {
  std::uint64_t id = 0;  ///< as unique as the name
  std::string name;
  std::uint64_t size_bytes = 0;
  std::uint64_t tail_at = 0;  ///< a reader that wants a byte from here on will want the rest
};

struct object_read_counts {
  std::uint64_t requests = 0;
  std::uint64_t bytes = 0;
  std::uint64_t failures = 0;
};

/// Thread-safe. Calls wait for the network and the disk.
class object_reader {
public:
  static constexpr std::uint64_t k_chunk_bytes = 64 * k_kib_bytes;
  /// After two objects in a row were unavailable, requests fail at once for this long, and then
  /// until one attempt has succeeded.
  static constexpr std::uint64_t k_outage_ns = 1'000'000'000;

  /// Does no I/O. `env` must outlive this. See chunk_cache for `directory`.
  object_reader(env& env, std::shared_ptr<object_target> target, std::string directory,
                std::uint64_t cache_bytes);
  /// Waits for a prefetch; object_target::interrupt() shortens that.
  ~object_reader();
  object_reader(const object_reader&) = delete;
  object_reader& operator=(const object_reader&) = delete;

  /// The bytes are not verified: after finding wrong ones, make the cache forget the object. Errors
  /// of object_store::get_range(). @pre the range is within the object.
  [[nodiscard]] result<shared_bytes> read(const stored_object& object, std::uint64_t at,
                                          std::uint64_t size_bytes);
  /// Asks the store itself for the last byte of the object. Errors as for read().
  [[nodiscard]] status probe(const stored_object& object);
  /// Starts to fetch the whole object, if it is small beside the cache and few others wait.
  void prefetch(const stored_object& object);
  /// Calls `work` for each number below `count`, on as many threads as are free, and waits.
  void in_parallel(std::size_t count, const std::function<void(std::size_t)>& work);
  /// Closes the connections that have had no request for 20 s. Call it now and then.
  void close_idle();

  [[nodiscard]] chunk_cache& cache() { return cache_; }
  [[nodiscard]] object_read_counts counts() const;

private:
  /// If chunk `first` is missing, fetches it together with the missing ones before `end`.
  [[nodiscard]] result<shared_bytes> chunk(const stored_object& object, std::uint64_t first,
                                           std::uint64_t end);
  [[nodiscard]] result<shared_bytes> fetch(const stored_object& object, std::uint64_t first,
                                           std::uint64_t end);
  [[nodiscard]] result<shared_bytes> request(const stored_object& object, std::uint64_t at,
                                             std::uint64_t size_bytes);
  void run_prefetches();

  env& env_;
  const std::shared_ptr<object_target> target_;
  const std::uint64_t cache_bytes_;
  chunk_cache cache_;

  mutable std::mutex mutex_;  // guards the rest; the cache's own lock comes after it
  std::condition_variable fetched_;
  std::map<chunk_id, std::shared_ptr<std::optional<status>>> fetching_;  // with the future outcome
  // With the time of their last use, the oldest first.
  std::deque<std::pair<std::unique_ptr<object_store>, std::uint64_t>> idle_stores_;
  std::size_t threads_ = 0;               // of in_parallel()
  std::optional<std::uint64_t> failing_;  // the first object that was unavailable, since a success
  std::optional<error> outage_;
  std::uint64_t try_at_ns_ = 0;  // in an outage
  object_read_counts counts_;
  std::deque<stored_object> prefetches_;  // not empty exactly while prefetcher_ has work
  std::atomic<bool> ending_ = false;
  std::thread prefetcher_;
};

}  // namespace cairn::storage
