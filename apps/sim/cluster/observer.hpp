// The events of a cluster that faults and checks can follow.
#pragma once

#include "actors/replica/log_store.hpp"
#include "actors/replica/replica.hpp"
#include "actors/streams/stream_store.hpp"

namespace cairn::sim {

class node;

/// What a process is started with.
struct node_config {
  actors::log_store_config store;
  actors::replica_config replica;
  bool repairs = false;      ///< it scrubs its log, and gets damaged entries from its peers
  bool knows_peers = false;  ///< it can copy the files of its streams from them
};

/// None of these may stop or start a node, because the node is in the middle of its work.
class observer {
public:
  virtual ~observer() = default;

  /// True while it waits for something that must end before the cluster counts as at rest.
  [[nodiscard]] virtual bool is_busy() const { return false; }

  // The next committed entry, before and after the model has applied it.
  virtual void before_commit(const raft::entry& /*e*/) {}
  virtual void after_commit(const raft::entry& /*e*/) {}

  /// May be asked at any time, so it must change nothing else.
  virtual void configure(const node& /*n*/, node_config& /*config*/) const {}
  /// A new process has its store, but no replica yet.
  virtual void opened(node& /*n*/) {}
  virtual void stopped(node& /*n*/) {}

  /// Its replica has handled its input, and the model has all that is committed.
  virtual void stepped(node& /*n*/, const raft::core_status& /*before*/) {}
  /// It has another role or leader, or other members.
  virtual void leadership_changed(node& /*n*/) {}
  virtual void persisted(node& /*n*/, const raft::persist_batch& /*batch*/) {}
  /// Before the client hears of it.
  virtual void answered(node& /*n*/, actors::client_token /*client*/,
                        const append_outcome& /*outcome*/) {}
  /// Its reads have seen all that it has applied, so none that still waits has anything to get.
  virtual void reads_woken(node& /*n*/) {}

  // Around each turn of its stream_store. The messages are not sent yet.
  virtual void before_upkeep(node& /*n*/) {}
  virtual void after_upkeep(node& /*n*/, actors::stream_effects& /*out*/) {}
  /// After a start, a copy, some cleanings, and at the end: the time for costly checks of files.
  virtual void files_changed(node& /*n*/) {}

  // Around each turn of its history_keeper.
  virtual void before_keeper(node& /*n*/) {}
  virtual void after_keeper(node& /*n*/) {}
};

}  // namespace cairn::sim
