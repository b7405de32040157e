#include "apps/session/json_fields.hpp"

#include <boost/json/parse.hpp>

namespace cairn::cli {

std::optional<boost::json::object> parse_object(std::string_view text) {
  boost::system::error_code failure;
  auto parsed = boost::json::parse(text, failure);
  if (!parsed.is_object()) return std::nullopt;
  return std::move(parsed.as_object());
}

std::string text_in(const boost::json::object& object, boost::json::string_view name) {
  const auto text = net::text_of(object, name);
  return text.empty() ? "-" : text;
}

std::vector<boost::json::object> objects_in(const boost::json::object& object,
                                            boost::json::string_view name) {
  std::vector<boost::json::object> found;
  for (const auto& one : net::array_of(object, name)) {
    if (one.is_object()) found.push_back(one.as_object());
  }
  return found;
}

std::vector<std::string> strings_in(const boost::json::object& object, std::string_view name) {
  std::vector<std::string> all;
  for (const boost::json::value& one : net::array_of(object, name)) {
    if (const auto* const text = one.if_string()) all.emplace_back(*text);
  }
  return all;
}

}  // namespace cairn::cli
