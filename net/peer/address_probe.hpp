#pragma once
// Asks which process listens at an address: one hello with k_peer_probe, and its answer. A probe
// makes no link, replaces none, and causes no other probe.

#include "net/peer/connection.hpp"
#include "net/peer/identity_guard.hpp"
#include "net/peer/name_lookups.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

namespace cairn::net {

/// Used on the endpoint's thread. Its pending operations keep it alive.
class address_probe : public std::enable_shared_from_this<address_probe> {
public:
  struct settings {
    peer_hello self;
    /// From the end of the lookup. A lookup that hangs proves nothing, so it has no deadline.
    std::chrono::milliseconds silence{};
    std::function<std::unique_ptr<peer_stream>(peer_socket)> wrap;
    /// False: the certificate of this connection does not name the sender of the hello.
    std::function<bool(const peer_hello&, const peer_connection&)> is_certified;
    /// Called once, unless `io` stops first. It may be called before start() returns.
    std::function<void(probe_answer)> done;
  };

  address_probe(boost::asio::io_context& io, settings how);
  void start(name_lookups& lookups, const std::string& address);
  /// Closes the connection. `done` is not called afterwards.
  void cancel();

private:
  void await_silence();
  void connect(const name_lookups::endpoints& found);
  void greet();
  [[nodiscard]] probe_answer read(const peer_frame& frame) const;
  void finish(probe_answer answer);

  boost::asio::io_context& io_;
  settings how_;
  peer_socket socket_;
  boost::asio::steady_timer deadline_;
  std::shared_ptr<peer_connection> connection_;
  bool over_ = false;
};

}  // namespace cairn::net
