#pragma once
// Rules for observers: which envelopes they may receive, and how many of theirs may be pending.

#include "actors/peer/peer_frame.hpp"
#include "actors/wire/peer_envelope.hpp"

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace cairn::apps {

/// What may be sent on a link; peer_frame checks the same at the other end.
[[nodiscard]] inline bool may_carry(actors::peer_role role, actors::peer_kind kind) {
  switch (role) {
    case actors::peer_role::member:
      return true;
    case actors::peer_role::observer:
      return kind == actors::peer_kind::inspect_answer;
    case actors::peer_role::observed:
      return kind == actors::peer_kind::inspect;
  }
  return false;
}

/// Keeps an envelope's head and counts the envelope as unread until its receiver releases it.
struct unread_ticket {
  unread_ticket(std::shared_ptr<std::atomic<std::size_t>> counted, shared_bytes head)
      : unread(std::move(counted)), kept(std::move(head)) {}
  ~unread_ticket() { unread->fetch_sub(1, std::memory_order_relaxed); }
  unread_ticket(const unread_ticket&) = delete;
  unread_ticket& operator=(const unread_ticket&) = delete;

  std::shared_ptr<std::atomic<std::size_t>> unread;
  shared_bytes kept;
};

}  // namespace cairn::apps
