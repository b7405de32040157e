// The operator of the standbys, which are the last nodes. It takes them away for long, restarts
// them without their flag, and tries recoveries. The member_replacer adds and promotes them.
#pragma once

#include "actors/state/stream_state.hpp"
#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option distance_ms{"distance_ms"};  ///< between standbys and others, each way

}  // namespace opt

class standby_site final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::standbys] != 0; }

  standby_site(cluster& of, std::uint64_t seed);

  void start() override { act_later(); }
  /// A standby must be fit for a recovery.
  void check_member(node& n) override;
  /// Until all have joined, and those without the flag have become voters.
  [[nodiscard]] bool is_busy() const override;
  /// It must make no voter of a node that has the flag.
  void after_commit(const raft::entry& e) override;
  void before_upkeep(node& n) override;
  // A keeper must not delete a pack that some standby does not know to be trash.
  void before_keeper(node& n) override;
  void after_keeper(node& n) override;

private:
  void act_later();
  /// `receipts`: as last seen during the faults.
  void bring_back(node& n, std::uint64_t due_ns, std::uint64_t receipts);
  void note_trash(const raft::entry& e);
  void recover(const node& n);

  std::vector<std::string> spared_;  // packs, during a turn of a keeper
  std::vector<raft::entry> committed_;
  actors::stream_state state_;                     // of committed_; only with a bucket
  std::map<std::uint64_t, log_index> trashed_by_;  // by job
  std::map<raft::node_id, log_index> applied_by_;  // the most so far
  std::set<raft::node_id> unflagged_;              // and not promoted yet
};

}  // namespace cairn::sim
