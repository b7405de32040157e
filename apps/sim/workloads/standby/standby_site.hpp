// The operator of the standbys, which are the last machines. It takes them away for long, restarts
// them without their flag, and tries recoveries. The member_replacer adds and promotes them.
#pragma once

#include "actors/state/stream_state.hpp"
#include "apps/sim/cluster/machine.hpp"
#include "apps/sim/model/flag_book.hpp"
#include "apps/sim/model/model.hpp"
#include "storage/sim/sim_bucket.hpp"

namespace cairn::sim {

struct standby_counts {
  std::uint64_t absences = 0;
  std::uint64_t promotions = 0;
  std::uint64_t recoveries = 0;  ///< during the faults
  std::uint64_t refused_recoveries = 0;
};

/// It must outlive the scheduler's last event. Its checks fail the run.
class standby_site {
public:
  /// All outlive the site.
  struct surroundings {
    const swarm& config;
    scheduler& time;
    const std::vector<std::unique_ptr<machine>>& machines;
    const model& records;
    flag_book& flags;
    const bool& faults;
    const std::uint64_t& appends_ok;
    // These take places in `machines`.
    std::function<void(std::uint64_t)> stop;
    std::function<void(std::uint64_t)> start;
    std::function<void(std::uint64_t, const std::string&)> fail;
  };

  /// Starts it. @pre nothing is committed yet.
  standby_site(std::uint64_t seed, surroundings around);
  standby_site(standby_site&&) = delete;

  /// The next committed entry. It must make no voter of a machine that has the flag.
  void apply(const raft::entry& e);
  /// True if all have joined, and those without the flag have become voters.
  [[nodiscard]] bool is_settled() const;
  /// A standby must be fit for a recovery. @pre it is ready, and has applied all.
  void check_member(std::uint64_t index);
  /// The packs in the trash and in the bucket that some standby of `leader` does not know to be
  /// trash. Its keeper must not delete them.
  [[nodiscard]] std::vector<std::string> packs_to_spare(const machine& leader,
                                                        const testing::sim_bucket& bucket);
  /// Call it whenever a machine may have applied more.
  void watch(const machine& m);

  [[nodiscard]] const standby_counts& counts() const { return counts_; }

private:
  void act_later();
  /// `appends_ok`: as last seen during the faults.
  void bring_back(std::uint64_t index, std::uint64_t due_ns, std::uint64_t appends_ok);
  void note_trash(const raft::entry& e);
  void recover(std::uint64_t index);

  testing::sim_random random_;
  surroundings world_;
  std::vector<raft::entry> committed_;
  actors::stream_state state_;                     // of committed_; only with a bucket
  std::map<std::uint64_t, log_index> trashed_by_;  // by job
  std::map<raft::node_id, log_index> applied_by_;  // the most so far
  std::set<raft::node_id> unflagged_;              // and not promoted yet
  standby_counts counts_;
};

}  // namespace cairn::sim
