#pragma once
// Replays a recording with a raft::core and compares the results.

#include "actors/raft/core.hpp"
#include "actors/recorder/dump.hpp"

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

namespace cairn::actors {

/// An input or take_ready(), and its result.
struct replay_step {
  std::uint64_t number = 0;  ///< from 1
  std::int64_t unix_us = 0;
  std::uint64_t since_last_us = 0;
  bool after_gap = false;  ///< inputs are missing before this one
  const recorded_step* recorded = nullptr;
  raft::core_status before;
  raft::core_status after;
  std::optional<raft::election_step> election;  ///< the first that this input caused
  std::optional<raft::ready> out;               ///< result of take_ready()
  /// How the result differs from the recording; empty: it matches.
  std::string mismatch;
  /// The core was still running this step when the dump was written.
  bool unfinished = false;
};

/// Used by one thread. A failed check of the core ends the process, as it did on the node.
class replay {
public:
  /// `dump` is from decode_dump() and must outlive the replay.
  explicit replay(const recorder_dump& dump);

  /// The next call, carried out by step(). Null: the end.
  [[nodiscard]] const recorded_step* next();
  /// Its number.
  [[nodiscard]] std::uint64_t next_number() const { return number_ + 1; }
  /// Carries out the next call. @pre next() is not null.
  [[nodiscard]] replay_step step();

  /// The core in its current state.
  [[nodiscard]] const raft::core& core() const { return *core_; }
  /// Number of steps in the dump.
  [[nodiscard]] std::uint64_t step_count() const { return step_count_; }

private:
  /// Returns the recorded random numbers.
  class script : public raft::random_source {
  public:
    std::uint64_t next() override;
    std::deque<std::uint64_t> numbers;
    bool missed = false;
  };

  void load_chunk();

  const recorder_dump& dump_;
  script random_;
  std::unique_ptr<raft::core> core_;
  std::size_t chunk_ = 0;
  std::size_t at_ = 0;  // in the chunk
  std::uint64_t number_ = 0;
  std::uint64_t step_count_ = 0;
  std::uint64_t last_us_ = 0;
  bool after_gap_ = false;
  std::string image_mismatch_;
};

/// Replays the complete dump. @returns the first mismatch with its step number; empty: none.
[[nodiscard]] std::string first_mismatch(const recorder_dump& dump);

}  // namespace cairn::actors
