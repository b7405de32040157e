// The parts of AppendMany that Acknowledge shares.
#pragma once

#include "net/grpc/call.hpp"
#include "net/service/writes.hpp"
#include "proto/cairn/v1/api.pb.h"

namespace cairn::net::rpc {

struct atomic_append {
  std::vector<stream_append> appends{};
  std::optional<proto::append_identity> identity{};
};

/// Decodes the AppendRequests in field 1 of `message`, and skips other fields. Stops after
/// proto::k_parts_max + 1 of them. False: it has failed the call.
[[nodiscard]] bool take_appends(call& c, std::string_view message, atomic_append& to);

/// `message` without field 1. Keeps a malformed tail, so that parsing fails.
[[nodiscard]] std::string without_records(std::string_view message);

[[nodiscard]] v1::AppendResponse response_of(const std::string& stream,
                                             const append_receipt& receipt);

}  // namespace cairn::net::rpc
