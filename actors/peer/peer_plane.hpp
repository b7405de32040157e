#pragma once
// The CAF part of a lane: an actor system whose middleman carries the lane's envelopes. Each lane
// has its own system, because BASP keeps one connection per node and heartbeats must not wait
// behind bulk data (docs/internals/adr/0022). BASP does not listen or dial; net/peer provides
// connections, see attach().

#include "actors/peer/peer_frame.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/threads/strand.hpp"
#include "actors/wire/peer_envelope.hpp"
#include "storage/base/result.hpp"

#include <array>
#include <atomic>
#include <caf/mailbox_element.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace cairn::actors {

struct peer_plane_config {
  strand* home = nullptr;  ///< runs the middleman; outlives the plane
  std::chrono::milliseconds heartbeat{1'000};
  /// Closes a connection after this long without a frame or heartbeat.
  std::chrono::milliseconds silence{5'000};
  std::size_t frame_bytes_max = 0;
  /// Queue limit per peer, for mailbox and write buffer together.
  std::size_t waiting_bytes_max = 0;
  /// Limits for an observer: frame size and queue.
  std::size_t observer_frame_bytes_max = std::size_t{64} << 10;
  std::size_t observer_waiting_bytes_max = std::size_t{8} << 20;
  std::function<std::string()> own_cluster;  ///< any thread
  /// Called for each envelope on the plane's strand; must be fast.
  std::function<void(caf::mailbox_element_ptr)> deliver;
  /// Likewise, with the bytes that compression has taken off an envelope. May be null.
  std::function<void(std::uint64_t)> saved;
  std::function<std::uint64_t()> thread_cpu_ns;  ///< may be null if no channel compresses
};

/// One connection of a plane. Thread-safe.
class peer_channel {
public:
  virtual ~peer_channel() = default;
  /// Never blocks. False: not connected, too large, or the queue is full.
  virtual bool send(peer_envelope envelope) = 0;
  [[nodiscard]] virtual peer_flow flow() const = 0;
  /// Closes the connection and calls `lost`, unless already done.
  virtual void close(std::string reason) = 0;
};

struct peer_attachment {
  int descriptor = -1;  ///< connected; the plane takes ownership
  bool dialled = false;
  peer_role role = peer_role::member;
  std::string node;         ///< node id of the peer
  std::string transport;    ///< id of the peer's plane
  bool compresses = false;  ///< large envelopes to it are compressed, on the plane's strand
  std::function<void(frame_event)> noted;  ///< on the plane's strand; may be null
  /// Called on the plane's strand after the handshake, when send() works.
  std::function<void()> ready;
  /// Called once on the plane's strand when the connection has ended, also after close().
  std::function<void(const std::string& reason)> lost;
};

class peer_plane {
public:
  [[nodiscard]] static std::unique_ptr<peer_plane> start(peer_plane_config config);
  virtual ~peer_plane() = default;

  /// The plane's id for the hello.
  [[nodiscard]] virtual const std::string& transport() const = 0;
  /// Starts using a connection. Closes an earlier one to the same plane of the peer.
  [[nodiscard]] virtual std::shared_ptr<peer_channel> attach(peer_attachment what) = 0;
  /// Closes all connections and calls their `lost`. Delivers nothing afterwards.
  virtual void stop() = 0;
};

}  // namespace cairn::actors
