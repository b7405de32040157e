// The second copy of a file whose content cannot be derived: `<path>.copy`. It is written after the
// file, and read only if the file is damaged or missing. See docs/internals/adr/0028-two-copies.md.
#pragma once

#include "storage/files/env.hpp"

#include <functional>

namespace cairn::storage {

[[nodiscard]] inline std::string copy_path(const std::string& path) {
  return path + ".copy";
}

/// Makes `bytes` the content of the copy, unless they are; durable on return. If the disk is full,
/// it removes the copy instead: an outdated one would be worse than none. io_error.
[[nodiscard]] status refresh_copy(env& env, const std::string& path, byte_span bytes);

/// As replace_whole_file(), and then refresh_copy(). On a full disk, the old copy gives its space
/// to the new file. If only the copy `is_intact`, it takes the place of the old file instead.
[[nodiscard]] status replace_with_copy(env& env, const std::string& path, byte_span bytes,
                                       const std::function<bool(const std::string&)>& is_intact);

/// Durable on return. io_error.
[[nodiscard]] status remove_copy(env& env, const std::string& path);

/// Replaces the file with its copy, and logs that; durable on return. A full disk is left without
/// the copy. disk_full, io_error.
[[nodiscard]] status restore_from_copy(env& env, const std::string& path);

/// disk_full unless a copy of this size leaves most of the free space, which the cleaner may need,
/// and at least `kept_bytes`.
[[nodiscard]] status check_room_for_copy(env& env, const std::string& path, std::uint64_t bytes,
                                         std::uint64_t kept_bytes);

}  // namespace cairn::storage
