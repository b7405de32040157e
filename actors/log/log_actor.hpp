#pragma once
// LogActor: the only writer of a log. apps/ gives it a blocking strand, because it waits for the
// disk.
//
// It executes the RaftActor's requests (persist, reserve_room, load_entries), and answers before it
// does background work. Reads of published entries for lagging peers go to a ReaderActor, so that
// they never delay a write.
//
// Supervises the SegmentActors: one for each segment, in the log, cleaned or a pack in use. It
// starts and stops them as segments come and go, and restarts one that fails. It keeps what each
// must know, so a restart loses only counters. A failed write or sync is not retried: the log is
// fenced, and the NodeActor stops the node.

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/log/segment_directory.hpp"
#include "actors/messages.hpp"
#include "actors/replica/log_store.hpp"
#include "actors/threads/hosted_actor.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <deque>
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
  caf::actor bucket{};       ///< takes the reads of packs; may be null if there are none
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
    segment_facts facts;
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
  void after_upkeep();

  log_closed close();
  void fence_if_needed();
  void retire_if_deleted();
  [[nodiscard]] bool is_retired() const { return store_->admission().retirement.is_retired(); }

  // Segments.
  /// Calls match_segments() if the log's segments have changed; cheap otherwise. True when a new
  /// segment has begun.
  bool refresh_segments();
  /// Makes the children match the segments and their health.
  void match_segments();
  /// Likewise for some of the log's segments, or of the cleaned ones and packs.
  void match_segments(bool cleaned, segment_span where);
  [[nodiscard]] std::map<segment_id, segment_facts> list_segments(bool cleaned,
                                                                  segment_span where) const;
  /// Starts it if needed. For a pack that has been replaced, it is the BucketActor.
  [[nodiscard]] caf::actor actor_of_pack(const storage::run_file_info& pack);
  void start_segment(const segment_id& id, const segment_facts& facts, std::uint64_t restarts);
  caf::result<sync_segments> sync(const sync_segments& request);
  void segment_down(const caf::down_msg& down);

  void start_chores();
  [[nodiscard]] log_report report() const;
  [[nodiscard]] log_report report_totals();
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  std::unique_ptr<log_store> store_;
  log_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::log,
                       source_name("log", store_->config().name)};
  caf::actor raft_;
  bool chores_running_ = false;
  bool trim_goes_on_ = false;  // the message for its next step is in the mailbox
  bool closed_ = false;
  bool fence_reported_ = false;
  std::map<segment_id, child> segments_;
  std::map<caf::actor_id, segment_id> by_actor_;   // of segments_
  std::deque<storage::run_file_info> read_packs_;  // the oldest first
  std::size_t log_segments_ = 0;  // the log's count and active segment, at the last match
  log_index active_;
  record_offset active_offset_;
  damaged_segments log_damage_;
  damaged_segments cleaned_damage_;
  std::vector<caf::response_promise> awaiting_restart_;  // at most one for each cold read or repair
  std::uint64_t dead_bytes_ = 0;                         // see report_totals()
  std::uint64_t dead_bytes_ns_ = 0;
  std::uint64_t writes_ = 0;
  std::uint64_t loads_ = 0;
};

using log_actor = caf::stateful_actor<log_state, hosted_actor>;

}  // namespace cairn::actors
