#pragma once
// Notices a leader whose disk is much slower than its followers'. Every answer waits for the
// leader's own write, so another node should lead then.

#include <cstdint>
#include <optional>

namespace cairn::actors {

/// Mean times of the slow writes.
struct slow_disk {
  std::uint64_t own_ns = 0;
  std::uint64_t others_ns = 0;  ///< until followers alone were a majority, with the network
};

/// Judges a leader's writes in consecutive periods. Pure; one thread. Times must not go back.
class disk_pace {
public:
  /// A period has at least this length and this many writes.
  static constexpr std::uint64_t k_period_ns = 3'000'000'000;
  static constexpr std::uint64_t k_writes_min = 20;
  /// A write is slow if it takes twice as long as the others', and this much longer.
  static constexpr std::uint64_t k_excess_ns_min = 500'000;
  /// A disk is slow if this share of a period's writes is.
  static constexpr std::uint64_t k_slow_percent = 80;
  /// It is slow too if it stutters: the others were ahead for this share of two periods in a row.
  static constexpr std::uint64_t k_lost_percent = 25;

  void write_begins(std::uint64_t now_ns) { write_ = {now_ns, {}}; }
  /// The entries of the write in flight are committed. Only the first call counts.
  void overtaken(std::uint64_t now_ns) {
    if (write_ && !write_->overtaken_ns) write_->overtaken_ns = now_ns;
  }
  /// The verdict, if this write ends a period in which the disk was slow.
  [[nodiscard]] std::optional<slow_disk> write_ends(std::uint64_t now_ns);

private:
  struct write {
    std::uint64_t begun_ns = 0;
    std::optional<std::uint64_t> overtaken_ns;
  };
  struct period {
    std::uint64_t begun_ns = 0;
    std::uint64_t writes = 0;
    std::uint64_t slow_writes = 0;
    slow_disk sums;
  };

  std::optional<write> write_;
  period period_;
  bool has_lost_time_ = false;  // in the period before
};

}  // namespace cairn::actors
