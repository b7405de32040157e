// Bytes that are put together piece by piece and read later, and that may be too many for memory.
#pragma once

#include "storage/files/posix_file.hpp"

#include <optional>

namespace cairn::storage {

/// Beyond k_memory_bytes, it moves to a file without a name, so nothing outlives the process. That
/// file bypasses the env: it is never synced, and a simulation is too small for it. One thread.
class spool {
public:
  static constexpr std::size_t k_memory_bytes = std::size_t{4} << 20U;

  /// Without a directory, everything stays in memory.
  explicit spool(std::string directory) : directory_(std::move(directory)) {}

  [[nodiscard]] std::uint64_t size() const { return size_; }
  /// Replaces or adds bytes. After a failure, the spool is of no use. io_error; disk_full: it would
  /// take more than half of the free space, which a node needs to get out of a full disk.
  /// @pre first <= size()
  [[nodiscard]] status write(std::uint64_t first, std::string_view bytes);
  [[nodiscard]] status add(std::string_view bytes) { return write(size_, bytes); }
  /// The result may outlive the spool. It maps the file, so the kernel can take its memory back at
  /// any time, and no limit of the process counts it. Do not replace those bytes. io_error.
  /// @pre they have been written, and count > 0.
  [[nodiscard]] result<shared_bytes> read(std::uint64_t first, std::size_t count) const;

private:
  [[nodiscard]] status move_to_file();
  [[nodiscard]] error failure() const;

  std::string directory_;
  std::string memory_;  // empty once there is a file
  std::optional<posix::descriptor> file_;
  std::uint64_t size_ = 0;
};

}  // namespace cairn::storage
