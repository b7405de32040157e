// Warnings about CAIRN_ variables that nothing reads. They are no errors, because one environment
// may serve several programs and releases.
#pragma once

#include <string>
#include <vector>

namespace cairn::apps {

/// One sentence for each variable of this process that is neither one of `cairn` nor in `own`.
/// `only_near`: leaves out those that resemble no known one, since they may be a node's or a
/// script's.
[[nodiscard]] std::vector<std::string> unknown_variables(std::vector<std::string> own,
                                                         bool only_near);

}  // namespace cairn::apps
