// The attributes of a CloudEvent in the binary mode of its HTTP binding (version 1.0, section 3.1).
// Thread-safe.
#pragma once

#include "net/http/request.hpp"

#include <string>
#include <vector>

namespace cairn::net {

struct event_attribute {
  std::string name;   ///< of its header, in lower case: "ce-type"
  std::string value;  ///< decoded; as it was sent, if that would not give UTF-8
};

/// True if the request has a `ce-` header, and its body is not a whole event or a batch of them.
[[nodiscard]] bool is_binary_cloud_event(const request_head& head);

/// Decodes all `ce-` headers, in their order. The values of a repeated one are joined by commas.
[[nodiscard]] std::vector<event_attribute> event_attributes(const request_head& head);

}  // namespace cairn::net
