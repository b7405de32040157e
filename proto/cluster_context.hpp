#pragma once
// Names, numbers and addresses of a cluster's members: cairn.v1.ClusterContext. Every Raft
// configuration carries it, so a node that has the configuration can reach the members.

#include "proto/cluster_version.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::proto {

struct cluster_member {
  std::uint64_t number = 0;  ///< Raft's; never given to another node
  std::string node_id;
  std::string data_id;  ///< identifies the data directory, to detect a wiped node
  std::string peer;     ///< ADDRESS:PORT that other nodes dial
  std::string http;     ///< for clients; empty: none
  std::string grpc;     ///< for clients; empty: none
  std::string zone;
  std::vector<std::string> kafka{};     ///< for clients, one for each listener
  std::optional<member_flags> flags{};  ///< nothing: an older program has left them out
  bool standby = false;                 ///< asks to stay a learner

  bool operator==(const cluster_member&) const = default;
};

/// What an operator may ask for. A leader that is removed transfers leadership first.
enum class cluster_action : std::uint8_t { add_member, remove_member, move_leader };

struct cluster_context {
  std::string cluster_id;
  std::uint64_t next_number = 1;  ///< the lowest number never assigned
  /// Sorted by number. Includes the members of the configuration, and those that the last change
  /// removed.
  std::vector<cluster_member> members;
  std::uint32_t version = k_cluster_version_first;  ///< in effect once committed

  /// Null when there is none.
  [[nodiscard]] const cluster_member* by_number(std::uint64_t number) const;

  bool operator==(const cluster_context&) const = default;
};

// Limits for decoding untrusted input. Names follow apps/config/config_values.
inline constexpr std::size_t k_node_id_bytes_max = 64;
inline constexpr std::size_t k_id_bytes_max = 64;        // cluster and data ids
inline constexpr std::size_t k_address_bytes_max = 128;  // host and port
inline constexpr std::size_t k_zone_bytes_max = 64;
inline constexpr std::size_t k_kafka_listeners_max = 4;
inline constexpr std::size_t k_kafka_address_bytes_max = 261;  // the longest host name, and a port
inline constexpr std::size_t k_context_members_max = 128;

/// Checks the limits above. Names must not be empty, and numbers must ascend from 1 and stay below
/// next_number. invalid_argument names the member and the field.
[[nodiscard]] status validate(const cluster_context& context);
/// The same for one member; `number` may be 0.
[[nodiscard]] status validate(const cluster_member& member);

/// @pre validate() accepts it.
[[nodiscard]] shared_bytes encode(const cluster_context& context);
/// invalid_argument: not a valid ClusterContext. Fields that this version does not know are
/// skipped.
[[nodiscard]] result<cluster_context> decode_cluster_context(byte_span bytes);

}  // namespace cairn::proto
