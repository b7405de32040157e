// What people often try, and the right form of it, for error messages. Each function returns a
// literal, which is empty if it knows nothing. Thread-safe.
#pragma once

#include "net/http/request.hpp"

#include <span>
#include <string_view>

namespace cairn::net {

/// For a query parameter that its route does not take. `known`: those that it takes.
[[nodiscard]] std::string_view hint_for_parameter(std::string_view name,
                                                  std::span<const std::string_view> known);
/// For a path that no route has.
[[nodiscard]] std::string_view hint_for_path(std::string_view path);
/// For a method that the route with this pattern does not have.
[[nodiscard]] std::string_view hint_for_method(http_method method, std::string_view pattern);

}  // namespace cairn::net
