// The thread that delivers webhooks while its node is the leader. See docs/reference/webhooks.md.
#pragma once

#include "net/webhook/rules.hpp"

#include <prometheus/registry.h>
#include <thread>

namespace cairn::net::webhook {

/// `allowed`: null if webhooks are off; it then only says so in each subscription that has one.
/// `leads` is called on the new thread. `node` and `registry` outlive that. After a request to
/// stop, it ends its requests, and takes at most two seconds to give their leases back.
/// unavailable: out of memory or file descriptors.
[[nodiscard]] result<std::jthread> start_pusher(const config& settings,
                                                std::shared_ptr<const rules> allowed, backend& node,
                                                std::function<bool()> leads,
                                                prometheus::Registry& registry);

}  // namespace cairn::net::webhook
