#pragma once
// Finds retired nodes. They have no links, so only they can say what has happened.

#include "net/client/log_client.hpp"
#include "net/explain/explain.hpp"

namespace cairn::console {

/// If `options.servers` names several, adds a finding for each one that is retired. Returns the
/// others, because only they know the cluster's state; empty: there are none.
[[nodiscard]] std::string leave_out_retired(net::client_options options,
                                            std::vector<finding>& into);

/// Asks the member `id`, which the others do not reach. `known` and `options`: as for
/// cli::open_member(). If it is retired, says so in place of the findings that advise a restart.
bool check_silent_member(const std::string& id, const std::string& address,
                         const net::log_client& known, net::client_options options,
                         std::vector<finding>& into);

/// True if `findings` ends with what GET /v1/explain says on a retired node.
[[nodiscard]] bool is_from_retired_node(const std::vector<finding>& findings);

}  // namespace cairn::console
