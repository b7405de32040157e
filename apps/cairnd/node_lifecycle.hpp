#pragma once
// Lifecycle events of a node's process: started, ready or not and why, stopping. Actors report the
// other events (docs/reference/diagnostics.md).

#include "actors/events/node_events.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/retirement.hpp"
#include "storage/log/recovery.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::apps {

/// Owner: one thread. `events` is not null.
class node_lifecycle {
public:
  using clock = std::chrono::steady_clock;

  node_lifecycle(actors::node_events_ptr events, std::string node_id, std::string version);

  void started(const storage::recovery_report& recovery, std::uint64_t next_offset);
  void joined(const std::string& cluster_id, std::uint64_t number);
  void serving(const char* scheme, const std::string& http, const std::string& peer,
               const std::string& data_dir, std::int64_t took_ms);
  /// Call periodically with the reasons why the node is not ready. Reports an event when they
  /// change, ignoring numbers. It warns only once they have outlasted a normal start or change of
  /// leader.
  void check_readiness(const std::vector<std::string>& unready,
                       clock::time_point now = clock::now());
  /// Call periodically with the number of connected clients. Reports when the node starts and stops
  /// refusing new ones.
  void check_connections(std::uint64_t connected, std::uint64_t connected_max);
  /// Call periodically. Reports values that have changed, and warns once of each conflict.
  void check_settings(const settings_report& now);
  /// Reports it once.
  void retired(const retirement_facts& facts);
  /// `failure`: empty when stopped by a signal.
  void stopping(const std::optional<std::string>& failure);

private:
  log_line report(log_level level, std::string_view state) const;

  actors::event_source events_;
  std::string node_id_;
  std::string version_;
  std::optional<std::string> reported_;  // latest reasons without digits; "" means ready
  clock::time_point warn_from_;          // while it is not ready
  bool has_warned_ = false;              // of these reasons
  bool crowded_ = false;
  bool retired_ = false;
  std::optional<cluster_settings> settings_;  // at the last check
  std::vector<settings_conflict> conflicts_;  // likewise
};

}  // namespace cairn::apps
