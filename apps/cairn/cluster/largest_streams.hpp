#pragma once
// `cairn streams list --largest`: which streams or folders hold the most.

#include "apps/session/session.hpp"

namespace cairn::cli {

/// Lists all streams that `call` selects, and prints the `call.limit` largest; with a delimiter,
/// the sums of folders. Keeps only those and one page in memory. Fails like log_client::list().
[[nodiscard]] status print_largest_streams(const net::list_call& call, command_session& session);

}  // namespace cairn::cli
