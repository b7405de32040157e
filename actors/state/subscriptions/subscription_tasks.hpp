// Work for subscriptions and retention that no request asks for. The leader finds it, and a
// task_runner does it.
#pragma once

#include "storage/base/consumer_queries.hpp"

#include <memory>
#include <tuple>
#include <vector>

namespace cairn::actors {

struct subscription_task {
  subscription_key of;
  bool ticks = false;                      ///< a lease, a delay or a dead letter is due
  bool ends_leases = false;                ///< false: leases still get extra time
  bool counts = false;                     ///< its lag in records is not known yet
  std::vector<std::uint64_t> alarms_ms{};  ///< further delays have ended at these log times
};

/// Asks whether a subscription's waiting record is gone. See gone_watch.
struct gone_check {
  using key_type = std::tuple<std::uint64_t, std::uint64_t, std::uint64_t, bool>;

  subscription_key of;
  std::string stream;
  std::uint64_t stream_id = 0;
  std::uint64_t offset = 0;
  bool in_gap = false;  ///< false: only the floor can have taken it

  [[nodiscard]] key_type key() const { return {of.id, stream_id, offset, in_gap}; }
};

struct retention_task;

struct subscription_tasks {
  std::vector<subscription_task> due;  ///< by id
  std::uint64_t log_ms = 0;            ///< when they were found
  std::vector<gone_check> checks{};
  std::vector<std::shared_ptr<const retention_task>> counts{};

  [[nodiscard]] bool empty() const { return due.empty() && checks.empty() && counts.empty(); }
};

/// How long leases could not be renewed, and how long ago that ended.
struct lease_grace {
  std::uint64_t outage_ms = 0;
  std::uint64_t since_ms = 0;
};

}  // namespace cairn::actors
