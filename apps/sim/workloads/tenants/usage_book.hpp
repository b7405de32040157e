// The space that the model's live records take.
#pragma once

#include "apps/sim/model/model.hpp"

namespace cairn::sim {

/// A node measures runs, which the model does not know. The bounds are equal, except for the
/// headers between appends of one entry, an entry that is partly trimmed, and compacted records.
struct usage_bounds {
  std::uint64_t bytes_min = 0;
  std::uint64_t bytes_max = 0;

  [[nodiscard]] bool holds(std::uint64_t bytes) const {
    return bytes >= bytes_min && bytes <= bytes_max;
  }
};

/// Pure.
class usage_book {
public:
  /// `records` outlives it.
  explicit usage_book(const model& records) : model_(records) {}

  /// The next committed entry.
  void apply(const raft::entry& e);
  /// On a node that has left the positions below `local_from` to the bucket.
  [[nodiscard]] usage_bounds of(std::string_view prefix, std::uint64_t local_from) const;

private:
  /// A record's bytes in its entry.
  struct place {
    log_index entry;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };

  void add(const model::stream& s, std::uint64_t first, usage_bounds& to) const;

  const model& model_;
  std::vector<place> places_;  // by position
};

}  // namespace cairn::sim
