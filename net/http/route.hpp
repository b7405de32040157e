#pragma once
// A row of the route table (net/http/api/routes.cpp). Dispatch, permissions, metric labels, `Allow`
// and the test of openapi.json all read that table.

#include "net/http/problem.hpp"
#include "net/http/query.hpp"
#include "net/http/request.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace cairn::net {

class exchange;

/// The input of a check_... function.
struct check_input {
  const request_head& head;
  query_reader& query;    ///< parameters that the check does not take are refused
  std::string_view item;  ///< the path's {offset} or {id}
};

using check_function = std::optional<problem> (*)(exchange&, check_input&);
using run_function = void (*)(exchange&, const request_head&, std::string_view body);

/// The permission that a route requires. The first three apply to the path's {stream}, or to
/// `default` if the path has none.
enum class permission : std::uint8_t {
  append,
  read,
  manage,
  observe,
  admin,
  /// Any authenticated subject. A handler that touches streams must ask `exchange::who` itself.
  subject,
  open,  ///< no authentication
};

enum route_trait : std::uint16_t {
  k_pipelined = 1,  ///< cheap: the connection's next request may start meanwhile
  k_vital = 2,      ///< answered even beyond max_connections
  k_durable = 4,    ///< Durable Streams: adds its headers, ignores unknown parameters
  k_names_log = 8,  ///< the first release had it: errors name the stream as `log`, too
  k_any_body = 16,  ///< the body need not be JSON, so the handler gets it with any byte order mark
  // The conditions that applying the route's command checks. See conditions.hpp.
  k_if_offset = 32,
  k_if_stream_id = 64,
  k_if_exists = 128,      ///< a PUT that may create what it names
  k_always_exists = 256,  ///< a PUT of something that cannot be missing
  k_if_stream = k_if_offset | k_if_stream_id,
};

struct route {
  http_method method;        ///< GET includes HEAD
  std::string_view pattern;  ///< as in openapi.json: "/v1/streams/{stream}"
  permission needs;
  check_function check;
  run_function run;
  std::uint16_t traits = 0;
};

// Null stands for an unknown path, or a request that was refused before its path was known.
[[nodiscard]] inline std::string_view label_of(const route* row) {
  return row != nullptr ? row->pattern : "none";
}
[[nodiscard]] inline bool has_trait(const route* row, route_trait trait) {
  return row != nullptr && (row->traits & trait) != 0;
}

}  // namespace cairn::net
