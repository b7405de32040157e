#pragma once
// gRPC on a port of the gateway (docs/reference/grpc.md).

#include "net/loop/gateway.hpp"

namespace cairn::net::rpc {

/// `proglog_codes`: log.v1 answers 404 instead of OUT_OF_RANGE.
[[nodiscard]] protocol_maker grpc_protocol(bool proglog_codes);

}  // namespace cairn::net::rpc
