#pragma once
// Basic types of the membership core. "SWIM" is Das, Gupta and Motivala, "SWIM: Scalable
// Weakly-consistent Infection-style Process Group Membership Protocol" (DSN 2002); "Lifeguard" is
// Dadgar, Phillips and Currey, "Lifeguard: Local Health Awareness for More Accurate Failure
// Detection" (arXiv 1707.00788).

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace cairn::swim {

/// Within one incarnation, higher values override lower ones (SWIM 4.2). The numbers are part of
/// the wire format.
enum class member_state : std::uint8_t {
  alive = 1,
  suspect = 2,  ///< did not answer; has time to refute
  failed = 3,   ///< did not refute; stays listed, as it may return and still counts for quorums
  left = 4,     ///< was removed from the cluster
};

/// A member's description of itself. Only that member changes it, with a new incarnation.
struct member_info {
  std::string node_id;
  std::uint64_t number = 0;  ///< Raft's; 0: not a member of the cluster yet
  std::string peer;          ///< ADDRESS:PORT
  std::string http;
  std::string grpc;
  std::string version;
  std::string zone;

  bool operator==(const member_info&) const = default;
};

/// Shared, because a simulation holds the same information in many tables and messages.
using info_ptr = std::shared_ptr<const member_info>;

/// Longest text in a claim: names, addresses, versions.
inline constexpr std::size_t k_text_bytes_max = 255;
/// Incarnations from here on are refused. No correct member reaches this, and one bad message must
/// not exhaust the range.
inline constexpr std::uint64_t k_incarnation_limit = std::uint64_t{1} << 62U;
/// Largest accepted increase of an incarnation. A member adds one per refutation, so a larger jump
/// is invalid.
inline constexpr std::uint64_t k_incarnation_leap_max = std::uint64_t{1} << 32U;

/// Stable lower-case name.
[[nodiscard]] constexpr const char* to_string(member_state state) {
  switch (state) {
    case member_state::alive:
      return "alive";
    case member_state::suspect:
      return "suspect";
    case member_state::failed:
      return "failed";
    case member_state::left:
      return "left";
  }
  return "unknown";
}

/// The source of random numbers. It is injected, so that a run can be repeated.
class random_source {
public:
  virtual ~random_source() = default;
  /// Returns 64 uniformly distributed bits.
  [[nodiscard]] virtual std::uint64_t next() = 0;
  /// Below `limit`; 0 if that is 0. The bias of the remainder does not matter here.
  [[nodiscard]] std::size_t below(std::size_t limit) { return limit == 0 ? 0 : next() % limit; }
};

}  // namespace cairn::swim
