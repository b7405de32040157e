#pragma once
// The production environment: files, directories, locks, clocks and randomness from the Linux
// kernel. The only place in storage/ with file descriptors.

#include "storage/files/env.hpp"

#include <memory>

namespace cairn::storage {

/// Makes an env over the operating system. Thread-safe; files and locks may outlive it.
///
/// In addition to the contract in env.hpp:
/// - Directories have mode 0700, files 0600. Every descriptor is close-on-exec.
/// - ENOSPC and EDQUOT become disk_full. Other errors become io_error with the path and strerror.
/// - open() also returns disk_full if the process or system is out of descriptors or memory: the
///   file is untouched, and a retry may succeed. sync_directory() needs no new descriptor for a
///   directory that make_directories() or an earlier sync_directory() has seen.
/// - make_directories() syncs the parent even if the directory exists: an earlier process may have
///   been killed before its sync.
/// - pread_cached() uses RWF_NOWAIT. On a file system without it, it always returns would_block.
/// - lock_directory() takes a flock on `<path>/lock`, which the kernel drops when the process ends.
///   The file remains and holds the owner's process id, for operators.
[[nodiscard]] std::unique_ptr<env> make_posix_env();

}  // namespace cairn::storage
