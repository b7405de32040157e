#pragma once
// Splits one row of CSV (RFC 4180) into its fields, line by line. Not thread-safe.

#include "apps/cairn/append/text_encoding.hpp"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

/// As many as a spreadsheet has.
inline constexpr std::size_t k_csv_fields_max = 16'384;

struct csv_dialect {
  char delimiter = ',';
  bool is_spaced = false;                   ///< a space after a delimiter belongs to the delimiter
  std::optional<text_encoding> encoding{};  ///< none: UTF-8
  bool has_mark = false;                    ///< a byte order mark says that it is UTF-8
};

/// Invariant: a row with a fault is not open.
struct csv_row {
  std::vector<std::string> fields{};
  std::string_view fault{};  ///< why this is not CSV; a literal
  bool is_open = false;      ///< a quoted field goes on in the next line
  std::size_t bytes = 0;     ///< of its lines
  std::size_t unspaced = 0;  ///< delimiters that are followed by something other than a space

  /// Continues an open row, or else starts a new one. `line` has no LF, but keeps its CR.
  void add(std::string_view line, const csv_dialect& dialect);

  /// True if the fields from `first` on have only spaces.
  [[nodiscard]] bool is_blank(std::size_t first = 0) const;
};

/// `text` without the spaces, tabs and no-break spaces around it.
[[nodiscard]] std::string_view without_spaces(std::string_view text);

}  // namespace cairn::cli
