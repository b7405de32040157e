// Offsets of one stream that are known to have no record. A gap never closes, so such a list stays
// true. It need not be complete.
#pragma once

#include <cstdint>
#include <google/protobuf/repeated_field.h>
#include <memory>
#include <span>
#include <vector>

namespace cairn::proto {

/// A value; copies share their memory. Invariant: its gaps are sorted, not empty, and do not touch.
class gap_list {
public:
  struct gap {
    std::uint64_t first = 0;
    std::uint64_t end = 0;
  };
  /// Two numbers for each gap: how far it is from the one before, or from offset 0; and its length.
  using steps = google::protobuf::RepeatedField<std::uint64_t>;

  gap_list() = default;
  /// They may come in any order, overlap or be empty.
  explicit gap_list(std::vector<gap> gaps);
  /// Ignores all from the first malformed gap on.
  explicit gap_list(const steps& from);
  void encode(steps& to) const;

  [[nodiscard]] std::span<const gap> all() const { return gaps_; }
  [[nodiscard]] std::size_t size() const { return gaps_.size(); }
  [[nodiscard]] bool empty() const { return gaps_.empty(); }
  /// How many offsets its gaps have.
  [[nodiscard]] std::uint64_t offsets() const;
  /// The part in [first, end). It keeps at most twice the memory that it needs.
  [[nodiscard]] gap_list within(std::uint64_t first, std::uint64_t end) const;
  /// The first offset from `offset` on that is in no gap.
  [[nodiscard]] std::uint64_t skip(std::uint64_t offset) const;
  /// The end of the first `count` offsets in [first, end) that are in no gap, or of all such.
  [[nodiscard]] std::uint64_t end_of(std::uint64_t count, std::uint64_t first,
                                     std::uint64_t end) const;

private:
  /// The gaps that end after `offset`.
  [[nodiscard]] std::span<const gap> after(std::uint64_t offset) const;

  std::shared_ptr<const std::vector<gap>> memory_;
  std::span<const gap> gaps_;
};

}  // namespace cairn::proto
