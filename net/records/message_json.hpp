// JSON for the messages of proto/cairn/v1/subscription.proto, so that HTTP and gRPC share their
// fields. Protobuf's own mapping does not fit the API: it writes 64-bit numbers as strings, and its
// errors do not name the field. Thread-safe.
//
//   uint64          a number
//   int64 NAME_ms   `NAME`, an RFC 3339 time; 0 is null, unless the field is optional
//   enum            the name of its value in lower case
//   bytes           left out
//   WebhookHeaders  an object of strings; null is an empty one. Only read
#pragma once

#include "storage/base/result.hpp"

#include <string>
#include <string_view>

namespace google::protobuf {
class Message;
}

namespace cairn::net {

/// A member of a body that the message does not have.
struct raw_member {
  std::string_view name;
  std::string array{};  ///< its JSON text, not yet checked; empty: it is missing or null
};

/// Reads a JSON object. An empty body is an empty object. A member that is null is not set, except
/// for `dead_letter` and `webhook`: they become empty, which removes them. invalid_argument names
/// the field. `extra` may be null.
[[nodiscard]] status read_message(std::string_view body, google::protobuf::Message& to,
                                  raw_member* extra = nullptr);

/// Appends a JSON object. A field that is not set is null; an empty string that cannot be unset is
/// left out, and so are the fields that only report a loss.
void append_message(std::string& out, const google::protobuf::Message& message);

}  // namespace cairn::net
