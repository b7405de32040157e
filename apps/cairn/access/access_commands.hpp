#pragma once
// The commands about the rules and tokens that the cluster keeps. Those that work on files are in
// security_commands.cpp.

#include "apps/cairn/commands.hpp"

#include <boost/json/object.hpp>

namespace cairn::cli {

/// Below `cairn auth`.
void add_rule_commands(CLI::App& auth, command_session& session);
/// Below `cairn tokens`.
void add_issued_token_commands(CLI::App& tokens, command_session& session);

/// Warns on stderr of the members that a change has not reached, even with --quiet.
void warn_of_members_behind(const boost::json::object& answer);

/// Parses a lifetime such as "90d"; 0 if it is not a time between a second and 100 years.
[[nodiscard]] std::chrono::seconds lifetime_of(std::string_view text);

}  // namespace cairn::cli
