// Migrates a log directory of the first release. docs/internals/formats/first_release.md has the
// steps. The functions block on the disk. Those that write need the lock of the data directory.
#pragma once

#include "storage/log/segmented_log.hpp"
#include "storage/log/verify.hpp"

#include <functional>

namespace cairn::first_release {

/// True for a log of the first release, and for one whose migration was interrupted. io_error.
[[nodiscard]] result<bool> needs_migration(storage::env& env, const std::string& directory);

struct migration_hooks {
  /// Called when the new files are durable, and before an old one is removed. It must durably make
  /// older programs refuse the directory.
  std::function<status()> shut_out_older;
  /// Called often. False: give up with `unavailable`.
  std::function<bool()> goes_on;
};

/// Migrates the log, or completes its migration; durable on return. After a crash or an error, call
/// it again. corruption, disk_full, io_error: the detail says what is left and what to do.
/// @pre needs_migration().
[[nodiscard]] status migrate(storage::env& env, const std::string& directory,
                             const storage::log_config& config, const migration_hooks& hooks);

/// As storage::verify_log(), but stops at the first damage. @pre needs_migration().
[[nodiscard]] result<storage::verify_report> verify(storage::env& env,
                                                    const std::string& directory);

/// Each node of the first release trimmed its log alone. This is the offset at which the migrated
/// one started, until forget_own_start(); otherwise 0. corruption, io_error.
[[nodiscard]] result<record_offset> own_start(storage::env& env, const std::string& directory);
/// Not durable: trimming to that offset again does no harm. io_error.
[[nodiscard]] status forget_own_start(storage::env& env, const std::string& directory);

}  // namespace cairn::first_release
