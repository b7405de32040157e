#pragma once
// Searches a segment's index. The active index is in memory. A sealed index is read from its file
// and never mapped, because an unreadable mapped page would kill the process.

#include "storage/base/result.hpp"
#include "storage/files/env.hpp"
#include "storage/segment/index_entry.hpp"

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace cairn::storage {

/// The index file of a sealed segment. It is read and checked in blocks of 1 KiB, so its size does
/// not matter to a reader. It has no checksum: callers verify what they find in the store.
/// Thread-safe.
class sealed_index {
public:
  static constexpr std::uint64_t k_block_entries = 64;
  using block = std::array<index_entry, k_block_entries>;

  /// Does no I/O: the first read opens the file. `env` must outlive this.
  sealed_index(env& env, std::string path, std::uint64_t count)
      : env_(env), path_(std::move(path)), count_(count) {}
  /// Reads the last block. not_found: the file lacks it, and must be rebuilt from the store.
  /// @pre count > 0
  [[nodiscard]] static result<std::unique_ptr<sealed_index>> open(env& env, const std::string& path,
                                                                  std::uint64_t count);

  [[nodiscard]] std::uint64_t size() const { return count_; }

  /// Reads a block into `to` and returns its entries. corruption if they are missing or
  /// implausible; overloaded without a descriptor; would_block only with `cached_only`.
  [[nodiscard]] result<index_span> read_block(std::uint64_t number, bool cached_only,
                                              block& to) const;
  [[nodiscard]] result<std::vector<index_entry>> read_all() const;
  /// Lets the disk begin to read the block with this entry.
  void will_read(std::uint64_t entry) const;

private:
  [[nodiscard]] status open_file(bool cached_only) const;

  env& env_;
  const std::string path_;
  const std::uint64_t count_;
  mutable std::mutex mutex_;
  mutable std::unique_ptr<file> file_;  // set once, under mutex_
};

/// Searches in the first entries of an index. If the file cannot be read, or is damaged, every
/// answer is 0 and outcome() says why. Check it before using a result.
class index_search {
public:
  explicit index_search(index_span entries) : entries_(entries), count_(entries.size()) {}
  /// @pre count <= from.size(), and `from` outlives this.
  index_search(const sealed_index& from, std::uint64_t count, bool cached_only)
      : from_(&from), count_(count), cached_only_(cached_only) {}
  index_search(const index_search&) = delete;
  index_search& operator=(const index_search&) = delete;

  [[nodiscard]] std::uint64_t size() const { return count_; }
  /// @pre number < size()
  [[nodiscard]] index_entry at(std::uint64_t number);

  /// How many entries begin at or before `position`, clamped to [low, high]. Looks only at the
  /// entries between these. @pre low <= high <= size()
  [[nodiscard]] std::uint64_t count_to_position(std::uint64_t position, std::uint64_t low,
                                                std::uint64_t high);

  [[nodiscard]] const status& outcome() const { return outcome_; }

private:
  /// Loads a block into entries_. False if it cannot be read.
  bool load(std::uint64_t number);

  const sealed_index* from_ = nullptr;
  index_span entries_;       // all of them, or those of one block
  std::uint64_t first_ = 0;  // the number of entries_[0]
  std::uint64_t count_ = 0;
  bool cached_only_ = false;
  status outcome_;
  sealed_index::block block_;  // NOLINT(*-member-init): filled by load()
};

}  // namespace cairn::storage
