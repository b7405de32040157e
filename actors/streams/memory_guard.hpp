// Keeps the replicated state within the members' memory. The limits of applying are the same on all
// machines, and too high for a small one. So the leader keeps writes that would grow a full state
// out of the log. What can shrink does so first: reading ahead, and the removals that can be
// undone. See docs/internals/memory.md.
#pragma once

#include "actors/state/rows/state_bytes.hpp"
#include "proto/command.hpp"

#include <atomic>
#include <deque>
#include <map>

namespace cairn::actors {

struct state_tables;

/// Any thread may use the budgets. The functions from begin_group() on belong to the thread of the
/// replica.
class memory_guard {
public:
  /// Is in the `detail` of each refusal.
  static constexpr std::string_view k_refusal = "memory is full";

  /// Until this is called, nothing is refused.
  void set_budget(std::uint64_t bytes) { own_bytes_ = bytes; }
  /// What the process may use, and a function that returns its free memory to the system.
  void set_process(std::uint64_t bytes_max, void (*release)());
  [[nodiscard]] std::uint64_t process_bytes_max() const { return process_bytes_max_; }
  /// The lowest budget of the other members, as the round_ledger has heard it; 0: none counts.
  void set_members_budget(std::uint64_t bytes) { members_bytes_ = bytes == 0 ? k_endless : bytes; }
  /// The last resort, for what the estimate misses. One thread calls it about once a second, with
  /// the `process_bytes` if those are near the limit, and else with 0. Whenever they reach a new
  /// peak, the state's present size becomes its budget.
  void follow_process(std::uint64_t process_bytes, const state_bytes& used);

  /// The lower of this node's budget and the other members'.
  [[nodiscard]] std::uint64_t shared_budget_bytes() const;
  /// What counts while this node leads: that, or less after follow_process().
  [[nodiscard]] std::uint64_t budget_bytes() const;
  /// For the other members: this node's own budget, or 0 while the state is far below it.
  [[nodiscard]] std::uint64_t budget_to_tell(const state_bytes& used) const;
  /// How many more streams, up to `most`, a subscription may take into its rows before a worker
  /// asks for them.
  [[nodiscard]] std::uint64_t read_ahead(const state_tables& state, std::uint64_t most) const;
  /// For removal_table::shrink_to(). Nothing: the removals fit.
  [[nodiscard]] std::optional<std::uint64_t> removals_max(const state_tables& state) const;
  /// True once after removals_max() has asked for fewer.
  [[nodiscard]] bool take_shrunk() { return has_shrunk_.exchange(false); }
  /// False: the `old` state must go before a checkpoint of this size is loaded.
  [[nodiscard]] bool fits_beside(const state_bytes& old, std::uint64_t file_bytes) const;
  void release_free_memory() const;

  /// Call it whenever the state may have changed since the last admit(). False: the state is so far
  /// below its budget that only commands that may_remove() need to go through admit().
  [[nodiscard]] bool begin_group(const state_tables& state);
  /// Returns `overloaded` if the write must stay out of the log. A write that waits for room may
  /// ask many times, so this does not count it yet.
  [[nodiscard]] std::optional<append_outcome> admit(const state_tables& state,
                                                    std::span<const proto::command> write);
  /// The write that admit() has just accepted goes into the log. What it will add counts until
  /// follow_log() says that it is applied.
  void count_admitted();
  /// Call it after proposing: no admitted write is in an entry after `last`.
  void follow_log(log_index last, log_index applied);
  /// True if the leader should write an empty entry. Only applying forgets old keys and producers,
  /// so a leader that refuses every write would otherwise do so for ever.
  [[nodiscard]] bool wants_entry(const state_tables& state, unix_ms log_ms) const;

private:
  static constexpr std::uint64_t k_endless = UINT64_MAX / 4;

  struct growth {
    std::uint64_t lasting_bytes = 0;
    std::uint64_t removal_bytes = 0;
  };

  [[nodiscard]] std::uint64_t removals_room(const state_tables& state,
                                            const state_bytes& used) const;
  [[nodiscard]] std::optional<append_outcome> refuse_removal(const state_tables& state,
                                                             const proto::command& c) const;
  [[nodiscard]] std::optional<append_outcome> refuse_growth(const state_tables& state,
                                                            const proto::command& first,
                                                            const state_bytes& more);
  [[nodiscard]] append_outcome refusal(state_part cause, std::string_view refused) const;

  std::atomic<std::uint64_t> own_bytes_ = k_endless;
  std::atomic<std::uint64_t> members_bytes_ = k_endless;
  std::atomic<std::uint64_t> ceiling_bytes_ = k_endless;  // see follow_process()
  std::atomic<std::uint64_t> process_bytes_max_ = 0;
  std::atomic<void (*)()> release_ = nullptr;
  mutable std::atomic<bool> has_shrunk_ = false;
  std::uint64_t peak_bytes_ = 0;  // of the process, since it came near its limit

  state_bytes used_;                                   // as of begin_group()
  growth asked_;                                       // by the latest admit()
  growth admitted_;                                    // since follow_log()
  std::deque<std::pair<log_index, growth>> proposed_;  // by their last entry
  growth unapplied_;                                   // admitted and proposed
  // The subscriptions whose results have gone far into the reserve. True: their jobs take more
  // memory than they free.
  std::map<std::uint64_t, bool> stopped_;
};

}  // namespace cairn::actors
