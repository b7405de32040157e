// Reads the records of new leases from this node's copy, and gives back the leases that it cannot
// deliver. It reads what is on the disk first, and then the rest from the bucket, many at a time.
// It delays the records that are not due, and ends a lease before such a record.
// A lease also ends before a gap that its grant does not name. If the subscription can learn gaps,
// a gap_survey follows, and all leases are given back, so that the pull can get fuller ones.
//
// Invariant: the time that a read takes is not the worker's. While reading is slow, the leases are
// extended and marked as unseen, so they use no attempt even if this node dies. They start afresh
// when they are delivered.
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

  /// Delivers about proto::k_pull_bytes_max at most, and only a part if the bucket is slow. There
  /// are no leases if all their records have been removed, are damaged or are not due. Fails only
  /// if nothing could be read. `done` may run at once. `stalls` runs at most once, before `done`:
  /// the rest is slow to come. With `goes_on`, there is nothing to deliver yet, so the reading goes
  /// on. There are no leases after a survey either. Without `may_start_again`, there is one only
  /// if nothing can be delivered.
  void read(request_id pull, const pull_request& wanted, v1::ConsumerAnswer granted,
            bool may_start_again, completion done, std::function<void(bool goes_on)> stalls);
  /// Gives back the leases that are still being read for this pull. Their `done` will not run.
  void abandon(request_id pull);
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

  using job_ptr = std::shared_ptr<reading>;

  void go_on(const job_ptr& job);
  void start_read(const job_ptr& job, int number, bool skips_bucket);
  /// `before`: the grant's earlier pages.
  void read_page_of(const job_ptr& job, int number, read_request request,
                    std::vector<record_frame> before = {});
  /// Starts the survey's next read. False: there is none.
  bool survey(const job_ptr& job);
  void take_failure(reading& job, int number, const read_outcome& got);
  void deliver(reading& job, int number, const std::vector<record_frame>& frames,
               record_offset searched_to);
  void keep(std::uint64_t stream_id, record_frame rest);
  /// Calls check() for all jobs soon, and again while there are any.
  void watch();
  void check(const job_ptr& job);
  /// Ends the job's reads, and gives back the leases that it has not read.
  void stop(reading& job);
  void finish(const job_ptr& job);
  void hand_over(const job_ptr& job);
  void renew(const job_ptr& job, leases found);

  log_access& log_;
  std::map<std::pair<request_id, std::uint64_t>, job_ptr> jobs_;  // by pull and number
  std::uint64_t last_job_ = 0;
  bool watches_ = false;
  std::map<std::uint64_t, kept_run> kept_;  // by stream id
  std::uint64_t kept_bytes_ = 0;            // read since kept_ was last empty
};

}  // namespace cairn::actors
