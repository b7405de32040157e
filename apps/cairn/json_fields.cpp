#include "apps/cairn/json_fields.hpp"

#include "apps/cairn/context.hpp"

#include <boost/json/parse.hpp>

namespace cairn::cli {

std::optional<boost::json::object> parse_object(std::string_view text) {
  boost::system::error_code failure;
  auto parsed = boost::json::parse(text, failure);
  if (!parsed.is_object()) return std::nullopt;
  return std::move(parsed.as_object());
}

std::optional<boost::json::object> parse_response(const std::string& text) {
  auto parsed = parse_object(text);
  if (!parsed) print_error("invalid response from the node: " + text.substr(0, 200));
  return parsed;
}

std::string text_in(const boost::json::object& object, boost::json::string_view name) {
  const auto* value = object.if_contains(name);
  if (value == nullptr || !value->is_string() || value->as_string().empty()) return "-";
  return std::string(value->as_string().data(), value->as_string().size());
}

std::optional<std::uint64_t> number_in(const boost::json::object& object,
                                       boost::json::string_view name) {
  const auto* value = object.if_contains(name);
  if (value == nullptr) return std::nullopt;
  boost::system::error_code failure;
  const auto found = value->to_number<std::uint64_t>(failure);
  return failure ? std::nullopt : std::optional(found);
}

std::vector<boost::json::object> objects_in(const boost::json::object& object,
                                            boost::json::string_view name) {
  std::vector<boost::json::object> found;
  const auto* value = object.if_contains(name);
  if (value == nullptr || !value->is_array()) return found;
  for (const auto& one : value->as_array()) {
    if (one.is_object()) found.push_back(one.as_object());
  }
  return found;
}

}  // namespace cairn::cli
