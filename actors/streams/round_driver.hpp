// Decides when the leader begins and finishes rounds of compaction. The stream_store and the
// history_keeper tell it how far the work is, and the replica writes its commands. See
// docs/internals/adr/0093-gaps-and-compaction.md.
#pragma once

#include "actors/raft/types.hpp"
#include "actors/state/rows/expiry_time.hpp"
#include "actors/wire/copy_codec.hpp"

#include <map>
#include <mutex>
#include <vector>

namespace cairn::actors {

class stream_state;

/// True if the bucket has a pack, or is about to get one.
[[nodiscard]] bool has_packs(const stream_state& state);
/// The round that all packs have passed, but for held streams. New packs must have passed it too.
[[nodiscard]] std::uint64_t round_of_packs(const stream_state& state);

/// What a member asks the leader to end. See undo_room.
struct unwanted_removals {
  log_index through{};  ///< all ordinary ones up to this entry
  wire::wanted_space space{};

  bool operator==(const unwanted_removals&) const = default;
};

struct round_progress {
  std::uint64_t passed = 0;   ///< by all members, with the packs that they read
  std::uint64_t settled = 0;  ///< no member is working on this round: each has passed it, or cannot
  std::map<raft::node_id, std::uint64_t> passed_by{};  ///< at least; without standbys
  /// All members have this round in their logs. Packs lose no record to a later one: a recovery
  /// from such a member would have neither that record nor the one that replaces it.
  std::uint64_t begun = 0;
  bool misses_member = false;  ///< `begun` has been behind for some seconds
  bool has_passed = false;     ///< this node's files, the last round
  bool needs_room = false;     ///< the disk of some member is nearly full
  log_index ends_through{};    ///< some member cannot keep the removals up to this entry
  wire::wanted_space space{};  ///< the latest request of a member
  /// A standby lacks the last round. If `begun` has gone on without it, packs lose only aborted
  /// records.
  bool standby_is_behind = false;
  /// By each standby, as it has last answered. See round_driver::await_standbys().
  std::map<raft::node_id, log_index> applied_by{};
  std::uint64_t state_bytes_max = 0;  ///< see memory_guard::set_members_budget()
};

/// Thread-safe. Nothing here is durable.
class round_driver {
public:
  void set_progress(const round_progress& now);
  [[nodiscard]] round_progress progress() const;
  /// Each standby is asked until it has applied this entry.
  void await_standbys(log_index entry);
  [[nodiscard]] log_index awaited_entry() const;
  /// Unless the work on the packs is stalled, the next round waits for it.
  void set_packs_stalled(bool stalled);
  /// True if this node leads, and its round waits for a bucket that is stalled or `is_silent`.
  [[nodiscard]] bool wants_bypass(bool is_silent) const;
  /// `body` is a v1::CompactionCommand. It is returned once.
  void set_bypass(std::string body);
  /// See dead_search::measure_command().
  void set_measure(std::string body);

  /// For the leader: bodies of op::compaction. Returns them again if they are not applied.
  [[nodiscard]] std::vector<std::string> take_commands(const stream_state& state,
                                                       const expiry_time& now, std::uint64_t now_ns,
                                                       std::uint64_t erase_within_ms);
  /// True if the member's files are known to have passed each round that has finished, or that may
  /// finish without it.
  [[nodiscard]] bool is_whole(const stream_state& state, raft::node_id member) const;

private:
  [[nodiscard]] bool takes_all_at(std::uint64_t now_ns, std::uint64_t erase_within_ms) const;

  mutable std::mutex mutex_;  // guards the rest
  round_progress progress_;
  log_index awaited_entry_;
  bool packs_stalled_ = true;  // a node without a target never works on them
  std::string measure_;
  std::string bypass_;
  bool waits_for_packs_ = false;
  std::pair<std::uint64_t, std::uint64_t> sent_at_;  // the state's two rounds at the last command
  std::uint64_t again_ns_ = 0;
  std::uint64_t finishing_ = 0;    // the highest round that a command has finished, applied or not
  std::uint64_t took_all_ns_ = 0;  // 0: never
  std::uint64_t worked_ns_ = 0;    // when a round was last seen running
};

}  // namespace cairn::actors
