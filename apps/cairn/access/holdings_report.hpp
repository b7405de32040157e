#pragma once
// Names what a revocation does not end, and says how to end it. The reports go to stderr after the
// change. They never fail the command: if the node cannot tell, they say so.

#include "apps/cairn/commands.hpp"
#include "net/auth/policy_rule.hpp"

namespace cairn::cli {

/// `restricting`: the grants and memberships that were removed, and the denies that were added.
void report_after_rules(std::span<const net::policy_rule> restricting, command_session& session);
/// `subject` is that of the revoked token; empty: it is not known.
void report_after_token(const std::string& subject, command_session& session);

/// Below `cairn auth`.
void add_show_command(CLI::App& auth, command_session& session);

}  // namespace cairn::cli
