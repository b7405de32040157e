#pragma once
// Resource usage and limits of this process.

#include <cstdint>

namespace cairn::apps {

[[nodiscard]] std::uint64_t process_resident_bytes();
/// The resident memory that the kernel cannot reclaim: what a cgroup's limit ends a process for.
[[nodiscard]] std::uint64_t process_anonymous_bytes();
/// What RLIMIT_DATA counts.
[[nodiscard]] std::uint64_t process_data_bytes();
[[nodiscard]] std::uint64_t process_open_files();
[[nodiscard]] std::uint64_t process_open_files_max();
[[nodiscard]] double process_cpu_seconds();
[[nodiscard]] std::uint64_t process_threads();
[[nodiscard]] std::uint64_t process_virtual_bytes();

/// Raises the limit of open files to the hard limit.
void raise_open_files_max();

}  // namespace cairn::apps
