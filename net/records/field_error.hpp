#pragma once
// Errors that name a field of a JSON body. Private to net/records.

#include "storage/base/result.hpp"

#include <fmt/format.h>
#include <simdjson.h>
#include <string_view>

namespace cairn::net::detail {

[[nodiscard]] inline error at(std::string_view path, std::string_view what) {
  return {errc::invalid_argument, fmt::format("{}: {}", path, what)};
}

[[nodiscard]] inline error broken(std::string_view path, simdjson::error_code code) {
  if (code == simdjson::INCORRECT_TYPE) return at(path, "wrong type");
  if (code == simdjson::EMPTY) return at(path, "expected JSON, found nothing");
  return at(path, fmt::format("invalid JSON: {}", simdjson::error_message(code)));
}

}  // namespace cairn::net::detail
