#pragma once
// Reads members of JSON objects from nodes, for commands that print them.

#include "net/client/answers.hpp"

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

/// nullopt if `text` is not a JSON object.
[[nodiscard]] std::optional<boost::json::object> parse_object(std::string_view text);

/// The text of a member; "-" if it is missing, empty or not a string.
[[nodiscard]] std::string text_in(const boost::json::object& object, boost::json::string_view name);
/// The objects in an array; none if the member is missing or not an array.
[[nodiscard]] std::vector<boost::json::object> objects_in(const boost::json::object& object,
                                                          boost::json::string_view name);
/// The same for strings.
[[nodiscard]] std::vector<std::string> strings_in(const boost::json::object& object,
                                                  std::string_view name);

}  // namespace cairn::cli
