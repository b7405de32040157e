// Compares what plain clients read with the model.
#pragma once

#include "apps/sim/cluster/cluster.hpp"
#include "apps/sim/model/history.hpp"

namespace cairn::sim {

/// Its checks fail the run. Streams are given by their number.
class read_checker {
public:
  /// `of` outlives it.
  explicit read_checker(cluster& of) : cluster_(of) {}

  /// The page for the history, without its times. Nothing: the read has failed.
  [[nodiscard]] std::optional<read_call> check_page(const node& n, std::uint64_t stream,
                                                    const actors::read_outcome& got);
  /// Likewise for the whole stream, while time stands still.
  [[nodiscard]] std::optional<read_call> read_stream(const node& n, std::uint64_t stream);
  /// Reads the whole log. @pre the node has applied all.
  void check_log(const node& n) const;

private:
  [[nodiscard]] bool may_find_damage(const node& n) const;

  cluster& cluster_;
};

}  // namespace cairn::sim
