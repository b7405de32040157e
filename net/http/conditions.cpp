#include "net/http/conditions.hpp"

#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <ctime>
#include <fmt/format.h>

namespace cairn::net {
namespace {

constexpr std::string_view k_expected_offset = "Cairn-Expected-Offset";
constexpr std::string_view k_expected_stream_id = "Cairn-Expected-Stream-Id";

problem unchecked_condition(const exchange& x, const header_field& field) {
  const bool of_cursor =
      x.route->method == http_method::put && x.route->pattern.ends_with("/cursors/{name}");
  return bad_argument(fmt::format(
      "the condition '{}: {}' is not supported on {} {}; {}", field.name,
      clean_text(field.value, 80), to_string(x.route->method), x.route->pattern,
      of_cursor ? "send \"expected\" in the body"
                : "appends, trims and deletions under /v1/streams/ take Cairn-Expected-Offset and "
                  "Cairn-Expected-Stream-Id"));
}

template <class Number>
std::optional<problem> take_expected(const header_field& field, std::string_view what,
                                     std::optional<Number>& to) {
  const auto number = parse_exact_u64(field.value);
  if (number && !std::exchange(to, Number(*number))) return std::nullopt;
  return bad_argument(
      fmt::format("invalid {} '{}': expected exactly one {}", field.name, field.value, what));
}

// In what follows, false means that the condition cannot be checked.

bool take_existence(exchange& x, bool exists) {
  if (has_trait(x.route, k_if_exists))
    return std::exchange(x.only_if.exists, exists).value_or(exists) == exists;
  // A PATCH or DELETE of something that is missing changes nothing.
  return exists && (x.route->method != http_method::put || has_trait(x.route, k_always_exists));
}

/// Only reads of Durable Streams have entity tags: "ID:START:END", and sometimes more parts.
bool take_entity_tag(exchange& x, std::string_view tag) {
  if (!has_trait(x.route, k_durable) || x.expected || !take_until(tag, "\"").empty()) return false;
  std::string_view parts = take_until(tag, "\"");
  x.only_if.stream_id = parse_exact_u64(take_until(parts, ":"));
  const auto start = parse_exact_u64(take_until(parts, ":"));
  const auto end = parse_exact_u64(take_until(parts, ":"));
  if (!tag.empty() || !x.only_if.stream_id || !start || !end) return false;
  x.expected = record_offset(*end);
  return true;
}

/// Nothing has a time of its last change, so only a date after the request's end is known to hold.
bool is_after_request(const exchange& x, const std::string& date) {
  std::tm parts{};
  const char* const end = strptime(date.c_str(), "%a, %d %b %Y %T GMT", &parts);
  const auto timeout_s = static_cast<std::time_t>(x.parameters.timeout_ms / 1000);
  return end != nullptr && *end == '\0' && timegm(&parts) > std::time(nullptr) + timeout_s;
}

bool take_http_condition(exchange& x, const header_field& field) {
  if (x.route->method == http_method::post) return false;
  if (iequals(field.name, "If-Unmodified-Since"))
    return is_after_request(x, std::string(field.value));
  const bool must_match = iequals(field.name, "If-Match");
  // Some libraries put quotes around any value.
  if (field.value == "*" || field.value == "\"*\"") return take_existence(x, must_match);
  if (must_match) return take_entity_tag(x, field.value);
  // It holds if it lists only tags that no response can have had.
  return field.value.find_first_of(has_trait(x.route, k_durable) ? "*:" : "*") ==
         std::string_view::npos;
}

}  // namespace

bool is_stream_condition(std::string_view name) {
  return iequals(name, k_expected_offset) || iequals(name, k_expected_stream_id);
}

std::optional<problem> take_conditions(exchange& x, const request_head& head) {
  constexpr std::string_view k_any_expected = "Cairn-Expect";
  for (const header_field& field : head.cairn_fields) {
    if (!iequals(field.name.substr(0, k_any_expected.size()), k_any_expected)) continue;
    if (iequals(field.name, k_expected_offset) && has_trait(x.route, k_if_offset)) {
      if (auto wrong = take_expected(field, "offset", x.expected)) return wrong;
    } else if (iequals(field.name, k_expected_stream_id) && has_trait(x.route, k_if_stream_id)) {
      if (auto wrong = take_expected(field, "stream id", x.only_if.stream_id)) return wrong;
    } else {
      return unchecked_condition(x, field);
    }
  }
  for (const header_field& field : head.conditions) {
    if (!take_http_condition(x, field)) return unchecked_condition(x, field);
  }
  return std::nullopt;
}

}  // namespace cairn::net
