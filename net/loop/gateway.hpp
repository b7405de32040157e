#pragma once
// The ports on which a node serves clients: a few threads, each with its own event loop and its
// share of the connections of every protocol. All share one budget for connections and memory.

#include "net/loop/client_table.hpp"
#include "net/service/request.hpp"
#include "storage/base/result.hpp"

#include <utility>
#include <vector>

namespace prometheus {
class Registry;
}

namespace cairn::net {

class event_loop;
class protocol;
class tls_credentials;

struct gateway_config : service_config {
  std::uint32_t threads = 2;                   ///< 1..64
  std::shared_ptr<const tls_credentials> tls;  ///< null: no TLS. TLS needs SIGPIPE ignored
  /// Empty until the node has joined a cluster. Not null.
  std::shared_ptr<const latest<std::string>> cluster_id = std::make_shared<latest<std::string>>();
  /// What GET /metrics shows; the protocols register their own metrics here. Not null.
  std::shared_ptr<prometheus::Registry> registry;
  std::function<std::string()>
      http_url{};  ///< for clients at another port; any thread; may be null
};

/// A bound port. Clients wait in the kernel's queue until a gateway serves it.
class listening_socket {
public:
  /// `address` is an IP address, no name; port 0 picks one. Fails with invalid_argument, or with
  /// unavailable: the detail names address and cause.
  [[nodiscard]] static result<std::shared_ptr<listening_socket>> open(const std::string& address,
                                                                      std::uint16_t port);
  explicit listening_socket(int descriptor) : descriptor_(descriptor) {}
  ~listening_socket();
  listening_socket(const listening_socket&) = delete;
  listening_socket& operator=(const listening_socket&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }
  /// The caller now owns the descriptor.
  [[nodiscard]] int release() { return std::exchange(descriptor_, -1); }

private:
  int descriptor_;
  std::uint16_t port_ = 0;
};

/// Called once for each thread, before it starts. The gateway keeps the maker as long as the
/// threads.
using protocol_maker = std::function<std::unique_ptr<protocol>(event_loop&)>;

struct gateway_port {
  std::shared_ptr<listening_socket> socket;
  protocol_maker speaks;
  bool closes_on_retirement = false;
};

/// A running gateway. One thread starts and stops it; requests run on its own threads.
class gateway {
public:
  gateway(const gateway&) = delete;
  gateway& operator=(const gateway&) = delete;
  /// Stops at once if stop() was not called.
  ~gateway();

  /// Serves `ports`. `node` outlives the gateway. invalid_argument: threads, registry.
  [[nodiscard]] static result<std::unique_ptr<gateway>> start(gateway_config config, backend& node,
                                                              std::vector<gateway_port> ports);

  /// The number of the first port.
  [[nodiscard]] std::uint16_t port() const;
  /// The number of open connections. Thread-safe.
  [[nodiscard]] std::size_t connections() const;
  /// The 100 busiest clients of about the last second, and then all others as one. Thread-safe.
  [[nodiscard]] std::vector<client_activity> clients() const;

  /// Closes the ports that have `closes_on_retirement`, and their connections. Idempotent.
  void retire();

  /// Shuts down gracefully: stops accepting, closes idle connections, ends event streams and
  /// waiting reads, and gives running requests up to `deadline` to finish. Then closes all
  /// connections and joins the threads. Idempotent.
  void stop(std::chrono::milliseconds deadline);

private:
  struct impl;
  explicit gateway(std::unique_ptr<impl> parts);
  std::unique_ptr<impl> impl_;
};

}  // namespace cairn::net
