// The appends of plain clients, with all their attempts. It judges each outcome by the model.
#pragma once

#include "apps/sim/cluster/cluster.hpp"
#include "apps/sim/model/history.hpp"

namespace cairn::sim {

/// The functions that judge return the violated guarantee, or an empty string.
class append_book {
public:
  struct append {
    /// By the number of the stream. The first has the fate and the times of all.
    std::vector<std::pair<std::uint64_t, append_call>> parts{};
    std::uint64_t attempts = 0;
    std::uint64_t rejected = 0;  ///< attempts

    [[nodiscard]] append_call& first() { return parts.at(0).second; }
  };

  /// `of` outlives it.
  explicit append_book(const cluster& of) : cluster_(of) {}

  /// Returns its number.
  [[nodiscard]] std::size_t add();
  [[nodiscard]] append& at(std::size_t number) { return appends_.at(number); }

  /// `acknowledged_before`: acknowledged() when the attempt began.
  [[nodiscard]] std::string judge_receipt(std::size_t number, const append_outcome& receipt,
                                          record_offset acknowledged_before);
  /// `is_current`: its client has not given it up.
  [[nodiscard]] std::string judge_refusal(std::size_t number, const append_outcome& refusal,
                                          bool is_current);
  /// Adds all appends to the histories of their streams.
  [[nodiscard]] std::string finish(std::map<std::uint64_t, history>& histories) const;

  /// The end of all appends that were acknowledged so far.
  [[nodiscard]] record_offset acknowledged() const { return acknowledged_; }
  [[nodiscard]] std::uint64_t receipts() const { return receipts_; }
  /// Those of retries that got the original one.
  [[nodiscard]] std::uint64_t replays() const { return replays_; }
  [[nodiscard]] std::uint64_t count_of(append_fate fate) const;

private:
  const cluster& cluster_;
  std::vector<append> appends_;
  record_offset acknowledged_;
  std::uint64_t receipts_ = 0;
  std::uint64_t replays_ = 0;
};

}  // namespace cairn::sim
