#pragma once
// The peer port: dials and accepts other nodes. Once both lanes are connected and both nodes have
// identified each other, it passes the descriptors to its owner.

#include "net/peer/connection.hpp"
#include "net/peer/hello.hpp"
#include "net/peer/identity_guard.hpp"
#include "storage/base/result.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

class tls_credentials;

/// What the connection shows about a peer, independently of its hello.
struct peer_origin {
  std::string host;
  certificate_facts certificate;  ///< empty without TLS
};

/// Two connected, non-blocking descriptors, owned by the receiver, and the identity of the peer.
struct peer_link {
  peer_hello hello;  ///< of the control lane; `address` is set if the peer listens
  peer_origin origin;
  bool dialled = false;  ///< by us
  std::array<int, k_peer_lane_count> descriptors{-1, -1};
  std::array<std::string, k_peer_lane_count> transports;
};

struct peer_endpoint_limits {
  std::size_t half_open = 64;
  std::size_t observers = 8;               ///< linked or connecting
  std::chrono::milliseconds dial{3'000};   ///< name lookup and connect
  std::chrono::milliseconds hello{5'000};  ///< for the exchange of hellos
  std::chrono::milliseconds backoff_min{100};
  std::chrono::milliseconds backoff_max{2'000};
  std::chrono::milliseconds settle{2'000};    ///< see link_table
  std::chrono::milliseconds silence{10'000};  ///< TCP timeout, longer than that of the heartbeats
};

struct peer_endpoint_config {
  std::string listen_host;  ///< empty: do not listen (observers)
  std::uint16_t listen_port = 0;
  peer_endpoint_limits limits;
  /// Null: plain text. Otherwise every peer needs a certificate, and a node's must name it.
  std::shared_ptr<const tls_credentials> tls;
  /// Set node_id, data_id, address (empty: the listening address) and capabilities; the rest is
  /// filled in. Observers (k_peer_observer) need an empty cluster_id().
  peer_hello self;
  std::array<std::string, k_peer_lane_count> transports;  ///< of this process
  std::function<std::string()> cluster_id;                ///< any thread
  /// Returns a reason to refuse a node with a valid hello, or an empty string; may be null.
  std::function<std::string(const peer_hello&)> refuse;
  /// The same for an observer.
  std::function<std::string(const peer_origin&)> refuse_observer;
  /// Called for each new link, on the endpoint's thread. The receiver must drop an earlier link
  /// with the same id, which is dead or belongs to an observer with a node's id.
  std::function<void(peer_link)> on_link;
  /// Called when a connection was refused by us (`inbound`) or by the peer, on the endpoint's
  /// thread. May be null.
  std::function<void(peer_refusal why, bool inbound)> on_refused;
  /// Called with the reason when a dial of connect() has failed; it is retried with backoff.
  /// `target`: the node, or the address if the node is unknown. Not called if another dial takes
  /// precedence. May be null. Called on the endpoint's thread.
  std::function<void(const std::string& target, peer_refusal why, const std::string& reason)>
      on_dial_failed;
  std::function<void(std::string_view)> log;
  std::function<std::string()>
      http_url{};  ///< for clients at another port; any thread; may be null
  std::optional<identity_guard> guard{};
};

/// Has its own thread. Thread-safe; only start() and stop() block.
class peer_endpoint {
public:
  /// invalid_argument: listen_host is not an IP address; unavailable: cannot listen.
  [[nodiscard]] static result<std::unique_ptr<peer_endpoint>> open(peer_endpoint_config config);
  ~peer_endpoint();
  peer_endpoint(const peer_endpoint&) = delete;
  peer_endpoint& operator=(const peer_endpoint&) = delete;

  /// Starts the thread. Nothing is accepted, dialled or called before. Call once.
  void run();

  [[nodiscard]] std::uint16_t port() const;
  /// The address announced to others.
  [[nodiscard]] const std::string& address() const;

  /// Keeps a link to `node` at `address`, its stored address, with retries. Empty node: any node
  /// that answers.
  void connect(const std::string& node, const std::string& address);
  /// Says that connect() was called for all members. Until then, a guard turns other nodes away.
  /// The future is ready once each member is linked, has refused, or could not be reached.
  [[nodiscard]] std::future<void> members_known();
  /// Asks who listens at `address`. Calls `done` on the endpoint's thread, unless it stops first.
  /// Only for a guard that is active: an older member takes a probe for a dial.
  void probe(const std::string& address, std::function<void(probe_answer)> done);
  /// Stops dialling a node or an address. The caller must close an existing link.
  void forget(const std::string& node_or_address);
  /// Reports that a link has ended, so that it is dialled again if wanted.
  void link_lost(const std::string& node, std::uint64_t session);
  /// Closes all unfinished connections and ends the thread. No more callbacks.
  void stop();

private:
  class impl;
  explicit peer_endpoint(std::unique_ptr<impl> state);
  std::unique_ptr<impl> impl_;
};

}  // namespace cairn::net
