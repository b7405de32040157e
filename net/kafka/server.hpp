// Kafka's protocol on a port of the gateway (docs/reference/kafka.md).
#pragma once

#include "net/loop/gateway.hpp"

namespace cairn::net::kafka {

struct port_settings {
  std::size_t listener = 0;      ///< clients are told each member's address with this number
  std::string advertised;        ///< HOST:PORT of this one
  std::uint32_t partitions = 1;  ///< of a topic that is created without a number
  bool auto_create = true;
  std::uint64_t queue_bytes = 64 * k_mib_bytes;  ///< of the node's write queue
};

[[nodiscard]] protocol_maker kafka_protocol(port_settings settings);

}  // namespace cairn::net::kafka
