#include "net/records/content_type.hpp"

#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

template <class Value>
struct named {
  std::string_view name;
  Value value;
};

constexpr auto k_known_types = std::to_array<named<body_format>>({
    {"application/json", body_format::json},
    {"application/vnd.cairn.records+json", body_format::records},
    {"text/plain", body_format::text},
    {"application/octet-stream", body_format::bytes},
    {"application/x-www-form-urlencoded", body_format::unlabelled},
    {"text/json", body_format::json},
});

// Without punctuation.
constexpr auto k_known_charsets = std::to_array<named<body_charset>>({
    {"utf8", body_charset::utf8},
    {"", body_charset::utf8},
    {"usascii", body_charset::ascii},
    {"ascii", body_charset::ascii},
    {"iso88591", body_charset::latin1},
    {"latin1", body_charset::latin1},
    {"utf16", body_charset::utf16},
    {"utf16le", body_charset::utf16_le},
    {"utf16be", body_charset::utf16_be},
});

constexpr std::string_view k_understood =
    "supported types: application/json, application/x-ndjson, application/vnd.cairn.records+json, "
    "text/plain and application/octet-stream";

template <class Value, std::size_t Size>
std::optional<Value> look_up(const std::array<named<Value>, Size>& table, std::string_view name) {
  for (const named<Value>& row : table) {
    if (iequals(row.name, name)) return row.value;
  }
  return std::nullopt;
}

std::optional<body_format> format_named(std::string_view name) {
  if (const auto known = look_up(k_known_types, name)) return known;
  const auto is_name = [&](std::string_view one) { return iequals(one, name); };
  if (std::ranges::any_of(k_json_lines_types, is_name)) return body_format::ndjson;
  if (!iequals(take_until(name, "/"), "application") || !is_token(name)) return std::nullopt;
  const std::size_t plus = name.rfind('+');
  if (plus == 0 || plus == std::string_view::npos) return std::nullopt;
  name.remove_prefix(plus + 1);
  if (is_name("json")) return body_format::json;
  if (is_name("ndjson") || is_name("x-ndjson") || is_name("jsonl")) return body_format::ndjson;
  return std::nullopt;
}

std::optional<body_charset> charset_named(std::string name) {
  std::erase_if(name, [](char c) { return c == '-' || c == '_' || c == '\''; });
  return look_up(k_known_charsets, name);
}

// Windows labels *.csv as Excel's.
bool is_table_type(std::string_view name) {
  static constexpr std::array<std::string_view, 4> k_ends{"csv", "tsv", "-separated-values",
                                                          "ms-excel"};
  return std::ranges::any_of(k_ends, [&](std::string_view end) {
    return name.size() > end.size() && iequals(name.substr(name.size() - end.size()), end);
  });
}

content_class refuse(std::string detail) {
  return {std::nullopt, std::move(detail)};
}

// Removes a token or a quoted string from the front of `rest`. Nullopt: the quote is not closed.
std::optional<std::string> take_value(std::string_view& rest) {
  std::string value;
  if (!rest.starts_with('"')) {
    value = rest.substr(0, rest.find_first_of("; \t\""));
    rest.remove_prefix(value.size());
    return value;
  }
  for (std::size_t i = 1; i < rest.size(); ++i) {
    if (rest[i] == '"') {
      rest.remove_prefix(i + 1);
      return value;
    }
    if (rest[i] == '\\' && i + 1 < rest.size()) ++i;
    value += rest[i];
  }
  return std::nullopt;
}

// Removes one `; name=value` (RFC 9110, section 5.6.6) from the front of `rest`. It may be empty or
// lack a value. Nullopt: malformed.
std::optional<named<std::string>> take_parameter(std::string_view& rest) {
  if (!rest.starts_with(';')) return std::nullopt;
  rest = trimmed(rest.substr(1));
  const std::string_view name = rest.substr(0, rest.find_first_of("=;\" \t"));
  rest = trimmed(rest.substr(name.size()));
  if (!rest.starts_with('=')) {
    // "application/json; utf-8" is a common slip.
    const bool is_charset = !name.empty() && charset_named(std::string(name));
    return named<std::string>{is_charset ? "charset" : "", std::string(name)};
  }
  rest = trimmed(rest.substr(1));
  auto value = take_value(rest);
  if (name.empty() || !value) return std::nullopt;
  rest = trimmed(rest);
  return named<std::string>{name, *std::move(value)};
}

content_class with_charset(body_format format, std::string_view parameters) {
  std::optional<body_charset> found;
  for (std::string_view rest = parameters; !rest.empty();) {
    const auto parameter = take_parameter(rest);
    if (!parameter)
      return refuse(fmt::format("malformed parameter in Content-Type: \"{}\"", parameters));
    if (!iequals(parameter->name, "charset") || format == body_format::bytes) continue;
    const auto charset = charset_named(parameter->value);
    if (!charset) {
      return refuse(fmt::format("unsupported charset \"{}\": use utf-8, utf-16 or iso-8859-1",
                                parameter->value));
    }
    if (found && found != charset) return refuse("two different charsets in Content-Type");
    found = charset;
  }
  return {.format = format, .charset = found.value_or(body_charset::utf8)};
}

}  // namespace

content_class classify_content_type(std::string_view content_type) {
  const auto sent = trimmed(content_type);
  if (sent.empty()) return {body_format::unlabelled};
  if (sent.size() > k_content_type_bytes_max) {
    return refuse(fmt::format("Content-Type has {} bytes; the limit is {}", sent.size(),
                              k_content_type_bytes_max));
  }
  const auto semicolon = std::min(sent.find(';'), sent.size());
  const auto name = trimmed(sent.substr(0, semicolon));
  const auto format = format_named(name);
  if (!format) {
    return refuse(fmt::format(
        "unsupported Content-Type \"{}\"; {}{}", name,
        is_table_type(name)
            ? "to store each row as a record, run 'cairn append --stream NAME --format csv FILE'; "
            : "",
        k_understood));
  }
  return with_charset(*format, sent.substr(semicolon));
}

status check_split(const content_class& content) {
  if (content.split != body_split::none && content.format == body_format::records)
    return invalid("query parameter 'split' does not apply to application/vnd.cairn.records+json");
  if (content.split == body_split::array && content.format == body_format::ndjson)
    return invalid("query parameter 'split' is 'array', but the body is announced as JSON Lines");
  return {};
}

}  // namespace cairn::net
