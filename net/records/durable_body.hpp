// Bodies of the Durable Streams protocol: from a request to records, and from records to events.
#pragma once

#include "proto/record_codec.hpp"

#include <string>

namespace cairn::net {

/// json for application/json, text for text/*, otherwise bytes.
[[nodiscard]] proto::value_kind kind_of_stream(std::string_view content_type);

/// Adds the records of a body: one for each element of a JSON array, one for any other JSON text.
/// Other bodies are split at `max_record_bytes` (above 0). An empty body or array adds none.
/// invalid_argument: invalid JSON. too_large: a JSON message, or the number of records.
/// Thread-safe.
[[nodiscard]] status encode_durable_body(std::string_view body, std::string_view content_type,
                                         std::uint64_t max_record_bytes, proto::batch_encoder& to);

/// Writes the data of one server-sent event. The data may be split at any byte.
class event_data_writer {
public:
  void begin(std::string& out, bool base64);
  /// In text, CR and CRLF become LF: events cannot carry them.
  void add(std::string& out, std::string_view data);
  void end(std::string& out);

private:
  bool base64_ = false;
  char last_ = '\n';
  std::string carried_;  // up to two bytes left over from a base64 group
};

}  // namespace cairn::net
