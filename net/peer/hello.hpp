#pragma once
// The handshake between two nodes.
//
// A frame, little-endian: 8 bytes "CAIRNPR\n", u16 version, u8 type, u8 zero, u32 bytes of body,
// body. The first 16 bytes never change, so that any version can refuse any other with a reason.
// The dialler sends a hello; the answer is a welcome (the same fields of the other node) or a
// refusal. A dialler that rejects the welcome sends a refusal and closes. Additional fields of
// later versions are ignored.

#include "storage/base/result.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::net {

inline constexpr std::uint16_t k_peer_version = 1;
inline constexpr std::size_t k_peer_header_bytes = 16;
inline constexpr std::size_t k_peer_body_bytes_max = 4096;
inline constexpr std::size_t k_peer_lane_count = 2;

enum class peer_frame_type : std::uint8_t { hello = 1, welcome = 2, refusal = 3 };

/// Why a link was refused. The numbers are part of the protocol and never reused.
enum class peer_refusal : std::uint8_t {
  none = 0,
  not_a_peer = 1,       ///< not a frame; not answered
  version = 2,          ///< different protocol version
  bad_hello = 3,        ///< invalid content
  wrong_cluster = 4,    ///< member of another cluster
  no_cluster = 5,       ///< neither node has joined one yet
  own_id = 6,           ///< same node id as ours
  unexpected_node = 7,  ///< not the node that was dialled
  data_directory = 8,   ///< a node with the same id but another data directory is linked
  crossed = 9,          ///< both dialled at the same time, and the other dial wins
  already_linked = 10,  ///< these two processes are already linked
  busy = 11,            ///< too many unfinished connections, or the sender is being checked
  policy = 12,          ///< rules of this node; see the reason
  too_slow = 13,        ///< no hello in time; not answered
  unreachable = 14,     ///< no answer, or closed
  observer = 15,        ///< observers not supported or not expected; see the reason
  tls = 16,             ///< the handshake failed, or the certificate does not name the peer
  copy = 17,            ///< another process with this data directory runs at the stored address
  replaced = 18,        ///< this node was recovered to replace the sender's cluster
  removed = 19,         ///< a later member has the sender's node id
};
inline constexpr std::size_t k_peer_refusals = 20;

/// "wrong-cluster" and so on, for metrics.
[[nodiscard]] std::string_view to_string(peer_refusal why);

/// Capabilities of the sender of a hello. Unknown bits are ignored.
enum peer_capability : std::uint32_t {
  /// An observer, which is not a node: it only asks questions (docs/internals/protocol/peer.md).
  k_peer_observer = 1,
  /// A node that supports observers. Older ones would mistake an observer for a node that joins.
  k_peer_takes_observers = 2,
  /// Asks only who listens. The receiver sends a welcome and closes, whatever its cluster is.
  k_peer_probe = 4,
  /// In the welcome to a probe: see peer_standing.
  k_peer_undecided = 8,
  k_peer_resigned = 16,
  /// It accepts compressed envelopes.
  k_peer_expands = 32,
};

/// Whether a process that answers a probe claims to be the member that has its data directory.
enum class peer_standing : std::uint8_t {
  member,
  undecided,  ///< it is starting, or its log does not have its address yet
  resigned,   ///< it is stopping, or has stopped serving
};

struct peer_hello {
  std::uint8_t lane = 0;           ///< below k_peer_lane_count
  std::uint64_t incarnation = 0;   ///< random number of the process
  std::uint64_t session = 0;       ///< chosen by the dialler, the same on all lanes
  std::uint32_t capabilities = 0;  ///< peer_capability bits
  std::string node_id;
  std::string data_id;     ///< id of the data directory
  std::string cluster_id;  ///< empty: not a member yet, or an observer
  std::string address;     ///< "host:port" where it listens, or empty
  std::string transport;   ///< opaque data for the layer above
  /// The highest cluster version that the sender allows. Programs of version 1 do not send it.
  std::uint32_t cluster_version_max = 1;
  // Of a member with an open log. Programs before cluster version 15 do not send them.
  std::uint64_t number = 0;
  std::uint64_t members_index = 0;  ///< its configuration is from this entry, or an earlier one
  std::string zone{};               ///< empty: none, or a release before 0.16.0
};

[[nodiscard]] inline bool is_observer(const peer_hello& hello) {
  return (hello.capabilities & k_peer_observer) != 0;
}

/// True if traffic with this peer is worth compressing: it leaves the zone, or without zones, the
/// host. `host` is the peer's end of the connection.
[[nodiscard]] bool is_distant(const peer_hello& peer, std::string_view host,
                              std::string_view own_zone, std::string_view own_address);

[[nodiscard]] inline peer_standing standing_of(const peer_hello& welcome) {
  if ((welcome.capabilities & k_peer_resigned) != 0) return peer_standing::resigned;
  return (welcome.capabilities & k_peer_undecided) != 0 ? peer_standing::undecided
                                                        : peer_standing::member;
}

struct peer_refusal_note {
  peer_refusal why = peer_refusal::none;
  std::string reason;
  /// Of the node that refuses. Programs before cluster version 15 do not send them.
  std::string node_id{};
  std::string cluster_id{};
};

struct peer_frame_header {
  std::uint16_t version = 0;
  peer_frame_type type = peer_frame_type::hello;
  std::uint32_t body_bytes = 0;
};

[[nodiscard]] std::string encode_hello(peer_frame_type type, const peer_hello& hello);
/// Truncates the reason to 400 bytes.
[[nodiscard]] std::string encode_refusal(const peer_refusal_note& note);

/// invalid_argument: not a frame, or the body is too large. Accepts any version.
[[nodiscard]] result<peer_frame_header> decode_header(std::string_view bytes);
/// invalid_argument names the invalid field. Ids have 1 to 128 printable characters without spaces.
/// Observers have a data id, but neither cluster id nor address.
[[nodiscard]] result<peer_hello> decode_hello(std::string_view body);
[[nodiscard]] result<peer_refusal_note> decode_refusal(std::string_view body);

}  // namespace cairn::net
