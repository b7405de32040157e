#pragma once
// The disk under sim_env. Each file has two images: what the kernel shows (cached), and what
// survives a power cut (durable). Paths, faults and threads are left to sim_env.

#include "storage/base/bytes.hpp"
#include "storage/sim/sim_random.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace cairn::testing {

inline constexpr std::uint64_t k_sim_page_bytes = 4096;
/// A disk writes each sector atomically. Any subset of the sectors of a longer write may reach it.
inline constexpr std::uint64_t k_sim_sector_bytes = 512;

/// How much unsynced data survives a power cut.
enum class crash_keep : std::uint8_t { at_random, all, none };

/// Bytes of one image. Sparse: what was never written reads as zeros and takes no memory, so
/// positions beyond 4 GiB are cheap. Copies share their pages until one of them writes.
class sparse_image {
public:
  void write(std::uint64_t position, byte_span bytes);
  void read(std::uint64_t position, mutable_byte_span to) const;
  /// Everything from `position` on reads as zeros.
  void clear_from(std::uint64_t position);
  /// Makes page `number` the same as in `from`.
  void take_page(const sparse_image& from, std::uint64_t number);
  [[nodiscard]] bool same_page(const sparse_image& other, std::uint64_t number) const;
  /// A position from which all bytes are zero.
  [[nodiscard]] std::uint64_t zeros_from() const {
    return pages_.empty() ? 0 : (pages_.rbegin()->first + 1) * k_sim_page_bytes;
  }

private:
  using page = std::array<std::byte, k_sim_page_bytes>;
  [[nodiscard]] page& writable(std::uint64_t number);
  std::map<std::uint64_t, std::shared_ptr<page>> pages_;
};

/// The allocated pages of a file, as a set of ranges [first, end) of page numbers.
class page_ranges {
public:
  void add(std::uint64_t first, std::uint64_t end);
  void remove_from(std::uint64_t first);
  [[nodiscard]] std::uint64_t count() const;
  /// Pages of [first, end) that are not in the set.
  [[nodiscard]] std::uint64_t missing(std::uint64_t first, std::uint64_t end) const;

private:
  std::map<std::uint64_t, std::uint64_t> ranges_;
};

/// One file, with or without a name.
class sim_inode {
public:
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] std::uint64_t zeros_from() const { return cached_.zeros_from(); }
  [[nodiscard]] std::uint64_t allocated_bytes() const {
    return allocated_.count() * k_sim_page_bytes;
  }
  /// Additional disk space that a write to [position, position + size) would need.
  [[nodiscard]] std::uint64_t growth_bytes(std::uint64_t position, std::uint64_t size) const;

  [[nodiscard]] std::size_t read(std::uint64_t position, mutable_byte_span to);
  void write(std::uint64_t position, std::vector<std::byte> bytes);
  void allocate(std::uint64_t position, std::uint64_t size);
  void truncate(std::uint64_t size);

  /// fdatasync: the cached image becomes the durable one.
  void sync();
  /// Simulates a failed fdatasync. Only some sectors reach the disk, but all are marked clean, as
  /// on Linux, so no later sync writes them. With `evict`, the cached pages are dropped too.
  void fail_sync(sim_random& random, bool evict);
  /// Simulates a power cut. Unsynced writes survive sector by sector. Each sector, and the file
  /// size, gets any value that it had since the last sync.
  void crash(sim_random& random, crash_keep keep);

  /// The contents after a power cut that loses all unsynced data.
  [[nodiscard]] std::vector<std::byte> durable_bytes() const;
  [[nodiscard]] std::size_t read_durable(std::uint64_t position, mutable_byte_span to) const;
  /// Changes both images directly: bit rot, or a file made by a test.
  void tamper(std::uint64_t position, byte_span bytes);
  void tamper_size(std::uint64_t size);

private:
  /// A write, or a change of size without data.
  struct unsynced {
    std::uint64_t position = 0;
    std::vector<std::byte> bytes;
    std::uint64_t size_after = 0;
    bool truncates = false;
  };

  /// Extends the file to at least this size.
  void grow(std::uint64_t size);
  void make_durable(sim_random& random);
  void forget_pending();
  void revert_to_durable();

  sparse_image cached_;
  std::uint64_t size_ = 0;
  page_ranges allocated_;
  sparse_image durable_;
  std::uint64_t durable_size_ = 0;
  page_ranges durable_allocated_;
  std::vector<unsynced> pending_;  // since the last sync, in order
};

}  // namespace cairn::testing
