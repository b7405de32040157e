#pragma once
// Connects webhooks to a node: the key in its data directory, and the pusher's thread.

#include "apps/config/node_config.hpp"
#include "apps/gateway/actor_backend.hpp"
#include "apps/node/data_directory.hpp"
#include "net/webhook/rules.hpp"

#include <prometheus/registry.h>
#include <thread>

namespace cairn::apps {

/// If webhooks are on without a key file, gives `rules` the key DIR/webhook.key, which is created
/// durably if it is missing. invalid_argument: this node did not create its cluster, so another
/// one may have a key already. io_error, disk_full.
[[nodiscard]] status use_own_webhook_key(const node_config& config, net::webhook::rules* rules,
                                         storage::env& env, const data_directory& data,
                                         std::function<bool()> is_alone);

/// Starts `pusher` unless it runs. Without `rules` it is needed only to report that they are
/// missing, so it starts when this node leads and has a webhook. Call it regularly.
/// @pre the log is open.
void keep_pushing(std::jthread& pusher, const node_config& config,
                  const std::shared_ptr<net::webhook::rules>& rules, actor_backend& node,
                  prometheus::Registry& registry);

}  // namespace cairn::apps
