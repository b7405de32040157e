#pragma once
// An actor's message count and busy time, for operators.

#include "actors/messages.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <string>

namespace cairn::actors {

/// CPU time used by the calling thread.
[[nodiscard]] std::uint64_t thread_cpu_ns();

/// Owner: its actor.
///
/// Busy time is the time spent in handlers, including waits for the disk. Measuring it costs about
/// 50 ns per message. So the RaftActor measures only its flushes, which do nearly all its work.
class actor_stats {
public:
  /// Exists while the actor is in a handler.
  class busy_scope {
  public:
    explicit busy_scope(actor_stats& stats)
        : stats_(stats), begun_ns_(stats.clock_->monotonic_ns()) {}
    ~busy_scope() { stats_.busy_ns_ += stats_.clock_->monotonic_ns() - begun_ns_; }
    busy_scope(const busy_scope&) = delete;
    busy_scope& operator=(const busy_scope&) = delete;

  private:
    actor_stats& stats_;
    std::uint64_t begun_ns_;
  };

  /// `clock` must outlive this.
  actor_stats(storage::env& clock, std::string kind, std::string name, std::uint64_t parent,
              std::uint64_t restarts = 0);

  /// Counts a message.
  void count() { ++processed_; }
  /// Counts a message and measures the time until the scope ends. Scopes must not nest.
  [[nodiscard]] busy_scope enter() {
    ++processed_;
    return busy_scope(*this);
  }

  /// Creates a report; `state` is one line. Call on the actor's thread.
  [[nodiscard]] actor_report report(std::uint64_t id, std::uint64_t mailbox,
                                    std::string state) const;

private:
  storage::env* clock_;
  std::string kind_;
  std::string name_;
  std::uint64_t parent_;
  std::uint64_t restarts_;
  std::uint64_t processed_ = 0;
  std::uint64_t busy_ns_ = 0;
};

}  // namespace cairn::actors
