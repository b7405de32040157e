#pragma once
// Walks over JSON bodies, with errors that name the field. Private to net/records.

#include "storage/base/invalid.hpp"
#include "storage/base/result.hpp"

#include <fmt/format.h>
#include <simdjson.h>
#include <string_view>

namespace cairn::net::detail {

[[nodiscard]] inline error at(std::string_view path, std::string_view what) {
  return invalid("{}: {}", path, what);
}

/// `expected` is the form that the value must have, such as "a string".
[[nodiscard]] inline error broken(std::string_view path, simdjson::error_code code,
                                  std::string_view expected = "JSON") {
  if (code == simdjson::INCORRECT_TYPE)
    return invalid("{}: wrong type; expected {}", path, expected);
  if (code == simdjson::EMPTY) return at(path, "expected JSON, found nothing");
  return at(path, fmt::format("invalid JSON: {}", simdjson::error_message(code)));
}

/// Calls `read(name, value)` for each field of `value`, which must be an object.
[[nodiscard]] status for_each_field(auto& value, std::string_view path, const auto& read,
                                    std::string_view form = "an object") {
  simdjson::ondemand::object object;
  if (const auto code = value.get_object().get(object)) return broken(path, code, form);
  for (auto field : object) {
    std::string_view name;
    simdjson::ondemand::value inner;
    if (const auto code = field.unescaped_key().get(name)) return broken(path, code);
    if (const auto code = field.value().get(inner)) return broken(path, code);
    if (status good = read(name, inner); !good) return good;
  }
  return {};
}

/// Reads a body that is an object with the single field `only`, and passes its value to `read`.
[[nodiscard]] status read_only_field(const simdjson::padded_string& body, std::string_view only,
                                     const auto& read) {
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  if (const auto code = parser.iterate(body).get(document)) return broken("body", code);
  bool found = false;
  status good = for_each_field(document, "body", [&](std::string_view name, auto value) -> status {
    if (name != only) return at(name.substr(0, 64), "unknown field");
    if (std::exchange(found, true)) return at(only, "duplicate field");
    return read(value);
  });
  if (!good) return good;
  if (document.current_location().error() != simdjson::OUT_OF_BOUNDS)
    return at("body", "unexpected data after the JSON object");
  return found ? status() : at(only, "missing field");
}

}  // namespace cairn::net::detail
