#pragma once
// The only type sent between nodes. `head` is Protobuf (proto/cairn/v1/peer.proto). `body` holds
// payloads, which avoids a copy through Protobuf. CAF treats both as opaque.
//
// On the wire (all that a BASP payload may hold, see peer_frame.hpp), big-endian:
//   u8 kind, u8 bytes of cluster id, u8 bytes of sender, u8 bytes of log, u32 bytes of head, u32
//   bytes of body, then these five in this order.

#include "storage/base/bytes.hpp"

#include <cstdint>
#include <string>

namespace cairn::actors {

/// The kind of an envelope. The numbers are part of the wire format and never reused.
enum class peer_kind : std::uint8_t {
  raft = 1,
  swim = 2,
  append = 3,
  append_outcomes = 4,
  request = 5,
  answer = 6,
  inspect = 7,  ///< an operator's question; the only kind that an observer may send
  inspect_answer = 8,
  copy = 9,
  copy_answer = 10,
  compressed = 11,  ///< one of the others; see body_compressor.hpp
};
inline constexpr std::uint8_t k_peer_kind_last = 11;
/// Kinds up to here are reserved for later versions. Unknown ones from a member are dropped and
/// counted. A higher kind closes the link.
inline constexpr std::uint8_t k_peer_kind_reserved_last = 63;

/// Each lane has its own connection, so that `control` (heartbeats, votes, acknowledgements, SWIM)
/// never waits behind `bulk` (entries, snapshots, forwarded appends). Order is kept only within a
/// lane.
enum class peer_lane : std::uint8_t { control = 0, bulk = 1 };
inline constexpr std::size_t k_peer_lanes = 2;

/// Names (cluster id, node id, log) longer than this do not fit an envelope.
inline constexpr std::size_t k_peer_name_bytes_max = 255;
inline constexpr std::size_t k_peer_envelope_fixed_bytes = 12;

struct peer_envelope {
  std::string cluster_id{};  ///< filled in by the hub when empty; empty until the node has joined
  std::string sender{};  ///< node id; filled in by the hub when empty; checked against the link's
  std::string log{};     ///< empty if not specific to a log
  peer_kind kind = peer_kind::raft;
  shared_bytes head{};
  shared_bytes body{};
};

/// Size of `x` on the wire, without BASP's header. 0: a name is too long, or a part exceeds 4 GiB.
[[nodiscard]] inline std::uint64_t peer_envelope_bytes(const peer_envelope& x) {
  if (x.cluster_id.size() > k_peer_name_bytes_max || x.sender.size() > k_peer_name_bytes_max ||
      x.log.size() > k_peer_name_bytes_max || x.head.size() > UINT32_MAX ||
      x.body.size() > UINT32_MAX) {
    return 0;
  }
  return k_peer_envelope_fixed_bytes + x.cluster_id.size() + x.sender.size() + x.log.size() +
         x.head.size() + x.body.size();
}

}  // namespace cairn::actors
