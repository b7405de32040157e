// Checks the files of the streams: a node gets rid of dead records, and knows when it lacks live
// ones.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

class cleaning final : public part {
public:
  using part::part;

  void opened(node& n) override { watches_[n.index] = {}; }
  void after_upkeep(node& n, actors::stream_effects& out) override;
  void files_changed(node& n) override;

private:
  /// How long a node has kept dead records in its log, not counting pauses.
  struct watch {
    std::uint64_t seen_ns = 0;
    std::uint64_t many_ns = 0;   // far too many of them
    std::uint64_t front_ns = 0;  // a whole segment of them, at `front`
    std::uint64_t front = 0;     // the position where the log's tables start
  };

  std::vector<watch> watches_{cluster_.nodes.size()};  // by index
};

}  // namespace cairn::sim
