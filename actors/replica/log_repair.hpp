#pragma once
// Keeps committed entries readable. Checks the log on disk in small steps, and replaces damaged
// frames with copies from other members. Uses no CAF and no threads, so both the actor and the
// simulator can drive it.
//
//   repair.set_time(now);
//   repair.look(); repair.receive(...);              // as many as there are
//   while (repair.work()) { }                        // reads and writes the disk, bounded
//   repair_effects out = repair.take();
//
// One range of damaged entries is fetched at a time. Each member is asked in turn. When none has a
// good copy, the damage stays known, and they are asked again after a pause.

#include "actors/replica/messages.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/wire/repair_codec.hpp"
#include "storage/log/log_reader.hpp"
#include "storage/log/log_scrubber.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace cairn::actors {

struct repair_config {
  /// All committed data is read once in this time, or sooner for a small log (see
  /// k_scrub_bytes_per_s_min). 0: check only segments in which readers have found damage.
  std::uint64_t scrub_interval_ns = 7 * 24 * 3600 * std::uint64_t{1'000'000'000};
  std::uint64_t answer_timeout_ns = 2'000'000'000;
  /// Pause before asking again when no member had a good copy. If one was silent, the pause is
  /// answer_timeout_ns.
  std::uint64_t retry_ns = 30'000'000'000;
};

/// An event to report to operators.
struct repair_event {
  enum class kind : std::uint8_t {
    damaged,   ///< found
    repaired,  ///< replaced, durably
    stuck,     ///< no member has a good copy, or it cannot be written
  };
  kind what = kind::damaged;
  std::string file;
  std::uint64_t position_bytes = 0;
  log_index first_index;
  std::uint64_t entries = 0;
  record_offset first_offset;
  std::uint64_t records = 0;
  raft::node_id peer;  ///< with `repaired`: where the copy came from
  std::string detail;  ///< with `stuck`: why
};

struct repair_effects {
  /// Call request_dropped() for each one that cannot be sent.
  std::vector<std::pair<raft::node_id, wire::repair_request>> requests;
  std::vector<repair_event> events;
  /// Positions of damaged entries that no member has, or that one has trimmed and no other has
  /// sent. For stream_store::clean_past().
  std::vector<record_offset> lost;
};

/// Totals since the start.
struct repair_counts {
  std::uint64_t checked_bytes = 0;
  std::uint64_t repaired_entries = 0;
  std::uint64_t damaged_entries = 0;  ///< known and not repaired yet
};

/// Owner: one thread, which may wait for the disk.
class log_repair {
public:
  static constexpr std::uint64_t k_scrub_bytes_per_s_min = 64 * k_kib_bytes;
  static constexpr std::uint64_t k_step_bytes = 1 * k_mib_bytes;
  static constexpr std::size_t k_damage_max = 4096;

  /// `random` picks where the first scrub starts, so that a node that restarts often still checks
  /// its whole log.
  log_repair(storage::log_scrubber scrubber, const repair_config& config, std::uint64_t random);

  void set_time(std::uint64_t monotonic_ns) { now_ns_ = monotonic_ns; }
  /// The other members of the group.
  void set_peers(std::vector<raft::node_id> peers);
  /// Checks the segments in which readers have found damage. A segment with known damage is checked
  /// only every few seconds, unless `thoroughly` is set.
  void look(bool thoroughly = false);
  void receive(raft::node_id from, const wire::repair_answer& answer);
  void request_dropped(std::uint64_t id);

  /// Reads or writes about k_step_bytes, if anything is due. True: there is more to do at once.
  bool work();
  [[nodiscard]] repair_effects take() { return std::exchange(out_, {}); }
  /// When work() is next due, if no input arrives first.
  [[nodiscard]] std::uint64_t due_ns() const;

  /// A check or a repair is in progress, so verdict() is not final.
  [[nodiscard]] bool busy() const;
  [[nodiscard]] repair_result verdict(std::optional<record_offset> from) const;
  [[nodiscard]] repair_counts counts() const;
  [[nodiscard]] damaged_segments segments() const;

private:
  struct damage {
    storage::damaged_range range;  // the part not repaired yet
    repair_event found;
    std::size_t first_peer = 0;  // in peers_
    std::size_t next_peer = 0;   // counted from first_peer
    bool silent = false;         // one that was asked has not answered
    bool trimmed = false;        // one that was asked has removed the entry from its log
    bool lost = false;           // it has been in repair_effects::lost
    bool write_failed = false;
    std::string why;            // the last refusal
    std::string reported;       // the reason in the latest event
    errc verdict = errc::none;  // of the latest round of requests; none during the first
    bool stuck = false;
    std::uint64_t retry_at_ns = 0;
  };
  struct question {
    std::uint64_t id = 0;  // 0: none is open
    raft::node_id peer;
    log_index first;
    std::uint64_t give_up_ns = 0;
  };

  [[nodiscard]] std::unique_ptr<storage::segment_check> open_check(log_index from);
  void begin_check();
  [[nodiscard]] bool begin_urgent_check();
  void finish_check();
  void keep(const storage::damaged_range& range);
  void ask_next();
  void ask_another(damage& of, std::string why, bool silent);
  void take_entries(damage& of, raft::node_id from, const std::vector<raft::entry>& entries);
  void put_aside(damage& of);
  void forget(const damage& gone);
  [[nodiscard]] damage* find(log_index first);
  void pace_scrub(std::uint64_t read_bytes);

  const storage::log_scrubber scrubber_;
  const repair_config config_;
  std::uint64_t now_ns_ = 0;
  std::vector<raft::node_id> peers_;
  repair_effects out_;

  // Checking. Segments are named by their base index.
  std::deque<log_index> suspects_;              // to be checked now
  std::map<log_index, std::uint64_t> checked_;  // time of the latest check that found damage
  std::unique_ptr<storage::segment_check> check_;
  std::unique_ptr<storage::segment_check> paused_;  // of the scrub, during urgent checks
  bool urgent_ = false;                             // check_ is checking a suspect segment
  log_index scrub_next_;                            // where the pass continues
  std::uint64_t scrub_due_ns_ = 0;
  std::uint64_t pass_begun_ns_ = 0;

  // Repairing. One request at a time, for the first range that is not stuck.
  std::deque<damage> damage_;
  question open_;
  // Sent the latest copy. Asked first, so that a silent one delays us once.
  std::size_t helpful_peer_ = 0;
  std::uint64_t last_id_ = 0;

  repair_counts counts_;
};

/// Answers a repair request with as many of the requested committed entries as fit.
[[nodiscard]] wire::repair_answer answer_repair(const storage::log_reader& reader,
                                                const wire::repair_request& request);

/// "log positions 120 to 124", "entry 7" if it has no records, or "a segment file".
[[nodiscard]] std::string affected(const repair_event& event);

}  // namespace cairn::actors
