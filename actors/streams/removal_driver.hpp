// Decides what the leader's control entries say about removals: the settings in effect, and which
// rows end. See docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/state/rows/expiry_time.hpp"
#include "actors/streams/round_driver.hpp"
#include "storage/base/cluster_settings.hpp"

#include <deque>

namespace cairn::actors {

class stream_state;

/// Pure. Owner: one thread at a time. Nothing here is durable.
class removal_driver {
public:
  struct leader_facts {
    expiry_time time;
    bool knows_settings = false;  ///< no entry that may change them waits to be applied
  };

  /// Notes when rows appear. Every member calls it on each tick, because any may lead next.
  void watch(const stream_state& state, const cluster_settings& settings, std::uint64_t now_ns);
  /// For log_control::removals. Empty: there is nothing to say. `rows_max`: see
  /// memory_guard::removals_max().
  [[nodiscard]] std::string control(const stream_state& state, const settings_report& settings,
                                    const leader_facts& now, const unwanted_removals& unwanted,
                                    std::optional<std::uint64_t> rows_max = {}) const;

private:
  /// Finds the entries that are older than a window by this node's monotonic clock.
  class entry_ages {
  public:
    void watch(const stream_state& state, std::uint64_t window_ms, std::uint64_t now_ns);
    /// Those from before the node's start count as old.
    [[nodiscard]] std::uint64_t last_old() const {
      return sightings_.empty() ? seen_index_.value_or(0) : sightings_[0].index;
    }

  private:
    /// The rows of later entries were not there before this time.
    struct sighting {
      std::uint64_t index = 0;
      std::uint64_t at_ns = 0;
    };

    std::optional<std::uint64_t> seen_index_;
    std::deque<sighting> sightings_;  // younger than the window; both fields rise
  };

  entry_ages for_undo_;
  entry_ages for_erasure_;
};

}  // namespace cairn::actors
