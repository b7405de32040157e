#pragma once
// The gRPC port of a node (docs/grpc.md). Like the HTTP gateway, it has a few threads, each with an
// event loop and a backend_port.

#include "net/server/gateway.hpp"

namespace cairn::net::rpc {

struct server_config {
  /// The HTTP gateway's threads, limits and other settings apply, except for its address.
  gateway_config gateway;
  bool proglog_codes = false;  ///< log.v1 answers 404 instead of OUT_OF_RANGE
};

/// Owner: one thread. Abstract, so that only the program that calls listen() links with gRPC.
class server {
public:
  /// Stops at once if stop() was not called.
  virtual ~server() = default;

  [[nodiscard]] virtual std::uint16_t port() const = 0;
  /// Starts the threads. Call it once. `node` outlives the server.
  virtual void serve(server_config config, backend& node) = 0;
  /// Stops accepting calls and ends waiting ones. Does not block.
  virtual void drain() = 0;
  /// Waits for running calls until `deadline`, then closes all connections and joins the threads.
  virtual void stop(steady_time deadline) = 0;
};

/// Binds the port; 0 picks one. Clients wait in the kernel's queue until serve().
/// unavailable: the detail names address and cause.
[[nodiscard]] result<std::unique_ptr<server>> listen(const std::string& address,
                                                     std::uint16_t port);

}  // namespace cairn::net::rpc
