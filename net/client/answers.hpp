#pragma once
// Reads the JSON documents that nodes answer with.

#include "net/client/http_client.hpp"

#include <boost/json/value.hpp>

namespace cairn::net {

/// An empty object if `text` is anything else.
[[nodiscard]] boost::json::object answer_object(std::string_view text);

/// Members of an object; empty if they are missing or of another type.
[[nodiscard]] std::string text_of(const boost::json::object& object, std::string_view name);
[[nodiscard]] std::optional<std::uint64_t> number_of(const boost::json::object& object,
                                                     std::string_view name);
[[nodiscard]] const boost::json::array& array_of(const boost::json::object& object,
                                                 std::string_view name);
[[nodiscard]] const boost::json::object& object_of(const boost::json::object& object,
                                                   std::string_view name);

/// Converts a response other than 2xx. Without a problem document it uses the status and the start
/// of the body.
[[nodiscard]] server_problem to_problem(const http_answer& answer);

/// The errc with the name `code`; internal if unknown.
[[nodiscard]] errc errc_of(std::string_view code);

}  // namespace cairn::net
