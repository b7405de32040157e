// A folder in a bucket, as an object store.
#pragma once

#include "apps/backup/s3/settings.hpp"
#include "storage/objects/object_target.hpp"

#include <atomic>
#include <memory>

namespace cairn::s3 {

/// `path` is the BUCKET/PATH after s3://. `stop` ends all waits, and must outlive the store. Reads
/// the profile's files, but uses no network yet. invalid_argument.
///
/// The store repeats failed requests, and corrects the region, the time and an expired key. It
/// never follows a Location field: requests go only to the endpoint that the settings give.
[[nodiscard]] result<std::unique_ptr<storage::object_store>> open_store(
    std::string_view path, const variables& lookup, const std::atomic<bool>& stop);

/// Likewise for several threads, whose stores share the settings and the key. One for which a
/// client waits makes two attempts at most.
[[nodiscard]] result<std::shared_ptr<storage::object_target>> open_bucket(std::string_view path,
                                                                          const variables& lookup);

using path_filter = bool (*)(std::string_view path);
/// The wanted objects in the folder and in those below it, by their paths from the folder. The
/// errors are those of open_store() and of a list.
[[nodiscard]] result<storage::object_list> list_tree(std::string_view path, const variables& lookup,
                                                     const std::atomic<bool>& stop,
                                                     path_filter is_wanted);

}  // namespace cairn::s3
