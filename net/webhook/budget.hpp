// The connections and the memory that the webhooks of all subscriptions share. Pure.
//
// Half of each is kept for subscriptions that have no request running. Of the other half, none may
// take more than it leaves. So slow receivers cannot use up what the others need.
#pragma once

#include "storage/base/units.hpp"

#include <algorithm>
#include <cstdint>

namespace cairn::net::webhook {

/// Smaller records always have memory, so that large ones cannot hold them up. The number of
/// connections bounds them.
inline constexpr std::uint64_t k_large_record_bytes = 16 * k_kib_bytes;
/// No large record is sent while the bodies of the running ones have this size.
inline constexpr std::uint64_t k_body_bytes_max = 256 * k_mib_bytes;

struct usage {
  std::uint64_t requests = 0;
  std::uint64_t bytes = 0;  ///< of the bodies of large records
};

/// How many more requests a subscription may start. `own` is part of `all`.
[[nodiscard]] constexpr std::uint64_t room_for(const usage& own, const usage& all,
                                               std::uint64_t requests_max) {
  const std::uint64_t first = own.requests == 0 && all.requests < requests_max ? 1 : 0;
  const std::uint64_t taken = std::min(all.requests + own.requests, requests_max / 2);
  return std::max(first, (requests_max / 2 - taken) / 2);
}

/// True if a subscription may send another large record.
[[nodiscard]] constexpr bool has_memory(const usage& own, const usage& all) {
  return own.bytes == 0 ? all.bytes < k_body_bytes_max
                        : all.bytes + own.bytes < k_body_bytes_max / 2;
}

}  // namespace cairn::net::webhook
