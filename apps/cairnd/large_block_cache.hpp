#pragma once
// Reuses large freed blocks of memory to avoid page faults. Request bodies, batches, frames and
// messages between nodes are often close to 1 MiB and live for milliseconds. With a new mapping for
// each, page faults took half of the processor time of bulk appends. The cache is limited in bytes
// for the whole process.

#include "storage/base/units.hpp"

#include <array>
#include <cstddef>
#include <mutex>

namespace cairn::apps {

/// Thread-safe. Constant-initialised and never destroyed, because operator new is used before and
/// after main().
class large_block_cache {
public:
  /// Smaller blocks are left to the allocator.
  static constexpr std::size_t k_block_bytes_min = 128 * k_kib_bytes;
  static constexpr std::size_t k_idle_bytes_max = 16 * k_mib_bytes;
  static constexpr std::size_t k_idle_blocks_max = 64;

  constexpr large_block_cache() = default;
  large_block_cache(const large_block_cache&) = delete;
  large_block_cache& operator=(const large_block_cache&) = delete;

  /// Rounds up by at most 1/8, so that blocks of similar size can replace each other. The surplus
  /// is never touched and so takes no memory. @pre `bytes` is at least k_block_bytes_min.
  [[nodiscard]] static std::size_t rounded(std::size_t bytes) noexcept;

  /// Returns the most recently freed block of `bytes` to 1.5 * `bytes`. Null: none fits.
  [[nodiscard]] void* take(std::size_t bytes) noexcept;

  /// Takes ownership of `block`, which came from malloc() and has `bytes`; frees the oldest blocks
  /// to make room. False: wrong size; the caller still owns it.
  [[nodiscard]] bool keep(void* block, std::size_t bytes) noexcept;

  [[nodiscard]] std::size_t idle_bytes() noexcept;

private:
  struct idle_block {
    void* block = nullptr;
    std::size_t bytes = 0;
  };

  /// @pre mutex_ is held.
  idle_block remove(std::size_t place) noexcept;

  std::mutex mutex_;
  std::array<idle_block, k_idle_blocks_max> idle_;  // guarded by mutex_; the oldest first
  std::size_t count_ = 0;                           // guarded by mutex_
  std::size_t idle_bytes_ = 0;                      // guarded by mutex_
};

}  // namespace cairn::apps
