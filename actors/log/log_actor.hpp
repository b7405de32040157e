#pragma once
// LogActor: the only writer of a log. apps/ spawns it detached, because it waits for the disk.
//
// It executes the RaftActor's requests (persist, reserve_room, load_entries), and answers before it
// does background work. Reads of published entries for lagging peers go to a ReaderActor, so that
// they never delay a write.
//
// Supervises the SegmentActors: one per segment, started and stopped as the log rolls and is
// trimmed, restarted when one fails. A failed write or sync is not retried: the log is fenced, and
// the NodeActor stops the node.

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/log/segment_directory.hpp"
#include "actors/messages.hpp"
#include "actors/replica/log_store.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <map>
#include <memory>
#include <vector>

namespace cairn::actors {

struct log_actor_config {
  std::uint64_t parent = 0;
  caf::actor node;                  ///< NodeActor
  caf::actor maintenance;           ///< MaintenanceActor
  std::vector<caf::actor> readers;  ///< ReaderActors, at least one
  std::shared_ptr<segment_directory> directory;
  node_events_ptr events{};  ///< may be null
};

class log_state {
public:
  static constexpr const char* name = "cairn.log";

  log_state(caf::event_based_actor* self, std::unique_ptr<log_store> store,
            log_actor_config config);
  caf::behavior make_behavior();

private:
  struct child {
    caf::actor actor;
    bool sealed = false;
    std::uint64_t restarts = 0;
  };

  // For the RaftActor.
  void write(const persist& request);
  void reserve(const reserve_room& request);
  caf::result<caf::message> load(load_entries& wanted);
  void apply_retention_now();
  void trim(const trim_log& unused);
  /// Work that can wait until the answer has been sent.
  void after_write();

  log_closed close();
  void fence_if_needed();

  // Segments.
  /// Makes the children match the log's segments. True when a new segment has begun.
  bool refresh_segments();
  void start_segment(const segment_info& segment, std::uint64_t restarts);
  void stop_segment(log_index base_index);
  void segment_down(const caf::down_msg& down);

  void start_chores();
  [[nodiscard]] log_report report() const;
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  std::unique_ptr<log_store> store_;
  log_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::log,
                       source_name("log", store_->config().name)};
  caf::actor raft_;
  bool chores_running_ = false;
  bool closed_ = false;
  bool fence_reported_ = false;
  std::map<log_index, child> segments_;  // by base index
  std::uint64_t writes_ = 0;
  std::uint64_t loads_ = 0;
  bool opened_ = false;
};

using log_actor = caf::stateful_actor<log_state>;

}  // namespace cairn::actors
