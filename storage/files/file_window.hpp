#pragma once
// A read buffer for scanning a file forward.

#include "storage/base/bytes.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace cairn::storage {

inline constexpr std::uint64_t k_window_bytes = 1 * k_mib_bytes;

/// What to do with a part of the file that the disk cannot read.
enum class unreadable : std::uint8_t {
  fails,    ///< at() returns the error
  is_junk,  ///< at() returns filler bytes instead, so checksums over them fail
};

class file_window {
public:
  file_window(file& source, std::uint64_t file_bytes, unreadable policy = unreadable::fails)
      : source_(source), file_bytes_(file_bytes), policy_(policy) {}

  /// For a check, which must see the disk and not the cache. Reads in small steps, and drops only
  /// the pages just ahead, so that readers miss the cache only briefly.
  void bypass_cache() { dropped_to_ = 0; }

  /// The bytes at [position, position + size), fewer at the end of the file. io_error.
  [[nodiscard]] result<byte_span> at(std::uint64_t position, std::uint64_t size);

private:
  status load(std::uint64_t position, std::uint64_t size);
  /// Reads page by page, and fills unreadable pages with junk.
  [[nodiscard]] std::size_t read_pages(std::uint64_t position);

  file& source_;
  const std::uint64_t file_bytes_;
  const unreadable policy_;
  std::vector<std::byte> buffer_;
  std::uint64_t start_ = 0;
  std::uint64_t filled_ = 0;
  bool ended_ = false;
  std::optional<std::uint64_t> dropped_to_;  // set by bypass_cache()
};

}  // namespace cairn::storage
