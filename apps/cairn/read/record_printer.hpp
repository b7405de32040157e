#pragma once
// Prints record objects received from a node.

#include "apps/session/context.hpp"

#include <map>
#include <string>
#include <string_view>

namespace cairn::cli {

enum class print_format : std::uint8_t {
  ndjson,  ///< one record object per line
  json,    ///< an array of record objects
  raw,     ///< only the values, as stored, each followed by a newline
  text,    ///< as raw, but JSON strings are decoded
};

/// The option --format of read and tail.
[[nodiscard]] const std::map<std::string, print_format>& print_formats();

class record_printer {
public:
  /// On a terminal it shows control characters (visible_text.hpp). Others get the exact bytes.
  record_printer(print_format format, output& out) : format_(format), out_(out) {}

  void print(const net::stored_record& record);
  /// Closes the array of the json format.
  void finish();

private:
  void write_record(std::string_view text);

  print_format format_;
  output& out_;
  bool any_ = false;
};

}  // namespace cairn::cli
