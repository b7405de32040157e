// The place that --history-target names.
#pragma once

#include "storage/objects/object_target.hpp"

namespace cairn::backup {

/// `where` is a directory or s3://BUCKET/PATH. Reads the settings for a bucket, but uses no network
/// and creates nothing yet. invalid_argument. While the directory or the bucket is missing, the
/// calls of its stores fail with invalid_argument too; create() makes a directory.
[[nodiscard]] result<std::shared_ptr<storage::object_target>> open_history_target(
    const std::string& where);

}  // namespace cairn::backup
