#pragma once
// Formats stored records for the read API.

#include "net/text/json_out.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/ids.hpp"

#include <array>
#include <string>
#include <string_view>

namespace cairn::net {

/// Writes records as JSON objects on one line each:
///
///   {"offset":7,"timestamp":"2026-11-22T21:14:00.123Z","key":"k","headers":{"a":"b"},"value":{"x":1}}
///
/// - `key` and `headers` are omitted if the record has none.
/// - JSON values are copied byte for byte, except that line ends between tokens become spaces, as
///   NDJSON and server-sent events require. Text becomes a JSON string, bytes `value_base64`.
/// - Keys that are not UTF-8 become `key_base64`, and such header values go to `headers_base64`.
/// - What only Kafka clients store is shown as docs/internals/formats/record.md says.
///
/// Not thread-safe: caches the formatted timestamp, which all records of a frame share.
class record_formatter {
public:
  /// Appends the object without a newline.
  void append_json(std::string& out, record_offset offset, unix_ms timestamp_ms,
                   const proto::record_view& record);

  /// Appends the object and a newline.
  void append_ndjson(std::string& out, record_offset offset, unix_ms timestamp_ms,
                     const proto::record_view& record);

  /// Appends a server-sent event: `id:` OFFSET.STREAM_ID, `data:` the object, an empty line.
  void append_sse(std::string& out, record_offset offset, std::uint64_t stream_id,
                  unix_ms timestamp_ms, const proto::record_view& record);

private:
  void append_timestamp(std::string& out, unix_ms timestamp_ms);

  unix_ms cached_ms_ = -1;
  std::string cached_text_;
};

}  // namespace cairn::net
