// The connections and the memory that the webhooks of all subscriptions share. Pure.
//
// Half of each is kept for subscriptions that have no request running. Of the other half, none may
// take more than it leaves. And all subscriptions of one tenant leave room for other tenants. So
// slow receivers cannot use up what the others need.
#pragma once

#include "storage/base/units.hpp"

#include <algorithm>
#include <cstdint>

namespace cairn::net::webhook {

/// Smaller records always have memory, so that large ones cannot hold them up. The number of
/// connections bounds them.
inline constexpr std::uint64_t k_large_record_bytes = 16 * k_kib_bytes;

struct usage {
  std::uint64_t requests = 0;
  std::uint64_t bytes = 0;  ///< of the bodies of large records
};

/// Invariant: each is part of the next.
struct shares {
  usage own{};  ///< of one subscription
  usage tenant{};
  usage all{};
};

class budget {
public:
  constexpr budget(std::uint64_t connections_max, std::uint64_t body_bytes_max)
      : bytes_max_(std::max(body_bytes_max, k_record_room_bytes)),
        requests_max_(std::min(connections_max, bytes_max_ / k_request_bytes)) {}

  /// How many more requests a subscription may start.
  [[nodiscard]] constexpr std::uint64_t room_for(const shares& used) const {
    const bool first =
        used.own.requests == 0 && used.all.requests + used.tenant.requests / 2 < requests_max_;
    const std::uint64_t taken = std::min(used.all.requests + used.own.requests, requests_max_ / 2);
    return std::max<std::uint64_t>(first ? 1 : 0, (requests_max_ / 2 - taken) / 2);
  }

  /// True if a subscription may send another large record. Only a tenant's first one may use the
  /// last quarter, or pass the limit.
  [[nodiscard]] constexpr bool has_memory(const shares& used, std::uint64_t bytes) const {
    if (used.tenant.bytes == 0) return used.all.bytes < bytes_max_;
    return used.all.bytes + used.tenant.bytes + 2 * bytes <= bytes_max_ / 4 * 3 &&
           (used.own.bytes == 0 || used.all.bytes + used.own.bytes < bytes_max_ / 2);
  }

  /// Pulls at once. Each may hold 4 MiB of records, or one larger record.
  [[nodiscard]] constexpr std::uint64_t pulls_max() const {
    return std::clamp<std::uint64_t>(bytes_max_ / k_record_room_bytes, 1, 8);
  }

private:
  /// More than the largest record takes in base64.
  static constexpr std::uint64_t k_record_room_bytes = 32 * k_mib_bytes;
  /// A small body, and libcurl's buffers.
  static constexpr std::uint64_t k_request_bytes = 128 * k_kib_bytes;

  std::uint64_t bytes_max_;
  std::uint64_t requests_max_;
};

}  // namespace cairn::net::webhook
