#pragma once
// Latency histograms for the stages of an append. Each thread writes only its own counters, so it
// needs no lock or locked instruction. Readers sum the counters of all threads.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::actors {

/// Stages of an append. The leader measures all except `forward` and `total`. The time of a group
/// or entry counts once for each append in it.
enum class append_stage : std::uint8_t {
  queue,      ///< received by the gateway (if forwarded: by the leader) -> proposed
  forward,    ///< on a follower: sent to the leader -> outcome received
  write,      ///< the write to the store that the entry was part of
  sync,       ///< the fdatasync after the write
  replicate,  ///< proposed -> durable on enough followers to form a quorum with the leader
  commit,     ///< proposed -> committed
  answer,     ///< committed -> visible here and answered
  total,      ///< received by a gateway -> answer ready, on any node
};
inline constexpr std::size_t k_append_stage_count = 8;
[[nodiscard]] std::string_view to_string(append_stage stage);

/// Upper bounds of the buckets; one more bucket is above them all.
inline constexpr std::array<std::uint64_t, 19> k_time_bounds_ns{
    10'000,        20'000,        50'000,        100'000,       200'000,
    500'000,       1'000'000,     2'000'000,     5'000'000,     10'000'000,
    20'000'000,    50'000'000,    100'000'000,   200'000'000,   500'000'000,
    1'000'000'000, 2'000'000'000, 5'000'000'000, 10'000'000'000};
inline constexpr std::size_t k_time_bucket_count = k_time_bounds_ns.size() + 1;

/// Index of the bucket that a duration belongs to: the first whose bound is not below it.
[[nodiscard]] std::size_t time_bucket_of(std::uint64_t ns);

/// One thread's counts, to be merged later.
struct time_tally {
  std::array<std::uint32_t, k_time_bucket_count> counts{};
  std::uint64_t sum_ns = 0;

  /// Records the same duration for `weight` appends.
  void add(std::uint64_t ns, std::uint32_t weight = 1) {
    counts[time_bucket_of(ns)] += weight;
    sum_ns += ns * weight;
  }
  [[nodiscard]] bool empty() const {
    return std::all_of(counts.begin(), counts.end(), [](std::uint32_t n) { return n == 0; });
  }
};

struct time_totals {
  std::array<std::uint64_t, k_time_bucket_count> counts{};
  std::uint64_t sum_ns = 0;

  [[nodiscard]] std::uint64_t count() const;
  void add(const time_totals& more);
};

/// One writer, many readers. A reader may briefly see a count without its time, or the reverse.
class time_counts {
public:
  void add(std::uint64_t ns, std::uint64_t weight = 1);
  void add(const time_tally& tally);
  [[nodiscard]] time_totals totals() const;

private:
  static void increase(std::atomic<std::uint64_t>& counter, std::uint64_t by) {
    counter.store(counter.load(std::memory_order_relaxed) + by, std::memory_order_relaxed);
  }

  std::array<std::atomic<std::uint64_t>, k_time_bucket_count> counts_{};
  std::atomic<std::uint64_t> sum_ns_{0};
};

/// One thread's counters for all stages.
class stage_counts {
public:
  [[nodiscard]] time_counts& of(append_stage stage) {
    return stages_[static_cast<std::size_t>(stage)];
  }
  [[nodiscard]] const time_counts& of(append_stage stage) const {
    return stages_[static_cast<std::size_t>(stage)];
  }

private:
  std::array<time_counts, k_append_stage_count> stages_;
};

/// All histograms of one log. Thread-safe. Memory: about 1.3 KiB per writer (the RaftActor and each
/// gateway thread) and 170 bytes per peer.
class append_times {
public:
  /// Most peers that get their own counters, including former members.
  static constexpr std::size_t k_peers_max = 128;

  /// Counters for one thread; they stay part of the totals forever.
  [[nodiscard]] std::shared_ptr<stage_counts> open();
  /// Counters for the round trip to `node`'s disk, for one writer thread. Returns the same counters
  /// each time, or null beyond k_peers_max.
  [[nodiscard]] std::shared_ptr<time_counts> open_peer(const std::string& node);

  [[nodiscard]] std::array<time_totals, k_append_stage_count> stages() const;
  /// By node id.
  [[nodiscard]] std::map<std::string, time_totals> peers() const;

private:
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<stage_counts>> writers_;         // guarded by mutex_
  std::map<std::string, std::shared_ptr<time_counts>> peers_;  // guarded by mutex_
};

}  // namespace cairn::actors
