#pragma once
// The flight recorder keeps the latest inputs of a raft::core in a ring, to replay them offline
// step by step (replay.hpp).
//
// The ring has four chunks. Each starts with an image of the core's state, followed by inputs,
// random numbers and a fingerprint of each result. When a chunk is full, the oldest one is
// overwritten, except the one with the latest change of role, term or leader: a busy leader fills
// the ring in half a minute, but the latest election is what operators ask about. Record data is
// never kept, only its size, because the core does not depend on it. Layout:
// docs/internals/formats/recorder.md.
//
// Apart from a short list per image, memory is only allocated at the start.

#include "actors/raft/core.hpp"
#include "storage/base/bytes.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace cairn::actors {

/// The recorded node and the configuration of its core.
struct recorder_identity {
  std::string node;
  std::string cluster_id;
  std::string log;
  std::string version;  ///< version of the program
  raft::core_config core;
  std::uint64_t tick_ns = 0;
};

struct recorder_counts {
  std::uint64_t inputs = 0;  ///< recorded since the start
  std::uint64_t missed = 0;  ///< inputs dropped because they did not fit
  std::uint64_t images = 0;
};

struct recorder_extent {
  std::uint64_t inputs = 0;
  unix_ms first_ms = 0;  ///< 0: empty
};

/// Used by the thread that drives the core; dump(), extent() and identity() are thread-safe.
class flight_recorder {
public:
  static constexpr std::size_t k_chunks = 4;
  /// Minimum size for an image of the state and some events.
  static constexpr std::uint64_t k_ring_bytes_min = 4 * 1024;

  /// @pre `ring_bytes` >= k_ring_bytes_min
  flight_recorder(std::uint64_t ring_bytes, recorder_identity identity);

  /// Sets the time of the following events. `monotonic_ns` never decreases.
  void set_time(std::uint64_t monotonic_ns, unix_ms wall_ms) {
    monotonic_us_ = monotonic_ns / 1000;
    wall_ms_ = wall_ms;
  }

  // Called by recorded_core.hpp around every call of the core.

  /// Before the core gets `in`.
  void input(const raft::input& in);
  /// Before take_ready().
  void taking();
  /// The core has used a random number.
  void drawn(std::uint64_t number);
  /// The core has returned; `fingerprint` is that of the result.
  void done(std::uint32_t fingerprint);
  /// No output is pending, so a new chunk may start here.
  void settled(const raft::core& core);

  [[nodiscard]] recorder_counts counts() const { return counts_; }

  /// Returns a dump of the ring, oldest first. Callable from any thread, even just before the
  /// process ends: takes no lock and never waits. On the owner's thread it includes the current
  /// call. On other threads it may lack the latest events and a chunk that is being started.
  [[nodiscard]] std::vector<std::byte> dump(const std::string& reason, unix_ms now_ms) const;
  /// What a dump would contain. Thread-safe.
  [[nodiscard]] recorder_extent extent() const;
  [[nodiscard]] const recorder_identity& identity() const { return identity_; }

private:
  struct chunk {
    std::unique_ptr<std::byte[]> bytes;
    std::atomic<bool> beginning{false};  // being overwritten: do not read
    std::atomic<std::uint64_t> used{0};  // end of the complete events
    std::atomic<std::uint64_t> sequence{0};
    std::atomic<std::uint64_t> inputs{0};
    std::atomic<unix_ms> began_ms{0};
  };

  template <class Write>
  void write(const Write& event);
  [[nodiscard]] std::uint64_t passed_us();
  void begin_chunk(const raft::core& core);

  const recorder_identity identity_;
  const std::uint64_t chunk_bytes_;
  std::array<chunk, k_chunks> chunks_;
  // Number of running dump() calls; no chunk starts meanwhile.
  mutable std::atomic<std::uint32_t> copying_{0};
  std::size_t current_ = k_chunks - 1;
  std::size_t kept_ = k_chunks;  // the chunk with the latest change of leadership_; k_chunks: none
  raft::leadership leadership_;
  std::uint64_t sequence_ = 0;
  bool blind_ = true;  // record nothing until the next image
  std::uint32_t pause_ = 0;
  std::uint64_t monotonic_us_ = 0;
  unix_ms wall_ms_ = 0;
  std::uint64_t last_us_ = 0;
  recorder_counts counts_;
};

}  // namespace cairn::actors
