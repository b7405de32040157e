#include "net/http/request.hpp"

#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>

namespace cairn::net {

namespace {

constexpr std::array<std::string_view, k_method_count> k_method_names{
    "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "other"};

}  // namespace

std::string_view to_string(http_method method) {
  return k_method_names.at(static_cast<std::size_t>(method));
}

http_method parse_method(std::string_view token) {
  for (std::size_t i = 0; i + 1 < k_method_names.size(); ++i) {
    if (k_method_names[i] == token) return static_cast<http_method>(i);
  }
  return http_method::other;
}

bool request_head::has_field(std::string_view name) const {
  return std::ranges::any_of(fields,
                             [&](const header_field& one) { return iequals(one.name, name); });
}

void request_head::clear() {
  auto kept_fields = std::move(fields);
  auto kept_cairn_fields = std::move(cairn_fields);
  kept_fields.clear();
  kept_cairn_fields.clear();
  *this = request_head{};
  fields = std::move(kept_fields);
  cairn_fields = std::move(kept_cairn_fields);
}

}  // namespace cairn::net
