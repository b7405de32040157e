#pragma once
// The commands about the rules and tokens that the cluster keeps. Those that work on files are in
// security_commands.cpp.

#include "apps/cairn/commands.hpp"

#include <boost/json/object.hpp>

namespace cairn::cli {

/// Below `cairn auth`.
void add_rule_commands(CLI::App& auth, const global_options& global, int& code);
/// Below `cairn tokens`.
void add_issued_token_commands(CLI::App& tokens, const global_options& global, int& code);

/// Reads through the leader, or with a warning without it. `target` ends in `?` or `&`.
[[nodiscard]] result<std::string> get_latest(net::log_client& client, const std::string& target);

struct cluster_rules {
  std::uint64_t revision = 0;
  std::vector<std::string> rules;  ///< sorted
};

/// Fetches the latest rules, and passes them to `use`. Prints any error, and returns the exit code.
int with_cluster_rules(const global_options& global,
                       const std::function<int(net::log_client&, const cluster_rules&)>& use);

/// Warns on stderr of the members that a change has not reached, even with --quiet.
void warn_of_members_behind(const boost::json::object& answer);

/// Parses a lifetime such as "90d"; 0 if it is not a time between a second and 100 years.
[[nodiscard]] std::chrono::seconds lifetime_of(std::string_view text);

}  // namespace cairn::cli
