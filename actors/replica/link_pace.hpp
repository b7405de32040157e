// Notices a leader that is much further from a majority than another voter is. Every commit takes
// that round trip, so the other one should lead.
#pragma once

#include "actors/raft/types.hpp"

#include <map>
#include <optional>

namespace cairn::actors {

/// Round trips to a majority.
struct slow_link {
  raft::node_id nearer;
  std::uint64_t own_us = 0;
  std::uint64_t nearer_us = 0;
};

/// Pure; one thread. Times must not go back. A round trip of 0 is unknown.
class link_pace {
public:
  /// Another voter's round trip must be k_factor times as fast and k_gain_us_min shorter, for
  /// k_lasting_ns.
  static constexpr std::uint64_t k_factor = 4;
  static constexpr std::uint64_t k_gain_us_min = 10'000;
  static constexpr std::uint64_t k_lasting_ns = 5'000'000'000;

  void measured(std::uint64_t own_us) { own_us_ = own_us; }
  [[nodiscard]] std::uint64_t own_us() const { return own_us_; }
  /// 0 also for a node that cannot lead.
  void heard(raft::node_id node, std::uint64_t its_us) { others_us_[node] = its_us; }

  /// A node that was chosen by a transfer stays until its links get worse than they are now.
  void begin_term(bool was_chosen);
  /// Its own entries may fill a leader's links, and would fill those of the next one too. So time
  /// does not count while it sends k_loaded_bytes in a second.
  static constexpr std::uint64_t k_loaded_bytes = 256 * 1024;
  void sent(std::uint64_t entry_bytes) { sent_bytes_ += entry_bytes; }
  /// For a leader, at each tick. `is_full`: its write window is.
  [[nodiscard]] std::optional<slow_link> judge(bool is_full, std::uint64_t now_ns);

private:
  std::uint64_t own_us_ = 0;
  std::map<raft::node_id, std::uint64_t> others_us_;
  std::optional<std::uint64_t> accepted_us_;  // own_us_ when it was chosen
  std::optional<std::uint64_t> slow_since_ns_;
  std::uint64_t second_ = 0;
  std::uint64_t sent_bytes_ = 0;  // in that second
};

}  // namespace cairn::actors
