#pragma once
// What the node says about itself, as JSON.

#include "net/backend.hpp"

#include <string>

namespace cairn::net {

/// The log itself: its segments and replicas.
void append_log(std::string& out, const log_description& log);

}  // namespace cairn::net
