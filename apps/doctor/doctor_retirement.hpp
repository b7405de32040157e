#pragma once
// Finds retired nodes. They have no links, so only they can say what has happened.

#include "net/client/log_client.hpp"
#include "net/explain/explain.hpp"

namespace cairn::console {

/// Asks the only server of `node`. If it is retired, adds a finding that begins with `who`.
bool check_retirement(net::log_client& node, std::string_view who, std::vector<finding>& into);

/// The same for the member `id`, which the others do not reach. `known` and `options`: as for
/// cli::open_member(). If it is retired, removes the findings that advise to restart it.
bool check_silent_member(const std::string& id, const std::string& address,
                         const net::log_client& known, net::client_options options,
                         std::vector<finding>& into);

/// True if `explained`, the findings of GET /v1/explain, are those of a retired node.
[[nodiscard]] bool is_from_retired_node(const std::vector<finding>& explained);

}  // namespace cairn::console
