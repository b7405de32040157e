#pragma once
// Advice for names that mean more or less than they seem to. All of it goes to stderr. A lookup
// that fails gives none, so it never stops a command.

#include "apps/session/session.hpp"

#include <string>
#include <vector>

namespace cairn::cli {

/// Warns if `prefix` is the name of a stream or folder among `names`, but selects others too.
void warn_of_wide_prefix(const std::string& prefix, const std::vector<std::string>& names);
/// The same for the first 1,000 names in the cluster.
void warn_of_wide_prefix(command_session& session, const std::string& prefix);

/// Ends a command for one stream: reports a failure, and adds if `name` is a folder or a topic.
status explain_if_not_stream(const status& done, const std::string& name, command_session& session);

}  // namespace cairn::cli
