// Keeps the replicated state within the leader's memory. The limits of applying are the same on all
// machines, and too high for a small one. So the leader keeps writes that would grow a full state
// out of the log. See docs/internals/memory.md.
#pragma once

#include "proto/command.hpp"

#include <atomic>
#include <deque>

namespace cairn::actors {

struct state_tables;

/// Any thread may set and read the budget. The rest belongs to the thread of the replica.
class memory_guard {
public:
  /// Starts the `detail` of each refusal.
  static constexpr std::string_view k_refusal = "the leader's memory is full";

  /// Until this is called, nothing is refused.
  void set_budget(std::uint64_t bytes) { budget_bytes_ = bytes; }
  [[nodiscard]] std::uint64_t budget_bytes() const { return budget_bytes_; }

  /// False: the state is so far below its budget that writes need not go through admit().
  [[nodiscard]] bool is_watching(const state_tables& state) const;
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
  std::atomic<std::uint64_t> budget_bytes_ = UINT64_MAX / 2;
  std::uint64_t asked_bytes_ = 0;                             // by the latest admit()
  std::uint64_t admitted_bytes_ = 0;                          // since follow_log()
  std::deque<std::pair<log_index, std::uint64_t>> proposed_;  // bytes, by their last entry
  std::uint64_t unapplied_bytes_ = 0;                         // admitted and proposed
};

}  // namespace cairn::actors
