#pragma once
// Subscriptions start at positions, but users know the offsets of a stream.

#include "net/client/log_client.hpp"

namespace cairn::cli {

/// The position from which the log has exactly the records of `stream` from `offset` on.
/// Fails like log_client's calls; not_found: neither that record nor the one before can be read.
[[nodiscard]] result<std::uint64_t> position_of_offset(net::log_client& client,
                                                       const std::string& stream,
                                                       std::uint64_t offset);

}  // namespace cairn::cli
