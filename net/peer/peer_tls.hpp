#pragma once
// Mutual TLS for the peer link. CAF needs a plain descriptor, so after the hellos it gets one end
// of a socketpair, and a relay moves the bytes between the other end and the TLS connection.

#include "net/peer/connection.hpp"
#include "net/tls/credentials.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <memory>
#include <thread>

namespace cairn::net {

/// Relays have their own thread, so that handshakes of unknown peers do not delay heartbeats. They
/// end when either side closes, or with this object. The process must ignore SIGPIPE.
class peer_tls {
public:
  explicit peer_tls(std::shared_ptr<const tls_credentials> credentials);
  ~peer_tls();

  /// The first read or write runs the handshake. Release the stream before destroying this object.
  [[nodiscard]] std::unique_ptr<peer_stream> wrap(peer_socket socket, bool dialled);

private:
  std::shared_ptr<const tls_credentials> credentials_;
  boost::asio::io_context relays_{1};
  std::jthread thread_;
};

}  // namespace cairn::net
