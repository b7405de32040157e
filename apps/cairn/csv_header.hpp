#pragma once
// Finds the delimiter and the names of a CSV file (docs/reference/input.md). A stored record cannot
// be corrected, so a start that can be read in two ways is an error. Pure.

#include "apps/cairn/csv_row.hpp"
#include "storage/base/result.hpp"

#include <cstdint>

namespace cairn::cli {

/// The header is settled on this many rows below it.
inline constexpr std::size_t k_csv_sample_rows = 100;

/// What the user has decided. Zero: find it out.
struct csv_options {
  char delimiter = 0;
  std::uint64_t header_line = 0;
  bool is_windows_1252 = false;
};

struct csv_header {
  csv_dialect dialect{};
  /// Valid UTF-8. Empty for a column that is dropped; all others differ. None: an empty file.
  std::vector<std::string> names{};
  std::uint64_t line = 1;       ///< its first line, from 1
  std::uint64_t next_line = 1;  ///< after its last one
  bool has_title = false;       ///< above it
  bool has_rows = false;        ///< below it

  /// The row as a JSON object on one line. invalid_argument: why it does not fit this header.
  [[nodiscard]] result<std::string> object_of(const csv_row& row) const;
};

/// `start` has the first lines of the input. invalid_argument: "line 3: ...".
[[nodiscard]] result<csv_header> find_csv_header(std::string_view start, csv_options options);

}  // namespace cairn::cli
