#pragma once
// Shows the applied rules and tokens to net/auth.

#include <memory>

namespace cairn::net {
class access_store;
}

namespace cairn::apps {

class node_actors;

/// Do not use the result once `node` is destroyed.
[[nodiscard]] std::shared_ptr<const net::access_store> applied_access_of(const node_actors& node);

}  // namespace cairn::apps
