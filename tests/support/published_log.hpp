#pragma once
// For tests of a log without a replica, where every entry counts as committed.

#include "storage/log/segmented_log.hpp"

namespace cairn::testing {

/// Lets readers see all entries.
inline void publish_all(const storage::segmented_log& log) {
  const auto end = log.publisher().publish(log_index(log.next_index().value() - 1));
  CAIRN_CHECK(end.ok(), "{}", end.error().detail);
}

/// segmented_log::open(), then publish_all().
[[nodiscard]] inline result<std::unique_ptr<storage::segmented_log>> open_published(
    storage::env& env, const std::string& directory, const storage::log_config& config,
    storage::recovery_report& report) {
  auto log = storage::segmented_log::open(env, directory, config, report);
  if (log) publish_all(**log);
  return log;
}

}  // namespace cairn::testing
