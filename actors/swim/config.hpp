#pragma once
// The core's settings. Times are in milliseconds of the driver's monotonic clock.

#include <cstddef>
#include <cstdint>

namespace cairn::swim {

struct config {
  /// The protocol period T' (SWIM 3.1) of a healthy member: one member is probed in each.
  std::uint32_t probe_interval_ms = 1000;
  /// After this long without an answer, other members are asked to probe too. Must be below
  /// probe_interval_ms.
  std::uint32_t probe_timeout_ms = 500;
  /// Number of members asked to probe (k in SWIM 3.1).
  std::uint32_t indirect_probes = 3;
  /// Largest health score S (Lifeguard IV-A): an unhealthy member waits up to S+1 times as long.
  std::uint32_t health_max = 8;
  /// Suspicion timeout (Lifeguard IV-B). The minimum is alpha * log10(members) * probe_interval;
  /// the maximum is beta times that. The given number of confirmations reduces it from maximum to
  /// minimum.
  double suspicion_alpha = 5;
  double suspicion_beta = 6;
  std::uint32_t suspicion_confirmations = 3;
  /// A claim is passed on lambda * ceil(log10(members + 1)) times (SWIM 4.1).
  std::uint32_t retransmit_lambda = 4;
  /// Most claims per message, except in a sync.
  std::size_t claims_per_message_max = 12;
  /// Interval between full syncs with one other member. Longer in large groups: see
  /// full_sync_interval_ms().
  std::uint32_t sync_interval_ms = 30'000;
  /// Interval between probes of a failed member, which may return without a link change.
  std::uint32_t failed_probe_interval_ms = 5'000;
  /// How long to remember a member that left, so that old gossip does not bring it back.
  std::uint32_t left_keep_ms = 600'000;
  /// Whether gossip may add members. If false, only introduce() adds them, and gossip only changes
  /// states.
  bool strangers = true;
  /// Most members, counting all states. Further ones are not added.
  std::size_t members_max = 4096;
  /// Most concurrent pings on behalf of other members.
  std::size_t relays_max = 256;
};

}  // namespace cairn::swim
