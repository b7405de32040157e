#pragma once
// Turns a record as `cairn read` prints it into one that can be appended. Pure.

#include "storage/base/result.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::cli {

/// What the strings among the values were: a read shows text like a JSON string.
enum class string_kind : std::uint8_t { unknown, json, text };

struct printed_record {
  /// For application/vnd.cairn.records+json; a key is its first member. Empty: the line tells of a
  /// deletion or a trim.
  std::string object;
  std::string_view stream;   ///< in the line, with its quotes; empty if it names none
  bool may_be_text = false;  ///< its value becomes a JSON string, but may have been text
};

/// Drops the place and the log's time, and keeps all else as it is written. The node checks the
/// types. invalid_argument: it is no such record. @pre `json` is valid
[[nodiscard]] result<printed_record> parse_printed_record(std::string_view json,
                                                          string_kind strings);

/// True if `json` is such a record, with its offset and timestamp. @pre `json` is valid
[[nodiscard]] bool looks_printed(std::string_view json);

}  // namespace cairn::cli
