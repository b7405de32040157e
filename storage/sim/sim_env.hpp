#pragma once
// An in-memory disk, clock and random source that can be told to fail as real ones do. The seed and
// the sequence of calls determine everything that happens.
//
//   sim_env env(seed);
//   auto log = segmented_log::open(env, "/log", ...);
//   env.stop_at(env.operations() + 7);   // the 7th change of the disk from now is the last one
//   ...                                  // everything fails
//   env.crash();                         // power comes back
//   log = segmented_log::open(env, "/log", ...);
//
// Thread-safe, like any env. The functions under "power" and "tampering" need exclusive access.

#include "storage/files/env.hpp"
#include "storage/sim/sim_directory.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::testing {

/// Kinds of operations, for faults and messages. Those up to `lock` change the disk and are counted
/// by operations().
enum class sim_op : std::uint8_t {
  create,  ///< open with open_mode::create
  write,
  allocate,
  sync_data,
  truncate,
  rename,
  remove,
  make_directories,
  sync_directory,
  lock,
  open,  ///< of a file that exists
  read,
  list,
};

class sim_state;

class sim_env final : public storage::env {
public:
  explicit sim_env(std::uint64_t seed = 1);
  ~sim_env() override;

  // ---- storage::env

  [[nodiscard]] result<std::unique_ptr<storage::file>> open(const std::string& path,
                                                            storage::open_mode mode) override;
  [[nodiscard]] status rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] status remove(const std::string& path) override;
  /// Atomic, and durable on return.
  [[nodiscard]] status make_directories(const std::string& path) override;
  [[nodiscard]] result<std::vector<storage::directory_entry>> list(
      const std::string& path) override;
  [[nodiscard]] result<std::vector<storage::directory_entry>> list_with_prefix(
      const std::string& path, std::string_view prefix) override;
  [[nodiscard]] status sync_directory(const std::string& path) override;
  [[nodiscard]] result<std::unique_ptr<storage::directory_lock>> lock_directory(
      const std::string& path) override;
  [[nodiscard]] result<std::uint64_t> free_bytes(const std::string& path) override;
  [[nodiscard]] unix_ms now_ms() override;
  [[nodiscard]] std::uint64_t monotonic_ns() override;
  [[nodiscard]] std::uint64_t random_u64() override;

  // ---- power

  /// Simulates a power cut and restart. `keep` decides which unsynced data survives. All open
  /// files and locks become invalid (io_error). Clears faults and ends a stop_at().
  void crash(crash_keep keep = crash_keep::at_random);
  /// Simulates a process kill: like crash(), but all written data survives.
  void kill() { crash(crash_keep::all); }
  /// Number of operations that changed the disk or tried to.
  [[nodiscard]] std::uint64_t operations() const;
  /// Cuts the power during change number `operation`; the next change is operations() + 1. That
  /// change takes effect fully, partly or not at all. It and all later calls fail with io_error
  /// until crash().
  void stop_at(std::uint64_t operation);
  [[nodiscard]] bool stopped() const;
  /// Default: journal.
  void set_name_order(name_order order);

  // ---- faults

  /// Fails the `nth` (1 is the next) operation of a kind on a path that contains `path_part`. A
  /// failed write may be partial. A failed sync may drop any sectors and marks all of them clean,
  /// so the next sync succeeds. Each call adds a fault; each fires once.
  void fail(sim_op kind, std::uint64_t nth, errc code, std::string path_part = {});
  /// Faults that have not fired yet.
  [[nodiscard]] std::size_t faults_left() const;
  void clear_faults();
  /// Limits the total size of all files. Nothing: no limit.
  void set_capacity_bytes(std::optional<std::uint64_t> capacity_bytes);
  /// Disk space that files use now.
  [[nodiscard]] std::uint64_t used_bytes() const;
  /// Simulates a bad sector: reads that touch the range fail with io_error until it is overwritten.
  void set_bad_range(const std::string& path, std::uint64_t position, std::uint64_t size);
  /// The hook is called with the path at the start of every sync_data(), with no lock held. It may
  /// block, to simulate a hung disk, or inspect the env.
  void set_sync_hook(std::function<void(const std::string& path)> hook);
  /// True (default): pread_cached() succeeds. False: it always returns would_block.
  void set_reads_cached(bool cached);

  // ---- tampering: changes that bypass the program

  /// Flips bit `bit` of the byte at `position`, on the disk and in the cache. @pre it exists.
  void flip_bit(const std::string& path, std::uint64_t position, unsigned bit = 0);
  /// Durably overwrites bytes. Creates the file and its parents if needed.
  void overwrite(const std::string& path, std::uint64_t position, byte_span bytes);
  void put_file(const std::string& path, byte_span bytes);
  void resize_file(const std::string& path, std::uint64_t size_bytes);
  void erase_file(const std::string& path);
  /// Swaps the contents of two files.
  void swap_files(const std::string& a, const std::string& b);

  // ---- inspection

  [[nodiscard]] bool exists(const std::string& path) const;
  /// The bytes that are sure to survive a power cut now. Nothing if the file's name would be lost.
  [[nodiscard]] std::optional<std::vector<std::byte>> durable_bytes(const std::string& path) const;
  /// Reads durable bytes at `position` into `to`, and returns their count. Nothing if the file's
  /// name would be lost.
  [[nodiscard]] std::optional<std::size_t> read_durable(const std::string& path,
                                                        std::uint64_t position,
                                                        mutable_byte_span to) const;
  /// The names in a directory that are sure to survive a power cut now, sorted.
  [[nodiscard]] std::vector<std::string> durable_names(const std::string& path) const;
  /// The bytes that a read would return.
  [[nodiscard]] std::vector<std::byte> bytes(const std::string& path) const;
  /// Likewise, but it may leave out zeros at the end, such as reserved room.
  [[nodiscard]] std::vector<std::byte> written_bytes(const std::string& path) const;
  /// Names in a directory, sorted.
  [[nodiscard]] std::vector<std::string> names(const std::string& path) const;
  /// Returns a copy of this disk as it would be after crash(keep).
  [[nodiscard]] std::unique_ptr<sim_env> clone_crashed(
      std::uint64_t seed, crash_keep keep = crash_keep::at_random) const;
  [[nodiscard]] std::unique_ptr<sim_env> clone_durable(std::uint64_t seed = 1) const {
    return clone_crashed(seed, crash_keep::none);
  }
  /// The latest operations, one per line, for the message of a failed test.
  [[nodiscard]] std::string recent_operations() const;

  // ---- time

  void advance_ms(std::uint64_t milliseconds);
  /// Sets the monotonic clock. @pre `now` is not earlier than its current value.
  void set_monotonic_ns(std::uint64_t now);
  /// Sets the wall clock only; it may jump.
  void set_now_ms(unix_ms now);

private:
  std::shared_ptr<sim_state> state_;
};

}  // namespace cairn::testing
