// Refuses appends that would join a standing queue. Clients that give up and retry would otherwise
// keep the disk busy with appends that nobody waits for. A burst of patient clients only waits.
//
// The guard is *wary* of a subject whose clients time out, and only then limits its queue. A killed
// client gives up its appends too, but sends no more, so it must not count. The two differ in when
// appends are lost (those within 250 ms are one *burst*), and in how long these had waited:
//
//   bursts  waits        others still wait  likely cause                  wary
//   1 or 2  0.6 to 3 s   either way         killed loaders                no
//   1       all 2 s      no                 a killed loader's only batch  no
//   1       all 2 s      yes                the first timeouts            for 2 s
//   2       all 2 s      either way         one timeout                   for k_wary_ns
//   3       any          either way         different timeouts            for k_wary_ns
//
// The second row is also a lone client whose whole batch has timed out. The retry of one of its
// idempotency keys shows that it is alive, and makes the guard wary for k_wary_ns.
#pragma once

#include "storage/base/shared_limit.hpp"

#include <unordered_map>
#include <unordered_set>

namespace cairn::actors {

/// Judges each subject alone; clients without one count together. Pure. Owner: one thread. Times
/// must not go back.
class overload_guard {
public:
  /// After its clients have given up, its subject's queue is kept short for this long.
  static constexpr std::uint64_t k_wary_ns = 30'000'000'000;

  /// A queue is short if it can be stored within `short_ns`. @pre it is positive.
  explicit overload_guard(std::uint64_t short_ns) : short_ns_(short_ns) {}

  /// `key`, here and below, is a hash of the append's idempotency key; 0: it has none.
  [[nodiscard]] bool refuses(subject_id who, std::uint64_t bytes, std::uint64_t now_ns,
                             std::uint64_t key = 0);
  /// Call both once for each append that the node takes.
  void admitted(subject_id who, std::uint64_t bytes, std::uint64_t now_ns);
  void answered(subject_id who, std::uint64_t bytes, bool is_stored, std::uint64_t now_ns);
  /// An append has timed out, or its client has left. Call it at most once, before answered().
  void gave_up(subject_id who, std::uint64_t bytes, std::uint64_t waited_ns, std::uint64_t now_ns,
               std::uint64_t key = 0);

private:
  /// Appends that were given up soon after each other.
  struct losses {
    std::uint64_t appends = 0;
    std::uint64_t bytes = 0;
    std::uint64_t last_ns = 0;
    std::uint64_t bursts = 0;  // groups of appends that were given up at about the same time
    std::uint64_t burst_ends_ns = 0;
    std::unordered_set<std::uint64_t> keys{};  // of the first burst
    std::uint64_t shortest_wait_ns = UINT64_MAX;
    std::uint64_t longest_wait_ns = 0;
    bool are_many = false;  // compared with the queue
    bool are_all = false;   // one burst has left no client waiting

    /// Whether they, and one more append with this wait, look like the work of one timeout.
    [[nodiscard]] bool waited_about(std::uint64_t waited_ns) const;
  };
  struct subject {
    std::uint64_t held_appends = 0;
    std::uint64_t held_bytes = 0;
    std::uint64_t held_since_ns = 0;
    std::uint64_t wary_to_ns = 0;
    std::uint64_t period = 0;
    std::uint64_t stored_bytes = 0;         // in that period
    std::uint64_t stored_before_bytes = 0;  // in the one before
    losses lost;
    std::uint64_t left_early_ns = 0;  // when a client last left after less than short_ns_
  };

  [[nodiscard]] std::uint64_t period_ns() const;
  [[nodiscard]] static bool is_wary(const subject& one, std::uint64_t now_ns);
  void advance(subject& one, std::uint64_t now_ns) const;

  const std::uint64_t short_ns_;
  std::unordered_map<subject_id, subject> subjects_;
  std::uint64_t sweep_ns_ = 0;
};

}  // namespace cairn::actors
