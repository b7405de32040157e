#pragma once
// Records as clients send and receive them.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace cairn::net {

struct client_record {
  std::string value;
  /// False: `value` is any bytes. Records that were appended as text are read as JSON strings.
  bool is_json = true;
  /// Key and headers must be UTF-8 to be appended.
  std::optional<std::string> key{};
  std::vector<std::pair<std::string, std::string>> headers{};
  bool tombstone = false;  ///< it deletes its key; `value` is empty
};

struct stored_record : client_record {
  std::uint64_t offset = 0;
  std::string timestamp;  ///< RFC 3339
  std::string json;       ///< the whole record object, as the node sent it
  // Only from log_client::read_log():
  std::string stream;
  std::uint64_t position = 0;
  /// Empty for a record. "deleted", or "trimmed" with `offset` as the first one that is kept.
  std::string event;
  // Only in records from Kafka clients. `headers` has the last value of each name, unless that is
  // null; `json` has all of them in `header_list`.
  std::string producer_timestamp{};  ///< RFC 3339; empty: none, or not a date
};

}  // namespace cairn::net
