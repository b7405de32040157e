#pragma once
// State that a log's actors share with gateway ports: queue limits, the reasons why the log is not
// ready, and gauges. It is mostly atomic counters, so refusing a request needs no message.

#include "actors/streams/stream_messages.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/retirement.hpp"
#include "storage/base/units.hpp"

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace cairn::actors {

/// Limits of one log. CAF mailboxes are unbounded, so these limit memory use.
struct log_limits {
  std::uint64_t queued_bytes_max = 64 * k_mib_bytes;  ///< payloads accepted but not yet answered
  std::uint32_t queued_appends_max = 32 * 1024;       ///< appends accepted but not yet answered
  std::uint32_t waiting_readers_max = 20'000;         ///< reads that wait for a commit
  std::uint32_t cold_reads_max = 256;                 ///< reads that wait for the disk
  std::uint32_t segment_reads_max = 64;               ///< the same, of one segment
  std::uint32_t disk_turns = 8;  ///< the same, of one client thread; more wait for their turn
  /// Each of: forwarded appends on the leader, uncommitted entries, and unwritten ones.
  std::uint64_t replication_bytes_max = 64 * k_mib_bytes;
  std::uint64_t group_bytes_max = 128 * k_mib_bytes;  ///< members in the coordinator
};

/// A counter with an upper limit.
class bounded_count {
public:
  explicit bounded_count(std::uint64_t max) : max_(max) {}

  /// Adds `n`. Returns false and adds nothing if that would exceed the limit.
  [[nodiscard]] bool try_add(std::uint64_t n) {
    if (count_.fetch_add(n, std::memory_order_relaxed) + n <= max_) return true;
    count_.fetch_sub(n, std::memory_order_relaxed);
    return false;
  }
  /// Like try_add(), but accepts any `n` when the count is 0, so that large requests can succeed.
  [[nodiscard]] bool try_add_or_alone(std::uint64_t n) {
    const auto before = count_.fetch_add(n, std::memory_order_relaxed);
    if (before == 0 || before + n <= max_) return true;
    count_.fetch_sub(n, std::memory_order_relaxed);
    return false;
  }
  void remove(std::uint64_t n) { count_.fetch_sub(n, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t max() const { return max_; }

private:
  const std::uint64_t max_;
  std::atomic<std::uint64_t> count_{0};
};

/// Thread-safe.
class admission_control {
public:
  explicit admission_control(const log_limits& limits, shared_retirement of_node = {});

  /// Reserves room in the append queue. Returns false if the queue is full. An append that is
  /// larger than the whole queue is admitted if the queue is empty.
  [[nodiscard]] bool admit_append(std::uint64_t bytes);
  void release_appends(std::uint64_t count, std::uint64_t bytes);

  [[nodiscard]] std::uint64_t queued_appends() const { return appends_.count(); }
  [[nodiscard]] std::uint64_t queued_bytes() const { return bytes_.count(); }
  [[nodiscard]] std::uint64_t queued_bytes_max() const { return bytes_.max(); }
  [[nodiscard]] bool full() const {
    return appends_.count() >= appends_.max() || bytes_.count() >= bytes_.max();
  }
  /// Counts an append refused for overload. admit_append() counts its own refusals.
  void count_refused() { refused_appends_.fetch_add(1, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t refused_appends() const {
    return refused_appends_.load(std::memory_order_relaxed);
  }

  bounded_count waiting_readers;
  bounded_count cold_reads;
  const std::uint32_t segment_reads_max;
  const std::size_t disk_turns;
  const shared_retirement retirement;

  /// Stops all writes. Only the first reason is kept. `reads_too` also stops reads, for a log that
  /// may differ from the cluster's.
  void fence(std::string reason, bool reads_too = false);
  void set_closing() { closing_.store(true, std::memory_order_release); }
  /// Written by the RaftActor alone, which knows what has been refused.
  void set_disk_full(bool full) { disk_full_.store(full, std::memory_order_relaxed); }
  [[nodiscard]] bool disk_full() const { return disk_full_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool fenced() const { return fenced_.load(std::memory_order_acquire); }
  [[nodiscard]] bool reads_fenced() const { return reads_fenced_.load(std::memory_order_acquire); }
  /// Fenced or retired: nothing more may be written, to the log, its files or the bucket.
  [[nodiscard]] bool halted() const { return fenced() || retirement.is_retired(); }
  [[nodiscard]] bool closing() const { return closing_.load(std::memory_order_acquire); }

  /// Marks the start and end of a write, so that other threads can detect a hung disk.
  void write_begins(std::uint64_t now_ns) { write_since_ns_.store(now_ns); }
  void write_ended() { write_since_ns_.store(0); }

  /// Why this log is not ready, one sentence per reason.
  [[nodiscard]] std::vector<std::string> unready_reasons(std::uint64_t now_ns) const;
  /// Why the log refuses all appends; empty if it does not.
  [[nodiscard]] std::string closed_reason() const;

  // Gauges for metrics; written by the LogActor.
  std::atomic<std::uint64_t> size_bytes{0};
  std::atomic<std::uint64_t> segment_count{0};
  std::atomic<std::uint64_t> segment_restarts{0};
  std::atomic<bool> in_reserve{false};  ///< the free space is too little for ordinary writes
  // Likewise; written by the RepairActor.
  std::atomic<std::uint64_t> checked_bytes{0};
  std::atomic<std::uint64_t> repaired_entries{0};
  std::atomic<std::uint64_t> damaged_entries{0};
  // Likewise; written by the LogActor.
  std::atomic<bool> log_has_chores{false};
  // Likewise; written by the StreamsActor.
  latest<stream_store_counts> stream_counts;
  /// With this entry applied, no work on the files of the streams was due. 0: some is.
  std::atomic<log_index> files_idle_at;
  // Likewise; written by the HistoryActor.
  latest<upload_status> uploads;
  /// The same for the bucket. Without one, it is beyond all entries.
  std::atomic<log_index> bucket_idle_at{log_index(UINT64_MAX)};
  /// The times that retention uses (log_clock::now() and settled()). At most a few ticks old; 0:
  /// not known yet.
  std::atomic<unix_ms> log_time_ms{0};
  std::atomic<unix_ms> settled_time_ms{0};
  std::atomic<unix_ms> jumped_to_ms{0};
  std::atomic<bool> clock_unset{false};  ///< see log_clock::is_missing()

  /// A write that takes longer makes the node unready.
  static constexpr std::uint64_t k_hung_write_ns = 5'000'000'000;

private:
  bounded_count appends_;
  bounded_count bytes_;
  std::atomic<std::uint64_t> refused_appends_{0};
  std::atomic<bool> closing_{false};
  std::atomic<bool> disk_full_{false};
  std::atomic<bool> fenced_{false};
  std::atomic<bool> reads_fenced_{false};
  std::atomic<std::uint64_t> write_since_ns_{0};
  mutable std::mutex mutex_;
  std::string fence_reason_;  // guarded by mutex_
};

}  // namespace cairn::actors
