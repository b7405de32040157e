#pragma once
// The interface to files, directories, clocks and randomness. The POSIX implementation
// (posix_env.hpp) calls the kernel. The simulated one (storage/sim/sim_env.hpp) can lose, tear,
// corrupt and fail writes. Nothing else in storage/ calls the operating system, so a test can
// inject a fault anywhere.
//
// Unless stated otherwise, a call fails with io_error, the path and the system's error message.

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::storage {

/// How much background work reads or syncs at once. Each sync of the log waits for such a step.
inline constexpr std::uint64_t k_background_step_bytes = std::uint64_t{256} << 10U;

/// One open file. Positions and sizes are bytes. pread is thread-safe; everything else belongs to
/// one thread at a time, except that two may pwrite to different ranges. Closed on destruction;
/// closing makes nothing durable.
class file {
public:
  virtual ~file() = default;

  /// Reads into `to` from `position` until `to` is full or the file ends. Returns the count read.
  [[nodiscard]] virtual result<std::size_t> pread(mutable_byte_span to, std::uint64_t position) = 0;

  /// As pread, but returns would_block instead of waiting for the disk. An environment that cannot
  /// tell may always return would_block.
  [[nodiscard]] virtual result<std::size_t> pread_cached(mutable_byte_span to,
                                                         std::uint64_t position) = 0;

  /// Writes all pieces, one after the other, at `position`. A failure may have written any part.
  /// disk_full when the file had to grow and could not. Not durable until sync_data() returns ok.
  [[nodiscard]] virtual status pwrite(std::span<const byte_span> pieces,
                                      std::uint64_t position) = 0;

  /// Reserves disk space for [position, position + size) and grows the file to cover it; bytes
  /// beyond the old end read as zeros. disk_full when there is no room: then nothing that was
  /// stored has changed, though the file may have grown. Afterwards a pwrite inside the range
  /// cannot fail for lack of space, unless the file system copies on write.
  [[nodiscard]] virtual status allocate(std::uint64_t position, std::uint64_t size) = 0;

  /// Makes written data, and the size if it changed, durable (fdatasync). After a failure the state
  /// of the data is unknown: fence the log and never retry.
  [[nodiscard]] virtual status sync_data() = 0;

  /// Truncates the file or extends it with zeros (a sparse hole). Durable after sync_data().
  [[nodiscard]] virtual status truncate(std::uint64_t size_bytes) = 0;

  [[nodiscard]] virtual result<std::uint64_t> size_bytes() = 0;

  /// True if the file is known to have no name left, so that its bytes go when it is closed.
  [[nodiscard]] virtual bool is_unlinked() { return false; }

  /// Advises the kernel that the cached pages of a range will not be needed soon. Best effort. A
  /// `size` of 0 means the rest of the file.
  virtual void drop_cache(std::uint64_t position, std::uint64_t size) = 0;

  /// Lets the disk start to read a range that will be needed soon. Best effort; thread-safe.
  virtual void will_read(std::uint64_t /*position*/, std::uint64_t /*size*/) {}
};

/// Locks a data directory for one process. Released on destruction or when the process ends.
class directory_lock {
public:
  virtual ~directory_lock() = default;
};

enum class open_mode : std::uint8_t {
  read,        ///< must exist
  read_write,  ///< must exist
  create,      ///< read-write; created or emptied; sync_directory() makes the name durable
};

struct directory_entry {
  std::string name;  ///< without the path
  bool is_directory = false;
  std::uint64_t size_bytes = 0;
};

/// Thread-safe.
class env {
public:
  virtual ~env() = default;

  /// not_found when the file must exist and does not.
  [[nodiscard]] virtual result<std::unique_ptr<file>> open(const std::string& path,
                                                           open_mode mode) = 0;
  /// Replaces `to` atomically. Durable after sync_directory() of the parent (of both, if they
  /// differ).
  [[nodiscard]] virtual status rename(const std::string& from, const std::string& to) = 0;
  /// Succeeds if the file does not exist. Durable after sync_directory().
  [[nodiscard]] virtual status remove(const std::string& path) = 0;
  /// Creates the directory and any missing parents with mode 0700, and makes their names durable.
  [[nodiscard]] virtual status make_directories(const std::string& path) = 0;
  /// Entries without "." and "..", in no order. not_found when there is no such directory.
  [[nodiscard]] virtual result<std::vector<directory_entry>> list(const std::string& path) = 0;
  /// The entries of list() whose names begin with `prefix`. The others cost no look-up.
  [[nodiscard]] virtual result<std::vector<directory_entry>> list_with_prefix(
      const std::string& path, std::string_view prefix) = 0;
  /// Makes created, renamed and removed names in `path` durable.
  [[nodiscard]] virtual status sync_directory(const std::string& path) = 0;
  /// errc::locked when another process (or another lock of this one) has it.
  [[nodiscard]] virtual result<std::unique_ptr<directory_lock>> lock_directory(
      const std::string& path) = 0;
  /// Bytes that an unprivileged process may still write on the file system of `path`.
  [[nodiscard]] virtual result<std::uint64_t> free_bytes(const std::string& path) = 0;

  /// Wall clock. May jump.
  [[nodiscard]] virtual unix_ms now_ms() = 0;
  /// Never goes back; for durations only.
  [[nodiscard]] virtual std::uint64_t monotonic_ns() = 0;
  /// Unpredictable in production, seeded in tests.
  [[nodiscard]] virtual std::uint64_t random_u64() = 0;
};

}  // namespace cairn::storage
