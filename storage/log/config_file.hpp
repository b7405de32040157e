#pragma once
// The file "log.configs", which holds the configurations of a log's Raft group. See
// docs/internals/formats/hard_state.md.
//
// A configuration is written here, durably, before its entry goes into the log. So the file lists
// at least the configuration entries of the log, and recovery looks up those few instead of reading
// every frame. Recovery drops listed entries that are not in the log (after a crash or a
// truncation).

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::storage {

/// A config entry, or the configuration from an install. The bytes are opaque to storage.
struct stored_config {
  log_index index;
  term_id term;
  shared_bytes payload;
};

inline constexpr std::uint64_t k_config_bytes_max = 256 * 1024;
/// Older configurations are dropped.
inline constexpr std::size_t k_configs_max = 1024;

/// @pre `configs` ascend in index, then in term, and are within the limits above.
[[nodiscard]] std::vector<std::byte> encode_configs(const std::vector<stored_config>& configs);
/// corruption: the bytes are invalid. `path` is for the error message.
[[nodiscard]] result<std::vector<stored_config>> decode_configs(const shared_bytes& bytes,
                                                                const std::string& path);

/// Reads the file. not_found, corruption, io_error.
[[nodiscard]] result<std::vector<stored_config>> read_config_file(env& env,
                                                                  const std::string& path);

/// Replaces the file, atomically; durable on return. disk_full: the old file remains. io_error: the
/// file is either the old or the new one.
[[nodiscard]] status write_config_file(env& env, const std::string& path,
                                       const std::vector<stored_config>& configs);

}  // namespace cairn::storage
