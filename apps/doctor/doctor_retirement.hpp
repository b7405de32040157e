#pragma once
// Finds retired nodes. They have no links, so only they can say what has happened.

#include "apps/session/session.hpp"
#include "net/explain/explain.hpp"

namespace cairn::console {

/// If --server names several, adds a finding for each one that is retired. Returns the
/// others, because only they know the cluster's state; empty: there are none.
[[nodiscard]] std::string leave_out_retired(const cli::command_session& session,
                                            std::vector<finding>& into);

/// Asks the member `id`, which the others do not reach. If it is retired, says so in place
/// of the findings that advise a restart.
bool check_silent_member(const std::string& id, const std::string& address,
                         cli::command_session& session, std::vector<finding>& into);

/// True if `findings` ends with what GET /v1/explain says on a retired node.
[[nodiscard]] bool is_from_retired_node(const std::vector<finding>& findings);

}  // namespace cairn::console
