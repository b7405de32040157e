// Binds the ports on which a node serves clients, and tells operators and scripts where they are.
#pragma once

#include "apps/config/node_config.hpp"
#include "apps/node/data_directory.hpp"
#include "net/grpc/server.hpp"
#include "net/kafka/server.hpp"
#include "net/loop/gateway.hpp"

#include <vector>

namespace cairn::apps {

/// main() passes them in, so that only cairnd links with their libraries.
struct client_protocols {
  decltype(net::rpc::grpc_protocol)& grpc;
  decltype(net::kafka::kafka_protocol)& kafka;
};

/// Owns the sockets until a gateway takes them. Those for gRPC and Kafka are bound early, because
/// their ports are part of the member's addresses. Errors are those of listening_socket::open().
class client_ports {
public:
  /// Replaces port 0 in `config` by the port that the system chose.
  [[nodiscard]] status bind_grpc(node_config& config, const client_protocols& protocols);
  /// The same for all Kafka listeners, if there are any.
  [[nodiscard]] status bind_kafka(node_config& config, const client_protocols& protocols);

  /// Binds the HTTP port. Returns it, followed by all others.
  [[nodiscard]] result<std::vector<net::gateway_port>> with_http(const node_config& config,
                                                                 net::protocol_maker http) const;

private:
  std::vector<net::gateway_port> early_;
};

/// Logs the addresses for gRPC and Kafka.
void log_ports(const node_config& config);

/// Writes ports.json. False, after a warning: the caller should try again later.
[[nodiscard]] bool write_ports(const data_directory& data, const node_config& config,
                               std::uint16_t http_port, std::uint16_t peer_port);

}  // namespace cairn::apps
