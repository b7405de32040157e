#include "net/client/answers.hpp"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace json = boost::json;

json::object answer_object(std::string_view text) {
  boost::system::error_code failure;
  auto value = json::parse(text, failure);
  if (failure || !value.is_object()) return {};
  return std::move(value.as_object());
}

std::string text_of(const json::object& object, std::string_view name) {
  const auto* value = object.if_contains(name);
  if (value == nullptr || !value->is_string()) return {};
  return std::string(value->as_string().data(), value->as_string().size());
}

std::optional<std::uint64_t> number_of(const json::object& object, std::string_view name) {
  const auto* value = object.if_contains(name);
  if (value == nullptr) return std::nullopt;
  boost::system::error_code failure;
  const auto number = value->to_number<std::uint64_t>(failure);
  if (failure) return std::nullopt;
  return number;
}

const json::array& array_of(const json::object& object, std::string_view name) {
  static const json::array k_none;
  const auto* value = object.if_contains(name);
  return value != nullptr && value->is_array() ? value->get_array() : k_none;
}

const json::object& object_of(const json::object& object, std::string_view name) {
  static const json::object k_none;
  const auto* value = object.if_contains(name);
  return value != nullptr && value->is_object() ? value->get_object() : k_none;
}

std::string server_problem::sentence() const {
  std::string text = detail.empty() ? title : detail;
  if (text.empty()) text = "no reason given";
  // Only a node from before 0.15.0 refuses these, which the user has not typed.
  for (const std::string_view unknown :
       {"unknown query parameter 'where_syntax'", "unknown query parameter 'last'",
        "unknown path '/v1/groups/", "partitions: unknown field"}) {
    if (detail.starts_with(unknown)) text = "this node is too old for that; upgrade it: " + detail;
  }
  fmt::format_to(std::back_inserter(text), " (HTTP {}", status);
  if (!code.empty()) text += ", " + code;
  if (lowest_offset && next_offset) {
    fmt::format_to(std::back_inserter(text), ", lowest offset {}, next offset {}", *lowest_offset,
                   *next_offset);
  } else if (next_offset) {
    fmt::format_to(std::back_inserter(text), ", next offset {}", *next_offset);
  }
  return text + ")";
}

server_problem to_problem(const http_answer& answer) {
  server_problem found;
  found.status = answer.status;
  found.next_offset = answer.next_offset;
  if (answer.retry_after_s) found.retry_after_ms = *answer.retry_after_s * 1000;
  const auto document = answer_object(answer.body);
  if (document.empty()) {
    constexpr std::size_t k_shown_bytes = 200;
    found.detail = fmt::format("the node answered {}", answer.body.substr(0, k_shown_bytes));
    found.outcome_unknown = answer.status >= 500;
    return found;
  }
  found.code = text_of(document, "code");
  found.stream = text_of(document, "stream");
  found.state = text_of(document, "state");
  found.title = text_of(document, "title");
  found.detail = text_of(document, "detail");
  // After a server error only "rejected" is certain.
  const auto outcome = text_of(document, "outcome");
  found.outcome_unknown = outcome == "unknown" || (outcome.empty() && answer.status >= 500);
  if (const auto next = number_of(document, "next_offset")) found.next_offset = next;
  found.lowest_offset = number_of(document, "lowest_offset");
  if (text_of(document, "key_used") == "stored")
    found.stored_offset = number_of(document, "offset");
  found.resume_offset = number_of(document, "resume_offset");
  found.stream_id = number_of(document, "stream_id");
  found.resume_position = number_of(document, "resume_position");
  found.expected_seq = number_of(document, "expected_seq");
  if (const auto after = number_of(document, "retry_after_ms")) {
    found.retry_after_ms = static_cast<std::uint32_t>(std::min<std::uint64_t>(*after, 60'000));
  }
  return found;
}

errc errc_of(std::string_view code) {
  // Callers of this library tell 401 and 403 by the status; their code stays `internal`.
  for (std::uint32_t number = 1; number <= UINT8_MAX; ++number) {
    if (errc(number) >= errc::unauthenticated && errc(number) <= errc::timeout) continue;
    if (const auto one = cairn::errc_of(number); to_string(one) == code) return one;
  }
  return errc::internal;
}

}  // namespace cairn::net
