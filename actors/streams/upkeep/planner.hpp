// Decides which job of a stream_store runs next. Jobs run in turns: a turn gives each job that is
// due one step, in a fixed order. rewrite_choice.hpp decides which files the cleaner's step takes.
//
// Invariants:
// - No job replaces a table while a copy runs, because the copy will.
// - Compacting, erasing and cleaning rest together, for the sum of what their steps owe
//   (budget.hpp). The first two do not wait near the deadline for erasure. On a disk that is short
//   of space, only searching owes a rest.
// - After a failure, the turn goes on only with jobs that free space. Then writes pause.
#pragma once

#include "actors/streams/upkeep/budget.hpp"
#include "storage/base/result.hpp"

#include <array>

namespace cairn::actors {

enum class upkeep_job : std::uint8_t {
  repair,         ///< starts to copy a damaged table from a member
  checkpoint,     ///< with its commit
  commit,         ///< of other edits
  second_copies,  ///< checks new files, and writes their second copies
  make_room,      ///< starts to ask the leader what is dead
  let_go,         ///< of records that are safe in the bucket
  compact,
  erase,
  clean,
  scrub,
  merge,  ///< of state files
  idle,
};

/// Times are monotonic.
struct upkeep_facts {
  upkeep_facts() { due_ns.fill(k_never_ns); }
  std::uint64_t& operator[](upkeep_job job) { return due_ns.at(static_cast<std::size_t>(job)); }

  std::array<std::uint64_t, static_cast<std::size_t>(upkeep_job::idle)> due_ns{};  ///< has work
  std::uint64_t now_ns = 0;
  std::uint64_t erasure_urgent_ns = k_never_ns;
  bool copying = false;
};

/// Pure. Owner: one thread.
class planner {
public:
  /// `idle` ends the turn. After any other job, call ended(), and ask again with new facts.
  [[nodiscard]] upkeep_job next(const upkeep_facts& facts);
  void ended(const result<pace>& step, const disk_space& space, std::uint64_t now_ns);

  /// For new settings, which should show at once.
  void end_rest() { rest_until_ns_ = 0; }

  /// When the job may run, if the facts stay as they are.
  [[nodiscard]] std::uint64_t ready_ns(upkeep_job job, const upkeep_facts& facts) const;
  /// When the next turn is needed. Only the jobs that rest cannot wait for k_look_again_ns.
  [[nodiscard]] std::uint64_t wake_ns(const upkeep_facts& facts) const;
  [[nodiscard]] bool is_paused(std::uint64_t now_ns) const { return now_ns < pause_until_ns_; }

private:
  struct turn {
    std::size_t place = 0;  // in the order of jobs
    std::uint64_t step_begun_ns = k_never_ns;
    std::uint64_t owed_ns = 0;
    bool has_failed = false;
  };

  turn turn_;
  std::uint64_t rest_until_ns_ = 0;
  std::uint64_t pause_until_ns_ = 0;
};

}  // namespace cairn::actors
