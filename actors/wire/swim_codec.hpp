#pragma once
// Membership messages <-> peer envelopes (cairn.v1.SwimMessage).

#include "actors/swim/messages.hpp"
#include "actors/wire/envelope_parts.hpp"

namespace cairn::wire {

/// Most claims per message. The sync of a larger group is partial.
inline constexpr std::size_t k_claims_max = 4096;

/// Kind swim, lane control. Claims beyond k_claims_max or the size of a head are left out, as if
/// they were lost. @pre swim::malformed() accepts it.
[[nodiscard]] envelope_parts encode_swim(const swim::message& m);

/// An unknown message kind becomes a gossip with its claims. Claims with an unknown state are
/// dropped. Names must be printable ASCII; in other texts, other characters are replaced. The
/// result has passed swim::malformed(). invalid_argument: not a SwimMessage, over a limit, or a
/// field out of range; the detail names it.
[[nodiscard]] result<swim::message> decode_swim(const shared_bytes& head, const shared_bytes& body);

}  // namespace cairn::wire
