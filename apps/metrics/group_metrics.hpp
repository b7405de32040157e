// The metrics of Kafka's consumer groups. Finding a lag may need the disk, so scrapes show the
// result of the latest search.
#pragma once

#include "apps/metrics/node_metrics.hpp"
#include "storage/base/latest.hpp"

#include <stop_token>

namespace cairn::apps {

/// Thread-safe, but only one search may run at a time.
class group_metrics {
public:
  /// No more groups have series of their own: those with members, then those that were used last.
  static constexpr std::size_t k_groups_max = 1000;

  /// True if there are groups, or the latest search has found some. Never needs the disk.
  [[nodiscard]] bool needs_search(const node_metric_sources& from) const;
  /// May wait for the disk.
  void search(const node_metric_sources& from, const std::stop_token& stop);
  /// Adds nothing while there are no groups.
  void collect(metric_families& to) const;

private:
  struct lag {
    std::uint64_t records = 0;
    std::uint64_t ms = 0;
    std::uint64_t uncommitted = 0;
  };
  struct group {
    std::string id;
    std::uint32_t members = 0;
    unix_ms used_ms = 0;
    std::optional<lag> behind{};  ///< nothing: its search has failed
  };
  struct findings {
    std::uint64_t stable = 0;
    std::uint64_t empty = 0;
    std::vector<group> shown;  ///< at most k_groups_max
  };

  [[nodiscard]] static findings list(const node_metric_sources& from, const std::stop_token& stop);
  [[nodiscard]] static std::optional<lag> find_lag(const node_metric_sources& from,
                                                   const std::string& id);

  latest<findings> found_;
};

}  // namespace cairn::apps
