// Reads the records of new leases from this node's copy, and gives back the leases that it cannot
// deliver.
#pragma once

#include "actors/subscriptions/log_access.hpp"
#include "storage/base/lease.hpp"

#include <map>

namespace cairn::actors {

/// Owner: the thread of its log_access, which outlives it.
class lease_reader {
public:
  using completion = std::function<void(result<leases>)>;

  explicit lease_reader(log_access& log) : log_(log) {}

  /// Delivers about proto::k_pull_bytes_max at most. There are no leases if all their records have
  /// been removed, or are damaged. Fails only if nothing could be read. `done` may run at once.
  void read(const subscription_key& of, v1::ConsumerAnswer granted, completion done);
  /// Ends leases that no worker has seen. They use no attempt.
  void give_back(const subscription_key& of, const leases& unseen);

private:
  struct reading;
  /// The rest of a run that was longer than its lease. Without it, each small lease would read and
  /// verify the whole run again.
  struct kept_run {
    record_frame frame;
    std::uint64_t until_ns = 0;
  };

  void go_on(const std::shared_ptr<reading>& job);
  void take_read(reading& job, read_outcome got);
  void deliver(reading& job, std::vector<record_frame> frames);
  void keep(std::uint64_t stream_id, record_frame rest);
  void finish(const std::shared_ptr<reading>& job);

  log_access& log_;
  std::map<std::uint64_t, kept_run> kept_;  // by stream id
  std::uint64_t kept_bytes_ = 0;            // read since kept_ was last empty
};

}  // namespace cairn::actors
