#pragma once
// Membership requests between nodes: cairn.v1.ClusterRequest and ClusterAnswer. They are heads of
// peer envelopes without a body.

#include "proto/cluster_context.hpp"
#include "storage/base/errc.hpp"

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

namespace cairn::proto {

/// Sent by a node that wants to become a member, or a member that has started.
struct announce_request {
  cluster_member node;     ///< number 0: not a member of any cluster yet
  std::string cluster_id;  ///< empty: likewise
  std::uint32_t version_max = k_cluster_version_first;  ///< highest cluster version it allows
};

struct remove_request {
  std::string node_id;
};

struct transfer_request {
  std::string log;
  std::string node_id;  ///< empty: the leader chooses
};

/// Asks a node that is waiting for a cluster to announce itself to these peers.
struct invite_request {
  std::string node_id;  ///< the node that the inviter expects to reach
  std::string cluster_id;
  std::vector<std::string> peers;
};

struct cluster_request {
  std::uint64_t id = 0;           ///< chosen by the sender; echoed in the answer
  bool forwarded = false;         ///< not to be forwarded again
  std::uint32_t deadline_ms = 0;  ///< the remaining time
  std::variant<announce_request, remove_request, transfer_request, invite_request> ask;
};

struct cluster_answer {
  std::uint64_t id = 0;
  errc code = errc::none;
  std::string detail;        ///< with an error code: the message
  bool final = false;        ///< with an error code: a retry will not help
  std::string cluster_id;    ///< of the responder; empty: not a member
  std::uint64_t number = 0;  ///< announce: the sender's member number
  cluster_context context;   ///< as the leader knows it; without members: unknown
  std::string leader;        ///< node id, empty: unknown
  std::uint32_t version = k_cluster_version_first;  ///< announce: the committed cluster version
};

inline constexpr std::size_t k_invite_peers_max = 16;
inline constexpr std::size_t k_detail_bytes_max = 1024;

[[nodiscard]] shared_bytes encode(const cluster_request& request);
/// invalid_argument: not a request, or a field out of range; the detail names it.
[[nodiscard]] result<cluster_request> decode_cluster_request(byte_span bytes);

[[nodiscard]] shared_bytes encode(const cluster_answer& answer);
/// As above.
[[nodiscard]] result<cluster_answer> decode_cluster_answer(byte_span bytes);

}  // namespace cairn::proto
