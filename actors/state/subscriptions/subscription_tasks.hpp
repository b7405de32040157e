// Work for subscriptions that no request asks for. The leader finds it, and a task_runner does it.
#pragma once

#include "storage/base/consumer_queries.hpp"

#include <vector>

namespace cairn::actors {

struct subscription_task {
  subscription_key of;
  bool ticks = false;                      ///< a lease, a delay or a dead letter is due
  bool ends_leases = false;                ///< false: leases still get extra time
  bool counts = false;                     ///< its lag in records is not known yet
  std::vector<std::uint64_t> alarms_ms{};  ///< further delays have ended at these log times
};

struct subscription_tasks {
  std::vector<subscription_task> due;  ///< by id
  std::uint64_t log_ms = 0;            ///< when they were found
};

/// How long leases could not be renewed, and how long ago that ended.
struct lease_grace {
  std::uint64_t outage_ms = 0;
  std::uint64_t since_ms = 0;
};

}  // namespace cairn::actors
