// Keeps the streams of one log on disk: writes checkpoints, cleans, compresses and erases, and
// copies from other members what this node lacks or has lost. No CAF and no threads, so both the
// StreamsActor and the simulator can drive it. See docs/internals/adr/0040-streams.md.
//
//   store.receive(...); store.catch_up(...);   // as many as there are
//   stream_effects out = store.work();         // again at out.due_ns, or when a checkpoint is due
#pragma once

#include "actors/streams/copy/catch_up_copy.hpp"
#include "actors/streams/copy/repair_copy.hpp"
#include "actors/streams/upkeep/compactor.hpp"
#include "actors/streams/upkeep/eraser.hpp"
#include "actors/streams/upkeep/planner.hpp"
#include "actors/streams/upkeep/undo_room.hpp"
#include "actors/streams/upkeep/usage_meter.hpp"

namespace cairn::actors {

/// Gives the planner its facts, and the jobs their turns and messages.
/// Owner: one thread, which may wait for the disk.
class stream_store {
public:
  stream_store(storage::env& env, const stream_store_config& config,
               std::shared_ptr<applied_streams> streams,
               std::shared_ptr<const storage::log_reader> log);
  ~stream_store();

  /// Loads the newest checkpoint if `fits(its last entry, whether it needs the log's entries)`. If
  /// it does not fit or is damaged, returns corruption and changes nothing. Call this first.
  [[nodiscard]] status load(const std::function<bool(raft::log_position, bool)>& fits);
  /// The alternative to load(): removes all files, so that the log is applied from its first entry.
  [[nodiscard]] status reset();
  /// Writes a checkpoint if anything has changed; durable on return. disk_full: try again later.
  /// io_error: the node must stop.
  [[nodiscard]] status save();
  /// Call it after each entry while the whole log is applied again. It passes a new round of
  /// compaction at once, before later entries forget what was aborted. io_error: as above.
  [[nodiscard]] status pass_round();

  /// Does the work that is due, up to about one segment's worth.
  [[nodiscard]] stream_effects work();
  /// True if work() has nothing left to do, until an entry is applied or time passes. Work that
  /// rests or has failed is still due. Scrubbing never ends, so it does not count.
  [[nodiscard]] bool is_idle() const;

  /// The other members. Call it after set_members().
  void set_peers(std::vector<raft::node_id> peers);
  /// See erasure_ledger and round_ledger.
  void set_members(raft::node_id self, std::vector<raft::node_id> members,
                   const std::vector<raft::node_id>& standbys = {}) {
    compactor_.ledger.set_members(self, members, standbys);
    eraser_.ledger.set_members(self, std::move(members));
  }
  /// Starts a copy. Replaces an earlier request, but keeps the records already copied. If the copy
  /// does not fit on the disk, it fails, and the store makes room for the next one.
  void catch_up(const copy_wanted& wanted) { catch_up_.begin(wanted, running_copy()); }
  /// The disk is too full for the leader's entries. Drops the records that the leader knows to be
  /// dead. Call it before each work() while that lasts.
  void make_room(raft::node_id leader) { room_.want(leader); }
  /// This node leads a group of one, so no other node will send it more. Its log ends at
  /// `last_entry`. See `cairnd recover`.
  void continue_alone(log_index last_entry) { catch_up_.give_up(last_entry); }
  [[nodiscard]] log_index applied() const { return store_.applied().entry.index; }
  /// See manifest::whole_at.
  [[nodiscard]] log_index whole_at() const { return files_.content().whole_at; }
  /// invalid_argument: malformed.
  [[nodiscard]] status receive(raft::node_id from, peer_kind kind, const shared_bytes& head,
                               const shared_bytes& body);
  /// Call this when a reader has failed at `position`. A damaged table is rebuilt; damaged records
  /// are copied from another member. Returns would_block while that is in progress (call again
  /// after work()), ok if the read may be retried, or else the error.
  [[nodiscard]] status repair(record_offset position);
  /// The entry at this position is damaged, and no member's log has it. They may have cleaned it,
  /// so this node gets the records from them and cleans that far too.
  void clean_past(record_offset position);

  [[nodiscard]] stream_store_counts counts() const;
  [[nodiscard]] damaged_segments damage() const;
  /// See live_meter::audit().
  [[nodiscard]] std::string audit() { return meter_.audit(); }

private:
  [[nodiscard]] upkeep_facts facts() const;
  /// Returns the facts at its end.
  upkeep_facts take_turn();
  [[nodiscard]] result<pace> run(upkeep_job job, const upkeep_facts& now);
  [[nodiscard]] status let_go_of_uploaded();
  void release();
  [[nodiscard]] bool is_blocked_by_removals() const;
  [[nodiscard]] std::uint64_t due_ns(const upkeep_facts& now);
  [[nodiscard]] copy_receiver* running_copy();
  void drive_copy();
  void after_catch_up();
  [[nodiscard]] std::string why_unready() const;

  store_context store_;
  file_set& files_ = store_.files;
  planner planner_;
  scrubber scrubber_{store_};
  live_meter meter_{store_, scrubber_};
  checkpointer checkpoints_{store_, scrubber_, meter_};
  cleaner cleaner_{store_, scrubber_, meter_};
  eraser eraser_{store_, scrubber_, meter_, checkpoints_, cleaner_};
  compactor compactor_{store_, scrubber_, checkpoints_, cleaner_};
  undo_room undo_room_{store_, meter_};
  usage_meter usage_{store_};
  pack_follower packs_{store_};
  repair_copy repair_{store_, packs_, scrubber_};
  room_copy room_{store_, packs_};
  catch_up_copy catch_up_{store_, packs_, room_, [this] { after_catch_up(); }};
};

}  // namespace cairn::actors
