#pragma once
// Problem documents (RFC 9457), the body of error responses.

#include "net/service/failure.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::net {

/// An error response. Create it with the functions below and add details with `with_...`.
struct problem {
  problem() = default;
  /// With the status, facts and headers of this failure. Implicit, as every failure has exactly
  /// one.
  problem(const failure& what);

  int status = 500;
  std::string code;            ///< `urn:cairn:problem:<code>`
  std::string detail;          ///< a sentence that names the input
  std::string facts;           ///< additional members as JSON: `,"offset":7`
  std::string header_lines;    ///< additional header lines, each with CRLF
  bool may_be_stored = false;  ///< for writes: `outcome` is "unknown"
  bool close = false;          ///< close the connection after the response

  problem with_fact(std::string_view name, std::uint64_t value) &&;
  problem with_fact(std::string_view name, std::string_view value) &&;
  /// @pre `name` and `value` contain no CR or LF.
  problem with_header(std::string_view name, std::string_view value) &&;
  problem closing() &&;

  /// True if the cause may be that the node has lost touch with its cluster.
  [[nodiscard]] bool is_outage() const { return status == 503 || status == 504; }
};

/// `code` is a stable identifier with hyphens.
[[nodiscard]] problem make_problem(int status, std::string_view code, std::string detail);

/// 400 `bad-request`; closes the connection, because the start of the next request is uncertain.
[[nodiscard]] problem bad_framing(std::string detail);

/// The HTTP status for an error of the node.
[[nodiscard]] int status_of(errc code);

/// Formats the JSON document. `outcome` and `trace_id` add the members `outcome` and `request_id`.
[[nodiscard]] std::string to_json(const problem& what, write_outcome outcome,
                                  std::string_view trace_id = {});

}  // namespace cairn::net
