#pragma once
// Recovers a log directory at startup. A bad frame is a torn write, and is removed, if nothing
// proves that it was ever durable. Any other bad frame is damage, and the log does not open
// (docs/internals/adr/0003).

#include "storage/log/durable_mark.hpp"
#include "storage/log/segmented_log.hpp"
#include "storage/segment/segment.hpp"

#include <optional>
#include <string>
#include <vector>

namespace cairn::storage {

/// Names found in a log directory.
struct directory_content {
  std::vector<log_index> segments;          ///< base indexes of stores, rising
  std::vector<std::string> orphan_indexes;  ///< names without a store
  std::vector<std::string> temporaries;     ///< names of unfinished files
  std::vector<directory_entry> spares;
};

[[nodiscard]] result<directory_content> list_log_directory(env& env, const std::string& directory);

/// Reads and checks the header of segment `base`. Also returns corruption if it names another base
/// index or log.
[[nodiscard]] result<store_header> read_store_header(env& env, const std::string& directory,
                                                     log_index base, std::uint64_t log_id);

/// Loads a segment that is not the last one. It must end exactly where `next` begins. Cheap when
/// index and store agree at both ends; else scans the store and rebuilds the index.
[[nodiscard]] result<std::shared_ptr<segment>> load_sealed_segment(env& env,
                                                                   const std::string& directory,
                                                                   const store_header& header,
                                                                   const store_header& next,
                                                                   recovery_report& report);

/// Loads the last segment for writing: finds its end, truncates what was never durable, opens both
/// files. Changes are durable on return.
[[nodiscard]] result<std::shared_ptr<segment>> load_active_segment(
    env& env, const std::string& directory, const store_header& header,
    const std::optional<durable_mark::mark>& mark, std::uint64_t index_bytes,
    recovery_report& report);

/// Makes an index in memory, with room for `index_bytes`, holding exactly `entries`. Empties its
/// file, which would get out of date. Works on a full disk.
[[nodiscard]] status open_writable_index(env& env, const std::string& path, index_span entries,
                                         std::uint64_t index_bytes, segment_handles& into);

/// Erases the frames in [position, end), so that no scan can find them again. Durable on return.
[[nodiscard]] status erase_frames(file& store, std::uint64_t position, std::uint64_t end_bytes);

}  // namespace cairn::storage
