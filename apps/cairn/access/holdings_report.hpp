#pragma once
// Names what a revocation does not end, and says how to end it. The reports go to stderr after the
// change. They never fail the command: if the node cannot tell, they say so.

#include "apps/cairn/commands.hpp"
#include "net/auth/policy_rule.hpp"

namespace cairn::cli {

/// `restricting`: the grants and memberships that were removed, and the denies that were added.
void report_after_rules(net::log_client& client, std::span<const net::policy_rule> restricting,
                        const global_options& global);
/// `subject` is that of the revoked token; empty: it is not known.
void report_after_token(net::log_client& client, const std::string& subject,
                        const global_options& global);

/// Below `cairn auth`.
void add_show_command(CLI::App& auth, const global_options& global, int& code);

}  // namespace cairn::cli
