// Restores the small files of a data directory from their second copies.
//
// Programs of cluster version 2 change these files without their copies. So a copy is only trusted
// once the directory has version 3, which they refuse. See docs/internals/adr/0028-two-copies.md.
#pragma once

#include "storage/files/env.hpp"

namespace cairn::apps {

/// Replaces meta.toml and its copy with `text` and a checksum; durable on return. disk_full,
/// io_error.
[[nodiscard]] status write_meta_file(storage::env& env, const std::string& path, std::string text);

/// The content of meta.toml, or that of its copy if the file is damaged. not_found, corruption,
/// io_error.
[[nodiscard]] result<shared_bytes> read_meta_file(storage::env& env, const std::string& path);

/// Restores meta.toml, its copy, and the small files of the logs, as far as they are damaged or
/// missing. `meta` is from read_meta_file(). The directory must be locked. disk_full, io_error.
[[nodiscard]] status mend_directory(storage::env& env, const std::string& directory,
                                    std::string_view meta);

}  // namespace cairn::apps
