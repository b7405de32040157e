#pragma once
// Bounds the output that waits in memory because clients do not read it. Under pressure, responses
// are produced in small pieces. If that is not enough, the slowest connections are closed.

#include "net/limits.hpp"

#include <algorithm>
#include <cstdint>
#include <list>

namespace cairn::net {

class session;

/// Owner: one gateway thread.
class unsent_output {
public:
  /// The share of one connection.
  struct account {
    std::uint64_t bytes = 0;
    std::list<session*>::iterator place;  ///< valid while `bytes` is not 0
  };

  unsent_output(const gateway_limits& limits, std::uint32_t threads)
      : bytes_max_(limits.unsent_bytes / threads), piece_bytes_(limits.output_chunk_bytes) {}

  /// Records that `owner` now holds `bytes`. `moved`: its client has read since the last call.
  void update(session& owner, account& share, std::uint64_t bytes, bool moved) {
    if (share.bytes == 0 && bytes > 0) {
      share.place = owners_.insert(owners_.end(), &owner);
    } else if (share.bytes > 0 && bytes == 0) {
      owners_.erase(share.place);
    } else if (bytes > 0 && moved) {
      owners_.splice(owners_.end(), owners_, share.place);
    }
    bytes_ += bytes - share.bytes;
    share.bytes = bytes;
  }

  /// The connection to close, or null while the output fits. A single response may be of any size.
  [[nodiscard]] session* over_limit() const {
    return bytes_ > bytes_max_ && owners_.size() > 1 ? owners_.front() : nullptr;
  }

  /// How much a response should produce at a time.
  [[nodiscard]] std::size_t piece_bytes() const {
    return bytes_ > bytes_max_ / 4 ? std::min(piece_bytes_, k_small_piece_bytes) : piece_bytes_;
  }

private:
  static constexpr std::size_t k_small_piece_bytes = 8 * k_kib_bytes;
  // By default, all connections can stall in a read without being closed for lack of memory.
  static_assert(gateway_limits{}.max_connections * k_small_piece_bytes <
                gateway_limits{}.unsent_bytes * 3 / 4);

  const std::uint64_t bytes_max_;
  const std::size_t piece_bytes_;
  std::uint64_t bytes_ = 0;
  std::list<session*> owners_;  // the longest stalled first
};

}  // namespace cairn::net
