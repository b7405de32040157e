#pragma once
// The body of POST /v1/bulk. record_batch_body.cpp parses it, because each of its items is a body
// of POST /v1/append with two more fields.

#include "net/records/append_body.hpp"

#include <vector>

namespace cairn::net {

struct bulk_item {
  std::vector<stream_append> appends;
  std::optional<std::string> idempotency_key;  ///< not validated yet
  bool retry_conflicts = false;
};

/// Parses a body in UTF-8 without a byte order mark, and returns at least one item. An invalid item
/// has the error that parse_appends() would give, and does not affect the others. The whole body
/// fails with invalid_argument (invalid JSON, no list of objects, too many items or appends) or
/// too_large (too many records). Thread-safe.
[[nodiscard]] result<std::vector<result<bulk_item>>> parse_bulk(std::string_view body);

}  // namespace cairn::net
