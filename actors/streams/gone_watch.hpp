// Finds the parked and delayed rows whose record retention or compaction may have removed. Nobody
// reads such a record, so its row would stay, and hold up the rest of its stream.
#pragma once

#include "actors/state/subscriptions/subscription_tasks.hpp"

#include <set>

namespace cairn::actors {

class stream_state;
class subscription;
struct range;

/// It *sweeps* over those rows in small steps, and only after the log has changed. Pure. Owner: one
/// thread at a time. Nothing here is durable.
class gone_watch {
public:
  /// For the leader: takes a step, and adds to `to.checks`.
  void look(const stream_state& state, subscription_tasks& to);

private:
  struct sweep_start {
    std::uint64_t index = 0;
    std::uint64_t log_ms = 0;
    std::uint64_t finished_round = 0;
  };

  void judge(const stream_state& state, const subscription& s, const range& r,
             std::vector<gone_check>& to);

  sweep_start last_;
  sweep_start now_;
  bool is_sweeping_ = false;
  // Where it goes on.
  std::string name_;
  bool in_delayed_ = false;
  std::pair<std::uint64_t, std::uint64_t> after_;
  std::set<std::uint64_t> floors_;  // the streams whose floor this subscription has asked for
};

}  // namespace cairn::actors
