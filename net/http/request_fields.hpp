#pragma once
// Gives the fields of a request head their meaning. Refuses what Beast accepts although two parsers
// could disagree about it: repeated lengths, other codings than chunked, a missing or second Host.

#include "net/http/problem.hpp"
#include "net/http/request.hpp"

#include <optional>
#include <string>

namespace cairn::net {

/// Fills the members of `head` that come from `head.fields`. Several Accept fields are joined in
/// `accept_memory`. Errors close the connection. @pre the version and the framing are set.
[[nodiscard]] std::optional<problem> read_fields(request_head& head, std::string& accept_memory);

}  // namespace cairn::net
