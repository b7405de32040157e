#pragma once
// Messages between members. They may be lost, duplicated or reordered. The driver defines the wire
// format (actors/wire/swim_codec.hpp).

#include "actors/swim/types.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace cairn::swim {

/// A statement about a member's state. Claims are attached to every message (SWIM 4.1).
struct claim {
  std::string node;
  member_state state = member_state::alive;
  std::uint64_t incarnation = 0;
  std::string by;  ///< who suspected it or declared it failed; empty for alive
  info_ptr info;   ///< always with alive; may be missing otherwise
};

/// Asks for an ack (SWIM 3.1).
struct ping {
  std::uint64_t sequence = 0;
};
/// Asks the receiver to ping `target` on the sender's behalf (SWIM 3.1).
struct ping_request {
  std::uint64_t sequence = 0;
  std::string target;
};
/// Answers a ping, or a ping_request whose target has answered.
struct ack {
  std::uint64_t sequence = 0;
};
/// Answers a ping_request whose target has not answered yet (Lifeguard IV-A).
struct nack {
  std::uint64_t sequence = 0;
};
/// Its claims are the sender's full state.
struct sync {
  bool want_answer = false;
};
/// Carries only claims.
struct gossip {};

using message_body = std::variant<ping, ping_request, ack, nack, sync, gossip>;

struct message {
  message_body body;
  std::vector<claim> claims;
};

/// Stable lower-case name of the body, such as "ping-request".
[[nodiscard]] std::string_view name_of(const message_body& body);

/// Why the message is invalid, or empty. Checks for missing or overlong names, incarnations beyond
/// the limit, and claims of alive without info.
[[nodiscard]] std::string_view malformed(const message& m);

}  // namespace cairn::swim
