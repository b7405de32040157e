#pragma once
// A progress line on stderr, which also says what stalled work is waiting for. Prints nothing if
// stderr is not a terminal.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

namespace cairn::cli {

/// State of the work.
struct progress {
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  std::optional<std::uint64_t> total_bytes;  ///< unknown for a pipe
  std::string waits_for{};                   ///< shown when there has been no progress for a while
};

/// The line for a terminal with this many columns. `still_s`: time since the latest progress. Pure,
/// for tests.
[[nodiscard]] std::string progress_line(const progress& now, double elapsed_s, double still_s,
                                        std::size_t columns);

/// Drawn by its own thread, because the work may block.
class progress_bar {
public:
  /// Draws only if `wanted` and stderr is a terminal.
  explicit progress_bar(bool wanted);
  ~progress_bar();
  progress_bar(const progress_bar&) = delete;
  progress_bar& operator=(const progress_bar&) = delete;

  /// Shown with the next frame.
  void update(progress now);
  /// Erases the line until the next update, so that something else can be printed.
  void clear();

  [[nodiscard]] double elapsed_s() const;

private:
  using clock = std::chrono::steady_clock;

  void draw_frames();

  const bool enabled_;
  const clock::time_point started_ = clock::now();
  std::mutex mutex_;
  std::condition_variable ends_;
  // Guarded by mutex_.
  progress now_;
  clock::time_point moved_ = started_;  // time of the latest progress
  bool shown_ = false;                  // between update() and clear()
  bool drawn_ = false;                  // the line is on the terminal
  bool ended_ = false;
  std::thread drawer_;
};

}  // namespace cairn::cli
