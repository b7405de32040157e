#pragma once
// The HTTP/1.1 gateway of a node: a few threads, each with its own event loop, its share of the
// connections and one backend_port.

#include "net/backend.hpp"
#include "net/http/web_access.hpp"
#include "net/limits.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/result.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

namespace prometheus {
class Registry;
}

namespace cairn::net {

class append_tracer;
class gatekeeper;
class tls_credentials;

/// Resources used by all HTTP and gRPC clients together.
struct client_usage {
  std::atomic<std::size_t> connections{0};
  std::atomic<std::uint64_t> held_bytes{0};  ///< request bodies in memory
};

struct gateway_config {
  std::string address = "127.0.0.1";  ///< an IPv4 or IPv6 address, no name
  std::uint16_t port = 8080;          ///< 0 picks one
  std::uint32_t threads = 2;          ///< 1..64
  gateway_limits limits;
  std::shared_ptr<client_usage> usage = std::make_shared<client_usage>();
  web_access_config web;
  std::shared_ptr<const tls_credentials> tls;  ///< null: plain HTTP. TLS needs SIGPIPE ignored
  std::shared_ptr<const gatekeeper> keeper;    ///< null: no authentication
  append_tracer* tracer = nullptr;             ///< null: no traces. Outlives the gateway
  /// Empty until the node has joined a cluster. Not null.
  std::shared_ptr<const latest<std::string>> cluster_id = std::make_shared<latest<std::string>>();
  /// Why the node receives no more records, such as its removal; usually empty. Not null.
  std::shared_ptr<const latest<std::string>> excluded = std::make_shared<latest<std::string>>();
  /// What GET /metrics shows; the gateway registers its own metrics here. Not null.
  std::shared_ptr<prometheus::Registry> registry;
};

/// A running gateway. One thread starts and stops it; requests run on its own threads.
class gateway {
public:
  gateway(const gateway&) = delete;
  gateway& operator=(const gateway&) = delete;
  /// Stops at once if stop() was not called.
  ~gateway();

  /// Binds, listens and serves. `node` outlives the gateway.
  /// Fails with invalid_argument (address, threads, registry) or unavailable (cannot bind: the
  /// detail names address and cause).
  [[nodiscard]] static result<std::unique_ptr<gateway>> start(gateway_config config, backend& node);

  /// The listening port.
  [[nodiscard]] std::uint16_t port() const;
  /// The number of open connections. Thread-safe.
  [[nodiscard]] std::size_t connections() const;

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
