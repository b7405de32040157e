// Applies stored logs to stream_state, and digests all that its callers can see.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cairn::testing {

/// One line for each stretch of entries: the log's name, the entries, and a digest of each aspect.
/// Prints all that goes into the digests of the log named `traced`. Aborts if a log is malformed,
/// an entry cannot be applied, or rows cannot be loaded.
[[nodiscard]] std::vector<std::string> digest_logs(std::string_view logs, std::string_view traced);

}  // namespace cairn::testing
