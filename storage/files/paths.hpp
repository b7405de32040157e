#pragma once
// Names of the files of a log directory.

#include "storage/base/ids.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::storage {

inline constexpr std::string_view k_store_suffix = ".store";
inline constexpr std::string_view k_index_suffix = ".index";
/// Files that are still being written. Removed at the next start.
inline constexpr std::string_view k_temporary_suffix = ".tmp";
/// Prepared or recycled store files that are not yet in use.
inline constexpr std::string_view k_spare_suffix = ".spare";
inline constexpr std::string_view k_mark_name = "durable.mark";
inline constexpr std::string_view k_start_name = "log.start";
inline constexpr std::string_view k_configs_name = "log.configs";

/// "00000000000000000042.store" for the segment whose first entry has Raft index 42. Zero-padded to
/// 20 digits, so that names sort as numbers do.
[[nodiscard]] std::string segment_file_name(log_index base, std::string_view suffix);

/// The base index in a name made by segment_file_name() with this suffix; nothing for any other
/// name.
[[nodiscard]] std::optional<log_index> parse_segment_file_name(std::string_view name,
                                                               std::string_view suffix);

/// The directory part of a path; "." when there is none.
[[nodiscard]] std::string parent_path(const std::string& path);

[[nodiscard]] std::string join_path(const std::string& directory, std::string_view name);

}  // namespace cairn::storage
