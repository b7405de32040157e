// Stands for the RaftActor: ticks a node's replica, gives it its packets, and carries out its
// effects.
#pragma once

#include "actors/replica/replica.hpp"
#include "actors/wire/peer_envelope.hpp"
#include "apps/sim/base/network.hpp"

#include <deque>

namespace cairn::sim {

class node;

/// Ends with the node's process.
class replica_driver {
public:
  explicit replica_driver(node& of);

  /// Call it after each input to the replica. It also drives the reads.
  void drive_soon();
  void deliver(const packet& p);
  /// Delivers it as an event of the process, after those of earlier calls. Other events that have
  /// waited for the end of a pause run in any order.
  void deliver_in_order(const packet& p);
  /// Tells the replica which links have come or gone.
  void see_links();
  /// As the LogActor does: removes the segments that nothing needs. The node may crash.
  void trim(const actors::trim_log& unused);
  /// The process is about to end. A write that has begun may get any part of the way.
  void break_off();

  [[nodiscard]] bool is_writing() const { return writing_ != nullptr; }
  /// No part of a write is on the disk without the rest.
  [[nodiscard]] bool is_between_writes() const { return !writing_ && !unfinished_; }

private:
  void tick();
  void drive();
  /// Checks the guarantees, and tells the observers.
  void observe();
  void follow_members();
  void send_messages(const std::vector<raft::message>& messages);
  void send_appends(const actors::replica_effects& out);
  void use_disk(actors::replica_effects& out);
  void persist(std::shared_ptr<const raft::persist_batch> batch);
  void take_notices(const std::vector<raft::notice>& notices) const;
  [[nodiscard]] status receive(const packet& p);

  node& node_;
  std::deque<packet> unread_;  // see deliver_in_order()
  bool is_due_ = false;
  std::optional<std::uint64_t> take_at_ns_;  // as the replica last asked
  std::vector<bool> links_;                  // as the process knows them, by index
  std::shared_ptr<const raft::persist_batch> writing_;
  // It has failed on a full disk, and will be retried. Its first steps may be on the disk.
  std::shared_ptr<const raft::persist_batch> unfinished_;
};

}  // namespace cairn::sim
