#pragma once
// The node's own log. A separate thread writes lines to standard error from a bounded queue.
// Logging never blocks: while nobody reads, the oldest lines are dropped, and their number is
// logged later.

#include "apps/logging/log_format.hpp"

#include <chrono>
#include <cstdint>
#include <memory>

namespace cairn::apps {

struct node_log_settings {
  log_levels levels{};
  log_format format = log_format::text;
  std::string node_id;
  int descriptor = 2;  ///< not closed; others may write to it too
  /// Queue length. A line takes about 400 bytes, at most 13 KiB.
  std::size_t queue_lines = 4'096;
};

/// Receives all log lines of the process while it exists. One at a time.
class node_log {
public:
  /// How long the destructor waits for a slow reader.
  static constexpr std::chrono::milliseconds k_end_patience{300};
  /// How long it then waits for its own thread to drop the remaining lines.
  static constexpr std::chrono::milliseconds k_give_up_patience{150};

  explicit node_log(const node_log_settings& settings);
  /// Writes the queued lines, for at most k_end_patience.
  ~node_log();
  node_log(const node_log&) = delete;
  node_log& operator=(const node_log&) = delete;

  /// Waits until all earlier lines are written. False: not within `patience`.
  bool flush(std::chrono::milliseconds patience = k_end_patience);

  /// Lines dropped since the start because the queue was full or writing failed.
  [[nodiscard]] std::uint64_t lost_lines() const;
  /// Lines logged since the start, including dropped ones.
  [[nodiscard]] std::uint64_t lines() const;

  struct impl;

private:
  std::shared_ptr<impl> impl_;
};

/// Makes sure that crashes are logged: a failed CAIRN_CHECK bypasses the queue, and a fatal signal
/// first gives the queue a moment to drain. Call once per process.
void log_crashes();

}  // namespace cairn::apps
