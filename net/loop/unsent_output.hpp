#pragma once
// Bounds the output that waits in memory because clients do not read it. Under pressure, responses
// are produced in small pieces. If that is not enough, the subject that holds most loses its
// slowest clients.

#include "net/limits.hpp"
#include "storage/base/check.hpp"
#include "storage/base/shared_limit.hpp"

#include <algorithm>
#include <cstdint>
#include <list>
#include <unordered_map>

namespace cairn::net {

/// One budget for all protocols of a thread. Owner: that thread.
class unsent_output {
public:
  /// Holds output for one client. Its share must be 0 when it is destroyed.
  class holder {
  public:
    virtual ~holder() = default;
    /// Drops the output, tells the client if possible, and updates the share to 0.
    virtual void evict() = 0;

    subject_id held_for = k_no_subject;

  private:
    friend class unsent_output;
    std::uint64_t bytes_ = 0;
    std::list<holder*>::iterator place_;  // valid while `bytes_` is not 0
  };

  unsent_output(const gateway_limits& limits, std::uint32_t threads)
      : bytes_max_(limits.unsent_bytes / threads), piece_bytes_(limits.output_chunk_bytes) {}

  /// Records that `owner` now holds `bytes`. `moved`: its client has read since the last call.
  void update(holder& owner, std::uint64_t bytes, bool moved) {
    if (owner.bytes_ == 0 && bytes > 0) {
      owner.place_ = owners_.insert(owners_.end(), &owner);
    } else if (owner.bytes_ > 0 && bytes == 0) {
      owners_.erase(owner.place_);
    } else if (bytes > 0 && moved) {
      owners_.splice(owners_.end(), owners_, owner.place_);
    }
    bytes_ += bytes - owner.bytes_;
    owner.bytes_ = bytes;
  }

  /// Evicts holders until the rest fits. A single one may be of any size.
  void enforce() {
    if (bytes_ <= bytes_max_) return;
    std::unordered_map<subject_id, std::uint64_t> held;
    for (const holder* const one : owners_)
      held[one->held_for] += one->bytes_;
    while (bytes_ > bytes_max_ && owners_.size() > 1) {
      const std::size_t before = owners_.size();
      auto& most = *std::ranges::max_element(held, {}, [](const auto& one) { return one.second; });
      const auto slowest = std::ranges::find(owners_, most.first, &holder::held_for);
      if (slowest == owners_.end()) return enforce();  // an eviction has ended other holders too
      most.second -= std::min(most.second, (*slowest)->bytes_);
      (*slowest)->evict();
      CAIRN_CHECK(owners_.size() < before, "an evicted client still holds output");
    }
  }

  [[nodiscard]] bool is_tight() const { return bytes_ > bytes_max_ / 4; }
  /// How much a response should produce at a time.
  [[nodiscard]] std::size_t piece_bytes() const {
    return is_tight() ? std::min(piece_bytes_, k_small_piece_bytes) : piece_bytes_;
  }

private:
  static constexpr std::size_t k_small_piece_bytes = 8 * k_kib_bytes;
  // By default, all connections can stall in a read without being closed for lack of memory.
  static_assert(gateway_limits{}.max_connections * k_small_piece_bytes <
                gateway_limits{}.unsent_bytes * 3 / 4);

  const std::uint64_t bytes_max_;
  const std::size_t piece_bytes_;
  std::uint64_t bytes_ = 0;
  std::list<holder*> owners_;  // the longest stalled first
};

}  // namespace cairn::net
