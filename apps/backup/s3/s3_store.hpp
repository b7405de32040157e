// A folder in a bucket, as an object store.
#pragma once

#include "apps/backup/s3/settings.hpp"
#include "storage/objects/object_store.hpp"

#include <atomic>
#include <memory>

namespace cairn::s3 {

/// `path` is the BUCKET/PATH after s3://. `stop` ends all waits, and must outlive the store. Reads
/// the profile's files, but uses no network yet. invalid_argument.
///
/// The store repeats failed requests, and corrects the region, the time and an expired key. It
/// never follows a Location field: requests go only to the endpoint that the settings give. With
/// `is_urgent`, it makes two attempts at most.
[[nodiscard]] result<std::unique_ptr<storage::object_store>> open_store(
    std::string_view path, const variables& lookup, const std::atomic<bool>& stop,
    bool is_urgent = false);

}  // namespace cairn::s3
