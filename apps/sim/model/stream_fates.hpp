// What transactions and compaction have done to each record of a stream in the model.
#pragma once

#include "apps/sim/model/history.hpp"
#include "storage/base/bytes.hpp"

#include <array>
#include <string_view>

namespace cairn::sim {

/// The streams of keyed_clients. The last one is never compacted.
inline constexpr std::array<std::string_view, 3> k_keyed_names{"s/k0", "s/k1", "s/k2"};

/// The numbers are positions in the log: a state that has applied up to there knows it.
struct record_fate {
  std::optional<std::string> key{};
  bool tombstone = false;
  bool aborted = false;
  std::uint64_t decided = 0;       ///< it is in no open transaction
  std::uint64_t dead = k_never;    ///< it may be gone
  std::uint64_t hidden = k_never;  ///< it must be gone

  [[nodiscard]] bool is_committed() const { return decided != k_never && !aborted; }
  [[nodiscard]] std::string text() const;
};

/// Pure.
class stream_fates {
public:
  struct offsets {
    std::uint64_t compact_to = 0;
    std::uint64_t compacted = 0;
    std::uint64_t purged = 0;
    bool operator==(const offsets&) const = default;
  };

  /// A batch has been stored at `first`.
  void add(std::uint64_t first, byte_span records, bool is_open);
  void decide(std::uint64_t offset, bool commits, std::uint64_t position);
  /// A round has begun or ended.
  void advance(const offsets& to, std::uint64_t position);

  /// Of any offset.
  [[nodiscard]] const record_fate& of(std::uint64_t offset) const;
  [[nodiscard]] bool is_dead(std::uint64_t offset) const { return of(offset).dead != k_never; }
  /// For a state at this position. k_never: there is none.
  [[nodiscard]] std::uint64_t first_open(std::uint64_t position = k_never - 1) const;
  [[nodiscard]] const offsets& reached() const { return reached_; }
  /// True if no record has a key or a transaction.
  [[nodiscard]] bool empty() const { return fates_.empty(); }

private:
  std::vector<record_fate> fates_;  // by offset
  offsets reached_;
};

}  // namespace cairn::sim
