#pragma once
// The JSON of pulls and acks, as a client reads and writes it.

#include "net/client/subscription.hpp"

namespace cairn::net {

/// Reads the response to a pull. Values keep their exact text. nullopt: it is invalid.
[[nodiscard]] std::optional<std::vector<lease>> parse_leases(std::string_view body);

/// The JSON array `acks`.
[[nodiscard]] std::string acks_array(const std::vector<lease_ack>& acks);

}  // namespace cairn::net
